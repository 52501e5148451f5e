// The sender delivers a client's messages in order, even when nodes fail (protocol O5, CL13). README.md explains its
// model and terms: queue, link, lane, anchor, ticket and watermark.
//
// A caller only adds an entry to the queue and waits. Its timeout ends that wait but cancels no request, so delivery
// continues in the background (CL2). The sender keeps the process alive only while a caller waits.
import type { MessageId } from '../../core/types/index.ts'
import { timerMaxMs } from '../transport/durations.ts'
import { ClientError, cancelled, deadlinePassed, withOutcome } from '../transport/errors.ts'
import type { CallContext, ClientOptions } from '../transport/options.ts'
import { firstPollMs } from '../transport/retries.ts'
import { childOf, keepAlive, onAbort, sleep, unlessAborted } from '../transport/signals.ts'
import { idOf } from '../json/outgoing.ts'
import type { MessageState, OutgoingMessage } from '../json/replies.ts'
import type { KnownSets } from '../verifying/known-sets.ts'
import { SenderAnchor } from './anchor.ts'
import { type Caller, type CallOptions, Entry } from './entry.ts'
import { Failures } from './failures.ts'
import { Lane } from './lane.ts'
import { patienceMs, type Sending } from './link.ts'
import { Queue } from './queue.ts'
import { expiryAt, outcomeUnknown } from './unknown-outcomes.ts'

type States = readonly MessageState[]
type Timer = ReturnType<typeof setTimeout>

interface Wait extends Pick<Caller, 'goal' | 'at'> {
  readonly signal?: AbortSignal | undefined
  readonly timeoutMs?: number
  /** The options of the `send` call that created the entry; absent for a later `wait` or `flush`. */
  readonly call?: CallOptions
}

/** Calls that began before a `flush` but have not queued all their messages yet, such as a running `sendMany`. */
export interface EarlierCalls {
  readonly ended: Promise<void>
  /** The messages that those calls have been given so far and have not queued yet. */
  readonly unqueued: () => readonly OutgoingMessage[]
}

/** Interval at which the sender wakes its watchers and checks for stalled links, while the queue has entries. */
const tickMs = 200

export class Sender implements Sending {
  readonly context: CallContext
  readonly queue: Queue
  readonly anchor: SenderAnchor
  readonly isSpread: boolean
  readonly #failures: Failures
  readonly #lanes: readonly Lane[]
  /** A callback for each `flush` that is waiting for `EarlierCalls`. It adds each new entry to those that the flush
   *  awaits. */
  readonly #flushes = new Set<(entry: Entry) => void>()
  #callerCount = 0
  #waitingSinceMs = 0
  /** When the queue last had entries. */
  #neededAtMs = 0
  #ticker: Timer | undefined
  /** Aborts when the first caller starts waiting or the last one stops, so that `#pause` can switch between a timer
   *  that keeps the process alive and one that does not. Created on demand. */
  #waitersChanged: AbortController | undefined

  /** @param sets the verified validator sets, if the client has a genesis file. Finality must then be proven.
   *  @throws RangeError, TypeError for an invalid option. */
  constructor(context: CallContext, options: ClientOptions, sets: KnownSets | undefined) {
    const { isSpread, fanout = 1, repeatsAreRetries = false } = options
    if (!(fanout >= 1 && (Number.isInteger(fanout) || fanout === Infinity)))
      throw new RangeError(`fanout: expected a positive number of nodes, got ${fanout}`)
    if (typeof repeatsAreRetries !== 'boolean')
      throw new TypeError('repeatsAreRetries: expected true or false')
    this.context = { ...context, sleep: (ms, signal) => this.#pause(context, ms, signal) }
    this.queue = new Queue(this.context, { repeatsAreRetries })
    this.anchor = new SenderAnchor(sets)
    this.isSpread = isSpread === true
    this.#failures = new Failures(this)
    const nodes = [...new Set(context.nodes)]
    const length = this.isSpread ? nodes.length : Math.min(fanout, nodes.length)
    /** Call n goes to `fanout` consecutive lanes, starting at n modulo their number. */
    const isAssigned = (lane: number, call: number) => (lane + length - (call % length)) % length < fanout
    const others = (at: number) => (this.isSpread ? [] : this.#lanes.filter((_, other) => other !== at))
    this.#lanes = Array.from({ length }, (_, at) => {
      return new Lane(this, {
        failures: this.#failures,
        order: [...nodes.slice(at), ...nodes.slice(0, at)],
        wants: ({ number }) => isAssigned(at, number),
        isTaken: (node) => others(at).some((lane) => lane.node === node),
        isUrgent: () => this.#callerCount > 0 && others(at).every(({ link }) => link === undefined),
      })
    })
  }

