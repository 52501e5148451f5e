// Forwards consensus messages for future heights and buffers them with their arrival times (protocol V8s, V8t). In the
// synchronous fault model, waits are measured from a message's arrival. So a validator that starts a height late, for
// example because of a slow disk, must know which messages for that height have already arrived, and when.
import type { Certificate, Height } from '../../types/index.ts'
import { blockOf } from '../certificates.ts'
import { noteOwnCommitment } from '../collecting.ts'
import type { Input } from '../input.ts'
import type { Output } from '../output.ts'
import { nextHeightInputsPerValidator, type SynchronousCore, viewsAhead } from '../state.ts'
import { equalBytes } from '../../../util/bytes.ts'
import { isStrongBy, joinedWith } from './certificates.ts'
import { passedOn } from './forwarding.ts'
import { heightsBehind, type KeptHeight, type Synchrony } from './state.ts'

/** How many heights ahead are buffered: twice as many as an honest validator can start within the delay bound D. */
export const heightsKept = 2 * heightsBehind
/** Two conflicting versions of a statement prove equivocation; a third adds nothing. */
const versionsMax = 2

/** Buffers an input for a future height. */
export function keepForLater(
  state: SynchronousCore,
  { input, height }: { readonly input: Input; readonly height: Height },
  outputs: Output[],
): void {
  const { synchrony } = state
  const ahead = height - state.context.height
  // Until its first height starts, this node cannot tell how far behind it is.
  if (input.kind === 'certificate' && state.context.height > 0) {
    synchrony.certifiedTo = Math.max(synchrony.certifiedTo, height)
    if (ahead >= heightsBehind) synchrony.missedTo = Math.max(synchrony.missedTo, height + heightsBehind + 1)
  }
  if (ahead > heightsKept) return
  const known = synchrony.kept.get(height)
  const kept = known ?? { inputs: [], versions: new Map(), notarizations: new Map(), viewMax: 0 }
  if (!add(state, kept, { input, isNext: ahead === 1 }, outputs)) return
  if (known === undefined) synchrony.kept.set(height, kept)
}

/** Removes and returns the inputs buffered for a height, in arrival order. Drops those for earlier heights. */
export function takeKept(synchrony: Synchrony, height: Height): KeptHeight['inputs'] {
  const inputs = synchrony.kept.get(height)?.inputs ?? []
  for (const each of synchrony.kept.keys()) if (each <= height) synchrony.kept.delete(each)
  return inputs
}

function add(
  state: SynchronousCore,
  kept: KeptHeight,
  { input, isNext }: { readonly input: Input; readonly isNext: boolean },
  outputs: Output[],
): boolean {
  const arrivedMs = state.synchrony.nowMs
  const keep = (kept_: Input) => kept.inputs.push({ input: kept_, arrivedMs }) > 0
  switch (input.kind) {
    case 'certificate': {
      const certificate = newCertificate(state, kept, input.certificate)
      if (certificate === undefined) return false
      outputs.push({ kind: 'forward-certificate', certificate })
      const leadsTo = certificate.view + (certificate.kind === 'nullification' ? 1 : 0)
      kept.viewMax = Math.max(kept.viewMax, leadsTo)
      return keep({ kind: 'certificate', certificate: certificate as typeof input.certificate })
    }
    case 'proposal': {
      const { proposal } = input
      for (const certificate of proposal.justification)
        add(
          state,
          kept,
          { input: { kind: 'certificate', certificate: certificate as never }, isNext },
          outputs,
        )
      if (proposal.view > kept.viewMax + viewsAhead) return kept.inputs.length > 0
      const of = `proposal/${proposal.view}/${proposal.leader}`
      const isKnown = kept.versions.has(`${of}/${proposal.blockId}`)
      if (!isKnown && !count(kept, of, versionsMax)) return false
      kept.versions.set(`${of}/${proposal.blockId}`, 1)
      if (!isKnown) outputs.push(passedOn(proposal))
      // Blocks are large, and those for distant heights can be fetched when needed.
      if (isNext && proposal.block !== undefined && count(kept, `${of}/${proposal.blockId}/block`, 1))
        return keep(input)
      const { block: _, ...alone } = proposal
      return !isKnown && keep({ kind: 'proposal', proposal: alone as typeof proposal })
    }
    case 'pool-commitment': {
      const { commitment } = input
      const { validator, bytes } = commitment
      const isOwn = validator === state.context.nextVoters.self
      if (isOwn && isNext) noteOwnCommitment(state, commitment)
      const isKnown = kept.inputs.some(
        ({ input: other }) =>
          other.kind === 'pool-commitment' &&
          other.commitment.validator === validator &&
          equalBytes(other.commitment.bytes, bytes),
      )
      if (isKnown || !count(kept, `commitment/${validator}`, versionsMax)) return false
      if (!isOwn) outputs.push({ kind: 'forward-statement', statement: input })
      return keep(input)
    }
    case 'vote': {
      // For distant heights certificates are enough.
      if (!isNext) return false
      const { kind, validator, view } = input.vote
      const of = `${kind}/${validator}/${view}/${blockOf(input.vote)}`
      // A Byzantine validator can sign unlimited votes, and all of them may arrive in responses to this node's
      // requests.
      if (kept.versions.has(of) || !count(kept, `votes/${validator}`, nextHeightInputsPerValidator))
        return false
      return count(kept, of, 1) && keep(input)
    }
    default:
      return false
  }
}

/** Returns the certificate if it is new, or if its signatures make a known notarization strong (`isStrongBy`). */
function newCertificate(
  state: SynchronousCore,
  kept: KeptHeight,
  certificate: Certificate,
): Certificate | undefined {
  if (certificate.kind !== 'notarization')
    return count(kept, `${certificate.kind}/${certificate.view}`, 1) ? certificate : undefined
  const { nextVoters } = state.context
  const key = `${certificate.view}/${certificate.blockId}`
  const known = kept.notarizations.get(key)
  if (known !== undefined && isStrongBy(nextVoters, known)) return undefined
  const joined = known === undefined ? certificate : joinedWith(certificate, known.signatures)
  kept.notarizations.set(key, joined)
  return known === undefined || isStrongBy(nextVoters, joined) ? joined : undefined
}

/** Increments the counter for `key`. Returns false instead if the counter has already reached `most`. */
function count({ versions }: KeptHeight, key: string, most: number): boolean {
  const before = versions.get(key) ?? 0
  if (before >= most) return false
  versions.set(key, before + 1)
  return true
}
