// Per-message bookkeeping for a benchmark run: when each message was due, and when a reader saw it final. Also counts
// messages that became final twice.

const firstCapacity = 65_536

type Outcome = 'waiting' | 'accepted' | 'refused'
const outcomes: readonly Outcome[] = ['waiting', 'accepted', 'refused']

export class Tally {
  #dueMs = new Float64Array(firstCapacity)
  #finalMs = new Float64Array(firstCapacity)
  #outcome = new Uint8Array(firstCapacity)
  #count = 0
  #finalCount = 0
  #doubledCount = 0
  #acceptedCount = 0
  #refusedCount = 0

  get count(): number {
    return this.#count
  }
  get finalCount(): number {
    return this.#finalCount
  }
  /** Number of messages that became final a second time. */
  get doubledCount(): number {
    return this.#doubledCount
  }
  get acceptedCount(): number {
    return this.#acceptedCount
  }
  get refusedCount(): number {
    return this.#refusedCount
  }

  /** Records a sent message and returns its number. Messages are sent in number order. */
  sent(dueMs: number): number {
    if (this.#count === this.#dueMs.length) this.#grow()
    this.#dueMs[this.#count] = dueMs
    this.#count += 1
    return this.#count - 1
  }

  answered(number: number, outcome: 'accepted' | 'refused'): void {
    this.#outcome[number] = outcomes.indexOf(outcome)
    if (outcome === 'accepted') this.#acceptedCount += 1
    else this.#refusedCount += 1
  }

  final(number: number, atMs: number): void {
    if (number >= this.#count) return
    if (this.#finalMs[number] !== 0) {
      this.#doubledCount += 1
      return
    }
    this.#finalMs[number] = atMs
    this.#finalCount += 1
  }

  /** Number of accepted messages not seen as final. After a long enough wait, these are lost. */
  missingCount(): number {
    let missing = 0
    for (let number = 0; number < this.#count; number++) {
      if (this.#outcome[number] === outcomes.indexOf('accepted') && this.#finalMs[number] === 0) missing += 1
    }
    return missing
  }

  /** Number of messages that became final in [`fromMs`, `toMs`). */
  finalBetween(fromMs: number, toMs: number): number {
    let count = 0
    for (let number = 0; number < this.#count; number++) {
      const atMs = this.#finalMs[number] ?? 0
      if (atMs >= fromMs && atMs < toMs) count += 1
    }
    return count
  }

  /** Sorted latencies in milliseconds, from due to final, of the messages due in that interval. */
  latencies(fromMs: number, toMs: number): Float64Array {
    const found: number[] = []
    for (let number = 0; number < this.#count; number++) {
      const dueMs = this.#dueMs[number] ?? 0
      const atMs = this.#finalMs[number] ?? 0
      if (dueMs >= fromMs && dueMs < toMs && atMs !== 0) found.push(atMs - dueMs)
    }
    return Float64Array.from(found).sort()
  }

  #grow(): void {
    const capacity = 2 * this.#dueMs.length
    const dueMs = new Float64Array(capacity)
    dueMs.set(this.#dueMs)
    this.#dueMs = dueMs
    const finalMs = new Float64Array(capacity)
    finalMs.set(this.#finalMs)
    this.#finalMs = finalMs
    const outcome = new Uint8Array(capacity)
    outcome.set(this.#outcome)
    this.#outcome = outcome
  }
}

/** The quantile `share` of an ascending list. NaN for an empty list. */
export function quantile(sorted: Float64Array, share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN
}
