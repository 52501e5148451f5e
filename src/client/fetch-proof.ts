// Fetches one proof from one node and verifies it. `VerifiedClient` and `diseq/light` add their own failover.
import {
  type ProvenHeaders,
  type ProvenNamespace,
  type ProvenSpans,
  type RangeClaim,
  type Refused,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
  type Verdict,
  verifyHeaders,
  verifyNamespace,
  verifySpans,
} from '../proofs/index.ts'
import { ClientError, requireChain } from './errors.ts'
import { type OneNode, requestJson } from './http.ts'
import type { KnownSets } from './known-sets.ts'
import { headersPath, namespacePaths, type Paths, spansPath } from './paths.ts'

/** The maximum number of blocks in one proof. */
export const rangeMax = 1_000

/** A range of consecutive blocks. */
export interface BlockRange {
  readonly from: number
  /** The maximum number of blocks, if `to` is absent. The result may have fewer. */
  readonly limit?: number
  /** The last block. The result must end there, and is undefined until a node proves the whole range in one
   *  response. */
  readonly to?: number
  /** The block before `from`, which the result must extend. */
  readonly trusted?: TrustedBlock | undefined
}

/** A verified result, with its proof and the node that served it. */
export type Answer<T> = T & { readonly servedBy: string; readonly proof: unknown }

export type OfBlock = Pick<ProvenHeaders, 'block'>

/** Verifies a proof; undefined if it is valid but does not answer the request. */
export type Check<T> = (proof: unknown) => Verdict<T> | undefined

/** The node's verified answer; undefined if it has none. Afterwards `sets` has the set that the answer's block names, so
 *  that outgoing validators cannot sign the next one. @throws ClientError */
export async function fetchProof<T extends OfBlock>(
  http: OneNode,
  sets: KnownSets,
  paths: Paths,
  check: Check<T>,
): Promise<Answer<T> | undefined> {
  const { node } = http
  const { status, body, genesisHash } = await requestJson(http, paths)
  requireChain(node, genesisHash, sets.trust.genesis.hash)
  if (status === 404) return undefined
  const verdict = await sets.checkWithUpdates(http, () => (isBare(body) ? check(body) : notBare))
  if (verdict === undefined) return undefined
  if (!verdict.ok)
    throw new ClientError('bad-proof', `${node} sent an invalid proof: ${verdict.reason} ${verdict.detail}`, {
      node,
    })
  if ((await sets.anchorAt(http, trustedBlockOf(sets.trust, verdict.block))) === undefined) return undefined
  return { ...verdict, servedBy: node, proof: body }
}

export function fetchHeaders(
  http: OneNode,
  sets: KnownSets,
  range: BlockRange,
): Promise<Answer<ProvenHeaders> | undefined> {
  return fetchRange(http, sets, range, { path: headersPath(queryOf(range)) }, verifyHeaders)
}

export function fetchNamespace(
  http: OneNode,
  sets: KnownSets,
  namespace: string,
  range: BlockRange,
): Promise<Answer<ProvenNamespace> | undefined> {
  const paths = namespacePaths(namespace, queryOf(range))
  return fetchRange(http, sets, range, paths, (claim) => verifyNamespace({ ...claim, namespace }))
}

/** A span proof from block `from` on. The node is asked to end it by `to`, and by the checkpoint, which no jump may
 *  cover. */
export function fetchSpans(
  http: OneNode,
  sets: KnownSets,
  namespace: string,
  { from, to, trusted }: Pick<BlockRange, 'from' | 'trusted'> & { readonly to: number },
): Promise<Answer<ProvenSpans> | undefined> {
  const pinned = sets.trust.checkpoint?.height ?? 0
  const path = spansPath(namespace, { from, to: pinned < from ? to : Math.min(to, pinned) })
  return fetchRange(http, sets, { from, trusted }, { path }, (claim) => verifySpans({ ...claim, namespace }))
}

async function fetchRange<T extends OfBlock>(
  http: OneNode,
  sets: KnownSets,
  { from, to, trusted: given }: BlockRange,
  paths: Paths,
  verify: (claim: RangeClaim & { readonly trust: Trust; readonly proof: unknown }) => Verdict<T>,
): Promise<Answer<T> | undefined> {
  // A stored position from another chain would otherwise be awaited forever, or spliced onto this chain.
  const { hash } = sets.trust.genesis
  if (given?.genesisHash !== undefined && given.genesisHash !== hash) {
    const sentence = `trusted block ${given.height} belongs to the chain with genesis ${given.genesisHash}, but the genesis file has hash ${hash}`
    throw new ClientError('other-chain', sentence, { node: http.node })
  }
  const trusted = given && (await sets.anchorAt(http, given))
  if (given !== undefined && trusted === undefined) return undefined
  return fetchProof(http, sets, paths, (proof) =>
    unlessShort(to, (last) => verify({ trust: sets.trust, from, to: last, trusted, proof })),
  )
}

/** Whether a proof has no validator set links; the client never requests them. A proof with links could pass
 *  verification with sets that the client has not recorded. */
export function isBare(proof: unknown): boolean {
  return typeof proof === 'object' && proof !== null && !('sets' in proof)
}

export const notBare: Refused = {
  ok: false,
  reason: 'malformed',
  detail: 'it is not the kind that was requested',
}

/** Undefined if the proof is valid but ends before `to`, as it does from a lagging node. */
function unlessShort<T extends OfBlock>(
  to: number | undefined,
  verify: (to: number | undefined) => Verdict<T>,
): Verdict<T> | undefined {
  const verdict = verify(to)
  if (verdict.ok || verdict.reason !== 'other-range' || to === undefined) return verdict
  const shorter = verify(undefined)
  return shorter.ok && shorter.block.header.height < to ? undefined : verdict
}

/** The blocks to request; with `to`, the whole range. */
function queryOf({ from, to, limit }: BlockRange): { readonly from: number; readonly limit?: number } {
  if (to === undefined) return limit === undefined ? { from } : { from, limit }
  const count = to - from + 1
  if (count >= 1 && count <= rangeMax) return { from, limit: count }
  throw new RangeError(`to: expected one of the ${rangeMax} blocks starting at ${from}, got ${to}`)
}
