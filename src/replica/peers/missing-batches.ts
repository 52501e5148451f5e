// K4: decides which pool commitments trigger a fetch of missing batches; batch-fetcher.ts does the fetching. A
// Byzantine validator can sign any number of commitments to nonexistent batches. So only heights that gossip accepts
// count, and only each validator's first commitment per height, which keeps fake batches from crowding out honest
// ones.
import { heightsAhead } from '../../codec/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Height, PoolCommitment, ValidatorIndex } from '../../types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { BatchFetcher } from './batch-fetcher.ts'

export interface MissingBatchesOptions {
  readonly store: Pick<ChainStore, 'batchHeights'>
  readonly fetcher: Pick<BatchFetcher, 'want'>
  readonly head: { readonly state: { readonly height: Height } }
  readonly batches: Pick<HeldBatches, 'get'>
  readonly onFatal: (error: unknown) => void
}

export class MissingBatches {
  readonly #options: MissingBatchesOptions
  /** Each validator's first commitment, by height. */
  readonly #first = new Map<Height, Map<ValidatorIndex, PoolCommitment>>()

  constructor(options: MissingBatchesOptions) {
    this.#options = options
  }

  /** Call with every verified commitment. It may arrive again from any peer. */
  onCommitment(commitment: PoolCommitment): void {
    const { store, fetcher, batches, onFatal } = this.#options
    const { height, entries, validator } = commitment
    if (!this.#isRelevant(commitment)) return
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
  onFinal(finalHeight: Height): void {
    for (const height of this.#first.keys()) if (height <= finalHeight) this.#first.delete(height)
  }

  #isRelevant(commitment: PoolCommitment): boolean {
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
