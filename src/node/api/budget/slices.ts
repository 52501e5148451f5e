// Divides the main thread's time between the running reads and the rest of the node. Reads get one short slice per
// iteration of the event loop, in rotation.
import { afterNewConnections } from './long-work.ts'
import { TokenBucket } from '../../../util/token-bucket.ts'

/** A running read. */
interface Sliced {
  /** Whether it may use the reserve. */
  readonly isUrgent: boolean
  /** Called with the time that it has used. */
  charge(costMs: number): void
}

/** An acknowledgement takes several iterations of the event loop, and waits for a slice in each. */
const sliceMinMs = 0.4
const sliceMaxMs = 20
/** A slice lasts this fraction of the work before it, so that readers keep up with a node whose iterations are long. */
const sliceShare = 1 / 2
/** While the chain is active, reads rest half of the time. That leaves CPU time for the node's other threads. */
const activeMsPerSecond = 500
/** The part of that which urgent reads may use while the others rest. */
const reserveMsPerSecond = 100
/** Reads of up to this much time after a quiet period do not rest. */
const burstMs = 50
const chargeMaxMs = 200

export class Slices {
  readonly #now: () => number
  readonly #isChainActive: () => boolean
  readonly #allowance: TokenBucket
  readonly #reserve: TokenBucket
  readonly #ready: { readonly read: Sliced; readonly resume: () => void }[] = []
  #current: Sliced | undefined
  #endsAtMs = 0
  /** Whether a slice is running, or begins in the next iteration. */
  #isScheduled = false
  #rest: NodeJS.Timeout | undefined
  /** Total time used by reads. */
  usedMs = 0

  constructor(now: () => number, isChainActive: () => boolean) {
    this.#now = now
    this.#isChainActive = isChainActive
    this.#allowance = new TokenBucket({ perSecond: activeMsPerSecond, capacity: burstMs }, now())
    this.#reserve = new TokenBucket({ perSecond: reserveMsPerSecond, capacity: burstMs }, now())
  }

  /** Whether a read is within its slice. */
  mayRun(read: Sliced): boolean {
    return this.#current === read && this.#now() < this.#endsAtMs
  }

  /** Resolves at the start of the read's next slice. */
  next(read: Sliced): Promise<void> {
    return new Promise((resume) => {
      this.#ready.push({ read, resume })
      this.#schedule()
    })
  }

  charge(read: Sliced, costMs: number): void {
    this.usedMs += costMs
    read.charge(costMs)
    if (!this.#isChainActive()) return
    // A slice in which the process was suspended must not stop all reads for twice as long.
    const chargedMs = Math.min(costMs, chargeMaxMs)
    this.#allowance.charge(chargedMs, this.#now())
    if (read.isUrgent && this.#reserve.balance(this.#now()) > 0) this.#reserve.charge(chargedMs, this.#now())
  }

  /** Index of the read that may run next; -1 if there is none. */
  #nextIndex(nowMs: number): number {
    const isResting = this.#allowance.balance(nowMs) < 0
    if (isResting && this.#reserve.balance(nowMs) <= 0) return -1
    return this.#ready.findIndex(({ read }) => !isResting || read.isUrgent)
  }

  #schedule(): void {
    if (this.#isScheduled || this.#ready.length === 0) return
    const nowMs = this.#now()
    this.#isScheduled = this.#nextIndex(nowMs) >= 0
    if (this.#isScheduled) {
      void afterNewConnections(sliceMaxMs).then(() => this.#begin(nowMs))
      return
    }
    const restMs = (-this.#allowance.balance(nowMs) * 1000) / activeMsPerSecond
    this.#rest ??= setTimeout(() => {
      this.#rest = undefined
      this.#schedule()
    }, restMs)
  }

  #begin(scheduledAtMs: number): void {
    const nowMs = this.#now()
    const lengthMs = Math.min(sliceMaxMs, Math.max(sliceMinMs, (nowMs - scheduledAtMs) * sliceShare))
    this.#endsAtMs = nowMs + lengthMs
    this.#resumeNext()
  }

  /** A read runs until it pauses, waits for I/O or ends. The next one gets the rest of the slice. */
  #resumeNext(): void {
    const startMs = this.#now()
    const index = startMs < this.#endsAtMs ? this.#nextIndex(startMs) : -1
    const [next] = index < 0 ? [] : this.#ready.splice(index, 1)
    this.#current = next?.read
    if (next === undefined) {
      this.#isScheduled = false
      this.#schedule()
      return
    }
    next.resume()
    // A tick that a microtask requests runs once there are no more microtasks, which is when the read has stopped.
    queueMicrotask(() =>
      process.nextTick(() => {
        this.charge(next.read, this.#now() - startMs)
        this.#resumeNext()
      }),
    )
  }
}
