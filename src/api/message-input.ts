// Converts messages to and from their `/v1` JSON form. The schema validates field types and bounds; this file checks
// the rest: strict base64 and the namespace's UTF-8 length.
import { maxNamespaceBytes } from '../codec/index.ts'
import type { Message } from '../types/index.ts'
import { ApiError } from './errors.ts'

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
  return expiresAt === undefined ? { ...message, namespace } : { ...message, namespace, expiresAt }
}

/** The inverse conversion, for responses. */
export function messageToJson(message: Message): MessageInput {
  const { namespace, data, timestamp, expiresAt } = message
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength)
  const text = bytes.toString('base64')
  // Object spreads would cost more than the base64 of a small message.
  const json = namespace === undefined ? { data: text, timestamp } : { namespace, data: text, timestamp }
  return expiresAt === undefined ? json : { ...json, expiresAt }
}
