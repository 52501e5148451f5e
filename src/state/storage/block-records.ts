// Storage layout of a final block. The bytes that block sync sends are split into independently readable entries: the
// head (block, finalization, batch count), then each batch. Concatenated, they are exactly the output of
// `encodeFinalBlock`.
//
// A batch is deliberately stored twice, in the mempool and with its block. Referencing the mempool's copy would halve
// the bytes written, but would save no CPU time and make the stored chain depend on more than its blocks.
import {
  type BlockIds,
  batchOverheadBytes,
  decodeAll,
  decodeBlockIds,
  encodeBlockIds,
  encodeFinalBlock,
  type FinalBlock,
  maxConfigurableBytes,
  sizeInBatch,
} from '../../core/codec/index.ts'
import { packIds, sha256Hex } from '../../core/crypto/native/index.ts'
import type { Batch, BlockId, Height, MessageId, SequencedMessage } from '../../core/types/index.ts'
import { assert } from '../../util/assert.ts'
import { putChecksummed } from './checksummed.ts'
import { corrupted } from './errors.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import {
  batchPositionKey,
  blockBatchKey,
  blockHeightKey,
  convictionKey,
  heightKey,
  summaryKey,
} from './keys.ts'
import {
  encodeBatchPosition,
  encodeNumber,
  encodeSkipped,
  type SkippedMessage,
  SpanWriter,
} from './records.ts'

const signatureSize = 64
const lengthBytes = 4

/** A final block, and which of its messages the chain skipped. */
export interface SequencedBlock {
  readonly final: FinalBlock
  /** Messages excluded from the sequence (duplicate, expired, invalid), sorted by batch, then message. */
  readonly skipped: readonly SkippedMessage[]
  /** Whether to store the block's batch and message ids separately. A chain with eras retains these ids after
   *  the block is pruned. */
  readonly keepsIds?: boolean
}

/** An encoded header, and the ids that its roots commit to. */
export interface BlockWithIds {
  readonly height: Height
  readonly header: Uint8Array
  readonly ids: BlockIds
}

/** A final block in its stored form. */
export type StoredBlock = FinalBlock & Pick<SequencedBlock, 'skipped'>

/** A block's sequenced messages, in order. */
export function messagesOf({ batches, skipped }: StoredBlock): SequencedMessage[] {
  const messages: SequencedMessage[] = []
  let nextSkipped = 0
  for (const [position, batch] of batches.entries()) {
    // An indexed loop, because `entries` would allocate for each of thousands of messages.
    for (let at = 0; at < batch.messages.length; at += 1) {
      const message = batch.messages[at]
      const id = batch.messageIds[at]
      const skip = skipped[nextSkipped]
      if (skip?.batch === position && skip.message === at) nextSkipped += 1
      else if (message !== undefined && id !== undefined) messages.push({ id, message })
    }
  }
  return messages
}

/** Returns the writes that store and index a block, and the ids of its sequenced messages for the message index. */
export function putBlock({ final, skipped, keepsIds = false }: SequencedBlock): {
  readonly operations: readonly WriteOperation[]
  readonly ids: readonly MessageId[]
} {
  const { block } = final
  const { height } = block.header
  const { head, batches } = cutFinalBlock(final)
  const { spans, ids } = sequenceOf(final.batches, skipped)
  assert(ids.length === block.header.messageCount, `block ${height} has another number of messages`)

  function* operations(): Generator<WriteOperation, void> {
    yield put(heightKey('blockHead', height), head)
    yield put(heightKey('header', height), block.headerBytes)
    yield put(blockHeightKey(block.id), encodeNumber(height))
    for (const [position, bytes] of batches.entries()) yield put(blockBatchKey(height, position), bytes)
    for (const [position, { id }] of final.batches.entries())
      yield put(batchPositionKey(id), encodeBatchPosition({ height, position }))
    if (spans.length > 0) yield put(heightKey('spans', height), spans)
    if (skipped.length > 0) yield put(heightKey('skipped', height), encodeSkipped(skipped))
    if (keepsIds) {
      const batchIds = final.batches.map(({ id }) => id)
      yield put(heightKey('blockIds', height), encodeBlockIds({ batchIds, messageIds: ids }, packIds))
    }
  }
  return { operations: [...operations()], ids }
}

/** Returns the writes that store and index a block of which only the header and the ids are kept. */
export function putIds({ height, header, ids }: BlockWithIds): WriteOperation[] {
  return [
    put(heightKey('header', height), header),
    put(blockHeightKey(sha256Hex(header) as string as BlockId), encodeNumber(height)),
    put(heightKey('blockIds', height), encodeBlockIds(ids, packIds)),
    ...ids.batchIds.map((id, position) =>
      put(batchPositionKey(id), encodeBatchPosition({ height, position })),
    ),
  ]
}

