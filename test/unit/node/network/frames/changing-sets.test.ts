// Frames around a change of the validators: each is judged by those of its own height, and nobody is blamed for what this
// node cannot judge yet.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, type Frame, rulesOfSet, setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { Counters } from '../../../../../src/node/network/counters.ts'
import { Admission } from '../../../../../src/node/network/frames/admission.ts'
import { encodeBundle } from '../../../../../src/node/network/frames/bundles.ts'
import { PeerScores } from '../../../../../src/node/network/peers/peer-scores.ts'
import type { Hash, PeerId } from '../../../../../src/core/types/index.ts'
import { aBlockId, aChain } from '../signed-frames.ts'

const chain = aChain({ count: 5 })

const rulesWith = (powers: readonly number[]) => {
  const first = setOfGenesis(chain.genesis)
  const validators = first.validators
    .slice(0, powers.length)
    .map((validator, index) => ({ ...validator, power: powers[index] ?? 0 }))
  return rulesOfSet({ ...first, validators }, 'byzantine')
}
const before = rulesWith([1, 1, 1, 1])
const after = rulesWith([0, 1, 1, 1, 1])

/** Heights 9 and 10 are of the first four, and 11 of the last four. Nothing is known of later ones. */
const changing = {
  at: (height: number) => (height > 11 ? undefined : height === 11 ? after : before),
  newest: after,
}
/** As it was one block before. */
const earlier = { at: (height: number) => (height > 10 ? undefined : before), newest: before }

const voteOf = (validator: number, height: number): Frame => ({
  kind: 'vote',
  vote: chain.vote({ kind: 'finalize', height, view: 0, blockId: aBlockId }, validator),
})
const certificateOf = (signers: number[], height: number): Frame => {
  const signatures = signers.map((validator) => {
    const vote = chain.vote({ kind: 'finalize', height, view: 0, blockId: aBlockId }, validator)
    return { validator, signature: vote.signature }
  })
  return {
    kind: 'certificate',
    certificate: { kind: 'finalization', height, view: 0, blockId: aBlockId, signatures },
  }
}

test('a vote counts at the heights at which its signer has power', () => {
  const verifier = chain.verifier({ sets: changing })
  const verdictOf = (frame: Frame) => {
    const verified = verifier.verifyFrame(frame)
    return verified.ok ? 'ok' : verified.rejected
  }
  assert.deepEqual([verdictOf(voteOf(0, 10)), verdictOf(voteOf(4, 10))], ['ok', 'unknown-validator'])
  assert.deepEqual([verdictOf(voteOf(0, 11)), verdictOf(voteOf(4, 11))], ['unknown-validator', 'ok'])
  assert.equal(verdictOf(certificateOf([0, 1, 2], 10)), 'ok')
  assert.equal(verdictOf(certificateOf([0, 1, 2], 11)), 'no-quorum')
  assert.equal(verdictOf(certificateOf([1, 2, 4], 11)), 'ok')
})

test('what only a later set can judge is nobody’s fault; a bad signature is, at any height', () => {
  const verifier = chain.verifier({ sets: earlier })
  const verdictOf = (frame: Frame) => {
    const verified = verifier.verifyFrame(frame)
    return verified.ok ? 'ok' : verified.rejected
  }
  assert.equal(verdictOf(voteOf(4, 11)), 'unknown-set')
  assert.equal(verdictOf(certificateOf([1, 2, 4], 11)), 'unknown-set')
  assert.equal(verdictOf(voteOf(1, 11)), 'ok')
  const [good, other] = [voteOf(1, 11), voteOf(2, 11)]
  assert(good.kind === 'vote' && other.kind === 'vote')
  const forged = { kind: 'vote' as const, vote: { ...good.vote, signature: other.vote.signature } }
  assert.equal(verdictOf(forged), 'bad-signature')
})

test('a bundle with such a frame is neither forwarded nor blamed on its bringer', () => {
  const peer = 'a peer' as PeerId
  const sha256Hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex') as Hash
  const now = () => 0
  const rules = { framesPerSecond: 100, bytesPerSecond: 1e6, banMs: 1, trustedBanMs: 1 }
  const peerScores = new PeerScores({ rules, isTrusted: () => false, now, onBanned: () => {} })
  const admission = new Admission({
    genesis: chain.genesis,
    sets: { ...earlier, members: new Map() },
    verifier: chain.verifier({ sets: earlier }),
    peerScores,
    counters: new Counters(),
    crypto: { sha256Hex },
    untrustedMessagesPerSecond: 2_000,
    now,
    after: () => {},
    handler: {
      onFrame: () => {},
      onAhead: () => {},
      heightWindow: () => ({ final: 8 }),
      log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
    },
  })
  const verdictOf = (...frames: Frame[]) =>
    admission.admitMessage({
      channel: 'commitments',
      bytes: encodeBundle(frames.map(encodeFrame)),
      from: peer,
    })
  assert.equal(verdictOf(voteOf(1, 9), voteOf(2, 9)), 'accept')
  assert.equal(verdictOf(voteOf(3, 9), voteOf(4, 11)), 'ignore')
  assert.equal(peerScores.invalidCountOf(peer), 0)
})
