// Vote tallying and certificates in the synchronous fault model (protocol §8). Several blocks may be notarized in one
// view. A notarization accumulates votes until it is strong: its signers hold so much power (S) that any two such
// groups share an honest validator. Certificates that prove a violation of the fault model are reported (X1, X2).

import { isStrong, powerOf } from '../../quorum/index.ts'
import type {
  Certificate,
  CertificateSignature,
  Finalization,
  Notarization,
  Verified,
  Vote,
} from '../../types/index.ts'
import {
  certificateOf,
  contradictedIn,
  countVote,
  endHeight,
  enterView,
  followNotarization,
  noteSigners,
} from '../certificates.ts'
import type { Input, Voters } from '../input.ts'
import type { Output } from '../output.ts'
import { type SynchronousCore, type SynchronousViewState, viewOf } from '../state.ts'
import { earliest, type Synchrony } from './state.ts'

/** Counts a vote, which may complete a certificate or make a notarization strong (V8s). */
export function noteVote(state: SynchronousCore, vote: Verified<Vote>, outputs: Output[]): void {
  const isCounted = countVote(
    state,
    vote,
    outputs,
    (view) => contradictedIn(view, vote) ?? otherFinalize(state, vote),
  )
  if (!isCounted) return
  // Votes are not forwarded. So even if this one was buffered, a certificate that it completes arrives only now.
  state.synchrony.arrivedMs = state.synchrony.nowMs
  const certificate = certificateOf(state, vote) ?? heldFor(viewOf(state, vote.view), vote)
  if (certificate !== undefined) noteCertificate(state, certificate, outputs)
}

/** Applies a certificate for any view of the current height. */
export function noteCertificate(
  state: SynchronousCore,
  certificate: Verified<Certificate>,
  outputs: Output[],
): void {
  if (!noteSigners(state, certificate)) return
  const view = viewOf(state, certificate.view)
  const { synchrony } = state
  const { synchronous } = view
  synchronous.heardMs = earliest(synchronous.heardMs, synchrony)
  switch (certificate.kind) {
    case 'nullification':
      if (view.nullification !== undefined) return
      view.nullification = certificate
      announce(synchrony, certificate, outputs)
      enterView(state, certificate.view + 1)
      return
    case 'notarization': {
      synchronous.firstMs = earliest(synchronous.firstMs, synchrony)
      const joined = joinNotarization(state, view, certificate)
      if (joined === undefined) return
      if (view.notarization === undefined || view.notarization.blockId === joined.blockId)
        view.notarization = joined
      // Even if the certificate was buffered and forwarded, the merged one is new.
      announce(
        joined === certificate ? synchrony : { ...synchrony, arrivedMs: synchrony.nowMs },
        joined,
        outputs,
      )
      followNotarization(state, certificate, outputs)
      return
    }
    case 'finalization':
      announce(synchrony, certificate, outputs)
      for (const notarization of impossibleBeside(state, certificate))
        outputs.push({ kind: 'impossible', finalization: certificate, notarization })
      endHeight(state, certificate, outputs)
  }
}

/** X1: detects a fork, i.e. a conflicting finalization for a height that is already final. */
export function noteAfterFinal(finalization: Finalization, input: Input, outputs: Output[]): void {
  if (input.kind !== 'certificate' || input.certificate.kind !== 'finalization') return
  if (input.certificate.blockId !== finalization.blockId)
    outputs.push({ kind: 'fork', finalizations: [finalization, input.certificate] })
}

/** Whether a notarization is strong. */
export function isStrongBy({ powers, thresholds }: Voters, { signatures }: Notarization): boolean {
  const signers = signatures.map(({ validator }) => validator)
  return isStrong(thresholds, powerOf(powers, signers))
}

/** Merges further signatures for the same view and block into a notarization. */
export function joinedWith(certificate: Notarization, others: readonly CertificateSignature[]): Notarization {
  const signatures = new Map(certificate.signatures.map((signed) => [signed.validator, signed]))
  for (const { validator, signature } of others)
    if (!signatures.has(validator)) signatures.set(validator, { validator, signature })
  if (signatures.size === certificate.signatures.length) return certificate
  return { ...certificate, signatures: [...signatures.values()].sort((a, b) => a.validator - b.validator) }
}

/** V8s: saves a certificate and forwards it. A buffered certificate is only saved, because it was forwarded on
 *  arrival. */
function announce({ arrivedMs, nowMs }: Synchrony, certificate: Certificate, outputs: Output[]): void {
  outputs.push({ kind: 'save-certificate', certificate })
  if (arrivedMs === nowMs) outputs.push({ kind: 'forward-certificate', certificate })
}

/** V8s: the existing notarization that this vote may make strong. */
function heldFor({ synchronous }: SynchronousViewState, vote: Vote): Verified<Certificate> | undefined {
  if (vote.kind !== 'notarize') return undefined
  return synchronous.notarizations.get(vote.blockId)?.certificate as Verified<Certificate> | undefined
}

/** J1s: finds a counted finalize vote for a different block in any view of the height. */
function otherFinalize(state: SynchronousCore, vote: Vote): Vote | undefined {
  if (vote.kind !== 'finalize') return undefined
  for (const { finalizes } of state.views.values()) {
    const other = finalizes.get(vote.validator)
    if (other !== undefined && other.blockId !== vote.blockId) return other
  }
  return undefined
}

/** Records a notarization, merged with all known signatures for its block and view. Returns the certificate if it is
 *  new or has become strong; undefined if there is nothing to announce. */
function joinNotarization(
  { context, synchrony }: SynchronousCore,
  { synchronous, notarized, notarizes }: SynchronousViewState,
  certificate: Notarization,
): Notarization | undefined {
  const held = synchronous.notarizations.get(certificate.blockId)
  if (held?.strongMs !== undefined) return undefined
  const votes = [...notarizes.values()].filter(({ blockId }) => blockId === certificate.blockId)
  const joined = joinedWith(certificate, [...(held?.certificate.signatures ?? []), ...votes])
  const known = { certificate: joined, notedMs: held?.notedMs ?? synchrony.nowMs }
  const isJoinedStrong = isStrongBy(context.voters, joined)
  const strong = isJoinedStrong ? { strongMs: synchrony.nowMs } : {}
  synchronous.notarizations.set(certificate.blockId, { ...known, ...strong })
  notarized.add(certificate.blockId)
  return held === undefined || isJoinedStrong ? joined : undefined
}

/** X2: notarizations that cannot coexist with this finalization under the fault model. */
function impossibleBeside(state: SynchronousCore, finalization: Finalization): Notarization[] {
  const found: Notarization[] = []
  for (const { synchronous } of state.views.values()) {
    for (const { certificate, strongMs } of synchronous.notarizations.values())
      if (isImpossible(finalization, certificate, strongMs !== undefined)) found.push(certificate)
  }
  return found
}

function isImpossible(final: Finalization, { view, blockId }: Notarization, strong: boolean): boolean {
  return blockId !== final.blockId && (view > final.view || (view === final.view && strong))
}
