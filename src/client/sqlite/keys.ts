// Request keys in the log (docs/reference/replica-formats.md). python/diseq/_replica_keys.py is its counterpart.
import { concatBytes } from '@noble/hashes/utils.js'
import { sha256 } from '#crypto'
import { fromHex } from '../../crypto/portable/hex.ts'
import type { Entry } from '../connect/index.ts'
import type { Sql } from './sql.ts'

const encoder = new TextEncoder()
const tag = encoder.encode('\x0fdiseq/1/request')
export const headerBytes = tag.length + 32

/** The outcome that is stored, and digested, for a message whose key was known. No JSON text is empty. */
export const repeatOutcome = ''

interface KeyedRequest {
  /** The signing key in hex. */
  readonly sender: string
  readonly owner: string | null
  readonly keyHash: Uint8Array
}

/** The message that first used a key. */
interface FirstUse {
  readonly requestHash: Uint8Array
  readonly number: number
}

export function hashOfKey(key: string): Uint8Array {
  return sha256(encoder.encode(key))
}

export function hashOfRequest(namespace: string, content: Uint8Array): Uint8Array {
  const name = encoder.encode(namespace)
  return sha256(concatBytes(Uint8Array.of(name.length), name, content))
}

export function withHeader(keyHash: Uint8Array, content: Uint8Array): Uint8Array {
  return concatBytes(tag, keyHash, content)
}

/** Undefined unless the message is validly signed, and starts with a header. */
export function keyHashIn({ sender, content }: Entry): Uint8Array | undefined {
  const hasHeader =
    sender !== undefined && content.length >= headerBytes && tag.every((byte, at) => content[at] === byte)
  return hasHeader ? content.subarray(tag.length, headerBytes) : undefined
}

/** The owner's record comes first: a new signing key may have been rejected for this key before it was admitted. A signing
 *  key is a BLOB and an owner is TEXT, so no name can take the keys of a signing key. */
export function firstUseOf(sql: Sql, { sender, owner, keyHash }: KeyedRequest): FirstUse | undefined {
  const query = 'SELECT request, number FROM diseq_keys WHERE holder = ? AND key = ?'
  const row = (owner !== null && sql.row(query, owner, keyHash)) || sql.row(query, fromHex(sender), keyHash)
  return row && { requestHash: row.request as Uint8Array, number: Number(row.number) }
}

/** A repeat is recorded too, so that its signing key finds the first outcome even after it has lost its owner. */
export function recordUse(sql: Sql, { sender, owner, keyHash }: KeyedRequest, first: FirstUse): void {
  const insert = sql.prepared('REPLACE INTO diseq_keys VALUES (?, ?, ?, ?)')
  insert.run(fromHex(sender), keyHash, first.requestHash, first.number)
  if (owner !== null) insert.run(owner, keyHash, first.requestHash, first.number)
}

/** An earlier use of the key by that owner stays the first. */
export function recordForNewOwner(sql: Sql, owner: string, keyHash: Uint8Array, use: FirstUse): void {
  sql
    .prepared('INSERT OR IGNORE INTO diseq_keys VALUES (?, ?, ?, ?)')
    .run(owner, keyHash, use.requestHash, use.number)
}
