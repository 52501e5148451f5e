// Records incoming proposals and blocks (protocol P3, L1) for voting.ts to vote on.
import type { Block, BlockId, Proposal, Verified } from '../types/index.ts'
import { noteCertificate } from './certificates.ts'
import { leaderOf } from './leader.ts'
import type { Output } from './output.ts'
import { type CoreState, viewOf, viewsAhead } from './state.ts'

/** P3: keeps the first proposal from a view's leader. A different one is evidence of equivocation. */
export function noteProposal(state: CoreState, proposal: Verified<Proposal>, outputs: Output[]): void {
  if (proposal.leader !== leaderOf(state.context.leaders, proposal.view)) return
  state.heardFrom.add(proposal.leader)
  // These certificates were verified together with the proposal.
  for (const certificate of proposal.justification)
    noteCertificate(state, certificate as Verified<typeof certificate>, outputs)
  if (proposal.view <= state.view + viewsAhead) keepProposal(state, proposal, outputs)
}

export function keepProposal(state: CoreState, proposal: Verified<Proposal>, outputs: Output[]): void {
  const view = viewOf(state, proposal.view)
  const isWanted = view.notarized.has(proposal.blockId)
  if (proposal.view < state.view && !isWanted) return
  if (view.proposal === undefined) {
    view.proposal = proposal
  } else if (view.proposal.blockId !== proposal.blockId) {
    const first = { kind: 'proposal' as const, proposal: view.proposal }
    outputs.push({ kind: 'evidence', pair: [first, { kind: 'proposal', proposal }] })
    if (!isWanted) return
  }
  if (proposal.block !== undefined) noteBlock(state, proposal.block)
}

/** Keeps a block only if a proposal or notarization refers to it, so that untrusted peers cannot exhaust memory. */
export function noteBlock(state: CoreState, block: Block): void {
  const known = state.blocks.get(block.id)
  // Replace the known copy, which may be unsigned. If this validator runs two nodes, both may have built the same
  // block, and only one node gets the signature.
  if (known !== undefined) state.blocks.set(block.id, { ...known, block })
  if (known !== undefined || !isNamed(state, block.id)) return
  // V1: the block's proposer must be the leader of the view in which it was built.
  const isByLeader = block.header.leader === leaderOf(state.context.leaders, block.header.view)
  state.blocks.set(block.id, { block, verdict: isByLeader ? 'unchecked' : 'invalid' })
}

/** Records the result of a block's validation (V1), which runs outside the consensus core. */
export function noteVerdict(state: CoreState, blockId: BlockId, isValid: boolean): void {
  const known = state.blocks.get(blockId)
  if (known !== undefined && known.verdict !== 'invalid') known.verdict = isValid ? 'valid' : 'invalid'
}

function isNamed(state: CoreState, blockId: BlockId): boolean {
  for (const { proposal, notarized } of state.views.values())
    if (proposal?.blockId === blockId || notarized.has(blockId)) return true
  return false
}
