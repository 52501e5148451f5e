// Decides whether a leader signs its pool commitment last (protocol K3). The other validators' commitments take a
// one-way delay to reach it, and its own takes none. If it signs when they arrive instead of with its finalize vote, it
// also lists the batches that came with them. Where two validators suffice to include a batch, as among four, that batch
// is final one block sooner. The price is that the leader signs twice in a row before it proposes.
import { type CoreState, leaderOrder } from '../../../core/consensus/index.ts'
import { exceedsFaulty } from '../../../core/quorum/index.ts'
import type { Hash, Height } from '../../../core/types/index.ts'
import type { Clock } from '../ports.ts'

export interface CommitmentTimingOptions {
  readonly core: Pick<CoreState, 'context'>
  readonly clock: Pick<Clock, 'elapsedMs'>
  /** The network's round trip to the other validators; 0 if it is unknown. */
  readonly roundTripMs: () => number
  /** How long a leader waits for its own commitment before it proposes without it. */
  readonly patienceMs: number
}

/** A message gains three quarters of a one-way delay on average, and loses one and a half signatures: one on its own
 *  path, and half of one by the longer block interval. So the two are equal at this many signatures per round trip. */
const signaturesPerRoundTrip = 4
/** Nearer validators would gain a few milliseconds, which is not worth a second batch per block from each. */
const roundTripMinMs = 50
/** Weight of the latest sample in the moving average. */
const gain = 1 / 8

export class CommitmentTiming {
  readonly #options: CommitmentTimingOptions
  /** Mean time to persist and sign; undefined before the first signature. */
  #signingMs: number | undefined
  /** Kept for a height, because the round trip takes a pass over all peers. */
  #verdict: { readonly height: Height; readonly isWorthwhile: boolean } | undefined

  constructor(options: CommitmentTimingOptions) {
    this.#options = options
  }

  /** Whether leaders gain by signing last: the other validators are far away, and few are needed to include a batch. */
  get isWorthwhile(): boolean {
    const { height } = this.#options.core.context
    if (this.#verdict?.height !== height) this.#verdict = { height, isWorthwhile: this.#judge() }
    return this.#verdict.isWorthwhile
  }

  #judge(): boolean {
    const { core, patienceMs, roundTripMs } = this.#options
    const { powers, thresholds } = core.context.nextVoters
    const [first = 0, second = 0] = powers.toSorted((a, b) => b - a)
    if (this.#signingMs === undefined || this.#signingMs >= patienceMs) return false
    if (!exceedsFaulty(thresholds, first + second)) return false
    return roundTripMs() > Math.max(roundTripMinMs, signaturesPerRoundTrip * this.#signingMs)
  }

  /** Call before the writes that a signature needs, and call the result when the signature is on disk. */
  startSigning(): () => void {
    const { clock } = this.#options
    const sinceMs = clock.elapsedMs()
    return () => {
      const tookMs = clock.elapsedMs() - sinceMs
      const meanMs = this.#signingMs ?? tookMs
      this.#signingMs = meanMs + gain * (tookMs - meanMs)
    }
  }

  /** Whether this validator should leave its next commitment until the block with this beacon is final. That block may
   *  change who is demoted, so the leader is a guess. A wrong one costs a grace period or a one-way delay. */
  isLast(beacon: Hash): boolean {
    const { nextVoters, demoted } = this.#options.core.context
    return (
      this.isWorthwhile && leaderOrder({ beacon, powers: nextVoters.powers, demoted })[0] === nextVoters.self
    )
  }
}
