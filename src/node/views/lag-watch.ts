// Measures how long the next block has been missing although validators have it. One block of lag is normal for a moment, but
// not for long: the path to the peers may drop large packets, or be too slow for the chain.
import type { Height } from '../../types/index.ts'

export class LagWatch {
  readonly #elapsedMs: () => number
  #missing: { readonly after: Height; readonly sinceMs: number } | undefined

  /** @param elapsedMs monotonic time. */
  constructor(elapsedMs: () => number) {
    this.#elapsedMs = elapsedMs
  }

  /** Call about once a second; the operator's log does. Returns 0 if no block is missing.
   *  @param tip undefined while no validator is heard. The wait goes on then, because a broken path also breaks connections. */
  stuckMs(final: Height, tip: Height | undefined): number {
    const nowMs = this.#elapsedMs()
    if (this.#missing?.after !== final || (tip !== undefined && tip <= final)) this.#missing = undefined
    if (tip !== undefined && tip > final) this.#missing ??= { after: final, sinceMs: nowMs }
    return nowMs - (this.#missing?.sinceMs ?? nowMs)
  }
}
