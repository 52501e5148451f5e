// Work that concurrent calls share, such as a probe. It runs while any of them waits for it, whichever has started it.
import { unlessAborted } from './signals.ts'

interface Run<T> {
  readonly result: Promise<T>
  readonly controller: AbortController
  waiterCount: number
}

export class SharedWork<T> {
  #run: Run<T> | undefined

  /** The result of the run that is under way, or of a new one.
   *  @param errorOf as in `unlessAborted`. */
  async join(
    signal: AbortSignal | undefined,
    start: (signal: AbortSignal) => Promise<T>,
    errorOf?: (signal: AbortSignal) => unknown,
  ): Promise<T> {
    const run = this.#run ?? this.#start(start)
    run.waiterCount += 1
    try {
      return await unlessAborted(run.result, signal, errorOf)
    } finally {
      if (--run.waiterCount === 0) this.#end(run)
    }
  }

  #start(start: (signal: AbortSignal) => Promise<T>): Run<T> {
    const controller = new AbortController()
    const run: Run<T> = {
      result: start(controller.signal).finally(() => this.#end(run)),
      controller,
      waiterCount: 0,
    }
    this.#run = run
    return run
  }

  #end(run: Run<T>): void {
    if (this.#run === run) this.#run = undefined
    run.controller.abort()
  }
}
