// The verified pages of a namespace after a cursor (protocol N3 and N4). `readPage` alone knows which proofs they are
// made of.
import { sleep } from '../client/durations.ts'
import { ClientError, isPermanent, isInvalid, worstOf } from '../client/errors.ts'
import { hedgeMs } from '../client/failover.ts'
import { fetchHeaders, fetchNamespace, fetchSpans } from '../client/fetch-proof.ts'
import type { OneNode } from '../client/http.ts'
import { KnownSets } from '../client/known-sets.ts'
import { asSpans, type SpanBlock, type Trust, type TrustedBlock, trustedBlockOf } from '../proofs/index.ts'
import { protocolOfSpans } from '../sequencing/spans.ts'
import type { Position } from './cursor.ts'
import { Follower, type FollowerOptions, type GiveUp, type Headers } from './follower.ts'

/** All of a namespace's messages from a height up to the block `last`. */
export interface Page extends Headers {
  /** In ascending order. Blocks without messages may be left out, except the last. */
  readonly blocks: readonly PageBlock[]
  readonly last: TrustedBlock
  /** Has the validator set after each block of the page. */
  readonly trust: Trust
}

interface PageBlock extends SpanBlock {
  /** Present if the proof has this block's header, so that a cursor can be anchored at it. */
  readonly trusted?: TrustedBlock
}

interface Query {
  readonly namespace: string
  readonly from: number
  /** The page ends at this block, or earlier. */
  readonly to: number
  /** The block before `from`, if it is known. */
  readonly trusted: TrustedBlock | undefined
  readonly pageBlocks: number
}

/** One node's next page; undefined if it has no block `from`. @throws ClientError */
export async function readPage(http: OneNode, sets: KnownSets, query: Query): Promise<Page | undefined> {
  const { namespace, from, to, trusted } = query
  const limit = Math.min(query.pageBlocks, to - from + 1)
  const answer = sets.trust.sets.some(({ set }) => set.protocol >= protocolOfSpans)
    ? await fetchSpans(http, sets, namespace, query)
    : await fetchNamespace(http, sets, namespace, { from, limit, trusted })
  if (answer === undefined) return undefined
  const { trust } = sets
  const { servedBy, proof } = answer
  const last = trustedBlockOf(trust, answer.block)
  if (last.height > to)
    throw new ClientError('bad-proof', `${servedBy} sent blocks that were not requested`, { node: servedBy })
  const { headers, blocks: filled } = asSpans(answer)
  const byHeight = new Map<number, PageBlock>(filled.map((block) => [block.height, block]))
  for (const header of headers) {
    const own = trustedBlockOf(trust, header)
    const { height, time } = own
    byHeight.set(height, { height, time, messages: byHeight.get(height)?.messages ?? [], trusted: own })
  }
  const blocks = [...byHeight.values()].sort((a, b) => a.height - b.height)
  return { blocks, last, trust, headers, servedBy, proof }
}

interface Reading {
  readonly signal: AbortSignal | undefined
  readonly giveUp: GiveUp
}

/** Yields consecutive pages up to block `to`, or until `signal` aborts. @throws ForkError, ClientError */
export async function* pagesAfter(
  { cursor, trust: own }: Position,
  options: FollowerOptions & { readonly to: number; readonly signal?: AbortSignal | undefined },
): AsyncGenerator<Page> {
  const { to, signal } = options
  const isLater = (options.trust.checkpoint?.height ?? 0) > cursor.checkpoint.height
  const trust = isLater ? options.trust : own
  const follower = new Follower({ ...options, trust })
  const reading = { signal, giveUp: giveUpOf(follower.http.now) }
  const from = Math.max(cursor.from, cursor.checkpoint.height + 1)
  const trusted = [trust.checkpoint, own.checkpoint].find((block) => block?.height === from - 1)
  let query: Query = { namespace: cursor.namespace, from, to, trusted, pageBlocks: follower.pageBlocks }
  const sources = [
    tiedPages(follower, own, query, reading),
    follower.follow((http) => readPage(http, follower.sets, query), reading),
  ]
  if (cursor.next.height > to) return
  for (const source of sources)
    for await (const page of source) {
      yield page
      if (page.last.height === to) return
      query = after(query, page.last)
    }
}

