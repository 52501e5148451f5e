// `diseq proof` with a genesis file prints only a proof that verifies, and that is about what was asked.
import { nameOf, unescapePatterns } from '../../../client/transport/names.ts'
import { VerifiedClient } from '../../../client/index.ts'
import { newestHeaderOf } from '../../../proofs/attach-sets.ts'
import {
  type Proven,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
  verifyHeaders,
  verifyNamespace,
  verifyProof,
  verifySets,
  verifySpans,
} from '../../../proofs/index.ts'
import { refusalMessages } from '../../../proofs/refusal-messages.ts'
import { verifySelection } from '../../../proofs/runs.ts'
import { Failure } from '../../errors.ts'
import type { Selected } from '../../namespaces.ts'
import { atOnce } from '../../read-nodes.ts'
import type { TrustRoots } from '../../trust-roots.ts'

interface Asked {
  readonly selected?: Selected | undefined
  /** The first block of a range. */
  readonly from?: number | undefined
  /** For any other proof: whether it is about the right subject. */
  readonly isAsked?: (proven: Proven) => boolean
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

/** Returns a function that takes a proof, fetched as `needsSets` says, and returns the one to print. Each range must
 *  continue from the last block of the one before, which a rollback would replace. The function throws Failure. */
export function checkerOf({ roots, spans, bare }: Manner): (proof: unknown, asked: Asked) => unknown {
  if (roots === undefined) return (proof) => proof
  let trusted: TrustedBlock | undefined
  return (proof, { selected, from, isAsked }) => {
    const trust = from === undefined ? roots.ofBlock(oldestHeightOf(proof)) : roots.at(from)
    const verdict =
      from === undefined
        ? verifyProof({ trust, proof })
        : verifyRange({ trust, proof, from, trusted }, selected, spans)
    if (!verdict.ok) throw refusal(roots, refusalMessages[verdict.reason])
    if (from === undefined && !isAsked?.(verdict as Proven))
      throw refusal(roots, 'it is not the one that was requested')
    if ('block' in verdict) trusted = trustedBlockOf(trust, verdict.block)
    const { sets: _, ...rest } = proof as { readonly sets?: unknown }
    return bare ? rest : proof
  }
}

/** A message's proof may also have a later header, for the trie. */
function oldestHeightOf(proof: unknown): number {
  return newestHeaderOf({ ...Object(proof), trie: undefined })?.height ?? 0
}

/** Checks the validator set changes in the blocks from `from` on. They follow from the set of that block, which is proven first.
 *  @returns the height from which the nodes prove further changes, if they do. @throws Failure, ClientError */
export async function checkSets(
  proof: unknown,
  from: number,
  { nodes, roots }: { readonly nodes: readonly string[]; readonly roots: TrustRoots | undefined },
): Promise<number | undefined> {
  if (roots === undefined) return undefined
  const known = await new VerifiedClient({ ...atOnce(...nodes), trust: roots.at(from) }).updateTrust()
  const earlier = known.sets.filter((set) => set.from <= from)
  const verdict = verifySets({ trust: { ...known, sets: earlier }, proof })
  if (!verdict.ok) throw refusal(roots, refusalMessages[verdict.reason])
  return verdict.trust.sets.length < known.sets.length ? verdict.trust.sets.at(-1)?.from : undefined
}

function refusal({ genesisFile }: TrustRoots, why: string): Failure {
  return new Failure(
    `the node's proof does not verify against ${genesisFile}: ${why}; choose another node with --node`,
  )
}

function verifyRange(
  claim: {
    readonly trust: Trust
    readonly proof: unknown
    readonly from: number
    readonly trusted: TrustedBlock | undefined
  },
  selected: Selected | undefined,
  spans = false,
) {
  if (selected === undefined) return verifyHeaders(claim)
  if (selected.namespaces !== undefined)
    return verifySelection({ ...claim, namespaces: unescapePatterns(selected.namespaces) })
  return (spans ? verifySpans : verifyNamespace)({ ...claim, namespace: nameOf(selected.namespace) })
}
