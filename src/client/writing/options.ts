// The options of `Client.send` and `sendMany`.
import { warnOnce } from '../../util/warn-once.ts'
import { requireDuration } from '../transport/durations.ts'
import type { ClientError } from '../transport/errors.ts'
import { type OptionNames, requireKnownOptions } from '../transport/option-names.ts'
import type { CallOptions, CallSequence } from './entry.ts'

export interface SendOptions {
  /** Resolve when all messages are final, instead of when they are on the node's disk. */
  readonly isFinalAwaited?: boolean
  /** Timeout for that wait, in milliseconds. Unlimited by default. */
  readonly waitTimeoutMs?: number
  /** Timeout for the whole call: its time in the queue, retries and that wait. In `sendMany`, for each array. Unlimited by
   *  default. */
  readonly timeoutMs?: number | undefined
  /** Ends the call with a ClientError `aborted`. Messages that no node can have yet are never sent. */
  readonly signal?: AbortSignal | undefined
  /** Sequence the messages atomically: adjacent and in this order in one block, or not at all, unless one of them is
   *  also sent outside the group. A wait for finality then throws. `VerifiedClient.group` proves a group. */
  readonly isGroup?: boolean
  /** Called when a node has acknowledged the messages, before waiting for finality. */
  readonly onAccepted?: () => void
  /** Wait for an account's quota however long it takes, as `sendMany` does unless the client sets `busyTimeoutMs`.
   *  Called before each pause beyond that timeout; throw to give up. Concurrent calls may share a request, and then
   *  the first callback decides for all of them. */
  readonly onOverQuota?: (error: ClientError) => void
  /** The HTTP API's name for `isFinalAwaited`. */
  readonly wait?: boolean | 'final'
  /** The HTTP API's name for `isGroup`. */
  readonly group?: boolean
}

/** An internal option that tells `send` which `sendMany` the call belongs to. It travels in the options because
 *  `sendMany` calls the public `send`, which a subclass may override. */
export const sequenceKey: unique symbol = Symbol('sequence')
/** An internal option: the lowest block that may contain the messages already, because an earlier run has sent them. */
export const sinceKey: unique symbol = Symbol('since')
/** An internal option of `sendMany`: its arrays are parts of one call by the program. If that call fails, its retry
 *  also resends the arrays that succeeded, so those must not be refused as duplicates. */
export const oneCallKey: unique symbol = Symbol('one call')
/** An internal option of `sendMany`: when this signal aborts, it stops reading its source, but still delivers what it
 *  has read. */
export const stopKey: unique symbol = Symbol('stop')

export type InternalOptions = SendOptions & {
  readonly [sequenceKey]?: CallSequence
  readonly [sinceKey]?: number | undefined
  readonly [oneCallKey]?: boolean
  readonly [stopKey]?: AbortSignal
}

const optionNames: OptionNames<SendOptions> = {
  isFinalAwaited: true,
  waitTimeoutMs: true,
  timeoutMs: true,
  signal: true,
  isGroup: true,
  onAccepted: true,
  onOverQuota: true,
  wait: true,
  group: true,
}

/** Resolves the aliases of the two flags. @throws RangeError for an invalid timeout. */
export function callOptionsOf(options: InternalOptions): CallOptions {
  const { wait, group, isFinalAwaited, isGroup } = options
  const isWaitGiven = wait === true || wait === 'final'
  requireKnownOptions('send', options, optionNames)
  if (wait !== undefined && (isFinalAwaited ?? isWaitGiven) !== isWaitGiven)
    warnOnce('send has both "wait" and "isFinalAwaited", and uses the latter')
  if (group !== undefined && (isGroup ?? group) !== group)
    warnOnce('send has both "group" and "isGroup", and uses the latter')
  if (typeof (isGroup ?? group ?? false) !== 'boolean') throw new TypeError('isGroup: expected true or false')
  return {
    isFinalAwaited: (isFinalAwaited ?? isWaitGiven) === true,
    isGroup: (isGroup ?? group) === true,
    waitTimeoutMs: requireDuration('waitTimeoutMs', options.waitTimeoutMs ?? Infinity),
    timeoutMs: requireDuration('timeoutMs', options.timeoutMs ?? Infinity),
    signal: options.signal ?? undefined,
    sequence: options[sequenceKey],
    since: options[sinceKey],
    onAccepted: options.onAccepted,
    onOverQuota: options.onOverQuota,
  }
}

/** Wraps the value in an array, unless it is one. */
export function listOf<T>(value: T | readonly T[]): readonly T[] {
  return Array.isArray(value) ? value : [value as T]
}
