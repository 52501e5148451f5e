// Encodes the three `data` formats of sealed messages (docs/guides/sealed-messages.md). They are opaque to consensus.
import type { BlockId, Message, MessageId, PublicKey, TimeMs, ValidatorIndex } from '../types/index.ts'
import { highestLimits } from './genesis.ts'
import { decodeMessage, encodeMessage } from './message.ts'
import { type ByteReader, DecodeError, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

/** Largest sealed message, as encoded for its id. */
export const sealedMaxBytes = 64 * 1024

const kinds = ['sealed', 'call', 'answer'] as const
export type SealedKind = (typeof kinds)[number]

const tagOf = (kind: SealedKind) => new ByteWriter().text(`diseq/1/${kind}`).finish()
const tags = { sealed: tagOf('sealed'), call: tagOf('call'), answer: tagOf('answer') }

/** Sealed data, without its signature. */
export interface SealedData {
  readonly setNumber: number
  readonly opensAt: TimeMs
  /** The message's one-time key. */
  readonly key: PublicKey
  /** One entry per Shamir evaluation point, starting at 1: the encrypted share and the hash of the plaintext share, 32
   *  bytes each. */
  readonly points: readonly { readonly share: Uint8Array; readonly check: Uint8Array }[]
  readonly body: Uint8Array
}

/** A validator's decrypted shares, 32 bytes each, or its signed complaint that they were dealt incorrectly. */
export type SharesOrComplaint = { readonly shares: Uint8Array } | { readonly complaint: Uint8Array }

export type SealedAnswer = SharesOrComplaint & {
  readonly id: MessageId
  /** The block that contains the call. */
  readonly blockId: BlockId
  readonly validator: ValidatorIndex
}

/** The format that the data's prefix indicates. Unwrap a signed message first. */
export function sealedKindOf(data: Uint8Array): SealedKind | undefined {
  // Validators check every final message, and nearly all differ from the tags in their first letter.
  if (data[1] !== tags.sealed[1]) return undefined
  return kinds.find((kind) => tags[kind].every((byte, at) => data[at] === byte))
}

/** Whether the data looks like a call or an answer, which readers show only through their sealed message. */
export function isOpeningTraffic(data: Uint8Array): boolean {
  const kind = sealedKindOf(data)
  return kind === 'call' || kind === 'answer'
}

/** The bytes before the signature. */
export function encodeSealed({ setNumber, opensAt, key, points, body }: SealedData): Uint8Array {
  const writer = new ByteWriter().raw(tags.sealed).u32(setNumber).u64(opensAt).hex(key, 32).u8(points.length)
  for (const { share, check } of points) writer.raw(share).raw(check)
  return writer.bytes(body).finish()
}

/** Undefined for data of any other form. Does not verify the signature. */
export function decodeSealed(
  data: Uint8Array,
): (SealedData & { readonly signature: Uint8Array }) | undefined {
  return decodeKind('sealed', data, (reader) => ({
    setNumber: reader.u32(),
    opensAt: reader.u64(),
    key: reader.hex<PublicKey>(32),
    points: reader.list({ count: reader.u8(), maxCount: 255, itemBytes: 64 }, () => ({
      share: reader.raw(32),
      check: reader.raw(32),
    })),
    body: reader.bytes(sealedMaxBytes),
    signature: reader.raw(64),
  }))
}

/** Encodes a call: a request that the validators open a sealed message. A call without a message only makes an idle
 *  chain produce a block. */
export function encodeCall(message?: Message): Uint8Array {
  const writer = new ByteWriter().raw(tags.call)
  return (message === undefined ? writer : writer.raw(encodeMessage(message))).finish()
}

/** The message in a call; undefined for an empty call, and for data of any other form. */
export function decodeCall(data: Uint8Array): Message | undefined {
  if (sealedKindOf(data) !== 'call') return undefined
  const limits = { ...highestLimits, maxMessageBytes: sealedMaxBytes }
  const decoded = decodeMessage(data.subarray(tags.call.length), limits)
  return decoded.ok ? decoded.value : undefined
}

export function encodeAnswer(answer: SealedAnswer): Uint8Array {
  const { id, blockId, validator } = answer
  const writer = new ByteWriter().raw(tags.answer).hex(id, 32).hex(blockId, 32).u16(validator)
  return ('shares' in answer ? writer.u8(1).raw(answer.shares) : writer.u8(0).raw(answer.complaint)).finish()
}

/** Undefined for data in any other format. Anyone can send an answer, so `validator` is unverified. */
export function decodeAnswer(data: Uint8Array): SealedAnswer | undefined {
  return decodeKind('answer', data, (reader) => {
    const head = { id: reader.hex<MessageId>(32), blockId: reader.hex<BlockId>(32), validator: reader.u16() }
    const hasShares = reader.u8()
    if (hasShares > 1) throw new DecodeError('neither shares nor a complaint')
    if (hasShares === 0) return { ...head, complaint: reader.raw(64) }
    return { ...head, shares: reader.raw(data.length - reader.offset) }
  })
}

function decodeKind<T>(kind: SealedKind, data: Uint8Array, read: (reader: ByteReader) => T): T | undefined {
  if (sealedKindOf(data) !== kind) return undefined
  const decoded = decodeAll(data, (reader) => {
    reader.raw(tags[kind].length)
    return read(reader)
  })
  return decoded.ok ? decoded.value : undefined
}
