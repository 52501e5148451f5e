// A pool commitment is a validator's signed list of pending batches. It is unbacked if those batches were lost with a
// database. When no validator may fail (f = 0), a block needs every commitment and every listed batch, so one unbacked
// commitment would halt the chain. Each validator therefore drops it (protocol D12), and the validator that made it
// signs a replacement after one minute (D11, lost-commitments.ts).
import type { CoreState } from '../../../core/consensus/index.ts'
import type { BatchId, Height, PoolCommitment, Statement } from '../../../core/types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Clock, Inputs, Log } from '../ports.ts'
import type { LostCommitments } from './lost-commitments.ts'

interface UnbackedCommitmentsOptions {
  readonly core: Pick<CoreState, 'context' | 'commitments' | 'synchrony'>
  readonly batches: Pick<HeldBatches, 'get' | 'isNeeded'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly inputs: Inputs
  readonly lost: Pick<LostCommitments, 'isLost'> | undefined
  readonly log: Log
}

/** How long to wait for missing batches. Well below the one minute of D11, so that the others accept the replacement
 *  when it arrives. */
const timeoutMs = 15_000
/** Minimum time between a commitment and its replacement: the one minute of D11, minus an allowance for clock skew
 *  between a validator's nodes. */
const replacedAfterMs = 50_000

export class UnbackedCommitments {
  readonly #options: UnbackedCommitmentsOptions
  /** The last height at which the wait for batches timed out. */
  #height: Height = 0

  constructor(options: UnbackedCommitmentsOptions) {
    this.#options = options
  }

  /** Call when this validator, as leader, could not build a block. */
  onUnbuildable(height: Height): void {
    const { clock } = this.#options
    if (this.#needsAll) clock.schedule(timeoutMs, () => this.#forget(height))
  }

  /** Whether the consensus core must ignore this commitment. The commitment counts again as soon as its batches
   *  arrive. */
  has({ height, entries }: PoolCommitment): boolean {
    return height === this.#height && entries.some(({ batchId }) => this.#isMissing(batchId))
  }

  /** Whether two statements are a commitment and its replacement (D11). Followers and nodes that were offline may still
   *  hold the first commitment and so see both, but the pair is not reported as double-signing. The times tell the
   *  cases apart: two processes with one key sign at about the same time. */
  isReplacement([first, second]: readonly [Statement, Statement]): boolean {
    if (first.kind !== 'pool-commitment' || second.kind !== 'pool-commitment') return false
    return this.#needsAll && Math.abs(first.commitment.time - second.commitment.time) >= replacedAfterMs
  }

  get #needsAll(): boolean {
    const { context, synchrony } = this.#options.core
    return context.voters.thresholds.faultyMax === 0 && synchrony === undefined
  }

  #isMissing(id: BatchId): boolean {
    const { batches } = this.#options
    return batches.isNeeded(id) && batches.get(id) === undefined
  }

  #forget(height: Height): void {
    const { core, inputs, lost, log } = this.#options
    if (core.context.height !== height) return
    this.#height = height
    for (const [validator, commitment] of core.commitments) {
      if (!this.has(commitment)) continue
      log.warn(
        { height, validator },
        'batches listed by a validator are unavailable; waiting for another pool commitment',
      )
      inputs.add({ kind: 'commitment-unbacked', height, validator })
      if (validator === core.context.voters.self) lost?.isLost(commitment)
    }
  }
}
