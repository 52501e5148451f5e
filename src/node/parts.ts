// Starts the parts of a node in their order, and stops them in reverse.
import type { Log } from '../replica/ports.ts'

/** A part that has not stopped by then is not going to: `stopped` resolves without it, and the process can end. */
const stopTimeoutMs = 10_000

type Stop = () => Promise<void> | void

export class Parts {
  /** Resolves when all have stopped, with the error if the node stopped by itself. */
  readonly stopped: Promise<Error | undefined>
  readonly #log: Log
  /** Functions that stop the started parts, in the order of their start. */
  readonly #started: Stop[] = []
  #resolveStopped: (error: Error | undefined) => void = () => undefined
  #stopping: Promise<void> | undefined
  #isEmpty = false
  #reason: Error | undefined

  constructor(log: Log) {
    this.#log = log
    this.stopped = new Promise((resolve) => {
      this.#resolveStopped = resolve
    })
  }

  get isStopping(): boolean {
    return this.#stopping !== undefined
  }

  /** Notes how to stop a part that runs. If the others have stopped already, it stops now. */
  add(stop: Stop): void {
    if (this.#isEmpty) void this.#stopPart(stop)
    else this.#started.push(stop)
  }

  /** Starts a part and notes how to stop it. If the node has to stop meanwhile, throws the cause without waiting for a
   *  part that may never start. */
  async start(start: () => Promise<void>, stop: () => Promise<void>): Promise<void> {
    this.assertWanted()
    this.add(stop)
    const starting = start()
    await Promise.race([starting, this.stopped])
    if (!this.isStopping) return
    // It may have been stopped before it had started, so it is stopped again.
    starting.then(stop).catch((error: unknown) => this.#log.debug({ error }, 'a component failed to start'))
    this.assertWanted()
  }

  /** Waits for the start of all parts. If the node has to stop meanwhile, throws without waiting for what may never come
   *  back. */
  async untilStarted(starting: Promise<void>): Promise<void> {
    await Promise.race([starting, this.stopped]).catch((error: unknown) => {
      // Whatever waits when the node is stopped fails for that reason.
      if (!this.isStopping) throw error
    })
    if (!this.isStopping) return
    starting.catch((error: unknown) => this.#log.debug({ error }, 'startup was aborted'))
    this.assertWanted()
  }

  /** @throws the reason of the stop, once the node has to stop. */
  assertWanted(): void {
    if (this.isStopping)
      throw this.#reason ?? new DOMException('the node was stopped during startup', 'AbortError')
  }

  /** Stops all parts. @param reason if the node stops by itself. */
  stop(reason?: Error): Promise<void> {
    this.#reason ??= reason
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    const late = Promise.withResolvers<void>()
    const timer = setTimeout(() => {
      this.#log.warn(
        { afterMs: stopTimeoutMs },
        'a component did not stop in time; the node will recover on the next start',
      )
      late.resolve()
    }, stopTimeoutMs)
    await Promise.race([this.#stopAll(), late.promise])
    clearTimeout(timer)
    this.#resolveStopped(this.#reason)
  }

  async #stopAll(): Promise<void> {
    for (let stop = this.#started.pop(); stop !== undefined; stop = this.#started.pop())
      await this.#stopPart(stop)
    this.#isEmpty = true
  }

  async #stopPart(stop: Stop): Promise<void> {
    try {
      await stop()
    } catch (error) {
      this.#log.warn({ error }, 'a component did not stop cleanly')
    }
  }
}
