// Builds this validator's pool commitments, its signed lists of pending batches (protocol K1, K2): one per height, and
// none for a height that has ended. The listed batches are retained and persisted before signing. `make` is called when
// the consensus core requests a commitment; core/sequencing/listing.ts selects the batches.
//
// Commitments do not list fewer bytes as the chain grows. That would avoid views that time out, but the smaller blocks
// would cost as much as those views do.
import { isListable } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { assert } from '../../../util/assert.ts'
import { certainBatches, listBatches, weightOf } from '../../../core/sequencing/index.ts'
import type {
  Batch,
  BatchId,
  BlockId,
  Height,
  PoolCommitment,
  ProtocolLimits,
} from '../../../core/types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { BlockWork } from '../blocks/block-work.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import type { BlockRest } from '../pool/block-rest.ts'
import type { CommitmentTiming } from './commitment-timing.ts'
import type { LostCommitments } from './lost-commitments.ts'

export interface PoolCommitmentsOptions {
  readonly mempool: Mempool
  readonly head: ChainHead
  readonly core: Pick<CoreState, 'blocks' | 'commitments' | 'context'>
  readonly batches: Pick<HeldBatches, 'get' | 'keep'>
  readonly clock: Clock
  readonly sets: Pick<ValidatorSets, 'at' | 'newest'>
  /** Provides the highest height known to be final from validators' claims. No commitment is made for that height or
   *  below. */
  readonly heights: { readonly knownFinal: Height }
  readonly work: Pick<BlockWork, 'executed'>
  readonly lost: Pick<LostCommitments, 'has'> | undefined
  readonly rest?: Pick<BlockRest, 'isResting'> | undefined
  /** Undefined in the synchronous model, whose timing is fixed. */
  readonly timing?: Pick<CommitmentTiming, 'isLast'> | undefined
}

export class PoolCommitments {
  readonly #options: PoolCommitmentsOptions
  /** Height of the last commitment. */
  #lastHeight: Height = 0

  constructor(options: PoolCommitmentsOptions) {
    this.#options = options
  }

  /** Call when a height restarts, because the last commitment made may not have been signed. */
  beginAgain(): void {
    this.#lastHeight = 0
  }

  /** Returns the content of the next commitment; undefined if none is due.
   *  @param wanted.assuming a block that is not final yet. The commitment lists the pool as it would be with that block
   *  appended, and none is made if that pool would be empty. */
  make(wanted: {
    readonly height: Height
    readonly assuming?: BlockId
    readonly evenIfEmpty: boolean
  }): Pick<PoolCommitment, 'height' | 'time' | 'entries'> | undefined {
    const { height, assuming, evenIfEmpty } = wanted
    const { mempool, batches, head, core, clock, sets, heights } = this.#options
    // K1: one per height. The core asks again if the pool drains and refills before the previous commitment has reached
    // the core.
    if (height <= this.#lastHeight || this.#options.lost?.has(height) === true) return undefined
    // A syncing node would otherwise write and sign a useless commitment for every block.
    if (height <= heights.knownFinal) return undefined
    if (assuming !== undefined && this.#options.rest?.isResting === true) return undefined
    const rules = sets.at(height)
    assert(rules !== undefined, 'commits to a height whose validators are not known')
    // A validator that is missing from recent blocks signs a commitment one height early, only to show that it is
    // online (K3). That commitment lists nothing, because any batch that is pending now may end up in the current
    // height's block.
    const isEarly = assuming === undefined && height > head.state.height + 1
    const leaving = this.#leavingWith(assuming)
    if (leaving === undefined) return undefined
    // Just before the chain raises its limits or enables eras, the pool may hold batches that are not valid
    // until that change.
    const pool = [...(isEarly ? [] : mempool.inOrder())].filter(
      ({ batch, isWithheld }) => !isWithheld && (rules === sets.newest || isListable(rules.set, batch)),
    )
    if (assuming !== undefined && this.#waitsForFinal(assuming, pool, rules.limits)) return undefined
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
    for (const { batch } of listing.batches) batches.keep(batch, height)
    this.#lastHeight = height
    return { height, time: listing.time, entries: listing.entries }
  }

  /** K3: a distant leader signs last, unless it has enough batches for a block already. */
  #waitsForFinal(assuming: BlockId, pool: readonly { batch: Batch }[], limits: ProtocolLimits): boolean {
    const { work, timing } = this.#options
    const beacon = work.executed(assuming)?.beacon
    if (beacon === undefined || timing?.isLast(beacon) !== true) return false
    return pool.reduce((sum, { batch }) => sum + weightOf(batch, limits), 0) < limits.maxBlockBytes
  }

  #certainAt(height: Height): ReadonlySet<BatchId> {
    const { core, head, sets, batches } = this.#options
    const rules = sets.at(height)
    if (rules === undefined || core.context.height !== height) return new Set()
    const final = new Set(head.state.lastBlock.batchIds)
    const sizeOf = (id: BatchId) => (final.has(id) ? 0 : batches.get(id)?.bytes.length)
    return certainBatches({ commitments: core.commitments.values(), rules, sizeOf })
  }

  /** The batches that would leave the pool if the block were appended; undefined if the block's content is not
   *  known. */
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
