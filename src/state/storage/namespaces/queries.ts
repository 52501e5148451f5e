// Lock-free queries of the namespace index's positions.
import type { Height } from '../../../core/types/index.ts'
import type { MessagePosition } from '../records.ts'
import {
  countOf,
  extended,
  headKey,
  lastHeightOf,
  namespaceOfKey,
  openSegment,
  type Run,
  type Segment,
  segmentKey,
} from './records.ts'
import type { TableView } from './table.ts'

export type IndexView = TableView<Run>

export interface NamespaceSummary {
  readonly namespace: string
  readonly messageCount: number
  readonly firstHeight: Height
  readonly lastHeight: Height
}

interface Search {
  readonly namespace: string
  /** Lowest and highest position, inclusive. */
  readonly low: MessagePosition
  readonly high: MessagePosition
  readonly isReverse: boolean
  readonly limit: number
}

export const lastPosition: MessagePosition = { height: Number.MAX_SAFE_INTEGER, index: 0xffff_ffff }

export function comparePositions(a: MessagePosition, b: MessagePosition): number {
  return a.height - b.height || a.index - b.index
}

/** Positions of a namespace's messages, from `low` up or from `high` down. @throws StorageError `corrupted`. */
export async function findPositions(view: IndexView, search: Search): Promise<MessagePosition[]> {
  const { low, high, isReverse, limit } = search
  const step = isReverse ? -1 : 1
  const positions: MessagePosition[] = []
  for await (const { runs } of segmentsOf(view, search))
    for (const { height, index, count } of isReverse ? runs.toReversed() : runs) {
      if (isReverse ? height < low.height : height > high.height) return positions
      if (height < low.height || height > high.height) continue
      const first = Math.max(index, height === low.height ? low.index : 0)
      const last = Math.min(index + count - 1, height === high.height ? high.index : lastPosition.index)
      for (let at = isReverse ? last : first; at >= first && at <= last; at += step) {
        const [position, previous] = [{ height, index: at }, positions.at(-1)]
        if (previous !== undefined && comparePositions(position, previous) * step <= 0) break
        if (positions.push(position) >= limit) return positions
      }
    }
  return positions
}

/** The runs of the segment that should have a position. @throws StorageError `corrupted`. */
export async function runsAround(
  view: IndexView,
  namespace: string,
  at: MessagePosition,
): Promise<readonly Run[]> {
  for await (const { runs } of segmentsOf(view, { namespace, low: at, high: at, isReverse: false, limit: 1 }))
    return runs
  return []
}

/** The segments that may contain matches, in search order. */
async function* segmentsOf(view: IndexView, search: Search): AsyncGenerator<Segment, void> {
  const { namespace, low, high, isReverse, limit } = search
  const key = headKey(namespace)
  const stored = view.store.get(key)
  const head = headOf(view, namespace, stored && openSegment([key, stored]))
  if (head === undefined) return
  if (isReverse) yield head
  // Skip the older segments if the search starts within the head, as it does for a reader that has caught up.
  if (head.countBefore > 0 && comparePositions(low, head.runs[0] ?? low) < 0) {
    const [gte, middle, lt] = [segmentKey(namespace, low), segmentKey(namespace, high), endOf(namespace)]
    const ranges = isReverse
      ? [
          { gte: middle, lt, limit: 1 },
          { gte, lt: middle, limit, reverse: true },
        ]
      : [{ gte, lt, limit }]
    for (const range of ranges) for await (const entry of view.store.iterate(range)) yield openSegment(entry)
  }
  if (!isReverse) yield head
}

function endOf(namespace: string): Uint8Array {
  return segmentKey(namespace, lastPosition)
}

function headOf({ recent, height }: IndexView, namespace: string, stored: Segment | undefined) {
  const runs = (recent.get(namespace) ?? []).filter((run) => run.height <= height)
  return extended(stored, runs)
}

/** Lists namespaces in UTF-8 byte order. A page may be short or empty while pruned namespaces await deletion.
 *  @throws StorageError `corrupted`. */
export async function listNamespaces(
  view: IndexView,
  { prefix, after, limit }: { readonly prefix: string; readonly after: string; readonly limit: number },
): Promise<{ namespaces: NamespaceSummary[]; next: string | null }> {
  const [start, following] = [headKey(prefix), headKey(`${after}\0`)]
  const gte = start.compare(following) > 0 ? start : following
  // This byte never occurs in UTF-8.
  const lt = Buffer.concat([start, Buffer.of(0xff)])
  const heads = new Map<string, Segment>()
  for await (const entry of view.store.iterate({ gte, lt, limit: limit + 1 }))
    heads.set(namespaceOfKey(entry[0]), openSegment(entry))
  const names = [...new Set([...heads.keys(), ...view.recent.keys()])]
    .map((name) => ({ name, key: headKey(name) }))
    .filter(({ key }) => key.compare(gte) >= 0 && key.compare(lt) < 0)
    .sort((a, b) => a.key.compare(b.key))
  const namespaces: NamespaceSummary[] = []
  for (const { name } of names.slice(0, limit)) {
    const head = headOf(view, name, heads.get(name))
    if (head !== undefined && lastHeightOf(head) >= view.firstHeight)
      namespaces.push(await summaryOf(view, name, head))
  }
  return { namespaces, next: names.length > limit ? (names[limit - 1]?.name ?? null) : null }
}

async function summaryOf(view: IndexView, namespace: string, head: Segment): Promise<NamespaceSummary> {
  const total = head.countBefore + countOf(head.runs)
  const lastHeight = lastHeightOf(head)
  if (head.firstHeight >= view.firstHeight)
    return { namespace, messageCount: total, firstHeight: head.firstHeight, lastHeight }
  const gte = segmentKey(namespace, { height: view.firstHeight, index: 0 })
  const [entry] = await Array.fromAsync(view.store.iterate({ gte, lt: endOf(namespace), limit: 1 }))
  const { countBefore, runs } = entry === undefined ? head : openSegment(entry)
  const pruned = runs.filter(({ height }) => height < view.firstHeight)
  const firstHeight = runs[pruned.length]?.height ?? lastHeight
  return { namespace, messageCount: total - countBefore - countOf(pruned), firstHeight, lastHeight }
}
