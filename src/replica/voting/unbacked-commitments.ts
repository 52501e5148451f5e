// If no validator may fail, a block needs every commitment and every batch that one lists. So one commitment whose batches
// went with a database would stop the chain. Each validator forgets such a commitment (protocol D12), and its signer then
// replaces it (D11, lost-commitments.ts).
import type { CoreState } from '../../consensus/index.ts'
import type { BatchId, Height, PoolCommitment, Statement } from '../../types/index.ts'
import type { BatchesInHand } from '../blocks/batches-in-hand.ts'
import type { Clock, Inputs, Log } from '../ports.ts'
import type { LostCommitments } from './lost-commitments.ts'

interface UnbackedCommitmentsOptions {
  readonly core: Pick<CoreState, 'context' | 'commitments' | 'synchrony'>
  readonly batches: Pick<BatchesInHand, 'get' | 'isNeeded'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly inputs: Inputs
  readonly lost: Pick<LostCommitments, 'isLost'> | undefined
  readonly log: Log
}

/** Well below the minute of D11, so that the others take the second commitment when it comes. */
const patienceMs = 15_000
/** The minute of D11, less what the clocks of a validator's nodes may differ by. */
const replacedAfterMs = 50_000

export class UnbackedCommitments {
  readonly #options: UnbackedCommitmentsOptions
  /** The last height at which batches stayed away for too long. */
  #height: Height = 0

  constructor(options: UnbackedCommitmentsOptions) {
    this.#options = options
  }

  /** Call when this validator, as the leader, could not make a block. */
  onUnbuildable(height: Height): void {
    const { clock } = this.#options
    if (this.#needsAll) clock.schedule(patienceMs, () => this.#forget(height))
  }

  /** Whether the core has to do without this commitment. It counts again as soon as its batches are there. */
  has({ height, entries }: PoolCommitment): boolean {
    return height === this.#height && entries.some(({ batchId }) => this.#isMissing(batchId))
  }

  /** Whether two statements are a commitment and the one that took its place (D11). Nobody reports these: followers and
   *  nodes that were away have not forgotten the first one. Two processes with one key sign at about the same time. */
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
