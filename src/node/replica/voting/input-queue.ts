// The consensus core's input queue: many producers, with the driver as the only consumer.
import type { HeightContext, Input, RestoredHeight } from '../../../core/consensus/index.ts'

export class InputQueue {
  #waiting: Input[] = []
  #wake: () => void = () => undefined
  #isClosed = false

  get isClosed(): boolean {
    return this.#isClosed
  }

  add(...inputs: Input[]): void {
    if (this.#isClosed) return
    this.#waiting.push(...inputs)
    this.#wake()
  }

  /** Adds inputs at the front of the queue, so that this validator counts its own votes first. */
  addFirst(...inputs: Input[]): void {
    if (this.#isClosed) return
    this.#waiting.unshift(...inputs)
    this.#wake()
  }

  /** Starts the next height before any queued input.
   *  @param restored signatures that this validator has already made for that height, and that the core does not know
   *  of. */
  beginHeight(context: HeightContext, restored?: RestoredHeight): void {
    // Block sync can append several blocks while one signature is being written to disk. Any `start-height` inputs that
    // are still queued are then obsolete.
    this.#waiting = this.#waiting.filter((input) => input.kind !== 'start-height')
    this.addFirst({ kind: 'start-height', context, ...(restored && { restored }) })
  }

  /** Resolves when an input is queued, or after `close`. Inputs that arrive in the same turn of the event loop are
   *  delivered together. */
  async ready(): Promise<void> {
    await Promise.resolve()
    while (this.#waiting.length === 0 && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  /** Dequeues the oldest inputs. Pass them to the core before any await. During an await a block could be finalized,
   *  and these inputs would then reach the core before the start of the next height. */
  take(countMax: number): readonly Input[] {
    return this.#waiting.splice(0, countMax)
  }

  /** Drops all queued inputs and accepts no more. */
  close(): void {
    this.#isClosed = true
    this.#waiting = []
    this.#wake()
  }
}
