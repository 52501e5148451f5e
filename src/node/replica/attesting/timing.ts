// Timeout, rate limit and concurrency limit helpers that use the replica's clock.
import type { Clock } from '../ports.ts'

type Timers = Pick<Clock, 'schedule'>

export function pause(clock: Timers, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.schedule(delayMs, resolve))
}

/** Returns the result of `work`, or undefined on timeout. The work is not cancelled. */
export function within<T>(clock: Timers, timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = clock.schedule(timeoutMs, () => resolve(undefined))
    work.finally(cancel).then(resolve, reject)
  })
}

/** Returns a rate limiter that releases one caller per `everyMs`. It does not burst after the thread stalls. */
export function spaced(clock: Timers, everyMs: number): () => Promise<void> {
  let free = Promise.resolve()
  return () => {
    const turn = free
    free = turn.then(() => pause(clock, everyMs))
    return turn
  }
}

export class Turns {
  readonly #waitingMax: number
  readonly #waiting: (() => void)[] = []
  #free: number

  constructor({ runningMax, waitingMax }: { readonly runningMax: number; readonly waitingMax: number }) {
    this.#free = runningMax
    this.#waitingMax = waitingMax
  }

  /** Whether the queue is full, in which case callers must refuse new work. */
  get isFull(): boolean {
    return this.#waiting.length >= this.#waitingMax
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free -= 1
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      return await work()
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#free += 1
      else next()
    }
  }
}
