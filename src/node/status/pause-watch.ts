// Notices that the process has not run for a while, as after SIGSTOP or a suspended machine. What it reads from its sockets
// right afterwards may be as old as the pause, and so is what it knows of its peers.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setImmediate as nextTurn } from 'node:timers/promises'

const tickMs = 1_000
const pauseMinMs = 5_000
/** The time that it takes to read the requests of accepted connections. */
const readMs = 2_000
/** Twice the connections that Linux queues for a listener by default. A flood of new ones must not prolong the wait. */
const turnsMax = 8_192

/** Resolves when the listeners' queues are empty. Each accepts one connection per turn of the event loop, however slow. */
export async function untilAccepted(): Promise<void> {
  let quietTurns = 0
  const onConnection = (): void => {
    quietTurns = 0
  }
  subscribe('net.server.socket', onConnection)
  // The first turn may be incomplete.
  for (let turns = 0; quietTurns++ < 2 && turns < turnsMax; turns++) await nextTurn()
  unsubscribe('net.server.socket', onConnection)
}

export class PauseWatch {
  readonly #nowMs: () => number
  readonly #drain: () => Promise<void>
  #drainCount = 0
  #tickedAtMs: number
  #drainedAtMs = Number.NEGATIVE_INFINITY

  /** @param nowMs wall time, because a monotonic clock stops while the machine is suspended.
   *  @param drain `untilAccepted`, unless there are no sockets. */
  constructor(nowMs: () => number, drain = (): Promise<void> => Promise.resolve()) {
    this.#nowMs = nowMs
    this.#drain = drain
    this.#tickedAtMs = nowMs()
  }

  /** Watches until the returned function is called. */
  start(): () => void {
    const timer = setInterval(() => this.tick(), tickMs).unref()
    return () => clearInterval(timer)
  }

  tick(): void {
    const nowMs = this.#nowMs()
    if (nowMs - this.#tickedAtMs > pauseMinMs) void this.#resume()
    this.#tickedAtMs = nowMs
  }

  get hasJustResumed(): boolean {
    this.tick()
    return this.#drainCount > 0 || Math.abs(this.#tickedAtMs - this.#drainedAtMs) < readMs
  }

  async #resume(): Promise<void> {
    this.#drainCount += 1
    await this.#drain()
    this.#drainCount -= 1
    this.#drainedAtMs = this.#nowMs()
  }
}
