import type { Entry } from '../connect/index.ts'

export type ReplicaErrorCode =
  /** The request was not applied, and never will be. Submit it with a new key. */
  | 'expired'
  /** The key belongs to a request with another namespace or content. */
  | 'key-conflict'
  /** `apply` threw, or returned no outcome. The replica has stopped before that message. */
  | 'apply-failed'
  /** The database or its connection is not fit for this replica. */
  | 'bad-database'
  /** The outcomes that the call needs are pruned. A request may have been applied, so do not give it a new key. */
  | 'pruned'

/** An error of `replicate`. Branch on `code`. */
export class ReplicaError extends Error {
  override readonly name = 'ReplicaError'
  /** What went wrong. */
  readonly code: ReplicaErrorCode
  /** With `apply-failed`: the message at which the replica stopped. The error of `apply` is the `cause`. */
  declare readonly entry?: Entry

  constructor(code: ReplicaErrorCode, message: string, failure?: { cause: unknown; entry: Entry }) {
    super(message, failure)
    this.code = code
    // Not enumerable, so that a logged error does not include the message's data and cursor.
    Object.defineProperty(this, 'entry', { value: failure?.entry })
  }
}
