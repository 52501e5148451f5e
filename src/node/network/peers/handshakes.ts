// Rate limit for inbound handshakes, which cost a few milliseconds each before the peer is identified. Hosts share one
// budget by fair queueing. Hosts that trusted peers have connected from get a separate budget and queue.
import { type BudgetClock, FairBudget } from './fair-budget.ts'

/** The burst is large because a whole network may start at once. */
const limits = { perSecond: () => 10, burst: 128, creditMax: 2, debtMax: 600, tickMs: 20 }
/** Maximum handshakes queued or in progress, in each of the two queues. */
export const pendingHandshakesMax = 128

interface Handshake {
  /** Called when it is this handshake's turn. */
  readonly start: () => void
  /** Called when this handshake is evicted from a full queue. */
  readonly abort: () => void
}

export class HandshakeQueue {
  readonly #budget: FairBudget<string>
  /** The queued and running handshakes of each host, oldest first. A host without any has no entry. */
  readonly #pending = new Map<string, Set<Handshake>>()
  #count = 0

  constructor(clock: BudgetClock) {
    this.#budget = new FairBudget(limits, clock)
  }

  /** Returns a function to call when the handshake ends, with any result. A full queue evicts the oldest handshake of
   *  the host that has the most, so idle sockets cannot lock others out. */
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
