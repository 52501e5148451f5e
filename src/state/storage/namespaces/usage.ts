// Queries the namespace index's totals. A namespace costs two searches of its segments, however many blocks the range has.
import type { Height } from '../../../core/types/index.ts'
import { type Pace, unpaced } from '../../../util/steps.ts'
import { corrupted } from '../errors.ts'
import type { TableView } from './table.ts'
import {
  type Amount,
  endHeightOf,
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
  const namespaces: NamespaceUsage[] = []
  for (const { namespace, stored } of page) {
    if (pace.isDue()) await pace.pause()
    const head = extendedTotals(stored, view.recent.get(namespace) ?? [])
    const usage = sumWithin(view, { namespace, head }, search)
    if (usage.messages > 0) namespaces.push({ namespace, ...usage })
  }
  const next = heads.length > limit ? (page.at(-1)?.namespace ?? null) : null
  return { namespaces, next }
}

/** The tallies of the segment that should have a block. @throws StorageError `corrupted`. */
export function talliesAround(view: TotalsView, namespace: string, height: Height): readonly Tally[] {
  const key = totalsHeadKey(namespace)
  const stored = view.store.get(key)
  const head = extendedTotals(stored && openTotals([key, stored]), view.recent.get(namespace) ?? [])
  if (height < head.firstHeight) return []
  return (height >= head.startHeight ? head : segmentAt(view, { namespace, head }, height)).tallies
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

/** A namespace, and its head with the tallies that are still in memory. */
interface Log {
  readonly namespace: string
  readonly head: Totals
}

function sumWithin(view: TotalsView, log: Log, { from, to }: Pick<Search, 'from' | 'to'>): Amount {
  const [start, end] = [sumBelow(view, log, from), sumBelow(view, log, to + 1)]
  return { messages: end.messages - start.messages, bytes: end.bytes - start.bytes }
}

function sumBelow(view: TotalsView, log: Log, height: Height): Amount {
  if (height <= log.head.firstHeight) return nothing
  const { before, tallies } = height >= log.head.startHeight ? log.head : segmentAt(view, log, height)
  return sumOf(
    tallies.filter((tally) => tally.height < height),
    before,
  )
}

/** The older segment that covers a retained block. Interpolation finds it at once if the namespace writes at a steady
 *  rate, and every third step is a bisection, for one that does not. */
function segmentAt({ store }: TotalsView, { namespace, head }: Log, height: Height): Totals {
  // The segment is in [low, high).
  let low = { number: 0, startHeight: head.firstHeight }
  let high: typeof low = head
  for (let step = 0; low.number < high.number; step += 1) {
    const share = step % 3 === 2 ? 0.5 : (height - low.startHeight) / (high.startHeight - low.startHeight)
    const number = low.number + Math.floor(share * (high.number - low.number))
    const key = totalsSegmentKey(namespace, number)
    const stored = store.get(key)
    const segment = stored && openTotals([key, stored])
    // A missing segment was pruned, so it is an earlier one.
    if (segment === undefined) low = { ...low, number: number + 1 }
    else if (height < segment.startHeight) high = segment
    else if (height > endHeightOf(segment))
      low = { number: number + 1, startHeight: endHeightOf(segment) + 1 }
    else return segment
  }
  throw corrupted('namespace index', `it lacks the totals of block ${height}`)
}
