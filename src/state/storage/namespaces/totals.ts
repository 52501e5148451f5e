// Record format of the namespace index's totals: the messages and bytes that each block added to a namespace. They are
// laid out like the positions (records.ts). Each segment starts with the sum of all earlier ones, so the usage of any
// range of blocks is the difference of two lookups.
import { ByteWriter, decodeAll } from '../../../core/codec/index.ts'
import type { Height, SequencedMessage } from '../../../core/types/index.ts'
import { putChecksummed, stripChecksum } from '../checksummed.ts'
import { corrupted } from '../errors.ts'
import type { KeyValueEntry, WriteOperation } from '../key-value.ts'
import { kinds } from '../keys.ts'
import { type Layout, splitHead } from './table.ts'

export interface Amount {
  readonly messages: number
  /** The length of the messages' data. */
  readonly bytes: number
}

/** A namespace's messages in one block. */
export interface Tally extends Amount {
  readonly height: Height
}

export interface Totals {
  /** Height of the namespace's first message, which may have been pruned since. */
  readonly firstHeight: Height
  /** Position among the namespace's segments, from 0. The head is the last. */
  readonly number: number
  /** The segment covers the blocks from this height to its last tally, so the segments leave no gaps. */
  readonly startHeight: Height
  /** The sum of all earlier segments. */
  readonly before: Amount
  /** Ascending; at least one. */
  readonly tallies: readonly Tally[]
}

export const nothing: Amount = { messages: 0, bytes: 0 }
const what = 'namespace index'
/** The second byte of a key. */
const parts = { coverage: 1, head: 2, segment: 3 } as const

export const totalsLayout: Layout<Tally> = {
  coverageKey: keyOf(parts.coverage).finish(),
  range: { gte: keyOf(parts.head).finish(), lt: keyOf(parts.segment + 1).finish() },
  headKey: totalsHeadKey,
  namespaceOf: namespaceOfTotalsKey,
  forEachEntry: forEachTally,
  append,
  entriesOf: (segment) => openTotals(segment).tallies,
}

function forEachTally(
  height: Height,
  messages: readonly SequencedMessage[],
  add: (namespace: string, tally: Tally) => void,
): void {
  const tallies = new Map<string, { height: Height; messages: number; bytes: number }>()
  // This runs for every final message, so it allocates only per namespace.
  for (const { message } of messages) {
    if (message.namespace === undefined) continue
    const tally = tallies.get(message.namespace) ?? { height, messages: 0, bytes: 0 }
    if (tally.messages === 0) tallies.set(message.namespace, tally)
    tally.messages += 1
    tally.bytes += message.data.length
  }
  for (const [namespace, tally] of tallies) add(namespace, tally)
}

export function sumOf(amounts: readonly Amount[], start = nothing): Amount {
  let { messages, bytes } = start
  for (const amount of amounts) {
    messages += amount.messages
    bytes += amount.bytes
  }
  return { messages, bytes }
}

export function endHeightOf({ tallies }: Totals): Height {
  return tallies.at(-1)?.height ?? 0
}

/** The head plus those of `added` that it does not contain yet. */
export function extendedTotals(head: Totals | undefined, added: readonly Tally[]): Totals {
  if (head === undefined) {
    const firstHeight = added[0]?.height ?? 0
    return { firstHeight, number: 0, startHeight: firstHeight, before: nothing, tallies: [...added] }
  }
  const last = endHeightOf(head)
  return { ...head, tallies: [...head.tallies, ...added.filter(({ height }) => height > last)] }
}

function* append(
  namespace: string,
  stored: KeyValueEntry | undefined,
  added: readonly Tally[],
): Generator<WriteOperation, void> {
  let head = extendedTotals(stored && openTotals(stored), added)
  const { older, kept } = splitHead(head.tallies)
  for (const tallies of older) {
    const segment: Totals = { ...head, tallies }
    yield putTotals(totalsSegmentKey(namespace, head.number), segment)
    const before = sumOf(tallies, head.before)
    head = { ...head, number: head.number + 1, startHeight: endHeightOf(segment) + 1, before }
  }
  yield putTotals(totalsHeadKey(namespace), { ...head, tallies: kept })
}

function putTotals(
  key: Uint8Array,
  { firstHeight, number, startHeight, before, tallies }: Totals,
): WriteOperation {
  const writer = new ByteWriter(36 + 16 * tallies.length).u64(firstHeight).u32(number).u64(startHeight)
  writer.u64(before.messages).u64(before.bytes)
  for (const { height, messages, bytes } of tallies) writer.u64(height).u32(messages).u32(bytes)
  return putChecksummed(key, writer.finish())
}

/** @throws StorageError `corrupted`. */
export function openTotals([key, checksummed]: KeyValueEntry): Totals {
  const value = stripChecksum(what, key, checksummed)
  const decoded = decodeAll(value, (reader) => {
    const [firstHeight, number, startHeight] = [reader.u64(), reader.u32(), reader.u64()]
    const before = { messages: reader.u64(), bytes: reader.u64() }
    const tallies: Tally[] = []
    do tallies.push({ height: reader.u64(), messages: reader.u32(), bytes: reader.u32() })
    while (reader.offset < value.length)
    return { firstHeight, number, startHeight, before, tallies }
  })
  if (!decoded.ok) throw corrupted(what, decoded.reason)
  return decoded.value
}

function keyOf(part: number): ByteWriter {
  return new ByteWriter(64).u8(kinds.namespaceCoverage).u8(part)
}

export function totalsHeadKey(namespace: string): Buffer {
  const key = Buffer.from(`  ${namespace}`)
  key[0] = kinds.namespaceCoverage
  key[1] = parts.head
  return key
}

/** Segments are numbered so that they can be found by point reads, which are much cheaper than seeks. */
export function totalsSegmentKey(namespace: string, number: number): Uint8Array {
  const name = Buffer.from(namespace)
  return keyOf(parts.segment).u8(name.length).raw(name).u32(number).finish()
}

/** The namespace in the key of a head or segment. */
export function namespaceOfTotalsKey(key: Uint8Array): string {
  const name = key[1] === parts.head ? key.subarray(2) : key.subarray(3, 3 + (key[2] ?? 0))
  return Buffer.from(name).toString()
}
