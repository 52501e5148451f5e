// The path and query parameters that several `/v1` routes take: their schemas, and how to parse them.
import type { FastifyReply, FastifyRequest } from 'fastify'
import { maxNamespaceBytes, parseDateOrTime } from '../../../core/codec/index.ts'
import { ApiError } from '../errors.ts'
import { patterns } from '../schemas/patterns.ts'

/** Schema for a numeric query parameter. Query values are strings and are not coerced, so it checks a pattern. */
export function numberText(description: string) {
  return { type: 'string', pattern: patterns.number, description } as const
}

/** Like `numberText`, for the height of a block after genesis. */
export function heightText(description: string) {
  return { type: 'string', pattern: patterns.positive, description } as const
}

/** Schema for a query parameter that is `true` or `false`. */
export function flagText(description: string) {
  return { type: 'string', enum: ['true', 'false'], description } as const
}

/** Parses a parameter validated by `numberText`, capped at `max`. */
export function numberOf(
  text: string | undefined,
  bounds: { readonly fallback: number; readonly max: number },
): number {
  return Math.min(text === undefined ? bounds.fallback : Number(text), bounds.max)
}

/** Parses a validated height. It is capped at the largest safe integer, which no chain will reach. */
export function heightOf(text: string): number {
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER)
}

export const timeFormats =
  'RFC 3339 with a time zone, a date (00:00 UTC), or milliseconds since the Unix epoch'

export const sinceParam = {
  type: 'string',
  description: `Only blocks at or after this time: ${timeFormats}. Repeat it with each page or reconnection, because a node may still lack earlier blocks.`,
} as const

/** @throws ApiError if the text is not what `sinceParam` describes. */
export function timeOf(text: string, parameter = 'since'): number {
  // Query decoding turns an offset's unescaped `+` into a space. Without the `T`, that could be a second time of day.
  const time = parseDateOrTime(text.replace(/(?<=\dT[\d:.,]{4,20}) (?=\d\d(?::?\d\d)?$)/i, '+'))
  if (!time.ok)
    throw new ApiError('invalid-parameter', `The parameter ${parameter} is invalid: ${time.reason}.`)
  return time.value
}

export const namespaceParam = {
  type: 'string',
  minLength: 1,
  maxLength: maxNamespaceBytes,
  description: `1 to ${maxNamespaceBytes} bytes of UTF-8, percent-encoded.`,
} as const

/** The schema counts characters, so this checks the bytes. @throws ApiError */
export function requireNamespace(namespace: string): void {
  if (namespace.isWellFormed() && Buffer.byteLength(namespace) <= maxNamespaceBytes) return
  throw new ApiError('invalid-parameter', `A namespace must be 1 to ${maxNamespaceBytes} bytes of UTF-8.`)
}

/** A single `namespace` parameter is parsed as a string, so wrap it in an array. */
export function listNamespaces(request: FastifyRequest, _reply: FastifyReply, done: () => void): void {
  const query = request.query as { namespace?: unknown }
  if (query.namespace !== undefined) query.namespace = [query.namespace].flat()
  done()
}
