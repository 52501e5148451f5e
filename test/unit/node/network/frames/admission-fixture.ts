// A node's admission of frames, with a clock and a log of the test's own.
import type { Accounts } from '../../../../../src/state/accounts/index.ts'
import { encodeFrame, type Frame } from '../../../../../src/core/codec/index.ts'
import {
  sha256,
  sha256Hex,
  sha256OfAll,
  verifySignature,
} from '../../../../../src/core/crypto/native/index.ts'
import { Counters } from '../../../../../src/node/network/counters.ts'
import { Admission, type Channel } from '../../../../../src/node/network/frames/admission.ts'
import type { VerifiedFrame, VerifierCrypto } from '../../../../../src/node/network/frames/verify.ts'
import { PeerScores } from '../../../../../src/node/network/peers/peer-scores.ts'
import type { HeightWindow } from '../../../../../src/node/network/ports.ts'
import type { Height, PeerId } from '../../../../../src/core/types/index.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { BudgetTestClock } from '../budget-clock.ts'
import { aBlockId, aChain } from '../signed-frames.ts'

export const chain = aChain()
export const listedPeer = 'sentry' as PeerId
export const peer = 'someone' as PeerId

export function anAdmission(
  {
    framesPerSecond = 1_000,
    bytesPerSecond = 1e9,
    untrustedMessagesPerSecond = 1e9,
    accounts,
    crypto = { sha256, sha256Hex, sha256OfAll, verifySignature },
    ...window
  }: Partial<HeightWindow> & {
    framesPerSecond?: number
    bytesPerSecond?: number
    untrustedMessagesPerSecond?: number
    accounts?: Accounts
    crypto?: VerifierCrypto
  } = {},
  options: Partial<ConstructorParameters<typeof Admission>[0]> = {},
) {
  const { final = 0 } = window
  const clock = new BudgetTestClock()
  const chainTip = { final }
  const frames: VerifiedFrame[] = []
  const ahead: Height[] = []
  const counters = new Counters()
  const verifier = chain.verifier({ crypto })
  const rules = { framesPerSecond, bytesPerSecond, banMs: 1_000, trustedBanMs: 1_000 }
  const now = () => clock.ms
  const peerScores = new PeerScores({ rules, isTrusted: () => false, now, onBanned: () => {} })
  const admission = new Admission({
    genesis: chain.genesis,
    sets: fixedSets(chain.genesis),
    verifier,
    peerScores,
    counters,
    crypto,
    untrustedMessagesPerSecond,
    accounts,
    isListed: (from) => from === listedPeer,
    now,
    after: clock.after,
    handler: {
      onFrame: (frame) => frames.push(frame),
      onAhead: (height) => ahead.push(height),
      heightWindow: () => ({ ...window, ...chainTip }),
      log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
    },
    ...options,
  })
  const admit = (frame: Frame, channel: Channel = 'direct', from = peer) =>
    admission.admit({ channel, bytes: encodeFrame(frame), from })
  return { chainTip, admission, admit, frames, ahead, counters, verifier, peerScores, clock }
}

export function voteOf(height: number): Frame {
  return { kind: 'vote', vote: chain.vote({ kind: 'finalize', height, view: 0, blockId: aBlockId }) }
}
