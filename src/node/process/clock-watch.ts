// Detects clock skew by comparing the local clock with the timestamps of arriving pool commitments (signed mempool
// listings, one per validator and height) and with the latest block time. Because of network delay, one commitment only
// gives an upper bound on how far the local clock is ahead; the minimum over several heights is a good estimate. On an
// overloaded node or link, all recent samples are late. So the local clock is reported as ahead only if the older
// commitments and heartbeats agree. A validator may have set its clock back, so the local one is reported as behind only
// if that validator's latest timestamp agrees.
import type { WarningView } from '../api/index.ts'
import type { Height, PoolCommitment, TimeMs, ValidatorIndex } from '../../core/types/index.ts'

/** NTP-synchronized clocks differ by milliseconds, unsynchronized ones by seconds. */
const clockMaxMs = 10_000
/** Samples needed to estimate a validator's clock: a single commitment may have been badly delayed. */
const samplesMin = 3
const samplesMax = 8
/** Maximum drift rate between two clocks, twice what NTP corrects. As a sample ages, its upper bound on the offset
 *  grows at this rate. */
const driftMax = 0.001

interface Sample {
  readonly height: Height
  /** Monotonic arrival time minus the commitment's timestamp. Unaffected by later adjustments of the local clock. */
  readonly offsetMs: number
}

interface Clocks {
  /** Wall-clock time. */
  readonly nowMs: () => TimeMs
  /** Monotonic time that includes system suspend, from an arbitrary origin. */
  readonly monotonicMs: () => number
}

export class ClockWatch {
  readonly #clocks: Clocks
  readonly #samples = new Map<ValidatorIndex, Sample[]>()
  /** Per validator, the minimum over all samples of `offset - driftMax * arrival time`. Adding `driftMax * now` gives
   *  an upper bound on the current offset. */
  readonly #best = new Map<ValidatorIndex, number>()
  /** Per validator, the offset of its latest commitment or heartbeat. */
  readonly #latest = new Map<ValidatorIndex, number>()
  readonly #selfOf: () => ValidatorIndex | undefined

  /** @param selfOf returns this node's validator index, so that its own commitments are ignored. */
  constructor(clocks: Clocks, selfOf: () => ValidatorIndex | undefined = () => undefined) {
    this.#clocks = clocks
    this.#selfOf = selfOf
  }

  /** Call with each verified commitment on its arrival. */
  onCommitment({ validator, height, time }: Pick<PoolCommitment, 'validator' | 'height' | 'time'>): void {
    if (validator === this.#selfOf()) return
    const offsetMs = this.#noteTime(validator, time)
    const samples = this.#samples.get(validator) ?? []
    // A retransmitted commitment would overstate the offset.
    if (samples.some((sample) => sample.height === height)) return
    this.#latest.set(validator, offsetMs)
    this.#samples.set(validator, [...samples, { height, offsetMs }].slice(-samplesMax))
  }

  /** Call with each verified heartbeat on its arrival. While the chain is idle and no commitments arrive, a heartbeat
   *  can still show that the local clock is right. */
  onHeartbeat({ validator, time }: { readonly validator: ValidatorIndex; readonly time: TimeMs }): void {
    this.#latest.set(validator, this.#noteTime(validator, time))
  }

  /** Records a validator's timestamp, and returns its offset (`Sample.offsetMs`). */
  #noteTime(validator: ValidatorIndex, time: TimeMs): number {
    const nowMs = this.#clocks.monotonicMs()
    const best = this.#best.get(validator) ?? Number.POSITIVE_INFINITY
    this.#best.set(validator, Math.min(best, nowMs - time - driftMax * nowMs))
    return nowMs - time
  }

  /** How far the local clock is ahead of the validators' median; negative if behind, undefined without enough
   *  samples. */
  get aheadMs(): number | undefined {
    const monotonicMs = this.#clocks.monotonicMs()
    const own = this.#clocks.nowMs() - monotonicMs
    const ahead = [...this.#samples]
      .filter(([, samples]) => samples.length >= samplesMin)
      .map(([validator, samples]) => {
        const recent = own + Math.min(...samples.map(({ offsetMs }) => offsetMs))
        if (recent < 0) return Math.min(0, Math.max(recent, own + (this.#latest.get(validator) ?? 0)))
        const atMost = own + (this.#best.get(validator) ?? 0) + driftMax * monotonicMs
        // An old sample can lower the estimate only to 0. It cannot show that the local clock is behind, because the
        // sample's validator may have corrected its own clock since.
        return Math.min(recent, Math.max(0, Math.ceil(atMost)))
      })
      .sort((a, b) => a - b)
    const [low, high] = [ahead[(ahead.length - 1) >> 1], ahead[ahead.length >> 1]]
    // Between two medians, the local clock has the deciding vote. Otherwise one wrong clock of three would blame the others.
    return low === undefined || high === undefined ? undefined : Math.min(Math.max(0, low), high)
  }

  /** A warning if the local clock is off; undefined if it is not.
   *  @param blockTime time of the last final block. */
  problem(blockTime: TimeMs): WarningView | undefined {
    const { aheadMs } = this
    const skew = skewWarning(aheadMs ?? 0, "the other validators' clocks; synchronize it with NTP")
    if (skew !== undefined) return skew
    const behindMs = blockTime - this.#clocks.nowMs()
    if (behindMs <= clockMaxMs) return undefined
    const reason = `the local clock is ${durationText(behindMs)} behind the latest block time; synchronize it with NTP, or, if it is correct, notify the validators that their clocks are or were ahead`
    return { code: 'clock-behind', reason }
  }
}

/** A warning if the local clock is too far from another. @param other names that clock, and the remedy. */
export function skewWarning(aheadMs: number, other: string): WarningView | undefined {
  if (Math.abs(aheadMs) <= clockMaxMs) return undefined
  const off = `${durationText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`
  return { code: aheadMs > 0 ? 'clock-ahead' : 'clock-behind', reason: `the local clock is ${off} ${other}` }
}

function durationText(ms: number): string {
  const units = [
    [86_400_000, 'days'],
    [3_600_000, 'hours'],
    [60_000, 'minutes'],
  ] as const
  for (const [unitMs, name] of units) if (ms >= 2 * unitMs) return `${Math.round(ms / unitMs)} ${name}`
  return `${Math.round(ms / 1_000)} seconds`
}
