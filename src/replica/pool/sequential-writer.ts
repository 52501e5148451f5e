// Recognizes a lone writer that sends each request as soon as the last is acknowledged. Its speed depends on how fast
// this node acknowledges, and a block for every few of its messages would take most of the processor and the disk.
import type { Message } from '../../types/index.ts'
import type { Clock } from '../ports.ts'

/** Chance rarely lines up this many independent requests. */
const minRequests = 8
/** The writer may take this many times as long as the node. Longer pauses mean that it has a pace of its own. */
const pausePerWrite = 3
const allowanceMaxMs = 20

export class SequentialWriter {
  readonly #clock: Pick<Clock, 'elapsedMs'>
  #namespace: Message['namespace'] | undefined
  #requestCount = 0
  /** How long the writer may pause. It carries over, since single writes vary a lot. */
  #allowanceMs = 0
  #requestedMs = 0
  /** Undefined while a request waits. */
  #acknowledgedMs: number | undefined = 0

  constructor(clock: Pick<Clock, 'elapsedMs'>) {
    this.#clock = clock
  }

  /** Whether the latest requests all came from such a writer. */
  get isAlone(): boolean {
    return this.#requestCount >= minRequests
  }

  onRequest(namespace: Message['namespace'] | undefined): void {
    this.#requestedMs = this.#clock.elapsedMs()
    this.#allowanceMs -= this.#requestedMs - (this.#acknowledgedMs ?? Number.NEGATIVE_INFINITY)
    this.#acknowledgedMs = undefined
    const isNext = this.#allowanceMs > 0 && namespace === this.#namespace
    this.#requestCount = isNext ? this.#requestCount + 1 : 1
    if (!isNext) this.#allowanceMs = 0
    this.#namespace = namespace
  }

  onAcknowledged(): void {
    this.#acknowledgedMs = this.#clock.elapsedMs()
    const earnedMs = pausePerWrite * (this.#acknowledgedMs - this.#requestedMs)
    this.#allowanceMs = Math.min(allowanceMaxMs, this.#allowanceMs + earnedMs)
  }
}
