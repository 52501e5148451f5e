// Waits by a replica's clock, and turns for work of which only some may run at once.
import type { Clock } from '../ports.ts'

type Timers = Pick<Clock, 'schedule'>

export function pause(clock: Timers, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.schedule(delayMs, resolve))
}

/** The result of `work`, or undefined if it takes longer. The work goes on. */
export function within<T>(clock: Timers, timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = clock.schedule(timeoutMs, () => resolve(undefined))
    work.finally(cancel).then(resolve, reject)
  })
}

/** Makes a function that lets one caller go on in each `everyMs`. After a stall of the thread they do not all go at once. */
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

  /** Callers refuse further work then. */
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
