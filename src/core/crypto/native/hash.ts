// SHA-256 using node:crypto. Equivalent to portable/hash.ts.
import { createHash, hash } from 'node:crypto'
import type { Hash } from '../../types/index.ts'

const digestBytes = 32
// Above this size, concatenating the parts costs more than creating an OpenSSL context (measured).
const copyMaxBytes = 4096

/** SHA-256, 32 bytes. */
export function sha256(bytes: Uint8Array): Uint8Array {
  // Measured on 64 bytes: 1.1 µs if `hash` returns a Buffer, 0.6 µs for a string plus the conversion loop.
  return bytesOfBinary(hash('sha256', bytes, 'binary'))
}

/** SHA-256 as lower-case hex, the text form of ids. */
export function sha256Hex(bytes: Uint8Array): Hash {
  return hash('sha256', bytes, 'hex') as Hash
}

/** SHA-256 of the concatenated parts. There are no delimiters, so all parts but one must have a fixed length. */
export function hashConcat(...parts: readonly Uint8Array[]): Uint8Array {
  let sizeBytes = 0
  for (const part of parts) sizeBytes += part.length
  if (sizeBytes <= copyMaxBytes) return sha256(Buffer.concat(parts, sizeBytes))

  const hasher = createHash('sha256')
  for (const part of parts) hasher.update(part)
  return new Uint8Array(hasher.digest())
}

function bytesOfBinary(text: string): Uint8Array {
  const bytes = new Uint8Array(digestBytes)
  for (let index = 0; index < digestBytes; index++) bytes[index] = text.charCodeAt(index)
  return bytes
}
