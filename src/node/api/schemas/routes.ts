// Response schemas shared by many routes: success responses with their media types, and errors.
import { type ProblemCode, statusOf } from '../errors.ts'
import { ref, type Schema } from './shared.ts'

/** A successful JSON response. */
export function json(description: string, schema: Schema): Schema {
  return { description, content: { 'application/json': { schema } } }
}

/** A successful response of an original DISEQ route: text/plain, even if the text is JSON. `also`: the JSON that
 *  clients can request instead. */
export function plain(
  description: string,
  options: { readonly pattern?: string; readonly also?: Schema } = {},
): Schema {
  const { pattern, also } = options
  const text = pattern === undefined ? { type: 'string' } : { type: 'string', pattern }
  const asJson = also === undefined ? {} : { 'application/json': { schema: also } }
  return { description, content: { 'text/plain': { schema: text }, ...asJson } }
}

export const noContent: Schema = { type: 'null', description: 'No further details.' }

/** A route's error responses by status code, as problem documents. */
export function problems(codes: readonly ProblemCode[]): Record<number, Schema> {
  return refusals(codes, 'application/problem+json', ref('Problem'))
}

/** The error responses of an original DISEQ route, as plain text. */
export function sentences(codes: readonly ProblemCode[]): Record<number, Schema> {
  return refusals(codes, 'text/plain', { type: 'string' })
}

/** Errors that any route may return. */
const everywhere: readonly ProblemCode[] = [
  'bad-url',
  'unauthorized',
  'forbidden',
  'rate-limited',
  'internal',
  'busy',
]
/** Errors that any route with a body may return. */
export const bodyProblems: readonly ProblemCode[] = [
  'invalid-json',
  'request-timeout',
  'body-too-large',
  'unsupported-media-type',
  'invalid-body',
]

function refusals(codes: readonly ProblemCode[], mediaType: string, schema: Schema): Record<number, Schema> {
  const byStatus = new Map<number, string[]>()
  for (const code of new Set([...codes, ...everywhere])) {
    const status = statusOf(code)
    byStatus.set(status, [...(byStatus.get(status) ?? []), code])
  }
  return Object.fromEntries(
    [...byStatus].map(([status, names]) => [
      status,
      { description: names.join(', '), content: { [mediaType]: { schema } } },
    ]),
  )
}
