// Strict parsing of proof JSON: exactly the known fields, no coercion, and a limit on everything. Ambiguous input
// could prove two different things.
import { fromCanonicalBase64, isBytes, isHexOf, parseStrictJson } from '../core/codec/index.ts'
import { ensure } from './refusals.ts'

/** Maximum length of a proof's text. The largest proof is a range of full blocks; nodes send less at a time. */
export const maxProofCharacters = 64 * 1024 * 1024

/** Returns the value of a proof given as text, bytes or parsed JSON. Accepts any JSON formatting, but unlike
 *  `JSON.parse` refuses duplicate fields. */
export function jsonOf(input: unknown): unknown {
  if (typeof input !== 'string' && !isBytes(input)) return input
  ensure(input.length <= maxProofCharacters, 'malformed', `more than ${maxProofCharacters} characters`)
  const parsed = parseStrictJson(input)
  ensure(parsed.ok, 'malformed', parsed.ok ? undefined : parsed.reason)
  return parsed.value
}

export type Fields<K extends string> = { readonly [name in K]: unknown }

/** The fields of an object that has exactly these fields. */
export function fieldsOf<K extends string>(value: unknown, names: readonly K[], at: string): Fields<K> {
  if (isObject(value) && hasInOrder(value, names)) return value as Fields<K>
  ensure(isObject(value), 'malformed', `${at} is not an object`)
  for (const name of names) ensure(Object.hasOwn(value, name), 'malformed', `${at} lacks ${name}`)
  const extra = Object.keys(value).find((name) => !(names as readonly string[]).includes(name))
  ensure(extra === undefined, 'malformed', `${at} has an unknown field`)
  return value as Fields<K>
}

/** Whether an object has just these fields in this order, as a node writes them. That is the cheapest case to recognize. */
function hasInOrder(value: object, names: readonly string[]): boolean {
  const keys = Object.keys(value)
  return keys.length === names.length && keys.every((key, at) => key === names[at])
}

export function hasField(value: unknown, name: string): boolean {
  return isObject(value) && Object.hasOwn(value, name)
}

export function listOf(value: unknown, maxLength: number, at: string): readonly unknown[] {
  ensure(Array.isArray(value), 'malformed', `${at} is not a list`)
  ensure(value.length <= maxLength, 'malformed', `${at} has more than ${maxLength} entries`)
  return value
}

export function integerOf(value: unknown, max: number, at: string): number {
  const isInteger = typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= max
  ensure(isInteger, 'malformed', `${at} is not an integer from 0 to ${max}`)
  // Turns minus zero into zero.
  return value + 0
}

export function u32Of(value: unknown, at: string): number {
  return integerOf(value, 0xffff_ffff, at)
}

/** Reads exactly `sizeBytes` bytes of lower-case hex. */
export function hexOf<T extends string>(value: unknown, sizeBytes: number, at: string): T {
  ensure(isHexOf(value, sizeBytes), 'malformed', `${at} is not ${sizeBytes} bytes of lower-case hex`)
  return value as string as T
}

/** Decodes padded base64. Accepts only the canonical encoding of each value.
 *  @param scratch may hold the result. */
export function base64Of(
  value: unknown,
  maxBytes: number,
  at: string,
  scratch?: Uint8Array<ArrayBuffer>,
): Uint8Array {
  ensure(typeof value === 'string', 'malformed', `${at} is not a string`)
  ensure(value.length <= 4 * Math.ceil(maxBytes / 3), 'malformed', `${at} has more than ${maxBytes} bytes`)
  const bytes = fromCanonicalBase64(value, scratch)
  ensure(bytes !== undefined, 'malformed', `${at} is not base64`)
  return bytes
}

/** A namespace: 1 to 64 bytes of well-formed UTF-8. */
export function namespaceOf(value: unknown, at: string): string {
  const isText = typeof value === 'string' && value.length >= 1 && value.length <= 64 && value.isWellFormed()
  ensure(isText && utf8.encode(value).length <= 64, 'malformed', `${at} is not 1 to 64 bytes of UTF-8`)
  return value
}

const utf8 = new TextEncoder()

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
