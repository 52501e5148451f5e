// Parsers for JSON-RPC parameters. Each throws an error meant for the client.
import type { BlockId } from '../../core/types/index.ts'
import { wrongParams } from './errors.ts'

export function bytesOf(value: unknown, at: string): Uint8Array {
  if (typeof value === 'string' && /^[A-Za-z0-9+/]*={0,2}$/.test(value) && value.length % 4 === 0)
    return new Uint8Array(Buffer.from(value, 'base64'))
  throw wrongParams(`${at}: expected base64-encoded bytes`)
}

export function heightOf(value: unknown, at = 'height'): number {
  // Celestia heights are 64-bit. Losing precision is harmless, since no chain is that long.
  if (typeof value === 'bigint' && value > 0n && value < 2n ** 64n) return Number(value)
  // Clients of header.* send some heights as strings.
  const height = typeof value === 'string' && /^\d{1,16}$/.test(value) ? Number(value) : value
  if (typeof height === 'number' && Number.isSafeInteger(height) && height >= 0) return height
  throw wrongParams(`${at}: expected a non-negative integer`)
}

export function listOf(value: unknown, at: string, maxCount: number): readonly unknown[] {
  if (!Array.isArray(value)) throw wrongParams(`${at}: expected a list`)
  if (value.length > maxCount) throw wrongParams(`${at}: expected at most ${maxCount}, got ${value.length}`)
  return value
}

export function fieldsOf(value: unknown, at: string): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Readonly<Record<string, unknown>>
  throw wrongParams(`${at}: expected an object`)
}

/** Parses a header hash, which clients send as uppercase hex. */
export function hashOf(value: unknown): BlockId {
  if (typeof value === 'string' && /^[0-9a-f]{64}$/i.test(value)) return value.toLowerCase() as BlockId
  throw wrongParams('hash: expected 64 hex digits')
}
