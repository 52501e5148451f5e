// Makes the node of this process lie, before it starts: `NODE_OPTIONS=--import=…/lying-process.ts` with `TEST_LIE`. Its
// own core is honest and does not learn of the lies.
//
// `contradicts`: beside each statement it signs the opposite, and both go to everybody.
// `withholds`: it signs commitments, and neither votes nor proposes.
import {
  encodePoolCommitmentBody,
  encodeProposalBody,
  encodeVoteBody,
  type Frame,
} from '../../../src/core/codec/index.ts'
import { createSigner, signingInput } from '../../../src/core/crypto/native/index.ts'
import { readIdentity } from '../../../src/state/home/home.ts'
import { Network } from '../../../src/node/network/index.ts'
import { Signing } from '../../../src/node/replica/index.ts'
import type { BlockId, SignedKind } from '../../../src/core/types/index.ts'
import { Random } from '../random.ts'
import { testSeed } from '../seed.ts'

const { TEST_LIE: lie } = process.env
const home = process.argv[process.argv.indexOf('--home') + 1] ?? ''
const { genesis, keys, validatorIndex: self } = readIdentity(home)
const signer = createSigner(keys.votingSeed)
const sign = (kind: SignedKind, bytes: Uint8Array) =>
  signer.sign(signingInput({ kind, genesisHash: genesis.hash, bytes }))
const random = new Random(testSeed)
const otherBlock = 'ee'.repeat(32) as BlockId

/** Frames that contradict one of this validator's own. */
function oppositesOf(frame: Frame): Frame[] {
  if (frame.kind === 'vote' && frame.vote.validator === self && frame.vote.kind !== 'nullify') {
    const { kind, height, view, validator } = frame.vote
    const other = { kind, height, view, blockId: otherBlock }
    const nullify = { kind: 'nullify', height, view } as const
    return [other, nullify].map((body) => ({
      kind: 'vote',
      vote: { ...body, validator, signature: sign(body.kind, encodeVoteBody(body)) },
    }))
  }
  if (frame.kind === 'pool-commitment' && frame.commitment.validator === self) {
    const other = { ...frame.commitment, time: frame.commitment.time + 1, entries: [] }
    const bytes = encodePoolCommitmentBody(other)
    return [
      { kind: 'pool-commitment', commitment: { ...other, bytes, signature: sign('pool-commitment', bytes) } },
    ]
  }
  if (frame.kind === 'proposal' && frame.proposal.leader === self) {
    const { block: _, ...own } = frame.proposal
    const other = { ...own, blockId: otherBlock, justification: [] }
    return [
      { kind: 'proposal', proposal: { ...other, signature: sign('proposal', encodeProposalBody(other)) } },
    ]
  }
  return []
}

if (lie === 'contradicts') {
  const { publish } = Network.prototype
  Network.prototype.publish = function (frame) {
    const opposites = oppositesOf(frame)
    // Half of the time the lie comes first.
    const frames = random.chance(0.5) ? [...opposites, frame] : [frame, ...opposites]
    for (const each of frames) publish.call(this, each)
  }
  Signing.prototype.notice = () => undefined
  Signing.prototype.onFinal = () => undefined
} else {
  const { signAll } = Signing.prototype
  Signing.prototype.signAll = function (wanted) {
    return signAll.call(
      this,
      wanted.filter(({ kind }) => kind === 'pool-commitment'),
    )
  }
}
