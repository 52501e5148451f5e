// Record format of the namespace index's positions. A namespace's form a sequence of segments. The newest, the head, is
// keyed by the name alone, so a namespace with few messages has one key. Older segments are immutable.
import { ByteWriter, decodeAll } from '../../../core/codec/index.ts'
import type { Height, SequencedMessage } from '../../../core/types/index.ts'
import { putChecksummed, stripChecksum } from '../checksummed.ts'
import { corrupted } from '../errors.ts'
import type { KeyValueEntry, WriteOperation } from '../key-value.ts'
import { allOf, kinds } from '../keys.ts'
import type { MessagePosition } from '../records.ts'
import { type Layout, splitHead } from './table.ts'

/** Consecutive messages of one block and namespace. */
export interface Run extends MessagePosition {
  count: number
}

export interface Segment {
  /** Height of the namespace's first message, which may have been pruned since. */
  readonly firstHeight: Height
  /** Number of the namespace's messages in earlier segments. A message count is computed as the difference of two such
   *  totals, so pruning need not rewrite any segment. */
  readonly countBefore: number
  /** Ascending; at least one. */
  readonly runs: readonly Run[]
}

const what = 'namespace index'

/** Heads and older segments. */
export const allSegments = { gte: allOf('namespaceHead').gte, lt: allOf('namespaceSegment').lt }

export const positionsLayout: Layout<Run> = {
  coverageKey: Uint8Array.of(kinds.namespaceCoverage),
  range: allSegments,
  headKey,
  namespaceOf: namespaceOfKey,
  forEachEntry: forEachRun,
  append,
  entriesOf: (segment) => openSegment(segment).runs,
}

/** Calls `add` with the runs of a block, in order. Messages without a namespace are not indexed. */
export function forEachRun(
  height: Height,
  messages: readonly SequencedMessage[],
  add: (namespace: string, run: Run) => void,
): void {
  for (let index = 0, end = 1; index < messages.length; index = end++) {
    const namespace = messages[index]?.message.namespace
    if (namespace === undefined) continue
    while (messages[end]?.message.namespace === namespace) end += 1
    add(namespace, { height, index, count: end - index })
  }
}

export function countOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { count }) => sum + count, 0)
}

export function lastHeightOf({ runs }: Segment): Height {
  return runs.at(-1)?.height ?? 0
}

/** The head plus those of `runs` that it does not contain yet; undefined if the result is empty. */
export function extended(head: Segment | undefined, runs: readonly Run[]): Segment | undefined {
  if (head === undefined) return runs[0] && { firstHeight: runs[0].height, countBefore: 0, runs: [...runs] }
  const last = lastHeightOf(head)
  return { ...head, runs: [...head.runs, ...runs.filter(({ height }) => height > last)] }
}

function* append(
  namespace: string,
  stored: KeyValueEntry | undefined,
  added: readonly Run[],
): Generator<WriteOperation, void> {
  const head = extended(stored && openSegment(stored), added)
  if (head === undefined) return
  const { older, kept } = splitHead(head.runs)
  let { countBefore } = head
  for (const runs of older) {
    const { height, index, count } = runs.at(-1) as Run
    const key = segmentKey(namespace, { height, index: index + count - 1 })
    yield putSegment(key, { ...head, countBefore, runs })
    countBefore += countOf(runs)
  }
  yield putSegment(headKey(namespace), { ...head, countBefore, runs: kept })
}

function putSegment(key: Uint8Array, { firstHeight, countBefore, runs }: Segment): WriteOperation {
  const writer = new ByteWriter(16 + 16 * runs.length).u64(firstHeight).u64(countBefore)
  for (const { height, index, count } of runs) writer.u64(height).u32(index).u32(count)
  return putChecksummed(key, writer.finish())
}

/** @throws StorageError `corrupted`. */
export function openSegment([key, checksummed]: KeyValueEntry): Segment {
  const bytes = stripChecksum(what, key, checksummed)
  const decoded = decodeAll(bytes, (reader) => {
    const segment = { firstHeight: reader.u64(), countBefore: reader.u64(), runs: [] as Run[] }
    do segment.runs.push({ height: reader.u64(), index: reader.u32(), count: reader.u32() })
    while (reader.offset < bytes.length)
    return segment
  })
  if (!decoded.ok) throw corrupted(what, decoded.reason)
  return decoded.value
}

export function headKey(namespace: string): Buffer {
  const key = Buffer.from(` ${namespace}`)
  key[0] = kinds.namespaceHead
  return key
}

/** @param last the position of the segment's last message. Seeking to any position then finds the first segment that
 *  ends at or after it. */
export function segmentKey(namespace: string, last: MessagePosition): Uint8Array {
  const name = Buffer.from(namespace)
  const writer = new ByteWriter().u8(kinds.namespaceSegment).u8(name.length).raw(name)
  return writer.u64(last.height).u32(last.index).finish()
}

/** The namespace in the key of a head or segment. */
export function namespaceOfKey(key: Uint8Array): string {
  const name = key[0] === kinds.namespaceHead ? key.subarray(1) : key.subarray(2, 2 + (key[1] ?? 0))
  return Buffer.from(name).toString()
}
