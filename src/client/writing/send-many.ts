// `sendMany`: a stream of `send` calls, read ahead through a bounded window.
import type { MessageId } from '../../core/types/index.ts'
import { type ClientError, cancelled, withOutcome } from '../transport/errors.ts'
import { childOf, unlessAborted } from '../transport/signals.ts'
import type { MessageState, OutgoingMessage } from '../json/replies.ts'
import { duplicateError, isDuplicateError } from './duplicates.ts'
import { CallSequence, type Entry } from './entry.ts'
import { requestBytesMax } from './link.ts'
import {
  callOptionsOf,
  type InternalOptions,
  listOf,
  oneCallKey,
  type SendOptions,
  sequenceKey,
  stopKey,
} from './options.ts'
import type { Sender } from './sender.ts'

type Messages = readonly OutgoingMessage[]
type States = readonly MessageState[]
type Arrays = AsyncIterable<Messages> | Iterable<Messages>

/** Limits on the arrays that have been read from the source but not yielded yet. Reading pauses only when both are
 *  reached, so that large arrays are pipelined too. */
const readAhead = { arrays: 8, bytes: 4 * requestBytesMax } as const
/** Estimated memory use of a waiting call, and size of a message's JSON without its data. */
const overheadBytes = { call: 500, message: 80 } as const

interface Call {
  readonly sent: Promise<States>
  readonly count: number
  readonly sizeBytes: number
  /** Undefined if the array was never queued. */
  readonly entry: Entry | undefined
}

/** Reads a source, and makes a call for each of its arrays. */
class ReadAhead {
  /** The calls whose results have not been taken. */
  readonly calls: Call[] = []
  readonly #iterator: Iterator<Messages> | AsyncIterator<Messages>
  readonly #sequence: CallSequence
  readonly #send: (messages: Messages) => Promise<States>
  readonly #stop: AbortSignal | undefined
  #roomBytes: number = readAhead.bytes
  #source: 'open' | 'pulling' | 'ended' = 'open'
  #reading: Promise<undefined> | undefined

  constructor(
    arrays: Arrays,
    sequence: CallSequence,
    stop: AbortSignal | undefined,
    send: (messages: Messages) => Promise<States>,
  ) {
    this.#iterator =
      Symbol.asyncIterator in arrays ? arrays[Symbol.asyncIterator]() : arrays[Symbol.iterator]()
    this.#sequence = sequence
    this.#stop = stop
    this.#send = send
  }

  /** Whether the stop signal aborted before the source had ended. */
  get isCutOff(): boolean {
    return this.#stop?.aborted === true && this.#source !== 'ended'
  }

