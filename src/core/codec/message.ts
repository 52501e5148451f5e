// Encodes and decodes messages, batches and pool commitments.
import type {
  Batch,
  BatchId,
  Height,
  Message,
  MessageId,
  PoolCommitment,
  PoolCommitmentEntry,
  ProtocolLimits,
  SequencedMessage,
  SetPlan,
  ValidatorIndex,
} from '../types/index.ts'
import { writeU32 } from '../../util/bytes.ts'
import { bytesToHex } from '../../util/hex.ts'
import { toBase64 } from './base64.ts'
import { commitmentEntryBytes, maxNamespaceBytes, minMessageBytes } from './limits.ts'
import { ByteReader, type Decoded, DecodeError, decodeAll } from './reader.ts'
import { ByteWriter, checkUnsigned } from './writer.ts'

/** SHA-256. The caller passes the fastest one of its platform. */
export type Sha256 = (bytes: Uint8Array) => Uint8Array
/** SHA-256 of many items in lower-case hex, for a platform that is faster that way. `write` puts an item's `sizeOf`
 *  bytes at the start of a buffer. `inPlace` returns those bytes if they exist already. */
export type Sha256OfAll = <T>(
  items: readonly T[],
  sizeOf: (item: T) => number,
  write: (item: T, bytes: Uint8Array) => void,
  inPlace?: (item: T) => Uint8Array | undefined,
) => string[]

/** Namespaces with this prefix belong to the protocol (protocol §3.7). */
export const reservedPrefix = 'diseq/'

const flagNamespace = 1
const flagExpiresAt = 2
const flagLastHeight = 4
const heightBytes = 8
const utf8 = new TextEncoder()
/** First byte of the signed bytes, by kind. The signature covers the kind too. */
export const bodyTags = { 'pool-commitment': 1, notarize: 2, nullify: 3, finalize: 4, proposal: 5 } as const

/** Whether a message is in a reserved namespace. Says nothing about its validity. */
export function isReserved(message: Pick<Message, 'namespace'>): boolean {
  return message.namespace?.startsWith(reservedPrefix) ?? false
}

/** Canonical encoding of a message as submitted, without `lastHeight`.
 *  @throws RangeError if a field is out of bounds or the namespace is malformed. */
export function encodeMessage(message: Message): Uint8Array {
  const bytes = new Uint8Array(messageSize(message))
  putMessage(message, bytes)
  return bytes
}

/** For the encoding of a small message, because allocating it would take as long as the rest. */
const scratch = new Uint8Array(1_024)

/** `encodeMessage` in base64. */
export function messageToBase64(message: Message): string {
  const sizeBytes = messageSize(message)
  const bytes = sizeBytes <= scratch.length ? scratch.subarray(0, sizeBytes) : new Uint8Array(sizeBytes)
  putMessage(message, bytes)
  return toBase64(bytes)
}

/** SHA-256 of a message's encoding. */
export function messageIdOf(message: Message, sha256: Sha256): MessageId {
  return bytesToHex(sha256(encodeMessage(message))) as MessageId
}

/** `messageIdOf` for each message. */
export function messageIdsOf(messages: readonly Message[], sha256OfAll: Sha256OfAll): MessageId[] {
  return sha256OfAll(messages, messageSize, putMessage) as MessageId[]
}

/** Size of the result of `encodeMessage`. */
export function messageSize({ namespace, data, expiresAt }: Message): number {
  const namespaceBytes = namespace === undefined ? 0 : 1 + utf8Size(namespace)
  return minMessageBytes + namespaceBytes + (expiresAt === undefined ? 0 : heightBytes) + data.length
}

/** Encoded size of a message in a batch, where it also has its `lastHeight`. */
export function sizeInBatch(message: Message): number {
  return messageSize(message) + (message.lastHeight === undefined ? 0 : heightBytes)
}

/** Decodes a message as submitted by its client. */
export function decodeMessage(bytes: Uint8Array, limits: ProtocolLimits): Decoded<Message> {
  return decodeAll(bytes, (reader) => {
    const message = readMessage(reader, limits)
    if (message.lastHeight !== undefined)
      throw new DecodeError('only a message in a batch has an expiry height')
    return message
  })
}

/** Decodes a message as it appears in a batch. */
export function decodeBatchMessage(bytes: Uint8Array, limits: ProtocolLimits): Decoded<Message> {
  return decodeAll(bytes, (reader) => readMessage(reader, limits))
}

/** The bytes that a batch's author signs. @throws RangeError if a limit is exceeded. */
export function encodeBatchBody(
  author: string,
  messages: readonly Message[],
  limits: ProtocolLimits,
): Uint8Array {
  if (messages.length < 1 || messages.length > limits.maxBatchMessages) {
    throw new RangeError(`a batch holds 1 to ${limits.maxBatchMessages} messages`)
  }
  if (messages.filter(isReserved).length > 1)
    throw new RangeError('a batch holds at most one reserved message')
  const writer = new ByteWriter(4096).hex(author, 32)
  writeMessages(writer, messages)
  const bytes = writer.finish()
  if (bytes.length > limits.maxBatchBytes)
    throw new RangeError(`a batch has at most ${limits.maxBatchBytes} bytes`)
  return bytes
}

