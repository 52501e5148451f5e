// Queries the namespace index's totals. A namespace costs at most two seeks, however many blocks the range has.
import type { Height } from '../../types/index.ts'
import { type Pace, unpaced } from '../../util/steps.ts'
import type { TableView } from './table.ts'
import {
  type Amount,
  extendedTotals,
  namespaceOfTotalsKey,
  nothing,
  openTotals,
  sumOf,
  type Tally,
  type Totals,
  totalsHeadKey,
  totalsSegmentKey,
} from './totals.ts'

export type TotalsView = TableView<Tally>

interface Search {
  /** Names; a final `*` matches any rest. */
  readonly patterns: readonly string[]
  /** Retained blocks that the view covers, inclusive. */
  readonly from: Height
  readonly to: Height
  readonly after: string
  /** Namespaces to examine, including those without a message in the range. */
  readonly limit: number
}

interface NamespaceUsage extends Amount {
  readonly namespace: string
}

/** Namespaces whose seeks are in flight together. */
const concurrency = 8

/** The namespaces with messages in a range of blocks, in UTF-8 byte order. `next`: the `after` of the next page, or
 *  null. @throws StorageError `corrupted`. */
export async function findUsage(
  view: TotalsView,
  search: Search,
  pace: Pace = unpaced,
): Promise<{ namespaces: NamespaceUsage[]; next: string | null }> {
  const { from, to, limit } = search
  if (from > to) return { namespaces: [], next: null }
  const heads = await findHeads(view, search, pace)
  const page = heads.slice(0, limit)
  const usageOf = async ({ namespace, stored }: Head): Promise<NamespaceUsage> => {
    const head = extendedTotals(stored, view.recent.get(namespace) ?? [])
    const [start, end] = await Promise.all([
      sumBelow(view, { namespace, head, height: from }),
      sumBelow(view, { namespace, head, height: to + 1 }),
    ])
    return { namespace, messages: end.messages - start.messages, bytes: end.bytes - start.bytes }
  }
  const found: NamespaceUsage[] = []
  for (let at = 0; at < page.length; at += concurrency) {
    if (pace.isDue()) await pace.pause()
    found.push(...(await Promise.all(page.slice(at, at + concurrency).map(usageOf))))
  }
  const next = heads.length > limit ? (page.at(-1)?.namespace ?? null) : null
  return { namespaces: found.filter(({ messages }) => messages > 0), next }
}

/** The number of a namespace's messages in one block. @throws StorageError `corrupted`. */
export async function messagesInBlock(view: TotalsView, namespace: string, height: Height): Promise<number> {
  const key = totalsHeadKey(namespace)
  const stored = view.store.get(key)
  const head = extendedTotals(stored && openTotals([key, stored]), view.recent.get(namespace) ?? [])
  const segment = await segmentAt(view, { namespace, head, height })
  return segment.tallies.find((tally) => tally.height === height)?.messages ?? 0
}

interface Head {
  readonly namespace: string
  readonly key: Buffer
  /** Undefined if all of its tallies are still in memory. */
  readonly stored?: Totals
}

/** The first `limit` + 1 matching namespaces or more, sorted. */
async function findHeads(view: TotalsView, { patterns, after, limit }: Search, pace: Pace): Promise<Head[]> {
  const ranges = rangesOf(patterns, totalsHeadKey(`${after}\0`))
  const heads = new Map<string, Head>()
  for (const range of ranges) {
    if (heads.size > limit) break
    for await (const entry of view.store.iterate({ ...range, limit: limit + 1 - heads.size })) {
      if (pace.isDue()) await pace.pause()
      const namespace = namespaceOfTotalsKey(entry[0])
      heads.set(namespace, { namespace, key: Buffer.from(entry[0]), stored: openTotals(entry) })
    }
  }
  // If the stored heads were cut off, a name beyond them sorts after the page, so its head is not missed.
  for (const namespace of [...view.recent.keys()]) {
    if (heads.has(namespace)) continue
    if (pace.isDue()) await pace.pause()
    const key = totalsHeadKey(namespace)
    if (ranges.some(({ gte, lt }) => key.compare(gte) >= 0 && key.compare(lt) < 0))
      heads.set(namespace, { namespace, key })
  }
  return [...heads.values()].sort((a, b) => a.key.compare(b.key))
}

/** The keys of the matching heads from `start` on, as ascending ranges that do not overlap. */
function rangesOf(patterns: readonly string[], start: Buffer): { gte: Buffer; lt: Buffer }[] {
  const all = patterns.map((pattern) => {
    const isPrefix = pattern.endsWith('*')
    const gte = totalsHeadKey(isPrefix ? pattern.slice(0, -1) : pattern)
    // The byte 0xff never occurs in UTF-8.
    return { gte, lt: Buffer.concat([gte, Buffer.of(isPrefix ? 0xff : 0)]) }
  })
  const ranges: typeof all = []
  for (const { gte, lt } of all.sort((a, b) => a.gte.compare(b.gte))) {
    const covered = ranges.at(-1)?.lt ?? start
    if (lt.compare(covered) > 0) ranges.push({ gte: gte.compare(covered) > 0 ? gte : covered, lt })
  }
  return ranges
}

interface Lookup {
  readonly namespace: string
  readonly head: Totals
  readonly height: Height
}

/** The sum of a namespace's tallies below a height. */
async function sumBelow(view: TotalsView, lookup: Lookup): Promise<Amount> {
  if (lookup.height <= lookup.head.firstHeight) return nothing
  const { before, tallies } = await segmentAt(view, lookup)
  return sumOf(
    tallies.filter(({ height }) => height < lookup.height),
    before,
  )
}

/** The first segment that ends at or after a height, or else the head. */
async function segmentAt({ store }: TotalsView, { namespace, head, height }: Lookup): Promise<Totals> {
  const headHeight = head.tallies[0]?.height ?? 0
  if (head.before.messages === 0 || height >= headHeight) return head
  const range = {
    gte: totalsSegmentKey(namespace, height),
    lt: totalsSegmentKey(namespace, headHeight),
    limit: 1,
  }
  const [entry] = await Array.fromAsync(store.iterate(range))
  return entry === undefined ? head : openTotals(entry)
}
