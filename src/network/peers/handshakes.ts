// Limits incoming handshakes, which cost some milliseconds each before anybody knows who is calling. Hosts take turns in a
// common budget. Hosts from which trusted peers have connected have a budget and a queue of their own.
import { type BudgetClock, FairBudget } from './fair-budget.ts'

/** A whole network may start at once. */
const limits = { perSecond: () => 10, burst: 128, creditMax: 2, debtMax: 600, tickMs: 20 }
/** Most handshakes that wait or are under way, in each of the two queues. */
export const pendingHandshakesMax = 128

interface Handshake {
  /** Called when it is this handshake's turn. */
  readonly start: () => void
  /** Called when it has to make room for another. */
  readonly abort: () => void
}

export class HandshakeQueue {
  readonly #budget: FairBudget<string>
  /** By host, the oldest first. No set is empty. */
  readonly #pending = new Map<string, Set<Handshake>>()
  #count = 0

  constructor(clock: BudgetClock) {
    this.#budget = new FairBudget(limits, clock)
  }

  /** Returns the function to call when the handshake has ended in any way. A full queue drops the oldest handshake of the host
   *  that has most, so idle sockets cannot keep others out. */
  add(host: string, handshake: Handshake): () => void {
    if (this.#count === pendingHandshakesMax) this.#evict()
    const ofHost = this.#pending.get(host) ?? new Set()
    this.#pending.set(host, ofHost.add(handshake))
    this.#count += 1
    const costOf = () => (ofHost.has(handshake) ? 1 : 0)
    if (this.#budget.take(host, 1)) handshake.start()
    else this.#budget.wait(host, costOf, () => ofHost.has(handshake) && handshake.start())
    return () => this.#remove(host, handshake)
  }

  #evict(): void {
    const [host, ofHost] = [...this.#pending].reduce((most, each) =>
      each[1].size > most[1].size ? each : most,
    )
    const [oldest] = ofHost
    if (oldest === undefined) return
    this.#remove(host, oldest)
    oldest.abort()
  }

  #remove(host: string, handshake: Handshake): void {
    const ofHost = this.#pending.get(host)
    if (ofHost?.delete(handshake) !== true) return
    this.#count -= 1
    if (ofHost.size > 0) return
    this.#pending.delete(host)
    this.#budget.forget(host)
  }
}
