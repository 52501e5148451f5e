// The request keys of version 0. Releases before 0.10.0 stored each signed message in `diseq_requests`, and the log has no
// trace of its key, so such a key is never signed again. python/diseq/_replica/earlier.py is its counterpart.
import { decodeEnvelope } from '../../core/codec/index.ts'
import { equalBytes } from '../../util/bytes.ts'
import type { SignedMessage } from '../connect/index.ts'
import { firstValidBlock } from '../consumer/delivery.ts'
import { signedLifeBlocks } from '../signing/sender-verdict.ts'
import { digestIn, positionIn } from './queries.ts'
import type { Row, Sql } from './sql.ts'

export class EarlierRequest {
  readonly sender: string
  readonly message: Omit<SignedMessage, 'id'>
  readonly #id: string
  /** Its number in the database that applied it, which may be another one; 0 if none has. */
  readonly #number: number
  /** The outcomes up to this number lack it. */
  #searched = 0

  /** Those of every sender: a snapshot includes its giver's, and a member may have rotated its signing key. */
  static withKey(sql: Sql, key: string): EarlierRequest[] {
    const rows = sql.rows('SELECT * FROM diseq_requests WHERE key = ?', key)
    return Array.from(rows, (row) => new EarlierRequest(row))
  }

  private constructor(row: Row) {
    this.sender = String(row.sender)
    this.#id = String(row.id)
    this.#number = Number(row.number)
    this.message = {
      data: row.data as Uint8Array,
      namespace: String(row.namespace),
      timestamp: Number(row.timestamp),
      expiresAt: Number(row.expires_at),
    }
  }

  has(namespace: string, content: Uint8Array): boolean {
    const { data } = this.message
    return namespace === this.message.namespace && equalBytes(decodeEnvelope(data)?.content ?? data, content)
  }

  /** As canonical JSON. Unless its number is right, this reads each outcome once, at about 0.1 s per million. */
  outcomeIn(sql: Sql): string | undefined {
    const [query, { number: last }] = [
      'SELECT outcome FROM diseq_outcomes WHERE id = ? AND number',
      digestIn(sql),
    ]
    const row =
      sql.row(`${query} = ?`, this.#id, this.#number) ?? sql.row(`${query} > ?`, this.#id, this.#searched)
    if (row === undefined) this.#searched = last
    return row && String(row.outcome)
  }

  /** For a request without an outcome: whether sending it again is useless or unsafe. Nodes may forget one whose expiry is
   *  far ahead, as release 0.6.0 allowed, and would then sequence it twice. */
  isUnsendable(sql: Sql): boolean {
    const isLongLived = this.message.expiresAt - positionIn(sql).height > signedLifeBlocks
    return this.#number > 0 || (isLongLived && missingHeightIn(sql) > 0)
  }

  /** Whether it may be final in a block whose outcomes the database lacks. */
  mayBePruned(sql: Sql): boolean {
    return missingHeightIn(sql) >= firstValidBlock(this.message.expiresAt)
  }
}

/** The last block whose outcomes may be missing, because they are pruned or precede the first block; or 0. */
function missingHeightIn(sql: Sql): number {
  const oldest = sql.row('SELECT number, height FROM diseq_outcomes ORDER BY number LIMIT 1')
  return Number(oldest?.number) > 1 ? Number(oldest?.height) : (positionIn(sql).cursor?.from ?? 1) - 1
}
