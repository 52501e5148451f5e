// K4: batches that a validator lists and this node lacks are fetched from it. This file decides which lists count;
// batch-fetcher.ts fetches. A liar can sign endless lists of batches that do not exist. So only the heights that gossip
// accepts count, and only the first list of each validator and height, and invented batches never crowd out those of
// honest lists.
import { heightsAhead } from '../../codec/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Height, PoolCommitment, ValidatorIndex } from '../../types/index.ts'
import type { BatchesInHand } from '../blocks/batches-in-hand.ts'
import type { BatchFetcher } from './batch-fetcher.ts'

export interface MissingBatchesOptions {
  readonly store: Pick<ChainStore, 'batchHeights'>
  readonly fetcher: Pick<BatchFetcher, 'want'>
  readonly head: { readonly state: { readonly height: Height } }
  readonly batches: Pick<BatchesInHand, 'get'>
  readonly onFatal: (error: unknown) => void
}

export class MissingBatches {
  readonly #options: MissingBatchesOptions
  /** The first list of each validator, by height. */
  readonly #first = new Map<Height, Map<ValidatorIndex, PoolCommitment>>()

  constructor(options: MissingBatchesOptions) {
    this.#options = options
  }

  /** Call with every verified commitment. It may arrive again from any peer. */
  onCommitment(commitment: PoolCommitment): void {
    const { store, fetcher, batches, onFatal } = this.#options
    const { height, entries, validator } = commitment
    if (!this.#isLookedAt(commitment)) return
    const unknown = entries.map(({ batchId }) => batchId).filter((id) => batches.get(id) === undefined)
    if (unknown.length === 0) return
    store.batchHeights(unknown).then((heights) => {
      for (const [at, id] of unknown.entries()) {
        if (heights[at] !== undefined || batches.get(id) !== undefined) continue
        fetcher.want(id, { height, holders: [validator], isUrgent: false })
      }
    }, onFatal)
  }

  /** Call when blocks up to this height are final. */
  settle(finalHeight: Height): void {
    for (const height of this.#first.keys()) if (height <= finalHeight) this.#first.delete(height)
  }

  #isLookedAt(commitment: PoolCommitment): boolean {
    const { height, validator, bytes } = commitment
    const final = this.#options.head.state.height
    if (height <= final || height > final + heightsAhead) return false
    const lists = this.#first.get(height) ?? new Map<ValidatorIndex, PoolCommitment>()
    this.#first.set(height, lists)
    const first = lists.get(validator)
    if (first === undefined) lists.set(validator, commitment)
    return first === undefined || Buffer.compare(first.bytes, bytes) === 0
  }
}
