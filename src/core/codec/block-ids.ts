// Encodes a block's batch and message ids, and the bodies of the `ids` protocol, which fetches them during state sync.
// For all but the latest blocks a new node needs only these ids, to refuse duplicate messages.
import type { BatchId, Height, MessageId } from '../types/index.ts'
import { batchOverheadBytes, hashBytes, maxConfigurableBytes, minMessageBytes } from './limits.ts'
import { type ByteReader, type Decoded, DecodeError, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

export interface BlockIds {
  readonly batchIds: readonly BatchId[]
  /** In block order, excluding skipped messages. */
  readonly messageIds: readonly MessageId[]
}

/** A block without its content. Its id is the hash of `header`. */
export interface HeaderWithIds extends BlockIds {
  readonly header: Uint8Array
}

/** Requests blocks in descending order from a height, because each header authenticates its parent. */
export interface IdsRequest {
  readonly from: Height
  readonly count: number
}

/** Maximum blocks per request. */
export const maxRequestedIds = 4096
/** Size limit of a reply. The block that reaches the limit is still included, as the last one. */
export const maxIdsReplyBytes = 4 * 1024 * 1024
export const maxRequestedHeaders = 1024
export const maxHeaderBytes = 1024
const maxBlockMessages = Math.floor(maxConfigurableBytes / minMessageBytes)
const maxBlockBatches = Math.floor(maxConfigurableBytes / batchOverheadBytes)
/** Upper bound on the size of one block's record. */
export const maxHeaderWithIdsBytes = maxHeaderBytes + 16 + hashBytes * (maxBlockMessages + maxBlockBatches)

/** @param packIds concatenates ids as bytes, for a platform that is faster that way. */
export function encodeBlockIds(
  { batchIds, messageIds }: BlockIds,
  packIds?: (ids: readonly string[]) => Uint8Array,
): Uint8Array {
  const writer = new ByteWriter(8 + hashBytes * (batchIds.length + messageIds.length))
  for (const ids of [batchIds, messageIds]) {
    writer.u32(ids.length)
    if (packIds !== undefined) writer.raw(packIds(ids))
    else for (const id of ids) writer.hex(id, hashBytes)
  }
  return writer.finish()
}

export function decodeBlockIds(bytes: Uint8Array): Decoded<BlockIds> {
  return decodeAll(bytes, readBlockIds)
}

/** @param ids output of `encodeBlockIds`. */
export function encodeHeaderWithIds(header: Uint8Array, ids: Uint8Array): Uint8Array {
  return new ByteWriter(4 + header.length + ids.length).bytes(header).raw(ids).finish()
}

export function decodeHeaderWithIds(bytes: Uint8Array): Decoded<HeaderWithIds> {
  return decodeAll(bytes, (reader) => ({ header: reader.bytes(maxHeaderBytes), ...readBlockIds(reader) }))
}

export function encodeIdsRequest({ from, count }: IdsRequest): Uint8Array {
  return new ByteWriter(10).u64(from).u16(count).finish()
}

export function decodeIdsRequest(bytes: Uint8Array): Decoded<IdsRequest> {
  return decodeAll(bytes, (reader) => {
    const request = { from: reader.u64(), count: reader.u16() }
    if (request.count < 1 || request.count > maxRequestedIds)
      throw new DecodeError('requests zero or too many blocks')
    return request
  })
}

function readBlockIds(reader: ByteReader): BlockIds {
  const idsOf = <T extends string>(maxCount: number) =>
    reader.list({ count: reader.u32(), maxCount, itemBytes: hashBytes }, () => reader.hex<T>(hashBytes))
  return { batchIds: idsOf<BatchId>(maxBlockBatches), messageIds: idsOf<MessageId>(maxBlockMessages) }
}
