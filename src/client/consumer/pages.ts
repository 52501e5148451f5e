// The verified pages of a namespace or a selection after a cursor (protocol N3 and N4). `readPage` alone knows which
// proofs they are made of.
import { hedgeMs } from '../transport/endpoints.ts'
import { Busy, ClientError, isPermanent, isPruned, worstOf } from '../transport/errors.ts'
import type { CallContext, OneNode } from '../transport/options.ts'
import { pausedMs, retry } from '../transport/retries.ts'
import { sleep } from '../transport/signals.ts'
import { CatchUp, type KnownBlock } from '../reading/latest.ts'
import { fetchHeaders, fetchNamespace, fetchSelection, fetchSpans } from '../verifying/fetch-proof.ts'
import { KnownSets } from '../verifying/known-sets.ts'
import { hasNextSet } from '../../proofs/anchor.ts'
import {
  asSpans,
  type SpanBlock,
  type Trust,
  type TrustedBlock,
  type TrustedSet,
  trustedBlockOf,
} from '../../proofs/index.ts'
import { protocolOfSpans } from '../../core/sequencing/spans.ts'
import { Contact } from './contact.ts'
import { anchorAt, isAfter, knownBlockOf, type Pin, type Position, type Subject } from './cursor.ts'
import type { Headers } from './fork-watch.ts'
import { type ReaderAnchor, anchorOf, provenLatest } from './heights.ts'
import { Lag } from './lag.ts'
import type { FollowerOptions } from './options.ts'
import { type GiveUp, lagWatch, PageFetcher, type PageReader } from './page-fetcher.ts'

/** All of a namespace's messages from a height up to the block `last`. */
export interface Page extends Headers {
  /** In ascending order. Blocks without messages may be left out, except the last. */
  readonly blocks: readonly PageBlock[]
  readonly last: TrustedBlock
  /** Has the validator set after each block of the page. */
  readonly trust: Trust
  /** How many later blocks its node had, unless a proxy has dropped that header. */
  readonly lag: number | undefined
}

interface PageBlock extends SpanBlock {
  /** Present if the proof has this block's header, so that a cursor can be anchored at it. */
  readonly trusted?: TrustedBlock | undefined
  /** The header that commits to its messages: its own, or within a jump the one after the jump. */
  readonly provenBy: TrustedBlock
}

interface Query extends Subject {
  readonly from: number
  /** The page ends at this block, or earlier. */
  readonly to: number
  /** The block before `from`, if it is known. */
  readonly trusted: TrustedBlock | undefined
  readonly pageBlocks: number
}

/** One node's next page; undefined if it has no block `from`. @throws ClientError */
export async function readPage(context: OneNode, sets: KnownSets, query: Query): Promise<Page | undefined> {
  const { to } = query
  const answer = await fetchPage(context, sets, query)
  if (answer === undefined) return undefined
  const { trust } = sets
  const { servedBy, proof } = answer
  const last = trustedBlockOf(trust, answer.block)
  if (last.height > to)
    throw new ClientError('bad-proof', `${servedBy} sent blocks that were not requested`, { node: servedBy })
  const { headers, blocks: filled } = answer.kind === 'selection' ? answer : asSpans(answer)
  const blocks = pageBlocksOf(
    headers.map((header) => trustedBlockOf(trust, header)),
    filled,
    (proof as { readonly blocks: readonly object[] }).blocks.map((content) => 'summary' in content),
  )
  const { finalHeight } = context.endpoints.of(servedBy)
  const lag = finalHeight === undefined ? undefined : Math.max(0, finalHeight - last.height)
  return { blocks, last, trust, lag, headers, servedBy, proof }
}

function fetchPage(context: OneNode, sets: KnownSets, query: Query) {
  const { namespace, namespaces, from, to, trusted } = query
  if (namespaces !== undefined) return fetchSelection(context, sets, namespaces, query)
  if (mayJump(sets.trust, query)) return fetchSpans(context, sets, namespace, query)
  const limit = Math.min(query.pageBlocks, to - from + 1)
  return fetchNamespace(context, sets, namespace, { from, limit, trusted })
}

/** Whether a page may lack headers. One of a selection may also reach a set of protocol 4 that is not known yet. */
function mayJump({ sets }: Trust, { namespaces }: Subject): boolean {
  return namespaces !== undefined || sets.some(({ set }) => set.protocol >= protocolOfSpans)
}

/** Merges a proof's headers with its blocks that have messages. @param isJump for each header. */
function pageBlocksOf(
  headers: readonly TrustedBlock[],
  filled: readonly SpanBlock[],
  isJump: readonly boolean[],
): PageBlock[] {
  const blocks: PageBlock[] = []
  let unread = 0
  for (const [at, own] of headers.entries()) {
    const next = headers[at + 1]
    const provenBy = next !== undefined && isJump[at] ? next : own
    if (filled[unread]?.height !== own.height)
      blocks.push({ height: own.height, time: own.time, messages: [], trusted: own, provenBy })
    for (
      let block = filled[unread];
      block && block.height < (next?.height ?? Infinity);
      block = filled[++unread]
    )
      blocks.push({ ...block, trusted: block.height === own.height ? own : undefined, provenBy })
  }
  return blocks
}

