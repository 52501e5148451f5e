// Messages in the JSON form of `/v1`. The schema has checked types and bounds of the fields. This file checks the rest:
// strict base64, and bytes of UTF-8.
import { maxNamespaceBytes } from '../codec/index.ts'
import type { Message } from '../types/index.ts'
import { ApiError } from './errors.ts'

/** Null means the same as absent. */
export interface MessageInput {
  readonly data: string
  readonly namespace?: string | null
  readonly timestamp?: number | null
  readonly expiresAt?: number | null
}

/** `index`: place in the request, for the error. Without a timestamp it is 0, so that sending again gives the same
 *  id. */
export function messageOfInput(input: MessageInput, index: number): Message {
  const namespace = input.namespace ?? undefined
  const expiresAt = input.expiresAt ?? undefined
  const data = Buffer.from(input.data, 'base64')
  // Node's decoder ignores invalid characters, so only text that encodes to itself again is accepted.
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

/** The same fields, for replies. */
export function messageToJson(message: Message): MessageInput {
  const { namespace, data, timestamp, expiresAt } = message
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength)
  return {
    ...(namespace === undefined ? {} : { namespace }),
    data: bytes.toString('base64'),
    timestamp,
    ...(expiresAt === undefined ? {} : { expiresAt }),
  }
}
