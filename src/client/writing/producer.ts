// Turns a client's calls into requests, in order (protocol O5). A node orders only what it has acknowledged, so a
// namespace has one request in flight at a time, and the calls that are made meanwhile share the next.
//
// Calls normally go through the main queue, whatever their namespaces. Those that would hold up others get a side
// queue for their namespaces, until it has drained: large calls, groups, and those of a request that a node has refused
// or throttled.
import { Cancelled, cancelled, ClientError, failuresOf, isPruned, OverQuota } from '../core/errors.ts'
import type { CallContext } from '../core/options.ts'
import { isDown } from '../core/retries.ts'
import { onAbort } from '../core/signals.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import { type Acceptance, Call, type CallOptions, type OrderKey } from './call.ts'
import { maxMessagesPerRequest } from './lookup.ts'
import type { Outbox } from './outbox.ts'
import { sendCalls } from './shared-request.ts'
import { mergedBytesMax } from './submission.ts'

/** Limit on the client's copies of messages that no node has acknowledged yet. */
const bufferBytesMax = 32 * 1024 * 1024

interface SideQueue {
  readonly calls: Call[]
  /** The last call with each key. Another queue may have taken some of the keys over. */
  readonly keys: Map<OrderKey, Call>
  /** Settles after everything that the queue has been given. */
  last: Promise<unknown>
}

/** Thrown to stop retrying a throttled request whose calls use different namespaces. The calls are then sent separately, so
 *  that one namespace's quota does not hold up the others. */
class Throttled extends Error {}

export class Producer {
  readonly #context: CallContext
  readonly #outbox: Outbox
  readonly #main: Call[] = []
  #isMainRunning = false
  readonly #sideQueues = new Map<OrderKey, SideQueue>()
  #callCount = 0
  #bufferBytes = 0

  constructor(context: CallContext, outbox: Outbox) {
    this.#context = context
    this.#outbox = outbox
  }

