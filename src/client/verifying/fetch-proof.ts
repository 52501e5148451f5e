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
} from '../../proofs/index.ts'
import { type ProvenSelection, verifySelection } from '../../proofs/runs.ts'
import { ClientError } from '../transport/errors.ts'
import type { Reply } from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import {
  headersPath,
  namespacePaths,
  type Paths,
  type Range,
  type SpanRange,
  selectionPaths,
  spansPath,
} from '../json/paths.ts'
import type { KnownSets } from './known-sets.ts'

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

/** A request for the proof of a range of blocks. */
export interface RangeRequest {
  readonly from: number
  /** The paths for a proof of the same kind that starts at another block, and ends by `to`. */
  readonly pathsOf: (from: number, to: number) => Paths
  readonly hasMessages: boolean
}

/** A node, and the way to request a range from it if that is not a plain request. */
export type RangeNode = OneNode & {
  readonly requestRange?: (context: OneNode, range: RangeRequest) => Promise<Reply>
}

/** A verified result, with its proof and the node that served it. */
export type Answer<T> = T & { readonly servedBy: string; readonly proof: unknown }

export type OfBlock = Pick<ProvenHeaders, 'block'>

/** Verifies a proof; undefined if it is valid but does not answer the request. */
export type Check<T> = (proof: unknown) => Verdict<T> | undefined

/** The node's verified answer; undefined if it has none. Afterwards `sets` has the set that the answer's block names, so
 *  that outgoing validators cannot sign the next one. @throws ClientError */
export async function fetchProof<T extends OfBlock>(
  context: OneNode,
  sets: KnownSets,
  paths: Paths,
  check: Check<T>,
): Promise<Answer<T> | undefined> {
  return answerOf(context, sets, await requestJson(context, paths), check)
}

const unknownSetHint =
  '; a node that joined from a checkpoint may lack the earlier validator set changes, so add one that has all history'

/** Like `fetchProof`, for a response that has arrived. */
export async function answerOf<T extends OfBlock>(
  context: OneNode,
  sets: KnownSets,
  { node, status, body }: Reply,
  check: Check<T>,
): Promise<Answer<T> | undefined> {
  if (status === 404) return undefined
  const verdict = await sets.checkWithUpdates(context, () => (isBare(body) ? check(body) : notBare))
  if (verdict === undefined) return undefined
  if (!verdict.ok) {
    const hint = verdict.reason === 'other-validators' ? unknownSetHint : ''
    const sentence = `${node} sent an invalid proof: ${verdict.reason} ${verdict.detail}${hint}`
    throw new ClientError('bad-proof', sentence, { node })
  }
  if ((await sets.anchorAt(context, trustedBlockOf(sets.trust, verdict.block))) === undefined)
    return undefined
  return { ...verdict, servedBy: node, proof: body }
}

export function fetchHeaders(
  context: OneNode,
  sets: KnownSets,
  range: BlockRange,
): Promise<Answer<ProvenHeaders> | undefined> {
  const queryOf = queriesOf(range)
  const pathsOf = (from: number, to: number) => ({ path: headersPath(queryOf(from, to)) })
  return fetchRange(context, sets, range, { pathsOf, hasMessages: false }, verifyHeaders)
}

export function fetchNamespace(
  context: OneNode,
  sets: KnownSets,
  namespace: string,
  range: BlockRange,
): Promise<Answer<ProvenNamespace> | undefined> {
  const queryOf = queriesOf(range)
  const pathsOf = (from: number, to: number) => namespacePaths(namespace, queryOf(from, to))
  return fetchRange(context, sets, range, { pathsOf, hasMessages: true }, (claim) =>
    verifyNamespace({ ...claim, namespace }),
  )
}

type PageRange = Pick<BlockRange, 'from' | 'trusted'> & { readonly to: number }

/** A span proof from block `from` on. */
export function fetchSpans(
  context: OneNode,
  sets: KnownSets,
  namespace: string,
  { to, ...start }: PageRange,
): Promise<Answer<ProvenSpans> | undefined> {
  const request = withJumps(sets, to, (range) => ({ path: spansPath(namespace, range) }))
  return fetchRange(context, sets, start, request, (claim) => verifySpans({ ...claim, namespace }))
}

/** A selection proof from block `from` on. */
export function fetchSelection(
  context: OneNode,
  sets: KnownSets,
  namespaces: readonly string[],
  { to, ...start }: PageRange,
): Promise<Answer<ProvenSelection> | undefined> {
  const request = withJumps(sets, to, (range) => selectionPaths(namespaces, range))
  return fetchRange(context, sets, start, request, (claim) => verifySelection({ ...claim, namespaces }))
}

/** Asks the node to end a proof by `to`, and by the checkpoint, which no jump may cover. */
function withJumps(
  { trust }: KnownSets,
  to: number,
  pathsOf: (range: SpanRange) => Paths,
): Omit<RangeRequest, 'from'> {
  const pinned = trust.checkpoint?.height ?? 0
  return {
    pathsOf: (from, last) => pathsOf({ from, to: Math.min(to, last, pinned < from ? Infinity : pinned) }),
    hasMessages: true,
  }
}

async function fetchRange<T extends OfBlock>(
  context: RangeNode,
  sets: KnownSets,
  { from, to, trusted: given }: BlockRange,
  request: Omit<RangeRequest, 'from'>,
  verify: (claim: RangeClaim & { readonly trust: Trust; readonly proof: unknown }) => Verdict<T>,
): Promise<Answer<T> | undefined> {
  // A stored position from another chain would otherwise be awaited forever, or spliced onto this chain.
  const { hash } = sets.trust.genesis
  if (given?.genesisHash !== undefined && given.genesisHash !== hash) {
    const sentence = `trusted block ${given.height} belongs to the chain with genesis ${given.genesisHash}, but the genesis file has hash ${hash}`
    throw new ClientError('other-chain', sentence, { node: context.node })
  }
  const trusted = given && (await sets.anchorAt(context, given))
  if (given !== undefined && trusted === undefined) return undefined
  const reply = await (context.requestRange?.(context, { ...request, from }) ??
    requestJson(context, request.pathsOf(from, Infinity)))
  return answerOf(context, sets, reply, (proof) =>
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

/** The blocks to request from a first one on, up to a last one: as many as `range` has, and with `to` all of them. */
function queriesOf({ from, to, limit }: BlockRange): (first: number, last: number) => Range {
  const count = to === undefined ? limit : to - from + 1
  if (to !== undefined && !(to >= from && to - from < rangeMax))
    throw new RangeError(`to: expected one of the ${rangeMax} blocks starting at ${from}, got ${to}`)
  return (first, last) => ({
    from: first,
    ...(count !== undefined && { limit: Math.min(count, last - first + 1) }),
  })
}
