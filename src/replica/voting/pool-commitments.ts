// Makes this validator's pool commitments (protocol K1, K2): one a height, and none for a height that is over. Listed
// batches are kept and saved with the signature. The driver calls it when the core wants a commitment;
// sequencing/listing.ts chooses the batches.
//
// Two limits were tried and gained nothing. At least 40 ms between two commitments saves a quarter of the processor
// time at 1,000 messages a second, but each message waits 6 to 9 ms longer. Listing fewer bytes on long chains avoids
// failed views, but its smaller blocks cost as much as those views.
import { isListable } from '../../codec/index.ts'
import type { CoreState } from '../../consensus/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { assert } from '../../util/assert.ts'
import { certainBatches, listBatches } from '../../sequencing/index.ts'
import type { BatchId, BlockId, Height, PoolCommitment } from '../../types/index.ts'
import type { BatchesInHand } from '../blocks/batches-in-hand.ts'
import type { BlockWork } from '../blocks/block-work.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import type { LostCommitments } from './lost-commitments.ts'
import type { PendingWrites } from './pending-writes.ts'

export interface PoolCommitmentsOptions {
  readonly mempool: Mempool
  readonly head: ChainHead
  readonly core: Pick<CoreState, 'blocks' | 'commitments' | 'context'>
  readonly batches: Pick<BatchesInHand, 'get' | 'list'>
  readonly pendingWrites: PendingWrites
  readonly clock: Clock
  readonly sets: Pick<ValidatorSets, 'at' | 'newest'>
  /** `believable`: height that is surely final, by the claims of validators. No batches are listed for heights up to
   *  it. */
  readonly heights: { readonly believable: Height }
  readonly work: Pick<BlockWork, 'executed'>
  readonly lost: Pick<LostCommitments, 'has'> | undefined
}

export class PoolCommitments {
  readonly #options: PoolCommitmentsOptions
  /** Height of the last commitment. */
  #lastHeight: Height = 0

  constructor(options: PoolCommitmentsOptions) {
    this.#options = options
  }

  /** Call when a height begins again: its last commitment may not have been signed. */
  beginAgain(): void {
    this.#lastHeight = 0
  }

  /** Content of the next commitment; undefined if none is due.
   *  @param assuming lists the pool as it would be with that block in the chain, and nothing if it would be empty. */
  make(wanted: {
    readonly height: Height
    readonly assuming?: BlockId
    readonly evenIfEmpty: boolean
  }): Pick<PoolCommitment, 'height' | 'time' | 'entries'> | undefined {
    const { height, assuming, evenIfEmpty } = wanted
    const { mempool, batches, head, core, pendingWrites, clock, sets, heights } = this.#options
    // K1: one a height. The core asks again if the pool emptied and filled before it heard of the last commitment.
    if (height <= this.#lastHeight || this.#options.lost?.has(height) === true) return undefined
    // A node that fetches the chain would otherwise write and sign one for each block, without use.
    if (height <= heights.believable) return undefined
    const rules = sets.at(height)
    assert(rules !== undefined, 'commits to a height whose validators are not known')
    // Whatever waits now may be in the block before. The core wants such a commitment only to be counted as present.
    const isEarly = assuming === undefined && height > head.state.height + 1
    const leaving = this.#leavingWith(assuming)
    if (leaving === undefined) return undefined
    // Just before limits rise or eras begin, the pool may have batches that only the next heights can take.
    const pool = [...(isEarly ? [] : mempool.inOrder())].filter(
      ({ batch, isWithheld }) => !isWithheld && (rules === sets.newest || isListable(rules.set, batch)),
    )
    const previous = (assuming && core.blocks.get(assuming)?.block) ?? head.state.lastBlock
    const listing = listBatches({
      pool,
      previous: previous.commitments,
      height,
      rules,
      leaving,
      certain: () => this.#certainAt(height - 1),
      now: clock.nowMs(),
    })
    if (listing === undefined || (listing.entries.length === 0 && !evenIfEmpty)) return undefined
    for (const { batch, receivedAt } of listing.batches) {
      pendingWrites.addBatch(batch, receivedAt)
      batches.list(height, [batch])
    }
    this.#lastHeight = height
    return { height, time: listing.time, entries: listing.entries }
  }

  #certainAt(height: Height): ReadonlySet<BatchId> {
    const { core, head, sets, batches } = this.#options
    const rules = sets.at(height)
    if (rules === undefined || core.context.height !== height) return new Set()
    const final = new Set(head.state.lastBlock.batchIds)
    const sizeOf = (id: BatchId) => (final.has(id) ? 0 : batches.get(id)?.bytes.length)
    return certainBatches({ commitments: core.commitments.values(), rules, sizeOf })
  }

  /** Undefined if the block's content is not known. */
  #leavingWith(assuming: BlockId | undefined): ReadonlySet<BatchId> | undefined {
    if (assuming === undefined) return new Set()
    const executed = this.#options.work.executed(assuming)
    if (executed === undefined) return undefined
    const { batchIds, messages } = executed.content
    const nextHeight = executed.header.height + 1
    const leaving = this.#options.mempool.leavingWith({
      batchIds,
      messageIds: messages.map(({ id }) => id),
      nextHeight,
    })
    return new Set([...leaving, ...batchIds])
  }
}