  /** @throws as `Call`, or ClientError. */
  async send(messages: readonly OutgoingMessage[], options: CallOptions): Promise<Acceptance> {
    const number = this.#callCount++
    // `sendMany` limits its own memory, and its source may reuse buffers, so its messages are always copied.
    const room = options.stream === undefined ? bufferBytesMax - this.#bufferBytes : Infinity
    let call: Call
    try {
      call = new Call(messages, options, { number, room })
    } catch (error) {
      if (options.stream !== undefined) options.stream.lastCall = Math.min(options.stream.lastCall, number)
      throw error
    }
    const copiedBytes = room > 0 ? call.sizeBytes : 0
    this.#bufferBytes += copiedBytes
    if (this.#outbox.isSpread) void this.#sendInOrder([call], [])
    else this.#enqueue(call)
    const { signal } = options
    const removeListener = onAbort(signal, () =>
      call.reject(cancelled(this.#context.endpoints.writeOrder[0] ?? '', signal as AbortSignal)),
    )
    const ignoreStatuses = this.#context.endpoints.nextHeights.onStatus((height) =>
      call.copies.noteStatus(height),
    )
    try {
      return await call.accepted
    } catch (error) {
      throw call.explain(error)
    } finally {
      removeListener()
      ignoreStatuses()
      this.#bufferBytes -= copiedBytes
    }
  }

  #enqueue(call: Call): void {
    this.#main.push(call)
    if (this.#isMainRunning) return
    this.#isMainRunning = true
    // Sending starts in a microtask, so that calls which are made in the same tick share the first request too.
    queueMicrotask(async () => {
      while (this.#main.length > 0) await this.#sendFromMain(this.#takeFromMain())
      this.#isMainRunning = false
    })
  }

  /** The calls of the next request. Moves those that it passes to their side queues. */
  #takeFromMain(): Call[] {
    const request = new Merge()
    const keys = new Set<OrderKey>()
    let passed = 0
    for (const call of this.#main) {
      const isAside = !isSmall(call) || call.keys.some((key) => this.#sideQueues.has(key))
      if (isAside ? call.keys.some((key) => keys.has(key)) : !request.add(call)) break
      if (isAside) this.#moveAside(call)
      else for (const key of call.keys) keys.add(key)
      passed += 1
    }
    this.#main.splice(0, passed)
    return request.calls
  }

  /** Resolves when the main queue may go on. */
  #sendFromMain(calls: readonly Call[]): Promise<void> {
    const startedAt = this.#callCount
    const [first] = calls[0]?.keys ?? []
    let place: 'main' | 'aside' | 'ended' = 'main'
    return new Promise((goOn) => {
      // With fanout, a second node may still be retrying when the request has ended.
      const onThrottled = () => {
        if (place !== 'main') return
        if (!calls.every(({ keys }) => keys.includes(first))) throw new Throttled()
        const queue = this.#openSideQueue(ended, calls)
        for (const call of calls) this.#assign(call, queue)
        place = 'aside'
        goOn()
      }
      const onFailure = async (error: unknown) => {
        const isSplit = place === 'main' && (error instanceof Throttled || mayBeCausedByOne(error, calls))
        const queue = place === 'main' ? this.#main : []
        place = 'ended'
        if (isSplit) for (const call of calls) this.#moveAside(call)
        else await this.#onFailure(error, calls, { queue, startedAt })
      }
      const ended: Promise<void> = sendCalls(this.#context, this.#outbox, calls, onThrottled)
        .catch(onFailure)
        .then(() => {
          place = 'ended'
          goOn()
        })
    })
  }

  #moveAside(call: Call): void {
    const owners = [...new Set(call.keys.flatMap((key) => this.#sideQueues.get(key) ?? []))]
    const [only, other] = owners
    const isNew = only === undefined || other !== undefined
    const queue = isNew ? this.#openSideQueue(Promise.allSettled(owners.map(({ last }) => last))) : only
    this.#assign(call, queue)
    queue.calls.push(call)
    queue.last = Promise.allSettled([queue.last, call.accepted]).then(() => undefined)
  }

  #assign(call: Call, queue: SideQueue): void {
    for (const key of call.keys) {
      queue.keys.set(key, call)
      this.#sideQueues.set(key, queue)
    }
  }

  /** Returns the keys that no later call needs to the main queue, so that a busy namespace does not keep others. */
  #release(ended: readonly Call[], queue: SideQueue): void {
    for (const call of ended)
      for (const key of call.keys) {
        if (queue.keys.get(key) !== call) continue
        queue.keys.delete(key)
        if (this.#sideQueues.get(key) === queue) this.#sideQueues.delete(key)
      }
  }

  /** @param after what must end before the queue's first request.
   *  @param inFlight the calls that `after` sends. */
  #openSideQueue(after: Promise<unknown>, inFlight: readonly Call[] = []): SideQueue {
    const queue: SideQueue = { calls: [], keys: new Map(), last: after }
    void after.then(async () => {
      this.#release(inFlight, queue)
      while (queue.calls.length > 0) {
        const request = new Merge()
        const over = queue.calls.findIndex((call) => !request.add(call))
        queue.calls.splice(0, over < 0 ? queue.calls.length : over)
        await this.#sendInOrder(request.calls, queue.calls)
        this.#release(request.calls, queue)
      }
      this.#release([...new Set(queue.keys.values())], queue)
    })
    return queue
  }

  /** @param queue the calls that wait for these. */
  async #sendInOrder(calls: readonly Call[], queue: Call[]): Promise<void> {
    const startedAt = this.#callCount
    try {
      await sendCalls(this.#context, this.#outbox, calls)
    } catch (error) {
      await this.#onFailure(error, calls, { queue, startedAt })
    }
  }

  /** Bisects a request that is refused or exceeds the quota, so that each call gets its own result. If the nodes have failed
   *  instead, the calls that were queued before the request fail with it, or each would wait for the same timeout in turn.
   *  @param startedAt the number of calls when the request started. */
  async #onFailure(
    error: unknown,
    calls: readonly Call[],
    { queue, startedAt }: { readonly queue: Call[]; readonly startedAt: number },
  ): Promise<void> {
    if (mayBeCausedByOne(error, calls)) {
      const half = calls.length >> 1
      // The second half waits in the queue, where a failure of the first may end it.
      queue.unshift(...calls.slice(half))
      if (failuresOf(error).some(isDown)) for (const call of calls) call.hasAwaitedRestart = true
      await this.#sendInOrder(calls.slice(0, half), queue)
      if (queue[0] === calls[half]) await this.#sendInOrder(queue.splice(0, calls.length - half), queue)
      return
    }
    const isNodeFailure =
      error instanceof ClientError && !isRefusal(error) && !isPruned(error) && !(error instanceof Cancelled)
    const waited = isNodeFailure ? queue.findLastIndex(({ number }) => number < startedAt) + 1 : 0
    for (const call of [...calls, ...queue.splice(0, waited)]) call.reject(error)
  }
}

/** The calls of one request. */
class Merge {
  readonly calls: Call[] = []
  #count = 0
  #sizeBytes = 0

  /** @returns false if the call does not fit. The first always does. */
  add(call: Call): boolean {
    const [first] = this.calls
    const [count, sizeBytes] = [this.#count + call.namespaces.length, this.#sizeBytes + call.sizeBytes]
    const isOver = count > maxMessagesPerRequest || sizeBytes > mergedBytesMax
    if (first !== undefined && (isOver || !mayShare(first) || !mayShare(call))) return false
    this.calls.push(call)
    this.#count = count
    this.#sizeBytes = sizeBytes
    return true
  }
}

/** Whether a call may share a request. A group needs its own, and so does an empty list, so that the node's refusal of it
 *  reaches that call. */
function mayShare({ options, namespaces }: Call): boolean {
  return !options.isGroup && namespaces.length > 0
}

function isSmall(call: Call): boolean {
  return mayShare(call) && call.sizeBytes <= mergedBytesMax / 2
}

function isRefusal(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'refused'
}

/** Whether one of several calls may have caused the error. */
function mayBeCausedByOne(error: unknown, calls: readonly Call[]): error is ClientError {
  const failures = error instanceof ClientError && calls.length > 1 ? failuresOf(error) : []
  return failures.some((each) => isRefusal(each) || each instanceof OverQuota)
}