interface Reading {
  readonly signal: AbortSignal | undefined
  readonly giveUp: GiveUp
  /** Wraps every request for a page. */
  readonly watched: <T>(read: PageReader<T>) => PageReader<T>
}

interface Step {
  /** Undefined if there is nothing to read for now. */
  readonly page: Page | undefined
  /** How many blocks are left after it. This may ask the other nodes, so call it after the page's messages. */
  readonly lag: () => Promise<number | undefined> | number | undefined
  /** Whether the range ends with this step. */
  readonly isLast?: boolean
}

type ReaderOptions = FollowerOptions & {
  readonly from?: number | 'latest' | undefined
  readonly to: number | 'latest'
  readonly onContact?: (hasNode: boolean) => void
  readonly signal?: AbortSignal | undefined
}

/** Yields consecutive pages up to block `to`, or until `signal` aborts. When it first finds that no node has a page, it
 *  yields a step without one, unless the lag is already known.
 *  @param needsStep whether an empty range yields such a step too.
 *  @throws ForkError, ClientError */
export async function* stepsAfter(
  position: Position,
  options: ReaderOptions,
  needsStep: boolean,
): AsyncGenerator<Step> {
  const { cursor, trust: own } = position
  const { signal } = options
  const { checkpoint } = options.trust
  const anchor = anchorAt(position, options.trust)
  const { trust } = anchor
  const fetcher = new PageFetcher({ ...options, trust })
  const known = knownBlockOf(options.trust, cursor)
  const reading = { signal, giveUp: giveUpOf(fetcher.context), watched: lagWatch(known) }
  const to =
    options.to === 'latest' ? await latestHeight({ ...fetcher.context, signal }, anchor, known) : options.to
  if (cursor.next.height > to) {
    const isLatest = options.from === 'latest' || options.to === 'latest'
    if (needsStep && !signal?.aborted)
      yield { page: undefined, lag: () => (isLatest ? 0 : undefined), isLast: true }
    return
  }
  if (isAfter(cursor, checkpoint)) await requireDescent(fetcher, options.trust, own, reading)
  const from = Math.max(cursor.from, cursor.checkpoint.height + 1)
  const trusted = [trust.checkpoint, own.checkpoint].find((block) => block?.height === from - 1)
  const { namespace, namespaces } = cursor
  let query: Query = {
    namespace,
    ...(namespaces && { namespaces }),
    from,
    to,
    trusted,
    pageBlocks: fetcher.pageBlocks,
  }
  const pins = [
    ...(checkpoint ? [{ ...checkpoint, source: 'the checkpoint' }] : []),
    ...(cursor.pin ? [{ ...cursor.pin, source: "the cursor's pin", isPassable: true }] : []),
  ].filter(({ height }) => height >= from)
  const contact = Contact.of(() => query.trusted?.height ?? 0, options.onContact)
  const sources = [
    tiedPages(fetcher, anchor.block.height < from ? trust : own, { query, pins }, reading),
    fetcher.follow(
      reading.watched((context) => readPage(context, fetcher.sets, query)),
      {
        ...reading,
        to,
        contact,
        isQuiet: ({ blocks }) => blocks.every(({ messages }) => messages.length === 0),
      },
    ),
  ]
  const lag = new Lag(
    { ...fetcher.context, signal },
    { to, latest: options.to === 'latest' ? to : undefined },
  )
  for (const source of sources)
    for await (const page of source) {
      if (page === undefined) {
        const left = lag.withoutPage(query.from - 1)
        if (left !== undefined) yield { page, lag: () => left }
        continue
      }
      const isLast = page.last.height === to
      yield { page, lag: () => lag.afterPage({ trust: page.trust, block: page.last }, page.lag), isLast }
      if (isLast) return
      query = after(query, page.last)
    }
}

/** How long the search for the latest block waits for nodes that are overloaded. */
const overloadMaxMs = 60_000

/** 0 if `context.signal` aborts first. */
async function latestHeight(context: CallContext, anchor: ReaderAnchor, known: KnownBlock): Promise<number> {
  const pauseAfter = (error: ClientError) =>
    error instanceof Busy ? Math.max(hedgeMs, pausedMs(context, error.node)) : undefined
  const catchUp = new CatchUp()
  try {
    return (
      await retry(context, () => provenLatest(context, anchor, known, catchUp), pauseAfter, overloadMaxMs)
    ).height
  } catch (error) {
    if (context.signal?.aborted) return 0
    throw error
  }
}

function after(query: Query, block: TrustedBlock): Query {
  return { ...query, from: block.height + 1, trusted: block }
}

/** A cursor that is later than the checkpoint may still be on a history that former validators signed. So its validator
 *  set must be the checkpoint's, or follow from it by links (R2). */
async function requireDescent(
  fetcher: PageFetcher,
  given: Trust,
  own: Trust,
  reading: Reading,
): Promise<void> {
  const block = { ...anchorOf(own).block, nextValidatorsHash: (own.sets[0] as TrustedSet).set.hash }
  if (hasNextSet(given, block)) return
  const prove = async (context: OneNode) =>
    (await new KnownSets(given).anchorAt(context, block)) && { servedBy: context.node }
  await fetcher.poll(reading.watched(prove), reading)
}

