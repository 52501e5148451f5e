// Lifecycle of this node's own batches, from signing until they leave the pool. For FIFO order, a batch ends with a
// trailer: a message that names the batch's predecessors, which are this node's newest pending batches in the same
// namespaces (protocol O1). Once the predecessors have left the pool, this node publishes a release, which tells other
// nodes to stop waiting for them (O4). All state derives from the pool, so a restart loses nothing.
import { decodeBatch, encodeBatchBody, predecessorsOf, releaseOf, trailerOf } from '../../codec/index.ts'
import { sha256, sha256Hex } from '../../crypto/native/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import type { Batch, BatchId, Height, Message, ProtocolLimits } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock, Keys, Transport } from '../ports.ts'
import type { Lease } from './lease.ts'
import { fitsBatch, itemsOf, type Pending } from './prepared.ts'
import { WaitingShares } from './waiting-shares.ts'

export interface OwnBatchesOptions {
  readonly keys: Pick<Keys, 'nodeKey' | 'signBatch'>
  readonly mempool: Mempool
  readonly lease: Pick<Lease, 'apply'>
  readonly head: Pick<ChainHead, 'state'>
  readonly clock: Clock
  readonly transport: Pick<Transport, 'publish'>
  /** Whether a quorum has committed to the next block. */
  readonly isBlockComing: () => boolean
}

const releaseEveryMs = 500
/** The commitments for the next block may be older than a batch, so only the block after it must include the batch. */
const usualWaitBlocks = 2
/** How long a coming block may hold releases back. A node that cannot fetch the block would otherwise never send one. */
const longestWaitTicks = 20

export class OwnBatches {
  readonly shares = new WaitingShares()
  readonly #options: OwnBatchesOptions
  readonly #withheld = new Set<BatchId>()
  /** Batches that had no pending predecessor at the last timer tick, with the final height at which each was first
   *  seen so, or last released. */
  #waitingSince: ReadonlyMap<BatchId, Height> = new Map()
  #ticksSinceFinal = 0
  #nonce: number
  #cancelTimer: (() => void) | undefined
  #isStopped = false

  constructor(options: OwnBatchesOptions) {
    this.#options = options
    this.#nonce = options.clock.nowMs()
  }

  /** Call after the saved pool has been restored. */
  start(): void {
    for (const { batch, isPinned, isWithheld } of this.#options.mempool.inOrder()) {
      if (isPinned) this.shares.add(batch, itemsOf(batch))
      if (isWithheld) this.#withheld.add(batch.id)
    }
    this.#startTimer()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelTimer?.()
  }

  /** Signs a batch that follows this node's pending batches in the same namespaces. Add the batch to the pool before
   *  making the next one. If a trailer does not fit, the pool withholds the batch until its predecessors are gone. */
  make(items: readonly Pending[]): Batch {
    const messages = this.#options.lease.apply(items.map(({ message }) => message))
    const after = this.#options.mempool.tailsOf(messages)
    if (after.length > 0 && fitsBatch(items, this.#limits, after.length)) messages.push(trailerOf(after))
    return this.#sign(messages)
  }

  /** Gossips a pooled batch, immediately or once it is no longer withheld.
   *  @param withinMs how long the batch may wait to share a packet with the next outgoing message. */
  publish(batch: Batch, withinMs = 0): void {
    const { mempool, transport } = this.#options
    if (mempool.isWithheld(batch.id)) this.#withheld.add(batch.id)
    else transport.publish({ kind: 'batch', batch }, withinMs)
    this.#startTimer()
  }

  /** Call when a block is final and its batches have left the pool. */
  onFinal(): void {
    const { mempool } = this.#options
    this.#ticksSinceFinal = 0
    this.shares.settle((id) => mempool.isPinned(id))
    for (const id of this.#withheld) {
      if (mempool.isWithheld(id)) continue
      this.#withheld.delete(id)
      const batch = mempool.get(id)
      if (batch !== undefined) this.publish(batch)
    }
  }

  get #limits(): ProtocolLimits {
    return this.#options.head.state.set.limits
  }

  /** Own batches with a trailer and no pending predecessor. */
  #heads(): Batch[] {
    return [...this.#options.mempool.inOrder()]
      .filter(
        ({ batch, isPinned, after }) => isPinned && after.length === 0 && predecessorsOf(batch).length > 0,
      )
      .map(({ batch }) => batch)
  }

  #startTimer(): void {
    const { clock, mempool } = this.#options
    if (this.#cancelTimer !== undefined || this.#isStopped || mempool.pinnedBytes === 0) return
    this.#cancelTimer = clock.schedule(releaseEveryMs, () => {
      this.#cancelTimer = undefined
      this.#release(this.#takeOverdue())
      this.#startTimer()
    })
  }

  /** The batches that have had no pending predecessor for two consecutive ticks. While blocks are coming, a batch is
   *  overdue only once they have passed it over. Otherwise slow blocks would make every node send releases to all
   *  others, which would slow the blocks further. */
  #takeOverdue(): Batch[] {
    const { head, isBlockComing } = this.#options
    const { height } = head.state
    this.#ticksSinceFinal += 1
    const isBlockLate = this.#ticksSinceFinal % longestWaitTicks === 0
    const waitBlocks = isBlockComing() && !isBlockLate ? usualWaitBlocks : 0
    const before = this.#waitingSince
    const isOverdue = ({ id }: Batch) => height - (before.get(id) ?? Infinity) >= waitBlocks
    const heads = this.#heads()
    this.#waitingSince = new Map(
      heads.map((batch) => [batch.id, isOverdue(batch) ? height : (before.get(batch.id) ?? height)]),
    )
    return heads.filter(isOverdue)
  }

  /** O4: tells other nodes to stop waiting for these batches' predecessors. Without a release, those nodes might never
   *  learn what became of a predecessor that no block included. */
  #release(batches: readonly Batch[]): void {
    if (batches.length === 0) return
    this.#nonce += 1
    const ids = batches.map(({ id }) => id)
    const release = releaseOf(ids, { nonce: this.#nonce, maxMessageBytes: this.#limits.maxMessageBytes })
    this.#options.transport.publish({ kind: 'batch', batch: this.#sign([release]) })
  }

  #sign(messages: readonly Message[]): Batch {
    const { keys } = this.#options
    const limits = this.#limits
    const bytes = encodeBatchBody(keys.nodeKey, messages, limits)
    const decoded = decodeBatch({ bytes, signature: keys.signBatch(bytes) }, { limits, sha256, sha256Hex })
    if (!decoded.ok) throw new Error(`its own batch does not decode: ${decoded.reason}`)
    return decoded.value
  }
}