function after(query: Query, block: TrustedBlock): Query {
  return { ...query, from: block.height + 1, trusted: block }
}

/** A node that is slower than this many blocks in `hedgeMs` is not the only one asked. */
const walkedBlocksMin = 100

/** Yields the pages up to the follower's checkpoint, if there are any. Former validators could have signed them, so a
 *  page counts only once the same node has shown the pages from there to a trusted block. The ends of those pages are
 *  then trusted too, so each page is read at most twice. @param trust from before the first page. */
async function* tiedPages(
  follower: Follower,
  trust: Trust,
  start: Query,
  reading: Reading,
): AsyncGenerator<Page> {
  const { checkpoint } = follower.sets.trust
  if (checkpoint === undefined || checkpoint.height < start.from) return
  // The links of former validators may be forged too, so each node's count only for its own pages.
  const nodes = new Map<string, { readonly sets: KnownSets; walked: number }>()
  /** Trusted blocks ahead, the nearest last. */
  let pins = [checkpoint]
  let query = start
  const walk = async (http: OneNode, pin: TrustedBlock) => {
    const node = nodes.get(http.node) ?? { sets: new KnownSets(trust), walked: 0 }
    nodes.set(http.node, node)
    const page = await readPage(http, node.sets, { ...query, to: Math.min(query.to, pin.height) })
    let end = page?.last
    const ends: TrustedBlock[] = []
    // Do not walk far at a node that lacks the checkpoint.
    if (end !== undefined && end.height < pin.height && pin === checkpoint) {
      const found = await fetchHeaders(http, node.sets, { from: pin.height, to: pin.height })
      if (found?.block.id !== pin.id) end = found && trustedBlockOf(trust, found.block)
    }
    while (end !== undefined && end.height < pin.height) {
      const before = end
      end = (await readPage(http, node.sets, { ...after(query, before), to: pin.height }))?.last
      if (end !== undefined) ends.push(end)
      node.walked += (end?.height ?? before.height) - before.height
    }
    if (page === undefined || end === undefined) return undefined
    if (end.id === pin.id) return { ...page, ends }
    const sentence = `${http.node} has another history: its blocks do not lead to the checkpoint, block ${checkpoint.height}`
    throw new ClientError('other-chain', sentence, { node: http.node })
  }
  const patience = async (node: string, signal: AbortSignal) => {
    const walked = () => nodes.get(node)?.walked ?? 0
    for (let before = -Infinity; !signal.aborted && walked() - before >= walkedBlocksMin; ) {
      before = walked()
      await sleep(hedgeMs, signal)
    }
  }
  for (let pin = pins.pop(); pin !== undefined; pin = pins.pop()) {
    const next = pin
    const page = await follower.poll((http) => walk(http, next), { ...reading, patience })
    if (page === undefined) return
    if (page.ends.length > 0) pins = pins.concat(page.ends.reverse())
    yield page
    query = after(query, page.last)
  }
}

/** How long every node may refuse the request or send invalid proofs. A node that restarts between two requests looks
 *  like that for a moment. */
const invalidMaxMs = 30_000

/** Gives up only if no node can help, so that one faulty node cannot stop a consumer while the others are down. */
function giveUpOf(now: () => number): GiveUp {
  let sinceMs: number | undefined
  return (errors) => {
    const isHopeless = (error: ClientError) =>
      isPermanent(error) || isInvalid(error) || error.code === 'bad-proof'
    sinceMs = errors.length > 0 && errors.every(isHopeless) ? (sinceMs ?? now()) : undefined
    const isOver = sinceMs !== undefined && (errors.every(isPermanent) || now() - sinceMs >= invalidMaxMs)
    return isOver ? worstOf(errors) : undefined
  }
}
