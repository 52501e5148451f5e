// Lifecycle of this node's own batches, from signing until they leave the pool. For FIFO order, a batch ends with a
// trailer: a message that names the batch's predecessors, which are this node's newest pending batches in the same
// namespaces (protocol O1). Once the predecessors have left the pool, this node publishes a release, which tells other
// nodes to stop waiting for them (O4). All state derives from the pool, so a restart loses nothing.
import {
  decodeBatch,
  decodingLimits,
  encodeBatchBody,
  messageIdOf,
  predecessorsOf,
  releaseOf,
  trailerOf,
} from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import type { AddResult, Mempool } from '../../../core/mempool/index.ts'
import type {
  Batch,
  BatchId,
  Genesis,
  Height,
  Message,
  ProtocolLimits,
  SequencedMessage,
  TimeMs,
} from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock, Keys, Transport } from '../ports.ts'
import { Backlog } from './backlog.ts'
import type { Lease } from './lease.ts'
import { pack } from './packing.ts'
import type { PoolAdmission } from './pool-admission.ts'
import { fitsBatch, itemsOf, type Pending, poolFull, type SubmitRefusal } from './prepared.ts'
import { WaitingShares } from './waiting-shares.ts'

export interface OwnBatchesOptions {
  readonly genesis: Genesis
  readonly keys: Pick<Keys, 'nodeKey' | 'signBatch'>
  readonly mempool: Mempool
  readonly admission: Pick<PoolAdmission, 'addOwn'>
  readonly lease: Pick<Lease, 'apply'>
  readonly head: Pick<ChainHead, 'state'>
  readonly clock: Clock
  readonly transport: Pick<Transport, 'publish'>
  /** Whether a quorum has committed to the next block. */
  readonly isBlockComing: () => boolean
  /** Whether this node has no voting power. Validators then apply their accounts to its batches. */
  readonly isFollower: () => boolean
  /** The configured size of a full batch. */
  readonly maxBytes: number
  /** Maximum expected time until a block includes a new message. Above this limit, new messages are refused with
   *  `pool-full`. */
  readonly backlogMaxMs: number
}

interface Addition {
  /** The receive time of messages that this node has already acknowledged. The pool's quotas then do not apply. */
  readonly acceptedAt?: TimeMs
  /** The batch that had these messages until now. */
  readonly replaces?: BatchId
  /** How long the batch may wait to share a packet with the next outgoing frame. */
  readonly withinMs?: number
}

const releaseEveryMs = 500
/** The commitments for the next block may be older than a batch, so only the block after it must include the batch. */
const usualWaitBlocks = 2
/** How long a coming block may hold releases back. A node that cannot fetch the block would otherwise never send one. */
const longestWaitTicks = 20

export class OwnBatches {
  readonly #options: OwnBatchesOptions
  readonly shares = new WaitingShares()
  readonly #backlog: Backlog
  /** Total bytes of this node's batches that blocks had removed from the pool, as of the last block. */
  #goneBytes = 0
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
    this.#backlog = new Backlog(options.backlogMaxMs)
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