/** Writes the number of messages, and each as it appears in a batch. */
export function writeMessages(writer: ByteWriter, messages: readonly Message[]): void {
  writer.u32(messages.length)
  for (const message of messages)
    writer.fill(sizeInBatch(message), (bytes, at) => putMessage(message, bytes, at, message.lastHeight))
}

/** Reads what `writeMessages` wrote. Their number is limited only by the bytes. */
export function readMessages(
  reader: ByteReader,
  limits: ProtocolLimits,
  sha256OfAll: Sha256OfAll,
): SequencedMessage[] {
  const size = { count: reader.u32(), maxCount: Number.POSITIVE_INFINITY, itemBytes: minMessageBytes }
  return withIds(
    reader.list(size, () => readMessage(reader, limits)),
    sha256OfAll,
  )
}

/** Decodes a batch from its signed bytes. Keeps the signature without checking it.
 *  @param signed includes the batch's id, or those of its messages, if the caller has already computed them. */
export function decodeBatch(
  signed: {
    bytes: Uint8Array
    signature: Uint8Array
    id?: BatchId | undefined
    messageIds?: readonly MessageId[]
  },
  {
    limits,
    sha256,
    sha256OfAll,
  }: { limits: ProtocolLimits; sha256: Sha256; sha256OfAll?: Sha256OfAll | undefined },
): Decoded<Batch> {
  const { bytes, signature } = signed
  if (bytes.length > limits.maxBatchBytes) return { ok: false, reason: 'batch too large' }
  return decodeAll(bytes, (reader) => {
    const author = reader.hex<Batch['author']>(32)
    const count = reader.u32()
    if (count === 0) throw new DecodeError('a batch without messages')
    const size = { count, maxCount: limits.maxBatchMessages, itemBytes: minMessageBytes }
    const messages = reader.list(size, () => readMessage(reader, limits))
    // Validating a reserved message takes signature checks, and without this limit a batch could hold thousands.
    if (messages.filter(isReserved).length > 1)
      throw new DecodeError('more than one reserved message in a batch')
    const id = signed.id ?? (bytesToHex(sha256(bytes)) as BatchId)
    const messageIds =
      signed.messageIds ??
      (sha256OfAll ? idsOfDecoded(messages, sha256OfAll) : messages.map((each) => messageIdOf(each, sha256)))
    return { id, author, messages, messageIds, bytes, signature }
  })
}

/** Decodes the messages of a batch, a few kilobytes at a time. Its bytes must be known to be valid, as by their hash. */
export function* messagesOfBatch(
  bytes: Uint8Array,
  { limits, sha256OfAll }: { limits: ProtocolLimits; sha256OfAll: Sha256OfAll },
): Generator<SequencedMessage, void> {
  const reader = new ByteReader(bytes)
  reader.raw(32)
  for (let left = reader.u32(); left > 0;) {
    const messages: Message[] = []
    for (const end = reader.offset + 4_096; left > 0 && reader.offset < end; left -= 1)
      messages.push(readMessage(reader, limits))
    yield* withIds(messages, sha256OfAll)
  }
}

/** `messageIdsOf` for the results of `readMessage`. */
function idsOfDecoded(messages: readonly Message[], sha256OfAll: Sha256OfAll): MessageId[] {
  return sha256OfAll(messages, messageSize, putMessage, encodingOfDecoded) as MessageId[]
}

/** A decoded message's data is the end of its encoding, unless that has a last height, which the id does not cover. */
function encodingOfDecoded(message: Message): Uint8Array | undefined {
  if (message.lastHeight !== undefined) return undefined
  const { buffer, byteOffset, length } = message.data
  const sizeBytes = messageSize(message)
  return new Uint8Array(buffer, byteOffset + length - sizeBytes, sizeBytes)
}

function withIds(messages: readonly Message[], sha256OfAll: Sha256OfAll): SequencedMessage[] {
  return idsOfDecoded(messages, sha256OfAll).map((id, at) => ({ id, message: messages[at] as Message }))
}

/** Whether a set's validators may list a batch: it is within the set's limits, and uses eras only if the set has them.
 *  Decoders are more permissive (`decodingLimits`). */
export function isListable(
  { limits, eraBlocks }: Pick<SetPlan, 'limits' | 'eraBlocks'>,
  { bytes, messages }: Batch,
): boolean {
  const { maxMessageBytes, maxBatchBytes, maxBatchMessages } = limits
  if (eraBlocks === 0 && messages.some(({ lastHeight }) => lastHeight !== undefined)) return false
  if (bytes.length > maxBatchBytes || messages.length > maxBatchMessages) return false
  return bytes.length <= maxMessageBytes || messages.every((each) => sizeInBatch(each) <= maxMessageBytes)
}

