// Certificates: counts votes until they make one (E1 on the way), and applies each certificate's effects, whatever this
// validator votes (V6, V7, V8).
import { assert } from '../util/assert.ts'
import { isQuorum, powerOf } from '../quorum/index.ts'
import type {
  BlockVote,
  Certificate,
  Finalization,
  Notarization,
  ValidatorIndex,
  Verified,
  View,
  Vote,
} from '../types/index.ts'
import type { Output } from './output.ts'
import { beginView, type CoreState, type ViewState, viewOf, viewsAhead, viewsBehind } from './state.ts'

/** Counts a vote. A quorum of equal votes of one view makes a certificate. */
export function noteVote(state: CoreState, vote: Verified<Vote>, outputs: Output[]): void {
  const certificate = countVote(state, vote, outputs) ? certificateOf(state, vote) : undefined
  if (certificate !== undefined) noteCertificate(state, certificate, outputs)
}

/** Returns false for a vote that does not count: an old, distant or known one, or evidence.
 *  @param contradicted finds a counted vote that this one contradicts. */
export function countVote(
  state: CoreState,
  vote: Verified<Vote>,
  outputs: Output[],
  contradicted = contradictedIn,
): boolean {
  state.heardOf.add(vote.validator)
  state.votersSeen.add(vote.validator)
  if (vote.view > state.view + viewsAhead || vote.view < state.view - viewsBehind) return false
  const view = viewOf(state, vote.view)
  const other = contradicted(view, vote)
  if (other !== undefined) {
    outputs.push({
      kind: 'evidence',
      pair: [
        { kind: 'vote', vote: other },
        { kind: 'vote', vote },
      ],
    })
    return false
  }
  const tally = tallyOf(view, vote.kind) as Map<ValidatorIndex, Verified<Vote>>
  if (tally.has(vote.validator)) return false
  tally.set(vote.validator, vote)
  return true
}

/** Applies any certificate of the height, of whatever view. A known one changes nothing. */
export function noteCertificate(
  state: CoreState,
  certificate: Verified<Certificate>,
  outputs: Output[],
): void {
  if (!noteSigners(state, certificate)) return
  const view = viewOf(state, certificate.view)
  switch (certificate.kind) {
    case 'nullification':
      if (view.nullification !== undefined) return
      view.nullification = certificate
      announce(certificate, outputs)
      // V6: U(v) leads to v+1.
      enterView(state, certificate.view + 1)
      return
    case 'notarization':
      if (view.notarization !== undefined) {
        assert(view.notarization.blockId === certificate.blockId, 'two blocks are notarized in one view')
        return
      }
      view.notarization = certificate
      view.notarized.add(certificate.blockId)
      announce(certificate, outputs)
      followNotarization(state, certificate, outputs)
      return
    case 'finalization':
      assert(view.nullification === undefined, 'a view is both finalised and nullified')
      announce(certificate, outputs)
      endHeight(state, certificate, outputs)
  }
}

/** K3, V9: a certificate also counts as its votes, for a node that saw none of them. Returns false for one that does not
 *  belong to the current height, or came after its end. */
export function noteSigners(state: CoreState, { height, signatures }: Certificate): boolean {
  if (height !== state.context.height || state.finalization !== undefined) return false
  for (const { validator } of signatures) {
    state.heardOf.add(validator)
    state.votersSeen.add(validator)
  }
  return true
}

/** Fetches a notarized block that this validator lacks. V6: N(v,·) leads to v. */
export function followNotarization(
  state: CoreState,
  { view, blockId, signatures }: Notarization,
  outputs: Output[],
): void {
  if (!state.blocks.has(blockId)) {
    const holders = signatures.map(({ validator }) => validator)
    outputs.push({ kind: 'fetch-block', blockId, holders })
  }
  enterView(state, view)
}

/** V7: F(v,B), of any view, makes B final and ends the height. */
export function endHeight(state: CoreState, finalization: Finalization, outputs: Output[]): void {
  state.finalization = finalization
  const block = state.blocks.get(finalization.blockId)?.block
  const known = block === undefined ? {} : { block }
  outputs.push({ kind: 'append-block', finalization, ...known })
}

/** V6: enters a higher view, never a lower one. */
export function enterView(state: CoreState, view: View): void {
  if (view <= state.view) return
  beginView(state, view)
  forgetOldViews(state)
}

/** Block of a vote; undefined for nullify. */
export function blockOf(vote: Vote): BlockVote['blockId'] | undefined {
  return vote.kind === 'nullify' ? undefined : vote.blockId
}

/** V8: forwards a certificate at its first sight. D1: saves it before anything is signed because of it. */
function announce(certificate: Certificate, outputs: Output[]): void {
  outputs.push({ kind: 'save-certificate', certificate }, { kind: 'forward-certificate', certificate })
}

/** Certificate of the votes equal to `vote`; undefined while they are not a quorum. */
export function certificateOf(state: CoreState, vote: Vote): Verified<Certificate> | undefined {
  const votes = tallyOf(viewOf(state, vote.view), vote.kind)
  const equal = [...votes.values()].filter((other) => blockOf(other) === blockOf(vote))
  const voters = equal.map(({ validator }) => validator)
  const { powers, thresholds } = state.context.voters
  if (!isQuorum(thresholds, powerOf(powers, voters))) return undefined
  const signatures = equal
    .map(({ validator, signature }) => ({ validator, signature }))
    .sort((a, b) => a.validator - b.validator)
  const base = { height: vote.height, view: vote.view, signatures }
  const certificate: Certificate =
    vote.kind === 'nullify'
      ? { kind: 'nullification', ...base }
      : { kind: vote.kind === 'notarize' ? 'notarization' : 'finalization', ...base, blockId: vote.blockId }
  // Made from verified votes. This is the only Verified value that the core makes itself.
  return certificate as Verified<Certificate>
}

function tallyOf(view: ViewState, kind: Vote['kind']): ReadonlyMap<ValidatorIndex, Verified<Vote>> {
  if (kind === 'nullify') return view.nullifies
  return kind === 'notarize' ? view.notarizes : view.finalizes
}

/** E1: a counted vote that this one contradicts. Notarize and nullify of one view do not contradict each other. */
export function contradictedIn(view: ViewState, vote: Vote): Vote | undefined {
  const { validator } = vote
  if (vote.kind === 'nullify') return view.finalizes.get(validator)
  const same = vote.kind === 'notarize' ? view.notarizes.get(validator) : view.finalizes.get(validator)
  if (same !== undefined && same.blockId !== vote.blockId) return same
  return vote.kind === 'finalize' ? view.nullifies.get(validator) : undefined
}

/** Bounds the memory of a long height. Far below the current view only certificates and own votes stay. A block stays
 *  while it is near, notarized, or signed for; in the last case it is also on disk. */
function forgetOldViews(state: CoreState): void {
  for (const [number, view] of state.views) {
    if (number < state.view - viewsBehind) {
      for (const tally of [view.notarizes, view.nullifies, view.finalizes]) tally.clear()
    }
    if (number >= state.view - viewsAhead || view.proposal === undefined) continue
    const { blockId } = view.proposal
    delete view.proposal
    const isNeeded = [...state.views.values()].some(
      ({ notarized, proposal }) => notarized.has(blockId) || proposal?.blockId === blockId,
    )
    if (!isNeeded) state.blocks.delete(blockId)
  }
}