  /** The size at which a batch is full. */
  get fullBytes(): number {
    return Math.min(this.#options.maxBytes, this.#limits.maxBatchBytes)
  }

  /** Expected wait for a new message; undefined if the next block or two will drain the pool. */
  get expectedWaitMs(): number | undefined {
    return this.#backlog.waitMsOf(this.#options.mempool.pinnedBytes)
  }

  /** The used fraction of the tightest limit on clients' messages: their partition of the pool, or the backlog. */
  get clientUsage(): number {
    const { mempool } = this.#options
    const { used, max } = mempool.stats().parts.local
    return Math.max(
      used.bytes / max.bytes,
      used.batches / max.batches,
      mempool.pinnedBytes / this.#backlog.maxBytes,
    )
  }

  /** Why a client's messages must wait for the backlog to shrink; undefined if they need not. Above the limit, namespaces
   *  with few pending messages may still submit, up to twice the limit. A client with almost nothing pending may submit
   *  even beyond that, because a burst that arrives before the limit is measured can exceed it many times over. */
  backlogRefusal(items: readonly Pending[]): SubmitRefusal | undefined {
    const { pinnedBytes } = this.#options.mempool
    const { maxBytes } = this.#backlog
    const hasRoom =
      pinnedBytes <= maxBytes ||
      this.shares.hasLittlePending(items, maxBytes) ||
      (pinnedBytes <= 2 * maxBytes && this.shares.haveRoomFor(items, maxBytes))
    return hasRoom ? undefined : poolFull(`backlog of ${pinnedBytes} bytes, limit ${Math.round(maxBytes)}`)
  }

  /** The messages of each batch. `add` each before taking the next. */
  pack(items: readonly Pending[]): Iterable<Pending[]> {
    const { mempool } = this.#options
    return pack(this.#separate(items), { limits: this.#limits, targetBytes: this.fullBytes, mempool })
  }

  /** Splits messages into lists that never share a batch. */
  #separate(items: readonly Pending[]): (readonly Pending[])[] {
    const { mempool, isFollower } = this.#options
    // Validators refuse a whole batch if the follower's account lacks one of its namespaces. In a mixed batch, that would
    // also block the other namespaces, including their later batches (O1).
    if (isFollower())
      return [...Map.groupBy(items, ({ group, message }) => group ?? message.namespace).values()]
    const isBacklogged =
      this.expectedWaitMs !== undefined || 2 * mempool.pinnedBytes >= this.#limits.maxBlockBytes
    return isBacklogged ? this.shares.separate(items, this.fullBytes) : [items]
  }

  /** Signs a batch that follows this node's pending batches in the same namespaces, adds it to the pool and publishes it.
   *  The next write saves it: a batch has to be on disk only before this node acknowledges or lists it. If a trailer does
   *  not fit, the pool withholds the batch until its predecessors are gone. */
  add(items: readonly Pending[], { acceptedAt, replaces, withinMs = 0 }: Addition = {}): AddResult {
    const { lease, mempool, admission } = this.#options
    const leased = lease.apply(items)
    const after = mempool.tailsOf(leased.map(({ message }) => message))
    const hasTrailer = after.length > 0 && fitsBatch(leased, this.#limits, after.length)
    const batch = this.#sign(hasTrailer ? [...leased, withId(trailerOf(after))] : leased)
    const result = admission.addOwn(batch, acceptedAt)
    if (result.kind === 'refused') return result
    if (replaces === undefined) this.shares.add(batch, leased)
    else this.shares.replace(replaces, batch.id)
    this.#publish(batch, withinMs)
    return result
  }

  /** A batch of messages from the last run, to be restored with the saved pool. They keep their last heights, and the
   *  pool withholds the batch until its predecessors are gone. */
  signSaved(items: readonly Pending[]): Batch {
    return this.#sign(items)
  }

  /** Call when a block is final and its batches have left the pool. */
  onFinal(): void {
    const { mempool, clock } = this.#options
    const { pinnedBytes, pinnedGoneBytes } = mempool
    // An accepted message has drained even if the block took it from another node's batch.
    const takenBytes = pinnedGoneBytes - this.#goneBytes
    this.#goneBytes = pinnedGoneBytes
    this.#backlog.onBlock({ nowMs: clock.elapsedMs(), takenBytes, waitingBytes: pinnedBytes })
    this.#ticksSinceFinal = 0
    this.shares.settle((id) => mempool.isPinned(id))
    for (const id of this.#withheld) {
      if (mempool.isWithheld(id)) continue
      this.#withheld.delete(id)
      const batch = mempool.get(id)
      if (batch !== undefined) this.#publish(batch)
    }
  }

  /** Gossips a pooled batch, immediately or once it is no longer withheld. */
  #publish(batch: Batch, withinMs = 0): void {
    const { mempool, transport } = this.#options
    if (mempool.isWithheld(batch.id)) this.#withheld.add(batch.id)
    else transport.publish({ kind: 'batch', batch }, withinMs)
    this.#startTimer()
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
    this.#options.transport.publish({ kind: 'batch', batch: this.#sign([withId(release)]) })
  }

  #sign(items: readonly SequencedMessage[]): Batch {
    const { keys, genesis } = this.#options
    // While a damaged database is rebuilt, pending messages may be within limits that its chain has not reached yet.
    const { limits } = decodingLimits(genesis)
    const bytes = encodeBatchBody(
      keys.nodeKey,
      items.map(({ message }) => message),
      limits,
    )
    const signed = { bytes, signature: keys.signBatch(bytes), messageIds: items.map(({ id }) => id) }
    // Decoded messages are views of the batch, so the buffers of their requests can be freed.
    const decoded = decodeBatch(signed, { limits, sha256 })
    if (!decoded.ok) throw new Error(`its own batch does not decode: ${decoded.reason}`)
    return decoded.value
  }
}

function withId(message: Message): SequencedMessage {
  return { id: messageIdOf(message, sha256), message }
}
