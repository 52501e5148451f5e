// Orders waiting reads. The client that has used the least time goes first. A client may be a proxy or a machine with
// many programs, so its own reads are ordered fairly too, by what the previous read of their connection cost.
import { BoundedMap } from '../../../util/bounded-map.ts'

interface Entry<T> {
  readonly item: T
  /** Its turn comes when its client has used this much. */
  readonly dueAtMs: number
}

/** A client that is evicted from the usage table counts as new. */
const clientsMax = 10_000
/** Charged up front, so that clients alternate even before their reads have cost anything. */
const startCostMs = 0.01

export class FairQueue<T> {
  readonly #usedMs = new BoundedMap<string, number>(clientsMax)
  /** By client, in order. */
  readonly #waiting = new Map<string, Entry<T>[]>()
  /** The usage of the client that was served last. An idle client restarts from here, so it cannot save up. */
  #floorMs = 0
  #size = 0

  get size(): number {
    return this.#size
  }

  /** Whether a client has at least an equal share of the waiting reads. */
  hasShare(client: string): boolean {
    return (this.#waiting.get(client)?.length ?? 0) * this.#waiting.size >= this.#size
  }

  push(client: string, item: T, lastCostMs: number): void {
    const entries = this.#waiting.get(client) ?? []
    const usedMs = this.#usedBy(client)
    // A connection waits until each of the client's others could have had as much time as it had.
    const dueAtMs = usedMs + lastCostMs * entries.length
    entries.splice(entries.findLastIndex((entry) => entry.dueAtMs <= dueAtMs) + 1, 0, { item, dueAtMs })
    this.#usedMs.set(client, usedMs)
    this.#waiting.set(client, entries)
    this.#size += 1
  }

  /** Removes the read whose turn it is. */
  shift(): T | undefined {
    let first: string | undefined
    for (const client of this.#waiting.keys())
      if (first === undefined || this.#usedBy(client) < this.#usedBy(first)) first = client
    if (first === undefined) return undefined
    this.#floorMs = this.#usedBy(first)
    this.charge(first, startCostMs)
    return this.#take(first, 0)
  }

  /** Removes a read if it is waiting. */
  remove(client: string, item: T): void {
    const at = this.#waiting.get(client)?.findIndex((entry) => entry.item === item) ?? -1
    if (at >= 0) this.#take(client, at)
  }

  charge(client: string, costMs: number): void {
    this.#usedMs.set(client, this.#usedBy(client) + costMs)
  }

  #usedBy(client: string): number {
    return Math.max(this.#floorMs, this.#usedMs.get(client) ?? 0)
  }

  #take(client: string, at: number): T | undefined {
    const entries = this.#waiting.get(client) ?? []
    const [entry] = entries.splice(at, 1)
    if (entries.length === 0) this.#waiting.delete(client)
    this.#size -= 1
    return entry?.item
  }
}