  /** Resolves when another array has been read. Undefined if there is no room for one, or none will follow. */
  read(): Promise<undefined> | undefined {
    if (this.isCutOff) return undefined
    const hasRoom = this.calls.length < readAhead.arrays || this.#roomBytes > 0
    if (this.#source === 'open' && hasRoom && this.#sequence.lastCall === Infinity)
      this.#reading = this.#read()
    return this.#source === 'pulling' ? this.#reading : undefined
  }

  take(): Call {
    const call = this.calls.shift() as Call
    this.#roomBytes += call.sizeBytes
    return call
  }

  /** Closes the source. An error in doing so is ignored, because it would hide the error that ended the iteration. */
  async close(): Promise<void> {
    if (this.#source === 'ended') return
    const closed = (async () => this.#iterator.return?.())().catch(() => undefined)
    // If a `next()` is pending, the source closes only after that has settled, which may take forever. So do not wait
    // then.
    if (this.#source === 'open') await closed
  }

  async #read(): Promise<undefined> {
    this.#source = 'pulling'
    try {
      const { done, value } = await this.#iterator.next()
      this.#source = done === true ? 'ended' : 'open'
      if (done === true || this.isCutOff || this.#sequence.lastCall < Infinity) return undefined
      const messages = listOf(value)
      // An empty array succeeds without a request, which a node would refuse.
      this.#push(messages.length === 0 ? Promise.resolve([]) : this.#send(messages), messages)
    } catch (error) {
      this.#source = 'ended'
      this.#push(Promise.reject(error), [])
    }
    return undefined
  }

  #push(sent: Promise<States>, messages: Messages): void {
    // A failure is thrown only after all earlier arrays are yielded. Until then it must not count as unhandled.
    sent.catch(() => undefined)
    const sizeBytes = sizeOf(messages)
    this.calls.push({ sent, count: messages.length, sizeBytes, entry: this.#sequence.takeLatest() })
    this.#roomBytes -= sizeBytes
  }
}

/** See `Client.sendMany`. @param send `Client.send`, which a subclass may override. */
export async function* sendMany(
  sender: Sender,
  send: (messages: Messages, options: SendOptions) => Promise<States>,
  arrays: Arrays,
  options: InternalOptions,
): AsyncGenerator<States> {
  callOptionsOf(options)
  const node = sender.context.nodes[0] ?? ''
  const sequence = new CallSequence()
  // Aborts when `sendMany` ends, which cancels the `send` calls of the arrays that were read ahead.
  const ended = childOf(options.signal)
  const stop = options[stopKey]
  const interrupted = childOf(ended.signal, stop).signal
  const callOptions = { ...options, signal: ended.signal, [sequenceKey]: sequence }
  const source = new ReadAhead(arrays, sequence, stop, (messages) => send(messages, callOptions))
  const { calls } = source
  // The error for a cancellation while waiting for the source. The unread messages may repeat those of an earlier
  // failed call, so `mayBecomeFinal` is true if any failed call may have stored messages.
  const unsent = (signal: AbortSignal) =>
    withOutcome(cancelled(node, signal), { mayBecomeFinal: sender.queue.mayHaveStored() })
  /** With `oneCallKey`: the arrays that have succeeded. If the call fails later, the queue must treat their resend as
   *  a retry. */
  let yielded: Pick<Entry, 'ids' | 'since'>[] = []
  try {
    for (let reading = source.read(); reading !== undefined || calls.length > 0; reading = source.read()) {
      // Only the wait for the source needs `unlessAborted`, because the source may ignore the signal. A pending `send`
      // ends at the signal by itself, and its error says what has become of its messages.
      const states = await (calls[0] === undefined
        ? unlessAborted(reading, interrupted, unsent)
        : Promise.race(reading === undefined ? [calls[0].sent] : [calls[0].sent, reading]))
      if (states === undefined) continue
      const { entry } = source.take()
      if (options[oneCallKey] && entry?.plain.length) yielded.push({ ids: entry.ids, since: entry.since })
      yield states
    }
    if (source.isCutOff) throw unsent(interrupted)
    yielded = []
  } catch (error) {
    if (!isDuplicateError(error)) throw error
    sequence.lastCall = -1
    yielded = []
    throw await allDuplicatesOf(node, calls.splice(0), sender)
  } finally {
    sequence.lastCall = -1
    ended.abort()
    for (const each of yielded) sender.queue.remember(each)
    for (const { entry } of calls) if (entry?.isNew === false) sender.queue.remember(entry)
    await source.close()
  }
}

/** Approximate size in memory. Accepts invalid messages. */
function sizeOf(messages: Messages): number {
  const sizeOfOne = (message: OutgoingMessage) =>
    ((message?.data?.length ?? 0) * 4) / 3 + overheadBytes.message
  return messages.reduce<number>((sum, message) => sum + sizeOfOne(message), overheadBytes.call)
}

/** Builds one `duplicate` error for all the arrays that were read but not yielded, the first of which has a duplicate.
 *  Arrays that no request can have stored are withdrawn. For the others it awaits the result, so that the error lists
 *  what was stored. */
async function allDuplicatesOf(
  node: string,
  calls: readonly Call[],
  { queue }: Sender,
): Promise<ClientError> {
  for (const { entry } of calls) if (entry?.copies === 0) queue.fail(entry, new Error('withdrawn'))
  const outcome = {
    duplicates: [] as number[],
    stored: [] as number[],
    ids: [] as MessageId[],
    mayBecomeFinal: false,
  }
  let start = 0
  for (const { sent, count, entry } of calls) {
    const error: unknown = await sent.then(
      () => undefined,
      (thrown: unknown) => thrown,
    )
    const own = isDuplicateError(error) ? error : undefined
    outcome.mayBecomeFinal ||= own?.mayBecomeFinal === true
    for (const at of own?.duplicates ?? []) outcome.duplicates.push(start + at)
    // An array whose outcome is unknown is listed as stored. Otherwise the program might send it again with new
    // timestamps, and both versions could become final.
    for (const at of own?.stored ?? (entry?.copies ? entry.ids.keys() : [])) {
      outcome.stored.push(start + at)
      outcome.ids.push(entry?.states[at]?.id as MessageId)
    }
    start += count
  }
  return duplicateError(node, outcome)
}
