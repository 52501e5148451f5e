// Turns "latest" and a time into heights for readers that trust no node. A node's report only says where to look; the
// result is proven (protocol N7).
import { Cancelled, ClientError, isPruned } from '../transport/errors.ts'
import { firstAnswer } from '../transport/failover.ts'
import { type CallContext, forNode, type OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import type { Survey } from '../transport/survey.ts'
import { headersPath } from '../json/paths.ts'
import {
  type CatchUp,
  highestOf,
  isCatchingUp,
  type KnownBlock,
  type Latest,
  latestOf,
  type Report,
  survey,
} from '../reading/latest.ts'
import { fetchHeaders } from '../verifying/fetch-proof.ts'
import { KnownSets } from '../verifying/known-sets.ts'
import { withHeader } from '../../proofs/anchor.ts'
import {
  genesisBlock,
  type ProvenHeader,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
} from '../../proofs/index.ts'

/** A node that reports a height and then withholds its proof delays the others' by this much. */
const proofTimeoutMs = 10_000
const headersPerProof = 100

/** A block that a reader has verified, and the trust with which to verify later ones. */
export interface ReaderAnchor {
  readonly trust: Trust
  readonly block: TrustedBlock
}

export function anchorOf(trust: Trust): ReaderAnchor {
  return { trust, block: trust.checkpoint ?? genesisBlock(trust) }
}

/** The latest block that any node can prove. @throws as `latestOf` */
export function provenLatest(
  context: CallContext,
  anchor: ReaderAnchor,
  known?: KnownBlock,
  catchUp?: CatchUp,
): Promise<Latest> {
  const ask = async (): Promise<Survey<Report>> => {
    const claims = await survey(context)
    // All nodes are catching up, so the call must wait anyway. Skip the proof, whose request would also use up the
    // other node's turn behind a round-robin load balancer. Keep the lowest claim, because the call then waits for a
    // block above it, and a faulty node must not be able to raise that target.
    if (claims.answers.every(isCatchingUp))
      return { ...claims, answers: claims.answers.toSorted((a, b) => a.height - b.height).slice(0, 1) }
    const { answers, errors } = await provenReports(context, anchor, claims.answers)
    return { answers, errors: [...claims.errors, ...errors] }
  }
  return latestOf(context, known, ask, catchUp)
}

/** The reports without those that claim more than their node proves. Only the highest needs a proof.
 *  @throws ClientError if the call is cancelled. */
export async function provenReports(
  context: CallContext,
  anchor: ReaderAnchor,
  claims: readonly Report[],
): Promise<Survey<Report>> {
  const [answers, errors] = [[] as Report[], [] as ClientError[]]
  for (const report of claims.toSorted((a, b) => b.height - a.height)) {
    const isLower = answers.some(({ height }) => height >= report.height)
    try {
      const timeoutMs = Math.min(context.timeoutMs, proofTimeoutMs)
      const node = forNode({ ...context, timeoutMs }, report.node)
      answers.push(isLower ? report : { ...report, height: await provenHeight(node, anchor, report) })
    } catch (error) {
      if (!(error instanceof ClientError) || error instanceof Cancelled) throw error
      errors.push(error)
    }
  }
  return { answers, errors }
}

/** The last header that a node proves, which may be above the one that it reports. A height below the anchor is taken
 *  as reported. @throws ClientError */
export async function provenHeight(
  context: OneNode,
  { trust, block }: ReaderAnchor,
  report: Report,
): Promise<number> {
  const { node } = context
  // Use a separate `KnownSets`. Former validators could forge a set change, so what this node proves must not be
  // trusted when checking other nodes.
  const sets = new KnownSets(trust)
  let proven: number | undefined
  let from = Math.max(report.height, report.firstHeight, block.height + 1)
  for (let isFull = true; isFull; from += headersPerProof) {
    const answer = await context.endpoints.balancers.askUntil(
      node,
      () => fetchHeaders(context, sets, { from, limit: headersPerProof }),
      (proof) => proof !== undefined || from > report.height,
    )
    proven = answer?.block.header.height ?? proven
    isFull = answer?.headers.length === headersPerProof
  }
  if (proven !== undefined) return proven
  if (report.height > block.height)
    throw new ClientError('bad-proof', `${node} cannot prove the final height that it reports`, { node })
  if (block.height === 0) return 0
  const { status, body } = await requestJson(context, { path: headersPath({ from: block.height, limit: 1 }) })
  if (status === 404) return Math.min(report.height, block.height - 1)
  if (withHeader(trust, block, (body as { headers?: unknown[] } | null)?.headers?.[0])) return block.height
  const sentence = `${node} has another history: its block ${block.height} is not the trusted one`
  throw new ClientError('other-chain', sentence, { node })
}

/** Where a reader starts: at the first block of this height or above that is also of this time or later. */
interface Start {
  readonly from: number
  readonly since: number
  /** It starts at this block at the latest. */
  readonly to?: number
}

/** The last proven block before `start`, so that a reader needs no earlier one. It is the anchor itself if the nodes
 *  prove none after that, and an earlier block than necessary if they are behind. Searches backwards from the latest.
 *  @throws ClientError if no node responds. */
export async function anchorBefore(
  context: CallContext,
  anchor: ReaderAnchor,
  start: Start,
): Promise<ReaderAnchor> {
  const { from, since, to = Infinity } = start
  const isBefore = ({ height, time }: TrustedBlock) => height < to && (height < from || time < since)
  if (!isBefore({ ...anchor.block, height: anchor.block.height + 1 })) return anchor
  const { height, oldestHeight, nodes } = highestOf(await survey(context))
  const sets = new KnownSets(anchor.trust)
  let found = anchor.block
  /** The heights that are left to search. */
  let low = Math.max(found.height + 1, oldestHeight, Math.min(from - 1, to - 1, height))
  let high = Math.min(height, to, since > 0 ? height : from)
  for (let step = 1; low <= high; step *= 2) {
    const middle = Math.max(high + 1 - step, Math.ceil((low + high) / 2))
    const { answer, errors } = await firstAnswer({ ...context, nodes }, (node) =>
      fetchHeaders(node, sets, { from: middle, limit: 1 }),
    )
    const [own, parent] = answer ? [trustedBlockOf(sets.trust, answer.block), parentOf(answer.block)] : []
    if (own !== undefined && isBefore(own)) found = own
    else if (parent !== undefined && isBefore(parent) && parent.height > found.height) found = parent
    if (found === own || (own === undefined && errors.some(isPruned))) low = middle + 1
    else high = middle - 1
  }
  return found === anchor.block ? anchor : { trust: sets.trust, block: found }
}

/** What a header proves of its parent, which may be pruned. The time is an upper bound. */
function parentOf({ header }: ProvenHeader): TrustedBlock {
  const { height, previousBlockId: id, time, validatorsHash: nextValidatorsHash } = header
  return { height: height - 1, id, time: time - 1, nextValidatorsHash }
}
