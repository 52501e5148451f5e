// Long polling: requests that wait for finality or for pool capacity. Every wait ends on timeout, client disconnect or
// server shutdown, and the number of waits is bounded.
import type { ServerResponse } from 'node:http'
import type { Caller, Need } from '../../state/accounts/index.ts'
import type { MessageId } from '../../core/types/index.ts'
import type { FinalBlockEvent, MessageState, SubmissionPort } from './ports.ts'
import { StateLookups } from './state-lookups.ts'

/** The open waits of a server. */
export class Waits {
  readonly #room: () => number
  readonly #open = new Set<() => void>()
  #isClosed = false

  /** @param room how many requests may wait now. */
  constructor(room: () => number) {
    this.#room = room
  }

  get count(): number {
    return this.#open.size
  }

  /** Runs `wait` with an abort signal. Returns undefined without running it if too many requests are waiting. */
  async run<T>(
    context: { readonly response: ServerResponse; readonly timeoutMs: number },
    wait: (signal: AbortSignal) => Promise<T>,
  ): Promise<T | undefined> {
    if (this.#isClosed || this.#open.size >= this.#room()) return undefined
    const controller = new AbortController()
    const end = (): void => controller.abort()
    const timer = setTimeout(end, context.timeoutMs)
    context.response.once('close', end)
    this.#open.add(end)
    try {
      return await wait(controller.signal)
    } finally {
      clearTimeout(timer)
      context.response.off('close', end)
      this.#open.delete(end)
    }
  }

  /** Aborts all waits and refuses new ones. */
  close(): void {
    this.#isClosed = true
    for (const end of this.#open) end()
  }
}

/** Closes a response's connection if its caller loses one of these rights before the response is complete. */
export function closeWhenDenied(response: ServerResponse, caller: Caller, needs: readonly Need[]): void {
  const watch = (): void => {
    if (!needs.every((need) => caller.allows(need))) response.socket?.destroy()
    // Not `once`, because removing a listener costs more than the rest of this function.
    response.on(
      'close',
      caller.whenDenied(needs, () => response.destroy()),
    )
  }
  // A pipelined response gets no `close` event until it has the socket.
  if (response.socket === null) response.once('socket', watch)
  else watch()
}

/** A FIFO queue of requests that wait for the same resource. Only the head of the queue retries. */
export class WaitingLine {
  #last: Promise<void> = Promise.resolve()

  /** Runs `attempt` after all earlier entries. Returns undefined without running it if `signal` aborts first. */
  async inTurn<T>(signal: AbortSignal, attempt: () => Promise<T>): Promise<T | undefined> {
    const before = this.#last
    const { promise: isDone, resolve: done } = Promise.withResolvers<void>()
    this.#last = before.then(() => isDone)
    try {
      await Promise.race([before, aborted(signal)])
      return signal.aborted ? undefined : await attempt()
    } finally {
      done()
    }
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

interface Waiter {
  readonly open: Set<MessageId>
  readonly states: Map<MessageId, MessageState>
  wake: () => void
}

/** Wakes requests that wait for finality, using a single subscription. A final block costs one lookup per message. */
export class FinalityWaiters {
  readonly #submission: SubmissionPort
  readonly #lookups: StateLookups
  readonly #maxMessages: number
  readonly #waitersById = new Map<MessageId, Set<Waiter>>()
  #waitedCount = 0
  #unsubscribe: (() => void) | undefined

  constructor(submission: SubmissionPort, maxMessages: number) {
    this.#submission = submission
    this.#lookups = new StateLookups(submission)
    this.#maxMessages = maxMessages
  }

  start(): void {
    this.#unsubscribe ??= this.#submission.onFinalBlock((event) => this.#onFinalBlock(event))
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
  }

  hasRoomFor(messageCount: number): boolean {
    return this.#waitedCount + messageCount <= this.#maxMessages
  }

  /** Returns the messages' states, in order, once none is pending or `signal` aborts; after an abort, some may still be
   *  pending. */
  async settled(ids: readonly MessageId[], signal: AbortSignal): Promise<readonly MessageState[]> {
    const waiter: Waiter = { open: new Set(ids), states: new Map(), wake: () => {} }
    const all = [...waiter.open]
    this.#add(waiter, all)
    try {
      // Query after registering the waiter, so that a block finalized in between is not missed.
      await this.#poll(waiter)
      if (waiter.open.size > 0 && !signal.aborted) {
        await new Promise<void>((resolve) => {
          waiter.wake = resolve
          signal.addEventListener('abort', () => resolve(), { once: true })
        })
      }
      if (waiter.open.size > 0) await this.#poll(waiter)
    } finally {
      this.#remove(waiter, all)
    }
    return ids.map((id) => waiter.states.get(id) ?? { state: 'pending' })
  }

  async #poll(waiter: Waiter): Promise<void> {
    const ids = [...waiter.open]
    const states = await this.#lookups.statesOf(ids)
    for (const [index, id] of ids.entries()) {
      const state = states[index]
      if (state !== undefined && state.state !== 'pending' && state.state !== 'unknown')
        settle(waiter, id, state)
    }
  }

  #onFinalBlock({ height, messageIds, dropped }: FinalBlockEvent): void {
    if (this.#waitersById.size === 0) return
    for (const [index, id] of messageIds.entries()) this.#notify(id, { state: 'final', height, index })
    for (const { id, state, reason } of dropped) {
      this.#notify(id, reason === undefined ? { state } : { state, reason })
    }
  }

  #notify(id: MessageId, state: MessageState): void {
    for (const waiter of this.#waitersById.get(id) ?? []) settle(waiter, id, state)
  }

  #add(waiter: Waiter, ids: readonly MessageId[]): void {
    this.#waitedCount += ids.length
    for (const id of ids) {
      const waiters = this.#waitersById.get(id)
      if (waiters === undefined) this.#waitersById.set(id, new Set([waiter]))
      else waiters.add(waiter)
    }
  }

  #remove(waiter: Waiter, ids: readonly MessageId[]): void {
    this.#waitedCount -= ids.length
    for (const id of ids) {
      const waiters = this.#waitersById.get(id)
      waiters?.delete(waiter)
      if (waiters?.size === 0) this.#waitersById.delete(id)
    }
  }
}

function settle(waiter: Waiter, id: MessageId, state: MessageState): void {
  if (!waiter.open.delete(id)) return
  waiter.states.set(id, state)
  if (waiter.open.size === 0) waiter.wake()
}
