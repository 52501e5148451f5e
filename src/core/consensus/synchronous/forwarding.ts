// Proposals and pool commitments in the synchronous fault model. Records arrival times and forwards what every honest
// validator must see within the network delay bound D (protocol V8s): up to two proposals per view and two commitments
// per validator.
import type { BlockId, PoolCommitment, Proposal, Verified } from '../../types/index.ts'
import { noteCommitment as noteFirst } from '../collecting.ts'
import { leaderOf } from '../leader.ts'
import type { Output } from '../output.ts'
import { keepProposal } from '../proposals.ts'
import { type SynchronousCore, viewOf, viewsAhead, viewsBehind } from '../state.ts'
import { equalBytes } from '../../../util/bytes.ts'
import { noteCertificate } from './certificates.ts'
import { earliest, type Synchrony, type SynchronousView } from './state.ts'

/** Two proposals in one view prove that the leader equivocated and that its block may not be unique. */
const proposalsMax = 2

/** K1, V8s: records a pool commitment, and forwards it if it is one of its validator's first two. */
export function noteCommitment(
  state: SynchronousCore,
  commitment: Verified<PoolCommitment>,
  outputs: Output[],
): void {
  const known = state.commitments.get(commitment.validator)
  if (known === undefined || !equalBytes(known.bytes, commitment.bytes))
    noteCommitmentTime(state, commitment, outputs)
  noteFirst(state, commitment, outputs)
}

/** P3, V8s: records a leader's proposal, and forwards it if it is one of the view's first two. */
export function noteProposal(state: SynchronousCore, proposal: Verified<Proposal>, outputs: Output[]): void {
  if (proposal.leader !== leaderOf(state.context.leaders, proposal.view)) return
  state.heardFrom.add(proposal.leader)
  // These certificates were verified together with the proposal.
  for (const certificate of proposal.justification)
    noteCertificate(state, certificate as Verified<typeof certificate>, outputs)
  if (proposal.view > state.view + viewsAhead || proposal.view < state.view - viewsBehind) return
  noteProposed(state.synchrony, { synchronous: viewOf(state, proposal.view).synchronous, proposal }, outputs)
  keepProposal(state, proposal, outputs)
}

/** Whether the block's proposal arrived before the current view was entered. */
export function isEarly({ views, view, synchrony }: SynchronousCore, blockId: BlockId): boolean {
  const arrivedMs = views.get(view)?.synchronous.proposed.get(blockId)?.arrivedMs
  return arrivedMs !== undefined && arrivedMs < synchrony.enteredMs
}

/** The output that forwards a proposal to all validators, without its block and certificates. */
export function passedOn(proposal: Proposal): Output {
  return { kind: 'forward-statement', statement: { kind: 'proposal', proposal: alone(proposal) } }
}

/** Records a new commitment's arrival time and forwards the first two from each validator. */
function noteCommitmentTime(
  { synchrony, context }: SynchronousCore,
  commitment: PoolCommitment,
  outputs: Output[],
): void {
  const { commitmentsMs, contradicted, arrivedMs, nowMs } = synchrony
  const { validator } = commitment
  if (contradicted.has(validator)) return
  if (commitmentsMs.has(validator)) contradicted.add(validator)
  else commitmentsMs.set(validator, arrivedMs)
  if (arrivedMs === nowMs && validator !== context.voters.self)
    outputs.push({ kind: 'forward-statement', statement: { kind: 'pool-commitment', commitment } })
}

/** Records a block proposed by the view's leader, and forwards the proposal if it is one of the first two. */
function noteProposed(
  synchrony: Synchrony,
  { synchronous, proposal }: { readonly synchronous: SynchronousView; readonly proposal: Proposal },
  outputs: Output[],
): void {
  const { arrivedMs, nowMs } = synchrony
  synchronous.heardMs = earliest(synchronous.heardMs, synchrony)
  if (synchronous.proposed.has(proposal.blockId) || synchronous.proposed.size === proposalsMax) return
  synchronous.proposed.set(proposal.blockId, { proposal: alone(proposal), arrivedMs })
  if (arrivedMs === nowMs) outputs.push(passedOn(proposal))
}

function alone({ block: _, ...proposal }: Proposal): Proposal {
  return { ...proposal, justification: [] }
}
