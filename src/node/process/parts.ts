// Starts a node's components in order and stops them in reverse order.
import type { Log } from '../replica/ports.ts'

/** Shutdown timeout. When it expires, `stopped` resolves despite a hung component, so the process can exit. */
const stopTimeoutMs = 10_000

type Stop = () => Promise<void> | void

export class Parts {
  /** Resolves when all components have stopped, with the error if the node stopped on its own. */
  readonly stopped: Promise<Error | undefined>
  readonly #log: Log
  /** Stop functions of the started components, in start order. */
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

  /** Registers a running component's stop function. Calls the function immediately if shutdown has already finished. */
  add(stop: Stop): void {
    if (this.#isEmpty) void this.#stopPart(stop)
    else this.#started.push(stop)
  }

  /** Starts a component and registers its stop function. If shutdown begins meanwhile, throws the cause without waiting
   *  for a component that may never start. */
  async start(start: () => Promise<void>, stop: () => Promise<void>): Promise<void> {
    this.assertWanted()
    this.add(stop)
    const starting = start()
    await Promise.race([starting, this.stopped])
    if (!this.isStopping) return
    // `stop` may have run before startup completed, so call it again.
    starting.then(stop).catch((error: unknown) => this.#log.debug({ error }, 'a component failed to start'))
    this.assertWanted()
  }

  /** Waits for startup to complete. If shutdown begins meanwhile, throws without waiting, since startup may never
   *  settle. */
  async untilStarted(starting: Promise<void>): Promise<void> {
    await Promise.race([starting, this.stopped]).catch((error: unknown) => {
      // Failures during shutdown are a consequence of it.
      if (!this.isStopping) throw error
    })
    if (!this.isStopping) return
    starting.catch((error: unknown) => this.#log.debug({ error }, 'startup was aborted'))
    this.assertWanted()
  }

  /** @throws the shutdown reason once shutdown has begun. */
  assertWanted(): void {
    if (this.isStopping)
      throw this.#reason ?? new DOMException('the node was stopped during startup', 'AbortError')
  }

  /** Stops all components. @param reason set if the node is stopping on its own. */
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
