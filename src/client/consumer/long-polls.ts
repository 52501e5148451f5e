// How a reader waits for the next block (protocol CL6). One node at a time holds a request; if all did, all would send the
// page. That node may be frozen or behind, so the others are polled too. The longer a reader has been idle, the less often it
// does either: an active reader fails over within a second, and an idle one costs next to nothing.
import { hedgeMs } from '../transport/endpoints.ts'
import type { OneNode } from '../transport/options.ts'
import { sleep } from '../transport/signals.ts'
import { withHoldSlot } from './hold-slots.ts'

/** The upper bound is below the usual timeouts of proxies. */
const holdMs = { min: 2_000, max: 10_000 } as const
/** In relation to the idle time: how long a request is held, and the interval between polls of other nodes. */
const idleShares = { hold: 2, poll: 1 / 4 } as const

export class LongPolls {
  readonly #holdMaxMs: number
  /** Until no node has had a page, a held request would only delay the one to a node that is further ahead. */
  #isStarted = false
  #onStart: ((isFirst: true) => void) | undefined
  readonly #resumed = Promise.withResolvers<void>()
  #activeAtMs = performance.now()
  /** While a node holds a request for the current page. */
  #hold: AbortController | undefined

  /** @param timeoutMs the client's. A dead connection shows only after the hold and the timeout, so a short timeout
   *  shortens the hold. */
  constructor(timeoutMs: number) {
    this.#holdMaxMs = Math.min(holdMs.max, timeoutMs / 3)
  }

  /** Call when no node has had a page. Resolves to whether this is the first time, and then only after `resume`: nothing
   *  may go on polling for a reader that never asks for its next item. */
  async start(): Promise<boolean> {
    if (this.#isStarted) return false
    this.#isStarted = true
    this.#onStart?.(true)
    await this.#resumed.promise
    return true
  }

  resume(): void {
    this.#resumed.resolve()
  }

  /** Whether the first call of `start` comes before a page's result. */
  startsBefore(page: Promise<unknown>): Promise<boolean> | boolean {
    if (this.#isStarted) return false
    return new Promise((resolve) => {
      this.#onStart = resolve
      void page.then(
        () => resolve(false),
        () => resolve(false),
      )
    })
  }

  /** Call when a page had something for the reader. */
  noteActivity(): void {
    this.#activeAtMs = performance.now()
  }

  /** A reader for one page. @param read has the node wait for up to `waitMs`. */
  readerOf<T>(
    read: (context: OneNode, waitMs: number) => Promise<T | undefined>,
  ): (context: OneNode) => Promise<T | undefined> {
    this.#hold = undefined
    return async (context) => {
      if (this.#hold?.signal.aborted === false || !this.#isStarted) return read(context, 0)
      const hold = new AbortController()
      this.#hold = hold
      try {
        for (;;) {
          const askedAtMs = performance.now()
          const waitMs = Math.max(holdMs.min, Math.min(this.#holdMaxMs, idleShares.hold * this.#idleMs))
          const page = await withHoldSlot(context.node, (mayHold) =>
            read(context, mayHold ? Math.round(waitMs) : 0),
          )
          // A node that does not wait is polled.
          if (page !== undefined || performance.now() - askedAtMs < holdMs.min / 2) return page
        }
      } finally {
        hold.abort()
      }
    }
  }

  /** Resolves when the next node should be asked too. @param asked aborts when the last one has responded. */
  async patience(asked: AbortSignal): Promise<void> {
    await sleep(hedgeMs, asked)
    const restMs = Math.min(holdMs.max, idleShares.poll * this.#idleMs - hedgeMs)
    if (this.#hold !== undefined && restMs > 0) await sleep(restMs, this.#hold.signal)
  }

  get #idleMs(): number {
    return performance.now() - this.#activeAtMs
  }
}
