import type { Entry } from '../connect/index.ts'

export type ReplicaErrorCode =
  /** The request's `expiresAt` has passed, and it was not applied by then. Its key is still usable. */
  | 'expired'
  /** The key belongs to a request with another namespace or content. */
  | 'key-conflict'
  /** `apply` or `owner` threw, or broke a rule. The replica has stopped before that message. */
  | 'apply-failed'
  /** The log needs later rules than the option `version`; or, from `submit`, the rules are still at version 0. */
  | 'outdated'
  /** The database or its connection is not fit for this replica. */
  | 'bad-database'
  /** The outcomes that the call needs are pruned. A request may have been applied, so do not give it a new key. */
  | 'pruned'

/** An error of `replicate`. Branch on `code`. */
export class ReplicaError extends Error {
  override readonly name = 'ReplicaError'
  /** What went wrong. */
  readonly code: ReplicaErrorCode
  /** From `submit`: whether the request may have been applied, or may still be, through any call with its key. */
  readonly mayBecomeFinal: boolean
  /** The message before which the replica stopped. The error of `apply` is the `cause`. */
  declare readonly entry?: Entry

  constructor(code: ReplicaErrorCode, message: string, failure?: { cause?: unknown; entry: Entry }) {
    super(message, failure)
    this.code = code
    this.mayBecomeFinal = code !== 'key-conflict'
    // Not enumerable, so that a logged error does not include the message's data and cursor.
    Object.defineProperty(this, 'entry', { value: failure?.entry })
  }
}

export function badDatabase(why: string): ReplicaError {
  return new ReplicaError('bad-database', why)
}
