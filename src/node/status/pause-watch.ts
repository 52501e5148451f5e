// Notices that the process has not run for a while, as after SIGSTOP or a suspended machine. What it reads from its sockets
// right afterwards may be as old as the pause, and so is what it knows of its peers.

const tickMs = 1_000
const pauseMinMs = 5_000
/** The time that it takes to read what has queued up. */
const drainMs = 2_000

export class PauseWatch {
  readonly #nowMs: () => number
  #tickedAtMs: number
  #resumedAtMs = Number.NEGATIVE_INFINITY

  /** @param nowMs wall time, because a monotonic clock stops while the machine is suspended. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
    this.#tickedAtMs = nowMs()
  }

  /** Watches until the returned function is called. */
  start(): () => void {
    const timer = setInterval(() => this.tick(), tickMs).unref()
    return () => clearInterval(timer)
  }

  tick(): void {
    const nowMs = this.#nowMs()
    if (nowMs - this.#tickedAtMs > pauseMinMs) this.#resumedAtMs = nowMs
    this.#tickedAtMs = nowMs
  }

  get hasJustResumed(): boolean {
    this.tick()
    return Math.abs(this.#tickedAtMs - this.#resumedAtMs) < drainMs
  }
}
