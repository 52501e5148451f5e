// A shared budget of main-thread CPU time for all untrusted peers (protocol §4). It covers anything they send, because
// it measures the processing time of each chunk read from their connections (transport/metering.ts). A peer is charged
// for one chunk before the next is read, and for each reply record before it is sent. Peers over their share are
// therefore throttled, but lose no data.
import type { PeerId } from '../../../core/types/index.ts'
import { type BudgetClock, FairBudget } from './fair-budget.ts'

interface TimeBudgetOptions extends BudgetClock {
  /** Percentage of the main thread, from 1 to 100. */
  readonly percent: number
  /** CPU time of the main thread, as of the last tick of the operating system's scheduler. */
  readonly cpuMs: () => number
  readonly isTrusted: (peer: PeerId) => boolean
  /** Peers with an account share a second budget of the same size. */
  readonly hasAccount?: (peer: PeerId) => boolean
  /** Whether this node can finalize blocks without any untrusted peer. */
  readonly isIndependent: () => boolean
}

interface Payment {
  readonly cost: number
  readonly onPaid: () => void
}

interface Session {
  connections: number
  readonly unpaid: Set<Payment>
}

/** The untrusted peers' share of the main thread on a node that may depend on untrusted peers for the chain: a
 *  follower, or a validator without a direct quorum. */
const dependentPercent = 90
const burstSeconds = 1
const debtMaxSeconds = 60
const creditMaxMs = 20
/** Time limit for processing one chunk. A single packet can complete a gossip message with thousands of frames, and
 *  those still unprocessed after this time are dropped. */
const chunkMaxMs = 100
/** How far `cpuMs` may lag behind, because the operating system updates it only at each scheduler tick. */
const cpuTickMs = 4

export class TimeBudget {
  readonly #options: TimeBudgetOptions
  readonly #anonymous: FairBudget<PeerId>
  readonly #ofAccounts: FairBudget<PeerId>
  readonly #sessions = new Map<PeerId, Session>()
  /** The chunk being processed. */
  #chunk: { readonly peer: PeerId; readonly tookMs: () => number } | undefined

  constructor(options: TimeBudgetOptions) {
    this.#options = options
    const perSecond = 10 * options.percent
    const [burst, debtMax] = [burstSeconds * perSecond, debtMaxSeconds * perSecond]
    const limits = { perSecond: () => perSecond, burst, debtMax, creditMax: creditMaxMs, tickMs: 10 }
    this.#anonymous = new FairBudget(limits, options)
    this.#ofAccounts = new FairBudget(limits, options)
  }

  /** Call for each connection. Returns the function to call when it has closed. */
  connect(peer: PeerId): () => void {
    const session = this.#sessions.get(peer) ?? { connections: 0, unpaid: new Set() }
    this.#sessions.set(peer, session)
    session.connections += 1
    return () => {
      session.connections -= 1
      if (session.connections > 0) return
      this.#sessions.delete(peer)
      // Disconnecting does not cancel a debt, or a peer could return with a new identity for each chunk.
      for (const { cost } of session.unpaid) this.#budgetOf(peer).charge(peer, cost)
      for (const budget of [this.#anonymous, this.#ofAccounts]) budget.forget(peer)
      for (const { onPaid } of session.unpaid) onPaid()
    }
  }

  isMetered(peer: PeerId): boolean {
    return !this.#options.isTrusted(peer)
  }

  /** Call before processing a chunk of a peer's data. The returned function gives the time taken. */
  startChunk(peer: PeerId): () => number {
    const { now, cpuMs } = this.#options
    const [startMs, startCpuMs] = [now(), cpuMs()]
    // Elapsed time is precise, but on a busy machine it includes time spent running other processes. So it is capped by
    // the CPU time, which is coarser.
    const chunk = { peer, tookMs: () => Math.min(now() - startMs, cpuMs() - startCpuMs + cpuTickMs) }
    this.#chunk = chunk
    return () => {
      if (this.#chunk === chunk) this.#chunk = undefined
      return chunk.tookMs()
    }
  }

  /** Whether this peer's current chunk has held the main thread for too long. */
  isOverrunning(peer: PeerId): boolean {
    return this.#chunk?.peer === peer && this.#chunk.tookMs() > chunkMaxMs && this.#options.isIndependent()
  }

  /** Charges a peer for time. Returns undefined if it may continue now, or else a promise that resolves on its turn or
   *  when it disconnects. */
  pay(peer: PeerId, timeMs: number): Promise<void> | undefined {
    const { percent, isIndependent } = this.#options
    const session = this.#sessions.get(peer)
    if (session === undefined || !this.isMetered(peer)) return undefined
    const cost = isIndependent() ? timeMs : timeMs * Math.min(1, percent / dependentPercent)
    if (this.#budgetOf(peer).take(peer, cost)) return undefined
    return new Promise((onPaid) => {
      const payment = { cost, onPaid }
      session.unpaid.add(payment)
      const run = () => {
        session.unpaid.delete(payment)
        onPaid()
      }
      this.#budgetOf(peer).wait(peer, () => cost, run)
    })
  }

  /** Whether a peer is exceeding its share of a validator's time. */
  isThrottled(peer: PeerId): boolean {
    return (this.#sessions.get(peer)?.unpaid.size ?? 0) > 0 && this.#options.isIndependent()
  }

  #budgetOf(peer: PeerId): FairBudget<PeerId> {
    return this.#options.hasAccount?.(peer) ? this.#ofAccounts : this.#anonymous
  }
}
