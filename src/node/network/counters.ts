// Metric counters for incoming, outgoing, rejected and dropped data. Names are built only from fixed parts, so peers
// cannot increase their cardinality.

export class Counters {
  readonly #values: Record<string, number> = {}

  /** Adds to a counter that starts at 0. */
  add(name: string, amount = 1): void {
    this.#values[name] = (this.#values[name] ?? 0) + amount
  }

  /** Value of a counter; 0 if nothing was ever added. */
  of(name: string): number {
    return this.#values[name] ?? 0
  }

  /** Returns a copy of all counters. */
  snapshot(): Record<string, number> {
    return { ...this.#values }
  }
}
