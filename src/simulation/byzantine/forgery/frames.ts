// Invalid frames of every kind that consensus takes: forged certificates, alone and inside proposals, and votes,
// commitments, blocks and evidence that their supposed signers never signed.
import {
  compareBytes,
  encodePoolCommitmentBody,
  encodeVoteBody,
  type Frame,
} from '../../../core/codec/index.ts'
import { leaderOf, viewsAhead } from '../../../core/consensus/index.ts'
import type { Block, Certificate, PoolCommitment, Proposal } from '../../../core/types/index.ts'
import { equalBytes } from '../../../util/bytes.ts'
import { ownBlock, ownProposal } from '../forged.ts'
import { forgedCertificate, otherChain, someBlockId, voteOf, type Workshop } from './certificates.ts'

type Forgery = (genuine: Certificate, workshop: Workshop) => Frame | undefined

const alone: Forgery = (genuine, workshop) => {
  const certificate = forgedCertificate(genuine, workshop)
  return certificate && { kind: 'certificate', certificate }
}

/** In a proposal of its own, anywhere among genuine certificates. */
const asJustification: Forgery = (genuine, workshop) => {
  const forged = forgedCertificate(genuine, workshop)
  if (forged === undefined) return undefined
  const { height } = forged
  const view = ownViewAbove(forged, workshop)
  const others = workshop.stock.certificates.filter(
    (each) => each.height === height && each.view < view && each.kind !== 'finalization',
  )
  const justification = workshop.random.shuffle([forged, ...others.slice(-63)])
  const proposal = ownProposal(workshop, { height, view, blockId: someBlockId(workshop), justification })
  return { kind: 'proposal', proposal }
}

const asVote: Forgery = (genuine, workshop) => {
  const forged = forgedCertificate(genuine, workshop)
  if (forged === undefined) return undefined
  const isRelabeled = forged.signatures === genuine.signatures
  const signed = forged.signatures.find(
    ({ validator, signature }) =>
      // Its own signature may be a valid vote.
      validator !== workshop.self &&
      (isRelabeled ||
        !genuine.signatures.some(
          (each) => each.validator === validator && equalBytes(each.signature, signature),
        )),
  )
  return signed && { kind: 'vote', vote: { ...voteOf(forged), ...signed } }
}

/** Accuses a signer of having voted for a second block. */
const asEvidence: Forgery = (genuine, workshop) => {
  const body = voteOf(genuine)
  if (body.kind === 'nullify') return undefined
  const { validator, signature } = workshop.random.pick(genuine.signatures)
  const payloadOf = (each: typeof body) => ({ kind: body.kind, bytes: encodeVoteBody(each), signature })
  const [real, invented] = [payloadOf(body), payloadOf({ ...body, blockId: someBlockId(workshop) })]
  const [first, second] = compareBytes(real.bytes, invented.bytes) < 0 ? [real, invented] : [invented, real]
  return { kind: 'evidence', evidence: { validator, height: body.height, first, second } }
}

const ofCommitment: Forgery = (_, workshop) => {
  const { commitment } = workshop.stock
  return commitment && { kind: 'pool-commitment', commitment: forgedCommitment(commitment, workshop) }
}

/** The leader's signature under another statement. */
const ofProposal: Forgery = (_, workshop) => {
  if (workshop.stock.proposal === undefined) return undefined
  const { block: _block, ...genuine } = workshop.stock.proposal
  const proposal = workshop.random.pick<Proposal>([
    { ...genuine, blockId: someBlockId(workshop) },
    { ...genuine, height: genuine.height + 1, justification: [] },
  ])
  return { kind: 'proposal', proposal }
}

/** A correctly signed proposal that carries an invalid block. */
const ofBlock: Forgery = (_, workshop) => {
  const genuine = workshop.stock.blocks.at(-1)
  const block = genuine && forgedBlock(genuine, workshop)
  if (block === undefined) return undefined
  const { height } = block.header
  const view = ownViewAbove(block.header, workshop)
  const proposal = ownProposal(workshop, { height, view, blockId: block.id, block, justification: [] })
  return { kind: 'proposal', proposal }
}

const forgeries = [
  ...[alone, alone, alone, asJustification, asJustification, asJustification, asVote, asVote],
  ...[asEvidence, ofCommitment, ofProposal, ofBlock],
]

/** An invalid frame; undefined if the way that was drawn does not apply.
 *  @param genuine a recent certificate. */
export function forgedFrame(genuine: Certificate, workshop: Workshop): Frame | undefined {
  return workshop.random.pick(forgeries)(genuine, workshop)
}

export function forgedBlock(genuine: Block, workshop: Workshop): Block | undefined {
  const { random } = workshop
  const replaced = random.pick(genuine.commitments)
  const withForged = () =>
    genuine.commitments.map((each) => (each === replaced ? forgedCommitment(each, workshop) : each))
  return random.pick([
    () => ({ ...genuine, signature: random.bytes(64) }),
    () => ({ ...genuine, commitments: genuine.commitments.filter((each) => each !== replaced) }),
    () => ownBlock(workshop, { ...genuine, commitments: withForged() }),
  ])()
}

function forgedCommitment(genuine: PoolCommitment, { random, signAs }: Workshop): PoolCommitment {
  const { validator, bytes, time } = genuine
  const later = { ...genuine, time: time + 1 }
  return random.pick([
    () => ({ ...later, bytes: encodePoolCommitmentBody(later) }),
    () => ({ ...genuine, signature: random.bytes(64) }),
    () => ({
      ...genuine,
      signature: signAs(validator, { kind: 'pool-commitment', bytes, genesisHash: otherChain }),
    }),
  ])()
}

/** The next view that it leads, if that is near enough for others to verify its proposal. */
function ownViewAbove(
  { height, view }: { height: number; view: number },
  { self, replica }: Workshop,
): number {
  const context = replica()?.core.context
  const views = Array.from({ length: viewsAhead }, (_, at) => view + 1 + at)
  return (
    views.find((each) => context?.height === height && leaderOf(context.leaders, each) === self) ?? view + 1
  )
}
