// Encoding of the database's small values. Blocks, batches and frames use the codec's encoding.
import { type ByteReader, ByteWriter, decodeAll, hashBytes } from '../../core/codec/index.ts'
import type { BlockId, Hash, Height, MessageId } from '../../core/types/index.ts'
import { corrupted } from './errors.ts'

/** The last final block. */
export interface Tip {
  readonly height: Height
  readonly blockId: BlockId
}

/** Position of a message in the chain. */
export interface MessagePosition {
  readonly height: Height
  /** Position in the block's sequence, from 0. */
  readonly index: number
}

/** Position of a batch in the chain. */
export interface BatchPosition {
  readonly height: Height
  /** Position among the block's batches, from 0. */
  readonly position: number
}

/** Location of a message's bytes: the range from `start` to `end` in a batch of its block. */
export interface MessageSpan {
  readonly position: number
  readonly start: number
  readonly end: number
}

/** A message that is in one of a block's batches but was not sequenced, such as a duplicate. Identified by the batch's
 *  index in the block and the message's index in the batch, both zero-based. */
export interface SkippedMessage {
  readonly batch: number
  readonly message: number
}

/** Reason why an accepted message can never be in the chain. */
export interface Refusal {
  readonly messageId: MessageId
  readonly state: 'refused' | 'expired'
  /** Height of the block at which the message was refused or expired. */
  readonly height: Height
  /** Human-readable; truncated to 256 characters. */
  readonly reason: string
}

const messagePositionBytes = 12
const spanBytes = 10
const skippedBytes = 6
const reasonMax = 256
const refusalStates = ['refused', 'expired'] as const
const utf8 = new TextEncoder()

export function encodeNumber(value: number): Uint8Array {
  return new ByteWriter(8).u64(value).finish()
}

export function decodeNumber(bytes: Uint8Array, what: string): number {
  return read(what, bytes, (reader) => reader.u64())
}

export function encodeTip({ height, blockId }: Tip): Uint8Array {
  return new ByteWriter(40).u64(height).hex(blockId, hashBytes).finish()
}

export function decodeTip(bytes: Uint8Array): Tip {
  return read('tip', bytes, (reader) => ({ height: reader.u64(), blockId: reader.hex<BlockId>(hashBytes) }))
}

export function encodeHash(hash: Hash): Uint8Array {
  return new ByteWriter(hashBytes).hex(hash, hashBytes).finish()
}

export function decodeHash<T extends Hash>(bytes: Uint8Array, what: string): T {
  return read(what, bytes, (reader) => reader.hex<T>(hashBytes))
}

/** Value of `metaKeys.format`: u32, big-endian, in every version. */
export function encodeVersion(version: number): Uint8Array {
  return new ByteWriter(4).u32(version).finish()
}

export function decodeVersion(bytes: Uint8Array): number {
  return read('format version', bytes, (reader) => reader.u32())
}

/** A message's positions in database formats 5 to 7, newest first. In a chain with eras, a message can occur
 *  more than once. */
export function decodeMessagePositions(bytes: Uint8Array): MessagePosition[] {
  const length = Math.max(1, Math.floor(bytes.length / messagePositionBytes))
  return read('message position', bytes, (reader) =>
    Array.from({ length }, () => ({ height: reader.u64(), index: reader.u32() })),
  )
}

export function encodeBatchPosition({ height, position }: BatchPosition): Uint8Array {
  return new ByteWriter(10).u64(height).u16(position).finish()
}

export function decodeBatchPosition(bytes: Uint8Array): BatchPosition {
  return read('batch position', bytes, (reader) => ({ height: reader.u64(), position: reader.u16() }))
}

/** Encodes the spans of a block's sequence incrementally; there may be 100,000 of them. */
export class SpanWriter {
  readonly #writer: ByteWriter

  /** @param count expected number of spans. */
  constructor(count: number) {
    this.#writer = new ByteWriter(count * spanBytes)
  }

  add(position: number, start: number, end: number): void {
    this.#writer.u16(position).u32(start).u32(end)
  }

  finish(): Uint8Array {
    return this.#writer.finish()
  }
}

/** Decodes a single span, because a block may have 100,000 of them. */
export function spanAt(bytes: Uint8Array, index: number): MessageSpan | undefined {
  if (index >= Math.floor(bytes.length / spanBytes)) return undefined
  const one = bytes.subarray(index * spanBytes, (index + 1) * spanBytes)
  return read('sequence', one, (reader) => ({
    position: reader.u16(),
    start: reader.u32(),
    end: reader.u32(),
  }))
}

export function encodeSkipped(skipped: readonly SkippedMessage[]): Uint8Array {
  const writer = new ByteWriter(skipped.length * skippedBytes)
  for (const { batch, message } of skipped) writer.u16(batch).u32(message)
  return writer.finish()
}

export function decodeSkipped(bytes: Uint8Array): SkippedMessage[] {
  return read('list of skipped messages', bytes, (reader) => {
    const skipped: SkippedMessage[] = []
    while (reader.offset < bytes.length) skipped.push({ batch: reader.u16(), message: reader.u32() })
    return skipped
  })
}

/** Receive time and pinned flag, stored in front of a mempool batch. */
export interface PoolBatchHead {
  readonly receivedAt: number
  readonly pinned: boolean
}

const poolHeadBytes = 9

export function encodePoolHead({ receivedAt, pinned }: PoolBatchHead): Uint8Array {
  return new ByteWriter(poolHeadBytes)
    .u64(receivedAt)
    .u8(pinned ? 1 : 0)
    .finish()
}

export function decodePoolBatch(bytes: Uint8Array): PoolBatchHead & { readonly batch: Uint8Array } {
  const head = read('pool batch', bytes.subarray(0, poolHeadBytes), (reader) => ({
    receivedAt: reader.u64(),
    pinned: reader.u8() === 1,
  }))
  return { ...head, batch: bytes.subarray(poolHeadBytes) }
}

export function encodeRefusal({ state, height, reason }: Refusal, number: number): Uint8Array {
  const text = utf8.encode(reason.slice(0, reasonMax).toWellFormed())
  const writer = new ByteWriter(32 + text.length).u64(number).u8(refusalStates.indexOf(state)).u64(height)
  return writer.bytes(text).finish()
}

export interface NumberedRefusal extends Refusal {
  /** Sequence number among all refusals, from 0. */
  readonly number: number
}

export function decodeRefusal(messageId: MessageId, bytes: Uint8Array): NumberedRefusal {
  return read('refusal', bytes, (reader) => {
    const number = reader.u64()
    const state = refusalStates[reader.u8()] ?? 'refused'
    const height = reader.u64()
    const reason = new TextDecoder().decode(reader.bytes(4 * reasonMax))
    return { messageId, number, state, height, reason }
  })
}

function read<T>(what: string, bytes: Uint8Array, decode: (reader: ByteReader) => T): T {
  const decoded = decodeAll(bytes, decode)
  if (!decoded.ok) throw corrupted(what, decoded.reason)
  return decoded.value
}