/** A block's ids in a chain with eras; undefined if absent. @throws StorageError `corrupted`. */
export function readBlockIds(store: Pick<KeyValueStore, 'get'>, height: Height): BlockIds | undefined {
  const stored = store.get(heightKey('blockIds', height))
  if (stored === undefined) return undefined
  const decoded = decodeBlockIds(stored)
  if (!decoded.ok) throw corrupted(`ids of block ${height}`, decoded.reason)
  return decoded.value
}

function put(key: Uint8Array, value: Uint8Array): WriteOperation {
  return { type: 'put', key, value }
}

/** Records the validators convicted by evidence in the block at `height`. */
export function putConvictions(height: number, validators: readonly number[]): WriteOperation[] {
  return validators.map((validator) => ({
    type: 'put',
    key: convictionKey(validator),
    value: encodeNumber(height),
  }))
}

/** Stores the records of the namespace summaries that a block closes, by level. */
export function putSummaries(height: Height, records: readonly Uint8Array[]): WriteOperation[] {
  return records.map((record, level) => putChecksummed(summaryKey(height, level), record))
}

/** Encodes a batch as in a final block: length, signed bytes, signature. A batch that was decoded from a frame or a
 *  block is already laid out like that, and is not copied. */
export function encodeStoredBatch({ bytes, signature }: Pick<Batch, 'bytes' | 'signature'>): Uint8Array {
  const { buffer, byteOffset, length } = bytes
  const start = byteOffset - lengthBytes
  const isLaidOut = signature.buffer === buffer && signature.byteOffset === byteOffset + length && start >= 0
  if (isLaidOut && signature.length === signatureSize && new DataView(buffer).getUint32(start) === length)
    return new Uint8Array(buffer, start, lengthBytes + length + signatureSize)
  const stored = new Uint8Array(lengthBytes + bytes.length + signatureSize)
  new DataView(stored.buffer).setUint32(0, bytes.length)
  stored.set(bytes, lengthBytes)
  stored.set(signature, lengthBytes + bytes.length)
  return stored
}

/** Signed bytes and signature of a stored batch. */
export function openStoredBatch(stored: Uint8Array): { bytes: Uint8Array; signature: Uint8Array } {
  const end = Math.max(lengthBytes, stored.length - signatureSize)
  return { bytes: stored.subarray(lengthBytes, end), signature: stored.subarray(end) }
}

/** Encoded block and finalization of a stored head. @throws StorageError `corrupted`. */
export function headPiecesOf(
  height: Height,
  head: Uint8Array,
): { readonly block: Uint8Array; readonly finalization: Uint8Array } {
  const decoded = decodeAll(head, (reader) => {
    const pieces = {
      block: reader.bytes(maxConfigurableBytes),
      finalization: reader.bytes(maxConfigurableBytes),
    }
    reader.u32()
    return pieces
  })
  if (!decoded.ok) throw corrupted(`block ${height}`, decoded.reason)
  return decoded.value
}

/** Extracts the header, the first field of an encoded block. */
export function headerBytesOf(block: Uint8Array): Uint8Array {
  return block.subarray(lengthBytes, lengthBytes + new DataView(block.buffer, block.byteOffset).getUint32(0))
}

/** Number of batches that follow a stored head. */
export function batchCountOf(head: Uint8Array): number {
  return new DataView(head.buffer, head.byteOffset, head.byteLength).getUint32(head.length - lengthBytes)
}

function cutFinalBlock(final: FinalBlock): { head: Uint8Array; batches: Uint8Array[] } {
  const head = encodeFinalBlock({ ...final, batches: [] })
  new DataView(head.buffer, head.byteOffset).setUint32(head.length - lengthBytes, final.batches.length)
  return { head, batches: final.batches.map(encodeStoredBatch) }
}

/** Ids of the sequenced messages in order, and their encoded spans (byte ranges within the batches). */
function sequenceOf(
  batches: readonly Batch[],
  skipped: readonly SkippedMessage[],
): { spans: Uint8Array; ids: MessageId[] } {
  const count = batches.reduce((sum, { messages }) => sum + messages.length, 0)
  const spans = new SpanWriter(count)
  const ids: MessageId[] = []
  let nextSkipped = 0
  for (const [position, { id: batchId, messages, messageIds, bytes }] of batches.entries()) {
    assert(messageIds.length === messages.length, `batch ${batchId} has fewer ids than messages`)
    let end = batchOverheadBytes
    for (let at = 0; at < messages.length; at += 1) {
      const message = messages[at]
      const id = messageIds[at]
      if (message === undefined || id === undefined) continue
      const start = end
      end += sizeInBatch(message)
      const skip = skipped[nextSkipped]
      if (skip?.batch === position && skip.message === at) {
        nextSkipped += 1
        continue
      }
      spans.add(position, start, end)
      ids.push(id)
    }
    assert(end === bytes.length, 'messages are not where the index would look for them')
  }
  assert(nextSkipped === skipped.length, 'skips messages that the block does not have, or out of order')
  return { spans: spans.finish(), ids }
}
