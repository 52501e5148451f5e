// An interruptible sleep for background tasks.
import type { Clock } from '../ports.ts'

export class Pauses {
  readonly #clock: Pick<Clock, 'schedule'>
  #end: () => void = () => undefined
  #isStopped = false

  constructor(clock: Pick<Clock, 'schedule'>) {
    this.#clock = clock
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Resolves after the delay, or on `stop`. Calls must not overlap. */
  pause(forMs: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve()
    return new Promise((resolve) => {
      const cancel = this.#clock.schedule(forMs, resolve)
      this.#end = () => {
        cancel()
        resolve()
      }
    })
  }

  /** Ends the current pause. */
  interrupt(): void {
    this.#end()
  }

  stop(): void {
    this.#isStopped = true
    this.#end()
  }
}
