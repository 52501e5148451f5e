// Measures how long this node has lacked the next block while validators have it. A brief one-block lag is normal; a
// lasting one suggests that the path to the peers drops large packets or is too slow for the chain.
import type { Height } from '../../types/index.ts'

export class LagWatch {
  readonly #elapsedMs: () => number
  #missing: { readonly after: Height; readonly sinceMs: number } | undefined

  /** @param elapsedMs monotonic time. */
  constructor(elapsedMs: () => number) {
    this.#elapsedMs = elapsedMs
  }

  /** Call about once per second, as the operator log does. Returns 0 if no block is missing.
   *  @param tip undefined while no validator is reachable. The timer keeps running, because a broken path also drops
   *  connections. */
  stuckMs(final: Height, tip: Height | undefined): number {
    const nowMs = this.#elapsedMs()
    if (this.#missing?.after !== final || (tip !== undefined && tip <= final)) this.#missing = undefined
    if (tip !== undefined && tip > final) this.#missing ??= { after: final, sinceMs: nowMs }
    return nowMs - (this.#missing?.sinceMs ?? nowMs)
  }
}