  /** @throws TypeError, RangeError if a message cannot be encoded; ClientError. */
  async send(messages: readonly OutgoingMessage[], call: CallOptions): Promise<States> {
    const { signal, timeoutMs, sequence } = call
    const number = this.queue.callCount++
    let entry: Entry
    try {
      entry = new Entry(messages, call, number)
      if (signal?.aborted) {
        const mayBecomeFinal = call.since !== undefined || this.queue.mayHaveStored(entry.ids)
        throw withOutcome(cancelled(this.#node, signal), { mayBecomeFinal })
      }
      this.queue.add(entry)
    } catch (error) {
      if (sequence !== undefined) sequence.lastCall = Math.min(sequence.lastCall, number)
      throw error
    }
    if (sequence !== undefined) sequence.latest = entry
    const sent = this.#wait(entry, {
      goal: call.isFinalAwaited ? 'finality' : 'acknowledgement',
      signal,
      timeoutMs,
      call,
    })
    for (const include of this.#flushes) include(entry)
    return sent
  }

  /** Waits until a message that this client has sent is final. Returns undefined if the message is not in the queue,
   *  no request can have stored it yet, or it gets withdrawn. */
  async follow(id: string, { signal }: Pick<Wait, 'signal'>): Promise<MessageState | undefined> {
    const expiry = this.queue.expired.get(id as MessageId)
    if (expiry !== undefined) throw outcomeUnknown(expiry, [id as MessageId])
    const entry = this.queue.find(id)
    if (entry === undefined || entry.copies === 0) return undefined
    const at = entry.states.findIndex((state) => state.id === id)
    if (entry.isOpen(at)) await this.#wait(entry, { signal, goal: 'finality', at })
    return entry.states[at]?.state === 'pending' ? undefined : entry.states[at]
  }

  /** See `Client.flush`. */
  async flush(
    { signal, timeoutMs = Infinity }: Pick<Wait, 'signal' | 'timeoutMs'>,
    earlier?: EarlierCalls,
  ): Promise<void> {
    const { context, queue } = this
    // Wait for every entry except those whose call was cancelled before any acknowledgement. The entry of another
    // failed call is still in the queue only if a node may have stored it.
    const entries = queue.entries.filter(({ blocksFlush, hasFailed }) => blocksFlush || !hasFailed)
    if (entries.length === 0 && queue.expired.size === 0 && !earlier) return
    // Copy the expired ids now, because a concurrent `flush` may finish first and clear them.
    const expiredBefore = [...queue.expired.keys()]
    const [call, startMs] = [childOf(signal), context.now()]
    // The flush gives up after this long without progress. Even with a short `busyTimeoutMs`, that must leave the lane
    // time to replace a stalled node.
    const idleMaxMs = Math.max(context.busyTimeoutMs, 2 * patienceMs)
    const isOver = (nowMs: number) =>
      nowMs - startMs >= timeoutMs || nowMs - Math.max(startMs, queue.progressAtMs) > idleMaxMs
    const timer = setInterval(() => isOver(context.now()) && call.abort(deadlinePassed), tickMs)
    const waitFor = (entry: Entry) =>
      this.#wait(entry, { goal: 'flush', signal: call.signal }).then(
        () => undefined,
        (error: ClientError) => error,
      )
    const waits = entries.map(waitFor)
    let unqueued: MessageId[] = []
    let lateness: ClientError | undefined
    if (earlier) {
      const include = (entry: Entry) => {
        entries.push(entry)
        waits.push(waitFor(entry))
      }
      this.#flushes.add(include)
      await unlessAborted(earlier.ended, call.signal).catch(() => {
        unqueued = earlier.unqueued().flatMap((message) => idOf(message) ?? [])
        lateness = cancelled(this.#node, call.signal)
      })
      this.#flushes.delete(include)
    }
    const errors = await Promise.all(waits)
    clearInterval(timer)
    call.abort()
    const failed = entries.flatMap((entry, at) => entry.idsNotFinal(errors[at] === undefined))
    const ids = [...new Set([...expiredBefore, ...queue.expired.keys(), ...failed, ...unqueued])]
    queue.expired.clear()
    const cause = errors.find((error) => error !== undefined) ?? lateness
    if (ids.length === 0 && lateness === undefined) return
    const { code, node, message } = cause ?? outcomeUnknown(expiryAt(this.#node, undefined), ids)
    const what =
      ids.length === 0
        ? 'a running sign, submit or sendMany has not finished'
        : `${ids.length} of the messages that were sent are not known to be final`
    throw new ClientError(code, `${what}: ${message}`, { node, ids, cause })
  }

  /** Drops the entries that no caller waits for, and stops the lanes if none remain. */
  abandon(): void {
    this.queue.clear()
    if (this.queue.isEmpty) for (const lane of this.#lanes) lane.stop()
  }

  get #node(): string {
    return this.#lanes[0]?.node ?? this.context.nodes[0] ?? ''
  }

  #wait(entry: Entry, { goal, at, signal, timeoutMs = Infinity, call }: Wait): Promise<States> {
    return new Promise((resolve, reject) => {
      const timers: Timer[] = []
      const leaveAfter = (ms: number) => {
        if (ms <= timerMaxMs)
          timers.push(setTimeout(() => this.queue.leave(entry, caller, this.#timeoutOf(entry)), ms))
      }
      const end = () => {
        if (!entry.callers.delete(caller)) return
        for (const timer of timers) clearTimeout(timer)
        removeListener?.()
        this.#countCaller(-1)
      }
      const onAccepted = () => {
        if (goal === 'finality') leaveAfter(Math.max(call?.waitTimeoutMs ?? Infinity, firstPollMs))
        call?.onAccepted?.()
      }
      const caller: Caller = {
        goal,
        at,
        onAccepted: call && onAccepted,
        resolve: (states) => {
          end()
          resolve(states)
        },
        reject: (error) => {
          end()
          reject(error)
        },
      }
      entry.callers.add(caller)
      // Restart the entry's `busyTimeoutMs` for the new caller, unless a node has refused the entry for another reason
      // than load. Otherwise a program that polls would keep a refused entry from ever becoming `unknown`.
      if (!entry.refusals || entry.lastingRefusals.length === 0) entry.stuckSinceMs = undefined
      if (call === undefined) entry.askedAt = this.queue.callCount++
      this.queue.recheck(entry.keys)
      this.#countCaller(1)
      leaveAfter(timeoutMs)
      for (const lane of this.#lanes) lane.start({ isAwaited: call === undefined })
      let removeListener: (() => void) | undefined
      const leave = () => {
        const isLate = signal?.reason === deadlinePassed
        this.queue.leave(
          entry,
          caller,
          isLate ? this.#timeoutOf(entry) : cancelled(this.#node, signal as AbortSignal),
        )
      }
      if (signal) removeListener = onAbort(signal, leave)
    })
  }

  #timeoutOf(entry: Entry): ClientError {
    const [node, cause] = [this.#node, this.#failures.causeFor(entry)]
    const what =
      entry.state === 'acknowledged'
        ? `${node} has the messages, but they are not final yet`
        : `the call to ${node} did not finish in time`
    return new ClientError('timeout', cause === undefined ? what : `${what}: ${cause.message}`, {
      node,
      cause,
    })
  }

  #countCaller(change: 1 | -1): void {
    this.#callerCount += change
    if (this.#callerCount !== (change === 1 ? 1 : 0)) return
    this.#waitersChanged?.abort()
    this.#waitersChanged = undefined
    if (change === 1) {
      this.#waitingSinceMs = this.context.now()
      this.#neededAtMs = performance.now()
      this.#ticker ??= setInterval(() => this.#tick(), tickMs)
    }
    keepAlive(this.#ticker, change === 1)
  }

  #tick(): void {
    const { context, queue } = this
    for (const lane of this.#lanes) lane.tick()
    if (context.now() - Math.max(queue.progressAtMs, this.#waitingSinceMs) > context.busyTimeoutMs) {
      const sentence = `${this.#node} is busy: 32 MiB of this client's earlier messages are not final yet`
      for (const entry of queue.blocked)
        queue.fail(entry, new ClientError('busy', sentence, { node: this.#node }))
    }
    if (!queue.isEmpty) this.#neededAtMs = performance.now()
    // A handshake may continue for `patienceMs` after the queue has emptied. Otherwise calls with a very short timeout
    // would cancel every handshake, and never get a link.
    const connecting = this.#lanes.filter(({ isConnecting }) => isConnecting)
    if (!queue.isEmpty || (connecting.length > 0 && performance.now() - this.#neededAtMs < patienceMs)) return
    for (const lane of connecting) lane.stop()
    clearInterval(this.#ticker)
    this.#ticker = undefined
  }

  /** Pauses with the client's `sleep` while a caller waits, and otherwise without keeping the process alive. */
  async #pause(
    { now, sleep: foregroundSleep }: CallContext,
    ms: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const endMs = now() + ms
    for (let [leftMs, isOver] = [ms, false]; !isOver; leftMs = endMs - now()) {
      this.#waitersChanged ??= new AbortController()
      const pause = childOf(signal, this.#waitersChanged.signal)
      await (this.#callerCount > 0
        ? foregroundSleep(leftMs, pause.signal)
        : sleep(leftMs, pause.signal, true))
      isOver = !pause.signal.aborted || signal?.aborted === true
      pause.abort()
    }
  }
}
