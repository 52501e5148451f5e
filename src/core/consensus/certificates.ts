// Vote tallying and quorum certificates. Aggregates votes into certificates, detects equivocation (J1), and applies
// each certificate regardless of how this validator voted (V6, V7, V8). Rule labels refer to docs/protocol.md.
import { assert } from '../../util/assert.ts'
import { mark } from '../../util/marks.ts'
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

/** Counts a vote. A quorum of matching votes in one view forms a certificate. */
export function noteVote(state: CoreState, vote: Verified<Vote>, outputs: Output[]): void {
  const certificate = countVote(state, vote, outputs) ? certificateOf(state, vote) : undefined
  if (certificate !== undefined) noteCertificate(state, certificate, outputs)
}

/** Adds a vote to its view's tally. Returns false instead if the vote is stale, too far ahead, a duplicate or an
 *  equivocation.
 *  @param contradicted finds a counted vote that conflicts with this one. */
export function countVote(
  state: CoreState,
  vote: Verified<Vote>,
  outputs: Output[],
  contradicted = contradictedIn,
): boolean {
  state.heardFrom.add(vote.validator)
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

/** Applies a certificate for any view of the current height. Idempotent. */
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
      // V6: a nullification of view v advances this node to view v+1.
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

/** K3, V9: counts a certificate's signers as voters, in case the node saw none of their votes. Returns false if the
 *  certificate is for another height or the height is already final. */
export function noteSigners(state: CoreState, { height, signatures }: Certificate): boolean {
  if (height !== state.context.height || state.finalization !== undefined) return false
  for (const { validator } of signatures) {
    state.heardFrom.add(validator)
    state.votersSeen.add(validator)
  }
  return true
}

/** Fetches the notarized block if it is missing. V6: a notarization in view v advances this node to view v. */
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

/** V7: a finalization from any view makes its block final and ends the height. */
export function endHeight(state: CoreState, finalization: Finalization, outputs: Output[]): void {
  state.finalization = finalization
  const block = state.blocks.get(finalization.blockId)?.block
  const known = block === undefined ? {} : { block }
  outputs.push({ kind: 'append-block', finalization, ...known })
}

/** V6: advances to `view`. The view never decreases. */
export function enterView(state: CoreState, view: View): void {
  if (view <= state.view) return
  beginView(state, view)
  pruneOldViews(state)
}

/** The block that a vote is for; undefined for nullify. */
export function blockOf(vote: Vote): BlockVote['blockId'] | undefined {
  return vote.kind === 'nullify' ? undefined : vote.blockId
}

/** V8: forwards a newly seen certificate. D1: the certificate is persisted before anything that depends on it is
 *  signed. */
function announce(certificate: Certificate, outputs: Output[]): void {
  outputs.push({ kind: 'save-certificate', certificate }, { kind: 'forward-certificate', certificate })
}

/** Aggregates the votes that match `vote` into a certificate; undefined until they reach a quorum. */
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
  // Built from verified votes. This is the only Verified value that the core creates itself.
  return certificate as Verified<Certificate>
}

function tallyOf(view: ViewState, kind: Vote['kind']): ReadonlyMap<ValidatorIndex, Verified<Vote>> {
  if (kind === 'nullify') return view.nullifies
  return kind === 'notarize' ? view.notarizes : view.finalizes
}

/** J1: finds a counted vote that conflicts with this one. Notarize and nullify in the same view do not conflict. */
export function contradictedIn(view: ViewState, vote: Vote): Vote | undefined {
  const { validator } = vote
  if (vote.kind === 'nullify') return view.finalizes.get(validator)
  const same = vote.kind === 'notarize' ? view.notarizes.get(validator) : view.finalizes.get(validator)
  if (same !== undefined && same.blockId !== vote.blockId) return same
  return vote.kind === 'finalize' ? view.nullifies.get(validator) : undefined
}

/** Prunes old views to bound memory when a height takes many views. Far below the current view, only certificates and
 *  our own votes are kept. A block stays in memory if it is recent or notarized. Any other block that we signed can be
 *  read from disk again. */
function pruneOldViews(state: CoreState): void {
  for (const [number, view] of state.views) {
    if (number < state.view - viewsBehind) {
      mark('a height took more than 64 views')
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