interface NamedPin extends Pin {
  /** What the block is, for errors. */
  readonly source: string
  /** Whether a page that has every header may continue after it. */
  readonly isPassable?: boolean
}

/** A node that is slower than this many blocks in `hedgeMs` is not the only one asked. */
const walkedBlocksMin = 100

/** Yields the pages up to the last pin, if there is one. Former validators could have signed them, so the first page
 *  counts only once the same node has shown the pages from there through every pin. The ends of those pages are then
 *  trusted too, so each page is read at most twice. @param trust from before the first page. */
async function* tiedPages(
  fetcher: PageFetcher,
  trust: Trust,
  start: { readonly query: Query; readonly pins: readonly NamedPin[] },
  reading: Reading,
): AsyncGenerator<Page> {
  // The links of former validators may be forged too, so each node's count only for its own pages.
  const walkers = new Map<string, Walker>()
  const walkerOf = (node: string): Walker => {
    const walker = walkers.get(node) ?? { sets: new KnownSets(trust), walked: 0 }
    walkers.set(node, walker)
    return walker
  }
  const patience = async (node: string, signal: AbortSignal) => {
    const walker = walkerOf(node)
    for (let before = -Infinity; !signal.aborted && walker.walked - before >= walkedBlocksMin;) {
      before = walker.walked
      await sleep(hedgeMs, signal)
    }
  }
  /** Trusted blocks ahead that are known to be on one chain, the nearest last. */
  let ahead: NamedPin[] = []
  let { query } = start
  for (
    let pins = start.pins.toSorted((a, b) => a.height - b.height);
    pins.length > 0;
    pins = ahead.splice(-1)
  ) {
    const route = { query, pins, isFirst: query === start.query }
    const read = reading.watched((context) => walk(context, walkerOf(context.node), route))
    const page = await fetcher.poll(read, { ...reading, patience })
    if (page === undefined) return
    ahead = ahead.concat(page.ends.reverse())
    yield page
    query = after(query, page.last)
  }
}

interface Walker {
  readonly sets: KnownSets
  /** The number of blocks that the node has shown. */
  walked: number
}

/** One node's next page, and the ends of the pages that link it to the pins; undefined if the node lacks any of them.
 *  @param route.pins ascending. @throws ClientError */
async function walk(
  context: OneNode,
  walker: Walker,
  {
    query,
    pins,
    isFirst,
  }: { readonly query: Query; readonly pins: readonly NamedPin[]; readonly isFirst: boolean },
): Promise<(Page & { readonly ends: NamedPin[] }) | undefined> {
  const { sets } = walker
  const stop = pins.find(({ isPassable }) => !isPassable || mayJump(sets.trust, query))
  const page = await readPage(context, sets, { ...query, to: Math.min(query.to, stop?.height ?? Infinity) })
  if (page === undefined) return undefined
  let end: TrustedBlock | undefined = page.last
  const ends: NamedPin[] = []
  for (const pin of pins) {
    // Do not walk far at a node that lacks the block.
    if (isFirst && end.height < pin.height) {
      const found = await fetchHeaders(context, sets, { from: pin.height, to: pin.height })
      if (found === undefined) return undefined
      requirePin(context, found.block, pin)
    }
    while (end.height < pin.height) {
      const before: TrustedBlock = end
      end = (await readPage(context, sets, { ...after(query, before), to: pin.height }))?.last
      if (end === undefined) return undefined
      ends.push({ source: pin.source, height: end.height, id: end.id })
      walker.walked += end.height - before.height
    }
    requirePin(context, page.headers.find(({ header }) => header.height === pin.height) ?? end, pin)
  }
  return { ...page, ends }
}

function requirePin({ node }: OneNode, { id }: { readonly id: string }, pin: NamedPin): void {
  if (id === pin.id) return
  const sentence = `${node} has another history: its blocks do not lead to ${pin.source}, block ${pin.height}`
  throw new ClientError('other-chain', sentence, { node })
}

/** How long every node may refuse the request or send invalid proofs. A node that restarts between two requests looks
 *  like that for a moment. */
const invalidMaxMs = 30_000

/** Gives up only if no node can help, so that one faulty node cannot stop a consumer while the others are down. */
function giveUpOf({ now, endpoints }: CallContext): GiveUp {
  let sinceMs: number | undefined
  // Another node behind the same address may have the block.
  const isFinal = (error: ClientError) =>
    isPermanent(error) && !(isPruned(error) && endpoints.balancers.isBalanced(error.node))
  return (errors) => {
    const isHopeless = (error: ClientError) =>
      isPermanent(error) || error.code === 'refused' || error.code === 'bad-proof'
    sinceMs = errors.length > 0 && errors.every(isHopeless) ? (sinceMs ?? now()) : undefined
    const isOver = sinceMs !== undefined && (errors.every(isFinal) || now() - sinceMs >= invalidMaxMs)
    return isOver ? worstOf(errors) : undefined
  }
}
