// Request keys in the log (docs/reference/replica-formats.md). python/diseq/_replica/keys.py is its counterpart.
import { sha256 } from '#crypto'
import { fromHex } from '../../core/crypto/portable/hex.ts'
import { assert } from '../../util/assert.ts'
import type { Sql } from './sql.ts'

const encoder = new TextEncoder()
/** Reused, because allocating a short input costs more than hashing it. */
const scratch = new Uint8Array(4_096)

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
  const maxBytes = 1 + 3 * namespace.length + content.length
  const input = maxBytes <= scratch.length ? scratch : new Uint8Array(maxBytes)
  const { written } = encoder.encodeInto(namespace, input.subarray(1))
  input[0] = written
  input.set(content, 1 + written)
  return sha256(input.subarray(0, 1 + written + content.length))
}

/** The owner's record comes first: a new signing key may have been rejected for this key before it was admitted. A signing
 *  key is a BLOB and an owner is TEXT, so no name can take the keys of a signing key.
 *  @param before only a message with a lower number counts. */
export function firstUseOf(
  sql: Sql,
  { sender, owner, keyHash }: KeyedRequest,
  before = Number.MAX_SAFE_INTEGER,
): FirstUse | undefined {
  const query = 'SELECT request, number FROM diseq_keys WHERE holder = ? AND key = ? AND number < ?'
  const row = sql.row(query, owner, keyHash, before) ?? sql.row(query, fromHex(sender), keyHash, before)
  return row && { requestHash: row.request as Uint8Array, number: Number(row.number) }
}

/** Records a use under the signing key and the owner, unless they have one. False if either had. */
export function recordUse(sql: Sql, { sender, owner, keyHash }: KeyedRequest, use: FirstUse): boolean {
  // This also ignores the row of a missing owner.
  const insert = sql.prepared('INSERT OR IGNORE INTO diseq_keys VALUES (?, ?, ?, ?), (?, ?, ?, ?)')
  const fields = [keyHash, use.requestHash, use.number]
  const { changes } = insert.run(fromHex(sender), ...fields, owner, ...fields) as { changes: number | bigint }
  return Number(changes) === (owner === null ? 1 : 2)
}

/** Gives both records the first use, so that the signing key finds the first outcome even after it has lost its owner. */
export function recordRepeat(sql: Sql, request: KeyedRequest, number: number): void {
  const first = firstUseOf(sql, request, number)
  assert(first !== undefined, 'a repeat has a first use')
  sql
    .prepared('UPDATE diseq_keys SET request = ?, number = ? WHERE holder IN (?, ?) AND key = ?')
    .run(first.requestHash, first.number, fromHex(request.sender), request.owner, request.keyHash)
}
