// Counts the memory of replies until they have left the process, and picks those that slow readers may not keep.

/** Bytes that wait to be sent. Several readers may hold the same object, which then counts once. */
export interface Payload {
  readonly length: number
}

interface Holder {
  readonly client: string
}

export interface Hold<H extends Holder> {
  readonly holder: H
  readonly payload: Payload
  readonly sinceMs: number
}

export class Unsent<H extends Holder> {
  readonly #payloadMaxBytes: number
  /** Oldest first. */
  readonly #holds = new Set<Hold<H>>()
  readonly #holderCounts = new Map<Payload, number>()
  /** The holds whose payload is counted only in part. */
  readonly oversized = new Set<Hold<H>>()
  sizeBytes = 0

  /** @param payloadMaxBytes a larger payload counts as this much, so that it can be sent while others are served. */
  constructor(payloadMaxBytes: number) {
    this.#payloadMaxBytes = payloadMaxBytes
  }

  add(hold: Hold<H>): void {
    const count = this.#holderCounts.get(hold.payload) ?? 0
    if (count === 0) this.sizeBytes += this.#bytesOf(hold)
    this.#holderCounts.set(hold.payload, count + 1)
    this.#holds.add(hold)
    if (hold.payload.length > this.#payloadMaxBytes) this.oversized.add(hold)
  }

  delete(hold: Hold<H>): void {
    if (!this.#holds.delete(hold)) return
    this.oversized.delete(hold)
    const count = this.#holderCounts.get(hold.payload) ?? 0
    if (count > 1) this.#holderCounts.set(hold.payload, count - 1)
    else {
      this.#holderCounts.delete(hold.payload)
      this.sizeBytes -= this.#bytesOf(hold)
    }
  }

  /** The holders to disconnect so that replies from before `sinceMs` take at most `keptBytes`. Clients keep equal
   *  amounts, and each keeps its oldest replies, so that some slow readers always finish. */
  excess(sinceMs: number, keptBytes: number): Set<H> {
    const bytesOfClient = new Map<string, number>()
    const ranked: { hold: Hold<H>; rank: number }[] = []
    for (const hold of this.#holds) {
      if (hold.sinceMs > sinceMs) break
      const rank = bytesOfClient.get(hold.holder.client) ?? 0
      bytesOfClient.set(hold.holder.client, rank + this.#bytesOf(hold))
      ranked.push({ hold, rank })
    }
    const [kept, excess] = [new Set<Payload>(), new Set<H>()]
    let leftBytes = keptBytes
    for (const { hold } of ranked.sort((a, b) => a.rank - b.rank)) {
      if (kept.has(hold.payload)) continue
      if (this.#bytesOf(hold) > leftBytes) excess.add(hold.holder)
      else {
        leftBytes -= this.#bytesOf(hold)
        kept.add(hold.payload)
      }
    }
    return excess
  }

  #bytesOf({ payload }: Hold<H>): number {
    return Math.min(payload.length, this.#payloadMaxBytes)
  }
}