/** The bytes that a validator signs as its pool commitment. Entries must be strictly ascending by batch id. */
export function encodePoolCommitmentBody(
  commitment: Pick<PoolCommitment, 'height' | 'time' | 'entries'>,
): Uint8Array {
  const { height, time, entries } = commitment
  const writer = new ByteWriter(21 + commitmentEntryBytes * entries.length)
  writer.u8(bodyTags['pool-commitment']).u64(height).u64(time).u32(entries.length)
  for (const { batchId, receivedAt } of entries) writer.hex(batchId, 32).u64(receivedAt)
  return writer.finish()
}

/** Decodes a pool commitment from its signed bytes. Checks the order and times of its entries, but not its
 *  signature. */
export function decodePoolCommitment(
  signed: { validator: ValidatorIndex; bytes: Uint8Array; signature: Uint8Array },
  entriesMax: number,
): Decoded<PoolCommitment> {
  return decodeAll(signed.bytes, (reader) => {
    if (reader.u8() !== bodyTags['pool-commitment']) throw new DecodeError('not a pool commitment')
    const height = reader.u64()
    const time = reader.u64()
    let previous: string = ''
    const limits = { count: reader.u32(), maxCount: entriesMax, itemBytes: commitmentEntryBytes }
    const entries = reader.list<PoolCommitmentEntry>(limits, () => {
      const entry = { batchId: reader.hex<BatchId>(32), receivedAt: reader.u64() }
      if (entry.batchId <= previous) throw new DecodeError('entries are not strictly ascending')
      if (entry.receivedAt > time)
        throw new DecodeError('an entry was received after the commitment was made')
      previous = entry.batchId
      return entry
    })
    return { height, time, entries, ...signed }
  })
}

/** Writes a message into `bytes`, which must have room for it. */
function putMessage(message: Message, bytes: Uint8Array, start = 0, lastHeight?: Height): void {
  const { namespace, data, timestamp, expiresAt } = message
  bytes[start] =
    (namespace === undefined ? 0 : flagNamespace) |
    (expiresAt === undefined ? 0 : flagExpiresAt) |
    (lastHeight === undefined ? 0 : flagLastHeight)
  let at = putU32(timestamp, bytes, start + 1)
  if (namespace !== undefined) at = putNamespace(namespace, bytes, at)
  if (expiresAt !== undefined) at = putHeight(expiresAt, bytes, at)
  if (lastHeight !== undefined) at = putHeight(lastHeight, bytes, at)
  bytes.set(data, putU32(data.length, bytes, at))
}

/** Returns the offset after the field, as the next two functions do. */
function putU32(value: number, bytes: Uint8Array, at: number): number {
  checkUnsigned(value, 0xffff_ffff)
  writeU32(bytes, at, value)
  return at + 4
}

function putHeight(height: Height, bytes: Uint8Array, at: number): number {
  checkUnsigned(height, Number.MAX_SAFE_INTEGER)
  return putU32(height >>> 0, bytes, putU32(Math.floor(height / 2 ** 32), bytes, at))
}

function putNamespace(namespace: string, bytes: Uint8Array, at: number): number {
  if (namespace.length === 0 || !namespace.isWellFormed())
    throw new RangeError('namespace is not 1 to 64 bytes of UTF-8')
  const size = utf8Size(namespace)
  if (size > maxNamespaceBytes) throw new RangeError('namespace is over 64 bytes')
  bytes[at] = size
  // Most names are ASCII, for which calling the encoder would take longer than the rest of a message.
  if (size > namespace.length) bytes.set(utf8.encode(namespace), at + 1)
  else for (let index = 0; index < size; index += 1) bytes[at + 1 + index] = namespace.charCodeAt(index)
  return at + 1 + size
}

/** Size of a well-formed text in UTF-8. Each half of a surrogate pair stands for two bytes. */
function utf8Size(text: string): number {
  let size = text.length
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at)
    if (code >= 0x80) size += code < 0x800 || (code >= 0xd800 && code < 0xe000) ? 1 : 2
  }
  return size
}

function readMessage(reader: ByteReader, limits: ProtocolLimits): Message {
  const start = reader.offset
  const flags = reader.u8()
  if (flags > (flagNamespace | flagExpiresAt | flagLastHeight)) throw new DecodeError('unknown message flags')
  const timestamp = reader.u32()
  const namespace = (flags & flagNamespace) === 0 ? undefined : reader.text(1, maxNamespaceBytes)
  const expiresAt = (flags & flagExpiresAt) === 0 ? undefined : reader.u64()
  const lastHeight = (flags & flagLastHeight) === 0 ? undefined : reader.u64()
  const data = reader.bytes(limits.maxMessageBytes)
  // Object spreads would cost as much as the rest of decoding.
  const message: { -readonly [Field in keyof Message]: Message[Field] } =
    namespace === undefined ? { data, timestamp } : { namespace, data, timestamp }
  if (expiresAt !== undefined) message.expiresAt = expiresAt
  if (lastHeight !== undefined) message.lastHeight = lastHeight
  // A reserved message's validity must not depend on its batch.
  if ('lastHeight' in message && isReserved(message))
    throw new DecodeError('a reserved message with an expiry height')
  if (reader.offset - start > limits.maxMessageBytes) throw new DecodeError('message too large')
  return message
}
