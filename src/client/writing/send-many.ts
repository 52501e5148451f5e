// The options of `Client.send`, and `sendMany`: a stream of such calls, read ahead through a bounded window.
import { warnOnce } from '../../util/warn-once.ts'
import { requireDuration } from '../core/durations.ts'
import { type ClientError, cancelled, withOutcome } from '../core/errors.ts'
import { type OptionNames, warnOfUnknown } from '../core/option-names.ts'
import { childOf, unlessAborted } from '../core/signals.ts'
import type { MessageState, OutgoingMessage } from '../json/replies.ts'
import { type CallOptions, CallSequence, sizeOf } from './call.ts'
import { listOf, mergedBytesMax } from './submission.ts'

export interface SendOptions {
  /** Resolve when all messages are final (or can no longer become final), instead of when they are on the node's disk. */
  readonly isFinalAwaited?: boolean
  /** Timeout for that wait, in milliseconds. Unlimited by default. */
  readonly waitTimeoutMs?: number
  /** Timeout for the whole call: its time in the queue, retries and that wait. In `sendMany`, for each array. Unlimited by
   *  default. */
  readonly timeoutMs?: number | undefined
  /** Ends the call with a ClientError `aborted`. Messages that are not on their way yet are never sent. */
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

/** A key of the options that `sendMany` passes to `send`, which a subclass may override. */
const streamKey = Symbol('stream')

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
export function callOptionsOf(
  options: SendOptions & { readonly [streamKey]?: CallSequence; readonly opensAt?: unknown },
  { signal, deadline }: Pick<CallOptions, 'signal' | 'deadline'> = {},
): CallOptions {
  const { wait, group, isFinalAwaited, isGroup, waitTimeoutMs = Infinity } = options
  const isWaitGiven = wait === true || wait === 'final'
  warnOfUnknown('send', options, optionNames)
  if (wait !== undefined && (isFinalAwaited ?? isWaitGiven) !== isWaitGiven)
    warnOnce('send has both "wait" and "isFinalAwaited", and uses the latter')
  if (group !== undefined && (isGroup ?? group) !== group)
    warnOnce('send has both "group" and "isGroup", and uses the latter')
  if (typeof (isGroup ?? group ?? false) !== 'boolean')
    warnOnce('send ignores "isGroup" and "group" unless they are booleans')
  const timeoutMs = requireDuration('waitTimeoutMs', waitTimeoutMs)
  return {
    waitTimeoutMs: (isFinalAwaited ?? isWaitGiven) === true ? timeoutMs : undefined,
    isGroup: (isGroup ?? group) === true,
    stream: options[streamKey],
    signal,
    deadline,
    onOverQuota: options.onOverQuota,
    opensAt: options.opensAt,
  }
}

type Messages = readonly OutgoingMessage[]
type States = readonly MessageState[]

/** The part of `Client` that this uses. */
interface Sender {
  readonly nodeCount: number
  send(messages: Messages, options: SendOptions): Promise<States>
}

/** The window holds the arrays that are read but not yet yielded. It has room for this many per node: more if finality
 *  is awaited, which takes several block times, and in order, where arrays queue for the next request. */
const windowPerNode = { spread: 1, spreadAwaited: 4, ordered: 8 } as const
/** When arrays are sent in order, the window also has room for a few full requests of small arrays. */
const windowBytes = 4 * mergedBytesMax
/** Memory of a waiting call, besides its messages. */
const callBytes = 500

/** See `Client.sendMany`. */
export async function* sendMany(
  client: Sender,
  arrays: AsyncIterable<Messages> | Iterable<Messages>,
  {
    node,
    isSpread,
    options,
  }: { readonly node: string; readonly isSpread: boolean; readonly options: SendOptions },
): AsyncGenerator<States> {
  const isAwaited = callOptionsOf(options).waitTimeoutMs !== undefined
  const spread = isAwaited ? windowPerNode.spreadAwaited : windowPerNode.spread
  const underWayMax = client.nodeCount * (isSpread ? spread : windowPerNode.ordered)
  const stream = new CallSequence()
  // The arrays that have been read ahead end with the call.
  const call = childOf(options.signal)
  const onOverQuota = (error: ClientError) => {
    // Nobody reads the results any more.
    if (stream.lastCall < 0) throw error
    options.onOverQuota?.(error)
  }
  const callOptions = {
    ...options,
    signal: call.signal,
    ...(options.onOverQuota && { onOverQuota }),
    ...(!isSpread && { [streamKey]: stream }),
  }
  const underWay: { readonly sent: Promise<States>; readonly sizeBytes: number }[] = []
  let roomBytes = isSpread ? 0 : windowBytes
  const iterator = Symbol.asyncIterator in arrays ? arrays[Symbol.asyncIterator]() : arrays[Symbol.iterator]()
  let source = 'open' as 'open' | 'pulling' | 'ended'
  /** Resolves to whether there may be more arrays. */
  const read = async (): Promise<boolean> => {
    let sent: Promise<States>
    let sizeBytes: number | undefined
    try {
      source = 'pulling'
      const { done, value } = await iterator.next()
      source = done === true ? 'ended' : 'open'
      if (done === true || stream.lastCall < Infinity) return false
      const messages = listOf(value)
      sizeBytes = callBytes + sizeOf(messages)
      // A node refuses an empty request.
      sent = messages.length === 0 ? Promise.resolve([]) : client.send(messages, callOptions)
    } catch (error) {
      if (source === 'pulling') source = 'ended'
      sent = Promise.reject(error)
    }
    // The loop below throws a failure only after yielding all earlier arrays. Until then the failure must not count as
    // an unhandled rejection.
    sent.catch(() => undefined)
    underWay.push({ sent, sizeBytes: sizeBytes ?? 0 })
    roomBytes -= sizeBytes ?? 0
    return sizeBytes !== undefined
  }
  let reading: Promise<boolean> | undefined
  let hasMore = true
  try {
    while (hasMore || underWay.length > 0) {
      if (hasMore && (underWay.length < underWayMax || roomBytes > 0)) reading ??= read()
      // Only the wait for the source needs `unlessAborted`, because the source may ignore the signal. A pending `send`
      // ends at the signal by itself, and its error says what has become of its messages.
      const event = await (underWay[0] === undefined
        ? unlessAborted(reading as Promise<boolean>, options.signal, (signal) =>
            withOutcome(cancelled(node, signal), { mayBecomeFinal: false }),
          )
        : Promise.race([underWay[0].sent, reading].filter((each) => each !== undefined)))
      if (typeof event === 'boolean') {
        hasMore = event
        reading = undefined
      } else {
        roomBytes += underWay.shift()?.sizeBytes ?? 0
        yield event
      }
    }
  } finally {
    stream.lastCall = -1
    call.abort()
    // A source that is waiting for its next array closes only afterwards, so that is not awaited.
    if (source === 'open') await close(iterator)
    else if (source === 'pulling') void close(iterator)
  }
}

/** Closes the source and ignores a failure, which would hide the error that has ended the iteration. */
async function close(iterator: Iterator<unknown> | AsyncIterator<unknown>): Promise<void> {
  try {
    await iterator.return?.()
  } catch {}
}
