// Crash recovery (D2): restores the height at which the node stopped. What this validator signed before the crash still
// binds it. Certificates, blocks and our own votes are replayed like new inputs.
import { enterView, noteCertificate, noteVote } from './certificates.ts'
import { noteOwnCommitment } from './collecting.ts'
import type { RestoredHeight } from './input.ts'
import type { Output } from './output.ts'
import { type CoreState, viewOf } from './state.ts'

export function noteRestored(state: CoreState, restored: RestoredHeight, outputs: Output[]): void {
  bindToOwn(state, restored)
  for (const certificate of restored.certificates) noteCertificate(state, certificate, outputs)
  for (const vote of restored.votes) noteVote(state, vote, outputs)
  resume(state, outputs)
}

export function bindToOwn(state: CoreState, restored: RestoredHeight): void {
  for (const block of restored.blocks) state.blocks.set(block.id, { block, verdict: 'unchecked' })
  for (const proposal of restored.proposals) {
    const view = viewOf(state, proposal.view)
    view.own.proposed = proposal.blockId
    view.proposal = proposal
  }
  for (const vote of restored.votes) {
    const { own } = viewOf(state, vote.view)
    if (vote.kind === 'nullify') own.nullify = true
    else own[vote.kind] = vote.blockId
  }
  const present = restored.commitments.find(({ height }) => height === state.context.height)
  // If the commitment for this height was lost, a new one is due, regardless of what was signed for the next height.
  if (present === undefined) return
  state.commitments.set(present.validator, present)
  state.heardFrom.add(present.validator)
  for (const commitment of restored.commitments) noteOwnCommitment(state, commitment)
}

/** Call after all restored data has been replayed. */
export function resume(state: CoreState, outputs: Output[]): void {
  if (state.finalization !== undefined) return
  enterSignedView(state)
  outputs.push({ kind: 'resend-own' })
}

/** V6: votes are cast only in the current view, which must not regress across a restart. Replaying a notarization of
 *  view v advances only to v, and entering v+1 normally waits for a timer. If this validator signed anything in v+1,
 *  that timer had expired before the restart, so the validator enters v+1 immediately. */
function enterSignedView(state: CoreState): void {
  const signed = [...state.views].filter(([, { own }]) => Object.keys(own).length > 0).map(([view]) => view)
  const highest = Math.max(0, ...signed)
  if (state.views.get(highest - 1)?.notarization !== undefined) enterView(state, highest)
}
