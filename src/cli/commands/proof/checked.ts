// `diseq proof` with a genesis file prints only a proof that verifies, and that is about what was asked.
import { nameOf, unescapePatterns } from '../../../client/core/names.ts'
import { newestHeaderOf } from '../../../proofs/attach-sets.ts'
import {
  type Trust,
  type Verdict,
  verifyHeaders,
  verifyNamespace,
  verifyProof,
  verifySpans,
} from '../../../proofs/index.ts'
import { refusalMessages } from '../../../proofs/refusal-messages.ts'
import { verifySelection } from '../../../proofs/runs.ts'
import { Failure } from '../../errors.ts'
import type { Selected } from '../../namespaces.ts'
import type { TrustRoots } from '../../trust-roots.ts'

interface Asked {
  readonly selected?: Selected | undefined
  /** The first block of a range. */
  readonly from?: number | undefined
  /** Fields that the verdict must have. */
  readonly facts?: Readonly<Record<string, unknown>>
}

interface Manner {
  readonly roots: TrustRoots | undefined
  readonly spans?: true
  readonly bare?: true
}

/** Whether to fetch a proof with its validator set changes. A bare one needs them too, to be verified. */
export function needsSets({ bare, roots }: Manner): boolean {
  return bare !== true || roots !== undefined
}

/** @param proof fetched as `needsSets` says. @returns the proof to print. @throws Failure */
export function checkedProof(proof: unknown, asked: Asked, { roots, spans, bare }: Manner): unknown {
  if (roots === undefined) return proof
  const trust = roots.at(asked.from ?? newestHeaderOf(proof)?.height ?? 0)
  const verdict = verdictOf({ trust, proof }, asked, spans)
  const isOther = Object.entries(asked.facts ?? {}).some(
    ([name, value]) => Reflect.get(verdict, name) !== value,
  )
  if (!verdict.ok || isOther) {
    const why = verdict.ok ? 'it is not the one that was requested' : refusalMessages[verdict.reason]
    throw new Failure(
      `the node's proof does not verify against ${roots.genesisFile}: ${why}; choose another node with --node`,
    )
  }
  const { sets: _, ...rest } = proof as { readonly sets?: unknown }
  return bare ? rest : proof
}

function verdictOf(
  claim: { readonly trust: Trust; readonly proof: unknown },
  { selected, from }: Asked,
  spans = false,
): Verdict<object> {
  if (from === undefined) return verifyProof(claim)
  if (selected === undefined) return verifyHeaders({ ...claim, from })
  if (selected.namespaces !== undefined)
    return verifySelection({ ...claim, from, namespaces: unescapePatterns(selected.namespaces) })
  return (spans ? verifySpans : verifyNamespace)({ ...claim, from, namespace: nameOf(selected.namespace) })
}
