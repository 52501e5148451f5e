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
import { bytesToHex } from '../util/hex.ts'
import { commitmentEntryBytes, maxNamespaceBytes, minMessageBytes } from './limits.ts'
import { ByteReader, type Decoded, DecodeError, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

/** SHA-256. The caller passes the fastest one of its platform. */
export type Sha256 = (bytes: Uint8Array) => Uint8Array
/** SHA-256 in lower-case hex, if the platform computes that faster than bytes. */
export type Sha256Hex = (bytes: Uint8Array) => string

/** Namespaces with this prefix belong to the protocol (protocol §3.7). */
export const reservedPrefix = 'diseq/'

const flagNamespace = 1
const flagExpiresAt = 2
const flagLastHeight = 4
/** Maximum encoding overhead of a message: with a namespace, expiresAt and lastHeight. */
const maxFieldsBytes = minMessageBytes + 1 + maxNamespaceBytes + 16
/** First byte of the signed bytes, by kind. The signature covers the kind too. */
export const bodyTags = { 'pool-commitment': 1, notarize: 2, nullify: 3, finalize: 4, proposal: 5 } as const

/** Whether a message is in a reserved namespace. Says nothing about its validity. */
export function isReserved(message: Pick<Message, 'namespace'>): boolean {
  return message.namespace?.startsWith(reservedPrefix) ?? false
}

/** Canonical encoding of a message as submitted, without `lastHeight`.
 *  @throws RangeError if a field is out of bounds or the namespace is malformed. */
export function encodeMessage(message: Message): Uint8Array {
  const writer = new ByteWriter(message.data.length + 96)
  writeMessage(writer, message, undefined)
  return writer.finish()
}

/** SHA-256 of a message's encoding. */
export function messageIdOf(message: Message, sha256: Sha256): MessageId {
  return bytesToHex(sha256(encodeMessage(message))) as MessageId
}

/** Encoded size of a message in a batch. */
function sizeInBatch(message: Message): number {
  return encodeMessage(message).length + (message.lastHeight === undefined ? 0 : 8)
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
  for (const message of messages) writeMessage(writer, message, message.lastHeight)
}

/** Reads what `writeMessages` wrote. Their number is limited only by the bytes. */
export function readMessages(
  reader: ByteReader,
  limits: ProtocolLimits,
  hashHex: Sha256Hex,
): SequencedMessage[] {
  const size = { count: reader.u32(), maxCount: Number.POSITIVE_INFINITY, itemBytes: minMessageBytes }
  return reader.list(size, () => readWithId(reader, limits, hashHex))
}

/** Decodes a batch from its signed bytes. Keeps the signature without checking it.
 *  @param signed includes the id if the caller has already hashed the bytes. */
export function decodeBatch(
  signed: { bytes: Uint8Array; signature: Uint8Array; id?: BatchId | undefined },
  context: { limits: ProtocolLimits; sha256: Sha256; sha256Hex?: Sha256Hex },
): Decoded<Batch> {
  const { limits, sha256 } = context
  const hashHex = context.sha256Hex ?? ((hashed: Uint8Array) => bytesToHex(sha256(hashed)))
  const { bytes, signature } = signed
  if (bytes.length > limits.maxBatchBytes) return { ok: false, reason: 'batch too large' }
  return decodeAll(bytes, (reader) => {
    const author = reader.hex<Batch['author']>(32)
    const count = reader.u32()
    if (count === 0) throw new DecodeError('a batch without messages')
    const messageIds: MessageId[] = []
    const messages = reader.list(
      { count, maxCount: limits.maxBatchMessages, itemBytes: minMessageBytes },
      () => {
        const { id, message } = readWithId(reader, limits, hashHex)
        messageIds.push(id)
        return message
      },
    )
    // Validating a reserved message takes signature checks, and without this limit a batch could hold thousands.
    if (messages.filter(isReserved).length > 1)
      throw new DecodeError('more than one reserved message in a batch')
    const id = signed.id ?? (hashHex(bytes) as BatchId)
    return { id, author, messages, messageIds, bytes, signature }
  })
}

/** Decodes the messages of a batch one at a time. Its bytes must be known to be valid, as by their hash. */
export function* messagesOfBatch(
  bytes: Uint8Array,
  { limits, sha256Hex }: { limits: ProtocolLimits; sha256Hex: Sha256Hex },
): Generator<SequencedMessage, void> {
  const reader = new ByteReader(bytes)
  reader.raw(32)
  for (let left = reader.u32(); left > 0; left -= 1) yield readWithId(reader, limits, sha256Hex)
}

function readWithId(reader: ByteReader, limits: ProtocolLimits, hashHex: Sha256Hex): SequencedMessage {
  const start = reader.offset
  const message = readMessage(reader, limits)
  const own = message.lastHeight === undefined ? reader.since(start) : encodeMessage(message)
  return { id: hashHex(own) as MessageId, message }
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
  if (bytes.length <= maxMessageBytes) return true
  return messages.every(
    (message) =>
      message.data.length + maxFieldsBytes <= maxMessageBytes || sizeInBatch(message) <= maxMessageBytes,
  )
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

function writeMessage(writer: ByteWriter, message: Message, lastHeight: Height | undefined): void {
  const { namespace, data, timestamp, expiresAt } = message
  const flags =
    (namespace === undefined ? 0 : flagNamespace) |
    (expiresAt === undefined ? 0 : flagExpiresAt) |
    (lastHeight === undefined ? 0 : flagLastHeight)
  writer.u8(flags).u32(timestamp)
  if (namespace !== undefined) writer.raw(namespaceField(namespace))
  if (expiresAt !== undefined) writer.u64(expiresAt)
  if (lastHeight !== undefined) writer.u64(lastHeight)
  writer.bytes(data)
}

/** Consecutive messages mostly share their namespace, and encoding it takes longer than the rest of a message. */
let lastField: { readonly namespace: string; readonly bytes: Uint8Array } | undefined

function namespaceField(namespace: string): Uint8Array {
  if (lastField?.namespace === namespace) return lastField.bytes
  if (namespace.length === 0 || !namespace.isWellFormed())
    throw new RangeError('namespace is not 1 to 64 bytes of UTF-8')
  const text = new TextEncoder().encode(namespace)
  if (text.length > maxNamespaceBytes) throw new RangeError('namespace is over 64 bytes')
  lastField = { namespace, bytes: Uint8Array.of(text.length, ...text) }
  return lastField.bytes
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
