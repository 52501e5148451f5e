// A seeded pseudorandom number generator. Each part of the simulator has its own labeled stream, so removing one fault
// from a run does not change the random numbers of the others.

export class Random {
  #state: number

  /** @param seed any number; only its lower 32 bits are used. */
  constructor(seed: number) {
    this.#state = seed >>> 0
  }

  /** The stream `label` of a seed. */
  static stream(seed: number, label: string): Random {
    let state = (seed ^ 0x811c9dc5) >>> 0
    for (const character of `${label}/${seed}`) {
      state = Math.imul(state ^ (character.codePointAt(0) ?? 0), 0x01000193) >>> 0
    }
    return new Random(state)
  }

  /** Uniform in [0, 1), using a 32-bit splitmix mixer. */
  next(): number {
    this.#state = (this.#state + 0x9e3779b9) >>> 0
    let mixed = this.#state
    mixed = Math.imul(mixed ^ (mixed >>> 16), 0x21f0aaad)
    mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97)
    return ((mixed ^ (mixed >>> 15)) >>> 0) / 2 ** 32
  }

  /** An integer from `min` to `max`, inclusive. */
  between(min: number, max: number): number {
    return min + Math.floor(this.next() * (max - min + 1))
  }

  /** A real number in [`min`, `max`). */
  within(min: number, max: number): number {
    return min + this.next() * (max - min)
  }

  /** Exponentially distributed, with the given mean. */
  exponential(mean: number): number {
    return -mean * Math.log(1 - this.next())
  }

  chance(probability: number): boolean {
    return this.next() < probability
  }

  /** Picks one item. @throws RangeError for an empty list. */
  pick<T>(items: readonly T[]): T {
    const item = items[Math.floor(this.next() * items.length)]
    if (item === undefined) throw new RangeError('nothing to pick from')
    return item
  }

  /** The items in random order. */
  shuffle<T>(items: readonly T[]): T[] {
    const shuffled = [...items]
    for (let at = shuffled.length - 1; at > 0; at--) {
      const other = Math.floor(this.next() * (at + 1))
      const [a, b] = [shuffled[at], shuffled[other]]
      if (a !== undefined && b !== undefined) {
        shuffled[at] = b
        shuffled[other] = a
      }
    }
    return shuffled
  }

  bytes(size: number): Uint8Array {
    return Uint8Array.from({ length: size }, () => Math.floor(this.next() * 256))
  }
}
