// Splits and reassembles blobs that are larger than a message. Most of the data is sent first as pieces, which are
// messages in a companion namespace. Once they are final, a last message references their positions and carries the
// remaining data; its position is the blob's. A block's blobs therefore depend only on that block and earlier ones.
// An empty message follows it in the blob's own namespace, so that readers of that namespace alone see that a blob is there.
//
// To limit read amplification, the last message must carry data in proportion to what readers have to fetch. With a
// per-block limit instead, an attacker could hide everyone's blobs with a few small messages.
import { ByteWriter, decodeAll, messageIdOf } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { Height, MessageId, ProtocolLimits } from '../../core/types/index.ts'
import { type Pace, unpaced } from '../../util/steps.ts'
import { belowTail } from './errors.ts'
import { maxBlobBytes, pieceNamespaceOf, pieceWindowBlocks } from './large-blobs.ts'
import type { BlobPorts } from './ports.ts'

/** The last message must carry at least 1/64 of the blob, */
const leastPart = 64
/** and at least this many bytes per piece. */
export const bytesForPiece = 1024
const maxPieces = 1_000
/** Id, height, index. */
const placeBytes = 32 + 8 + 4
/** Allowance for a message's fields other than its data. */
const fieldsBytes = 128

/** A piece's position in the chain. */
export interface PiecePosition {
  readonly id: MessageId
  readonly height: Height
  readonly index: number
}

export interface CutData {
  readonly pieces: readonly Uint8Array[]
  /** The data of the blob's last, or only, message. */
  readonly rest: Uint8Array
}

type MessageLimit = Pick<ProtocolLimits, 'maxMessageBytes'>

/** Namespace of the last messages. */
export function lastNamespaceOf(namespace: string): string {
  return `${namespace}/b`
}

/** Splits a blob into pieces (none if it fits in one message) and the remainder for the last message. Returns undefined
 *  if the message size limit is too small for this blob. */
export function cutBlob(data: Uint8Array, limits: MessageLimit): CutData | undefined {
  const isSmall = data.length <= limits.maxMessageBytes - fieldsBytes
  return isSmall ? { pieces: [], rest: data } : splitBlob(data, limits)
}

/** Like `cutBlob`, but also splits a blob that fits in one message. Undefined if nothing would be left for a piece. */
export function splitBlob(data: Uint8Array, { maxMessageBytes }: MessageLimit): CutData | undefined {
  const mostBytes = maxMessageBytes - fieldsBytes
  const most = Math.ceil(data.length / mostBytes)
  const restBytes = Math.max(Math.ceil(data.length / leastPart), most * bytesForPiece)
  if (mostBytes <= 0 || restBytes >= data.length || restBytes + most * placeBytes > mostBytes)
    return undefined
  const end = data.length - restBytes
  const pieces: Uint8Array[] = []
  for (let at = 0; at < end; at += mostBytes) pieces.push(data.subarray(at, Math.min(end, at + mostBytes)))
  return { pieces, rest: data.subarray(end) }
}

/** The length of the last message's data. */
export function lastMessageBytes(pieceCount: number, rest: Uint8Array): number {
  return 2 + pieceCount * placeBytes + rest.length
}

/** Encodes the last message's data. */
export function lastMessageOf(places: readonly PiecePosition[], rest: Uint8Array): Uint8Array {
  const writer = new ByteWriter(lastMessageBytes(places.length, rest)).u16(places.length)
  for (const { id, height, index } of places) writer.hex(id, 32).u64(height).u32(index)
  return writer.raw(rest).finish()
}

export interface JoinOptions {
  readonly ports: Pick<BlobPorts, 'firstHeight' | 'messageAt'>
  /** The blob's DISEQ namespace. */
  readonly namespace: string
  /** Block of the last message. */
  readonly height: Height
  readonly pace?: Pace
}

/** Reassembles a blob from its last message; undefined if that is invalid. @throws RpcError if a piece has been
 *  pruned. */
export async function joinBlob(last: Uint8Array, options: JoinOptions): Promise<Uint8Array | undefined> {
  const { ports, namespace, height, pace = unpaced } = options
  const opened = openLast(last, height)
  if (opened === undefined) return undefined
  const { places, rest } = opened
  const mostBytes = Math.min(maxBlobBytes, leastPart * rest.length)
  const parts: Uint8Array[] = []
  let sizeBytes = rest.length
  let missing: Height | undefined
  for (const { id, ...place } of places) {
    if (pace.isDue()) await pace.pause()
    const piece = await ports.messageAt(place)
    if (piece === undefined && place.height < ports.firstHeight()) {
      // Keep going: another piece may still prove the blob invalid.
      missing ??= place.height
      continue
    }
    const isPiece = piece?.namespace === pieceNamespaceOf(namespace) && messageIdOf(piece, sha256) === id
    if (!isPiece) return undefined
    sizeBytes += piece.data.length
    if (sizeBytes > mostBytes) return undefined
    parts.push(piece.data)
  }
  if (missing !== undefined) throw belowTail(missing, ports.firstHeight())
  return Buffer.concat([...parts, rest])
}

function openLast(
  last: Uint8Array,
  height: Height,
): { readonly places: readonly PiecePosition[]; readonly rest: Uint8Array } | undefined {
  const opened = decodeAll(last, (reader) => {
    const places = reader.list({ count: reader.u16(), maxCount: maxPieces, itemBytes: placeBytes }, () => ({
      id: reader.hex<MessageId>(32),
      height: reader.u64(),
      index: reader.u32(),
    }))
    return { places, rest: reader.raw(last.length - reader.offset) }
  })
  if (!opened.ok) return undefined
  const { places, rest } = opened.value
  // Genesis has no messages, and every node would mistake it for a pruned block.
  const oldest = Math.max(1, height - pieceWindowBlocks)
  const isInWindow = places.every((place) => place.height >= oldest && place.height <= height)
  return isInWindow && places.length * bytesForPiece <= rest.length ? opened.value : undefined
}
