// The canonical form of outcomes, and their running digest. test/vectors/outcomes.json holds Python to the same bytes.
import { sha256 } from '#crypto'
import { writeHex } from '../../util/hex.ts'

/** A JSON value. As in `JSON.stringify`, a property that is undefined is left out. */
export type Outcome =
  null | boolean | number | string | readonly Outcome[] | { readonly [key: string]: Outcome | undefined }

export const firstDigest: Uint8Array = new Uint8Array(32)

const encoder = new TextEncoder()
/** Reused, because allocating a short input costs more than hashing it. */
const scratch = new Uint8Array(4_096)

export function nextDigest(digest: Uint8Array, id: string, canonical: string): Uint8Array {
  const maxBytes = 64 + 3 * canonical.length
  const input = maxBytes <= scratch.length ? scratch : new Uint8Array(maxBytes)
  input.set(digest)
  writeHex(id, input, 32)
  const { written } = encoder.encodeInto(canonical, input.subarray(64))
  return sha256(input.subarray(0, 64 + written))
}

/** RFC 8785, with lone surrogates escaped. @throws TypeError for anything that is not an outcome. */
export function canonicalJson(value: unknown): string {
  if (value === null || typeof value === 'boolean' || typeof value === 'string' || Number.isFinite(value))
    return JSON.stringify(value)
  if (Array.isArray(value)) return `[${Array.from(value, canonicalJson).join(',')}]`
  if (!isPlainObject(value)) {
    const isNamed = typeof value === 'number' || value === undefined
    const found = isNamed ? value : `a value of type ${Object(value).constructor?.name}`
    throw new TypeError(`an outcome must be JSON, but it contains ${found}`)
  }
  const keys = Object.keys(value).filter((key) => value[key] !== undefined)
  const members = keys.sort().map((key) => `${JSON.stringify(key)}:${canonicalJson(value[key])}`)
  return `{${members.join(',')}}`
}

/** Includes rows without a prototype, and the objects of another realm, as under Jest. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}
