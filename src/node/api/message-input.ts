// Converts messages to and from their `/v1` JSON form. The schema validates field types and bounds; this file checks
// the rest: strict base64 and the namespace's UTF-8 length.
import { maxNamespaceBytes, toBase64 } from '../../core/codec/index.ts'
import type { Message, SequencedMessage } from '../../core/types/index.ts'
import { ApiError } from './errors.ts'
import { JsonText } from './pieces.ts'

/** Null is equivalent to an omitted field. */
export interface MessageInput {
  readonly data: string
  readonly namespace?: string | null
  readonly timestamp?: number | null
  readonly expiresAt?: number | null
}

/** `index`: position in the request, for errors. The timestamp defaults to 0, so that retries are idempotent. */
export function messageOfInput(input: MessageInput, index: number): Message {
  const namespace = input.namespace ?? undefined
  const expiresAt = input.expiresAt ?? undefined
  const data = Buffer.from(input.data, 'base64')
  // Node's decoder ignores invalid characters, so require the text to round-trip.
  if (data.toString('base64') !== input.data) {
    throw new ApiError('invalid-body', 'Message data must be standard base64 with padding.', { index })
  }
  const message = { data, timestamp: input.timestamp ?? 0 }
  if (namespace === undefined) return expiresAt === undefined ? message : { ...message, expiresAt }
  if (!namespace.isWellFormed() || Buffer.byteLength(namespace) > maxNamespaceBytes) {
    throw new ApiError('invalid-namespace', `A namespace must be 1 to ${maxNamespaceBytes} bytes of UTF-8.`, {
      index,
    })
  }
  const { timestamp } = message
  return expiresAt === undefined ? { data, timestamp, namespace } : { data, timestamp, namespace, expiresAt }
}

/** The inverse conversion, for responses. */
export function messageToJson(message: Message): MessageInput {
  const { namespace, data, timestamp, expiresAt } = message
  const text = toBase64(data)
  // Object spreads would cost more than the base64 of a small message.
  const json = namespace === undefined ? { data: text, timestamp } : { namespace, data: text, timestamp }
  return expiresAt === undefined ? json : { ...json, expiresAt }
}

/** A block's message: its index and id, and the fields of `messageToJson`. Hex and base64 need no escapes, for which
 *  `JSON.stringify` would scan them. */
export function blockMessageText({ id, message }: SequencedMessage, index: number): JsonText {
  const { namespace, data, timestamp, expiresAt } = message
  const before = namespace === undefined ? '' : `,"namespace":${JSON.stringify(namespace)}`
  const after = expiresAt === undefined ? '' : `,"expiresAt":${expiresAt}`
  return new JsonText(
    `{"index":${index},"id":"${id}"${before},"data":"${toBase64(data)}","timestamp":${timestamp}${after}}`,
  )
}
