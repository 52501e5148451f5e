// Bounds the time and the memory that requests take in all servers of a node. They share one window of work in progress,
// and take turns at it. Each server has a fixed share of the memory, so that a flood at one leaves room at the others.
import assert from 'node:assert/strict'
import { afterOtherWork } from './long-work.ts'

/** About 5,000 small messages. */
export const windowBytes = 1024 * 1024
/** After a request that overfills the window by itself, the window rests for as long as it took, up to this time. */
const restMaxMs = 100

export type ServerName = 'api' | 'internal' | 'blob'

export interface WriteFigures {
  readonly server: ServerName
  readonly waiting: number
  readonly heldBytes: number
}

interface Waiter {
  readonly costBytes: number
  readonly start: () => void
}

/** One server's memory for the requests that it is reading or handling. */
export class BodyBudget {
  readonly maxBytes: number
  #usedBytes = 0

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get isHalfUsed(): boolean {
    return 2 * this.#usedBytes >= this.maxBytes
  }

  hasRoom(sizeBytes: number): boolean {
    return this.#usedBytes + sizeBytes <= this.maxBytes
  }

  take(sizeBytes: number): void {
    this.#usedBytes += sizeBytes
  }

  give(sizeBytes: number): void {
    assert(sizeBytes <= this.#usedBytes, 'a request returns only the memory that it took')
    this.#usedBytes -= sizeBytes
  }
}

export class WriteBudget {
  readonly now: () => number
  readonly #bodies = new Map<ServerName, BodyBudget>()
  /** The servers with waiting work. The first is served next. */
  readonly #waiting = new Map<ServerName, Waiter[]>()
  #runningBytes = 0
  #endedBytes = 0
  #startedAtMs = 0

  constructor(now: () => number = () => performance.now()) {
    this.now = now
  }

  /** Returns the server's share of the memory. */
  addServer(server: ServerName, maxBytes: number): BodyBudget {
    const bodies = new BodyBudget(Math.floor(maxBytes))
    this.#bodies.set(server, bodies)
    return bodies
  }

  figures(): WriteFigures[] {
    return [...this.#bodies].map(([server, { usedBytes }]) => ({
      server,
      waiting: this.#waiting.get(server)?.length ?? 0,
      heldBytes: usedBytes,
    }))
  }

  /** Counts work as in progress until `leave`, unless it has to wait. */
  tryEnter(costBytes: number): boolean {
    const isOpen = this.#waiting.size === 0 && this.#runningBytes < windowBytes
    if (isOpen) this.#enter(costBytes)
    return isOpen
  }

  /** Queues work that could not enter. One server's work starts in order. */
  enqueue(server: ServerName, waiter: Waiter): void {
    const waiters = this.#waiting.get(server) ?? []
    waiters.push(waiter)
    this.#waiting.set(server, waiters)
  }

  /** The window reopens only in a later iteration of the event loop, so that one iteration does at most a window's work. */
  leave(costBytes: number): void {
    const isScheduled = this.#endedBytes > 0
    this.#endedBytes += costBytes
    if (isScheduled) return
    if (this.#runningBytes < windowBytes) setImmediate(() => this.#reopen())
    else void afterOtherWork(costBytes > windowBytes ? this.#restMs() : 0).then(() => this.#reopen())
  }

  #enter(costBytes: number): void {
    this.#runningBytes += costBytes
    this.#startedAtMs = this.now()
  }

  /** A vote takes several iterations of the event loop, and must not wait for a huge request in each. */
  #restMs(): number {
    return Math.min(restMaxMs, this.now() - this.#startedAtMs)
  }

  #reopen(): void {
    this.#runningBytes -= this.#endedBytes
    this.#endedBytes = 0
    // The loop also visits the entries that it moves to the end.
    for (const [server, waiters] of this.#waiting) {
      if (this.#runningBytes >= windowBytes) return
      const next = waiters.shift()
      assert(next !== undefined)
      this.#waiting.delete(server)
      if (waiters.length > 0) this.#waiting.set(server, waiters)
      this.#enter(next.costBytes)
      next.start()
    }
  }
}
