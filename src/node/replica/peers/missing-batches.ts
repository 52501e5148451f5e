// K4: decides which pool commitments trigger a fetch of missing batches; batch-fetcher.ts does the fetching. A
// Byzantine validator can sign any number of commitments to nonexistent batches. So only heights that gossip accepts
// count, and only each validator's first commitment per height, which keeps fake batches from crowding out honest
// ones.
import { heightsAhead } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import { exceedsByzantine, powerOf } from '../../../core/quorum/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { BatchId, Height, PeerId, PoolCommitment, ValidatorIndex } from '../../../core/types/index.ts'
import { Rotation } from '../../../util/in-turn.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { ConnectedPeer, Transport } from '../ports.ts'
import type { BatchFetcher } from './batch-fetcher.ts'

export interface MissingBatchesOptions {
  readonly store: Pick<ChainStore, 'batchHeights'>
  readonly fetcher: Pick<BatchFetcher, 'want'>
  readonly head: { readonly state: { readonly height: Height } }
  readonly core: Pick<CoreState, 'context' | 'commitments'>
  readonly batches: Pick<HeldBatches, 'get' | 'need'>
  readonly transport: Pick<Transport, 'peers'>
  readonly onFatal: (error: unknown) => void
}

/** Of the batches that may not exist, so many per commitment are requested from peers that did not list them. If they
 *  do exist, they arrive and make room for the next ones. */
const unconfirmedMax = 64
/** The number of those peers at a time. They take turns. */
const relaysMax = 8

export class MissingBatches {
  readonly #options: MissingBatchesOptions
  /** Each validator's first commitment, by height. */
  readonly #first = new Map<Height, Map<ValidatorIndex, PoolCommitment>>()
  /** The batches of the stalled height that may not exist, and whether each has arrived. None is fetched twice, or a
   *  list of more batches than this node keeps would have it evict and fetch them without end. */
  readonly #unconfirmed = new Map<BatchId, 'requested' | 'arrived'>()
  readonly #relays = new Rotation<ConnectedPeer>()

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

  /** LV3: call periodically while the height is stalled. A validator behind this node can get a
   *  listed batch from nowhere else, so every node then fetches what the height's commitments list, follower or not. */
  onStalled(): void {
    const { store, core, head, batches, transport, onFatal } = this.#options
    const { height } = core.context
    const listers = new Map<BatchId, ValidatorIndex[]>()
    const commitments = [...core.commitments.values()]
    for (const { validator, entries } of commitments) {
      for (const { batchId } of entries)
        if (batches.get(batchId) === undefined)
          listers.set(batchId, [...(listers.get(batchId) ?? []), validator])
    }
    if (listers.size === 0) return
    const unknown = [...listers.keys()]
    store.batchHeights(unknown).then((heights) => {
      if (head.state.height + 1 !== height) return
      for (const [at, id] of unknown.entries())
        if (heights[at] !== undefined || batches.get(id) !== undefined) listers.delete(id)
      const peers = this.#relays.next(transport.peers(), relaysMax).map(({ peerId }) => peerId)
      for (const commitment of commitments) this.#fetchListed(commitment, listers, peers)
    }, onFatal)
  }

  /** A batch that an honest validator lists exists and may be in the block. It is requested from any peer until it
   *  arrives, and held whatever the pool's quotas: an honest commitment lists one block's worth. Any other batch is
   *  requested once from each of `peers`, oldest first because the pool admits predecessors first (O2). */
  #fetchListed(
    { height, entries }: PoolCommitment,
    missing: ReadonlyMap<BatchId, readonly ValidatorIndex[]>,
    peers: readonly PeerId[],
  ): void {
    const { core, fetcher, batches } = this.#options
    const { powers, thresholds } = core.context.voters
    let unconfirmedCount = 0
    for (const { batchId } of entries.toSorted((a, b) => a.receivedAt - b.receivedAt)) {
      const holders = missing.get(batchId)
      if (holders === undefined) continue
      if (exceedsByzantine(thresholds, powerOf(powers, holders))) {
        batches.need(batchId)
        fetcher.want(batchId, { height, holders, isUrgent: true })
      } else if (this.#unconfirmed.get(batchId) !== 'arrived' && unconfirmedCount++ < unconfirmedMax) {
        this.#unconfirmed.set(batchId, 'requested')
        fetcher.want(batchId, { height, holders, isUrgent: false, relays: peers })
      }
    }
  }

  /** Call with every verified batch. */
  arrived(id: BatchId): void {
    if (this.#unconfirmed.has(id)) this.#unconfirmed.set(id, 'arrived')
  }

  /** Call when blocks up to this height are final. */
  onFinal(finalHeight: Height): void {
    this.#unconfirmed.clear()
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
