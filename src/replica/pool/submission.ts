// Message submission: turns clients' messages into this node's own batches. A client gets HTTP 202 once its messages
// are on this node's disk, which takes one write. Messages that arrive during a write share the next (group commit).
// They are stored as a batch if one is due (batch-timer.ts), and otherwise as a draft (drafts.ts).
import type { Mempool } from '../../mempool/index.ts'
import { isReserved, oldestThatCounts } from '../../sequencing/index.ts'
import type { ChainStore, MessagePosition } from '../../storage/index.ts'
import type { Batch, Message, MessageId, ProtocolLimits, TimeMs } from '../../types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Clock, Keys } from '../ports.ts'
import { Backlog } from './backlog.ts'
import { BatchTimer, type BatchTimerOptions } from './batch-timer.ts'
import { Drafts } from './drafts.ts'
import { expiring } from './expiry.ts'
import type { OwnBatches } from './own-batches.ts'
import { pack } from './packing.ts'
import type { PoolAdmission } from './pool-admission.ts'
import {
  accepted,
  type CheckOptions,
  groupRefusal,
  type Pending,
  poolFull,
  prepare,
  refused,
  type Submission,
  type SubmitRefusal,
} from './prepared.ts'

export interface SubmissionOptions extends CheckOptions, Omit<BatchTimerOptions, 'clock'> {
  readonly keys: Pick<Keys, 'nodeKey'>
  readonly store: ChainStore
  readonly mempool: Mempool
  readonly admission: Pick<PoolAdmission, 'addOwn'>
  readonly clock: Clock
  readonly maxBytes: number
  /** Maximum expected time until a block includes a new message. Above this limit, new messages are refused with
   *  `pool-full`. */
  readonly backlogMaxMs: number
  readonly own: Pick<OwnBatches, 'make' | 'publish' | 'shares'>
  readonly batches: Pick<HeldBatches, 'save' | 'supersede'>
  readonly onFatal: (error: unknown) => void
}

/** One request's messages, waiting for their batches. */
interface Waiter {
  /** Messages that the node or the chain already had. */
  readonly known: Set<MessageId>
  remaining: number
  readonly rejected: Set<MessageId>
  readonly done: (isAccepted: boolean) => void
}

/** Limit on buffered bytes that are not yet written. The pool's own limits cover the rest. */
const collectedMaxBytes = 32 * 1024 * 1024
/** How long a batch may wait to be sent with a vote. */
const voteMaxMs = 20
/** From this size on, a batch of its own costs the network less than a draft costs this node. */
const draftMax = { messages: 256, bytes: 64 * 1024 } as const

export class Submissions {
  readonly #options: SubmissionOptions
  readonly #backlog: Backlog
  readonly #timer: BatchTimer
  readonly #drafts: Drafts
  /** Total bytes of this node's accepted batches that blocks had removed from the pool, as of the last block. */
  #goneBytes = 0
  #collected: Pending[] = []
  #collectedBytes = 0
  /** The requests waiting for each message, until its write completes. */
  readonly #waiters = new Map<MessageId, Waiter[]>()
  /** Atomic groups that are being written, by the ids of their messages. */
  readonly #groups = new Map<string, Promise<boolean>>()
  /** Whether a write is scheduled or in progress. */
  #isFlushing = false
  #isStopped = false

  constructor(options: SubmissionOptions) {
    this.#options = options
    this.#backlog = new Backlog(options.backlogMaxMs)
    this.#drafts = new Drafts(options)
    this.#timer = new BatchTimer(options, () => this.#publishDrafts())
  }

  /** Submits all messages or none, unless the pool fills up midway (`stored`). Resolves when each message is on this
   *  node's disk or in the chain.
   *  @param from 'node' for the few messages that the node generates itself, which are exempt from the backlog limit.
   *  @param client the client's address, as in `Pending`. */
  async submit(
    messages: readonly Message[],
    from: 'client' | 'node' = 'client',
    client?: string,
  ): Promise<Submission> {
    const prepared = this.#prepare(messages, client)
    if ('kind' in prepared) return prepared
    const ids = prepared.map(({ id }) => id)
    const fresh = new Map<MessageId, Pending>()
    const known = new Set<MessageId>()
    for (const item of prepared) {
      if (this.#waiters.has(item.id) || this.#options.mempool.hasMessage(item.id)) known.add(item.id)
      // A message that this node has accepted (pinned) is on disk, unless a request is still waiting for its write.
      // Whether a message is already in the chain is checked later, for the whole batch at once.
      const isStored = !this.#waiters.has(item.id) && this.#options.mempool.pinnedHasMessage(item.id)
      if (!isStored) fresh.set(item.id, item)
    }
    if (fresh.size === 0) return accepted(ids, known)
    const items = [...fresh.values()]
    const refusal = this.#roomRefusal(items, from)
    if (refusal !== undefined) return refusal
    const rejected = new Set<MessageId>()
    if (await this.#collect(items, known, rejected)) return accepted(ids, known)
    const others = new Set(accepted(ids, new Set([...known, ...rejected])).duplicates)
    return { ...this.#shareFull(), stored: [...ids.keys()].filter((at) => !others.has(at)) }
  }

  /** Like `submit`, for an atomic group: one block includes all the messages, contiguously and in order, or none of
   *  them. A group gets its own batch. Resubmitting it is idempotent. */
  async submitGroup(messages: readonly Message[], client?: string): Promise<Submission> {
    const prepared = this.#prepare(messages, client)
    if ('kind' in prepared) return prepared
    const unfit = groupRefusal(prepared, this.#limits)
    if (unfit !== undefined) return unfit
    const { keys, mempool } = this.#options
    const ids = prepared.map(({ id }) => id)
    const known = new Set(ids)
    const positions = await this.#positionsOf(ids)
    const [first] = positions
    const isFinal = positions.every(
      (position, at) =>
        position !== undefined && position.height === first?.height && position.index === first.index + at,
    )
    if (isFinal) return accepted(ids, known)
    const name = ids.join()
    const underWay = this.#groups.get(name)
    if (underWay !== undefined) return (await underWay) ? accepted(ids, known) : this.#shareFull()
    // A draft of these messages would pass for the group.
    this.#publishDrafts()
    if (mempool.hasPinnedGroup(ids, keys.nodeKey)) return accepted(ids, known)
    // After a client's failover, another node's batch may hold the same group. Whichever batch a block includes, the
    // group stays whole.
    const isPendingAsGroup = mempool.holdsOnlyAsGroup(ids)
    const elsewhere = ids.findIndex(
      (id, at) =>
        positions[at] !== undefined || this.#waiters.has(id) || (!isPendingAsGroup && mempool.hasMessage(id)),
    )
    if (elsewhere >= 0) {
      const reason = 'this message was already sent outside this group; give it another timestamp'
      return refused('not-a-group', reason, elsewhere)
    }
    const refusal = this.#roomRefusal(prepared, 'client')
    if (refusal !== undefined) return refusal
    const group = { size: prepared.length }
    const isCollected = this.#collect(
      prepared.map((item) => ({ ...item, group })),
      new Set(),
    )
    this.#groups.set(name, isCollected)
    const isAccepted = await isCollected
    this.#groups.delete(name)
    return isAccepted ? accepted(ids, new Set()) : this.#shareFull()
  }

  /** Call when a block is final and the pool has been updated. An accepted message counts as drained from the backlog
   *  even if the block took it from another node's batch. */
  onFinal(batchCount: number): void {
    const { mempool, clock } = this.#options
    this.#timer.onFinal(batchCount)
    const { pinnedBytes, pinnedGoneBytes } = mempool
    const takenBytes = pinnedGoneBytes - this.#goneBytes
    this.#goneBytes = pinnedGoneBytes
    this.#backlog.onBlock({ nowMs: clock.elapsedMs(), takenBytes, waitingBytes: pinnedBytes })
  }

  /** Call when this validator starts to vote for a block. Drafted messages are sent with the vote, so that the other
   *  validators have them in time for the next block. */
  onVote(): void {
    if (this.#timer.joinsVote(this.#drafts.count)) this.#publishDrafts(voteMaxMs)
  }

  /** Call before the network stops. Drafted messages would otherwise wait until this node runs again. */
  onStopping(): void {
    this.#publishDrafts()
  }

  /** Expected wait for a new message; undefined if the next block or two will drain the pool. */
  get expectedWaitMs(): number | undefined {
    return this.#backlog.waitMsOf(this.#options.mempool.pinnedBytes)
  }

  /** Refuses all waiting and future messages. */
  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    for (const id of [...this.#waiters.keys()]) this.#answer(id, false)
  }

  /** Assigns each message its expiry height and validates it. Returns the messages or the first error. */
  #prepare(messages: readonly Message[], client: string | undefined): Pending[] | SubmitRefusal {
    const { set, height } = this.#options.head.state
    const prepared = prepare(expiring(messages, { plan: set, nextHeight: height + 1 }), this.#options)
    return 'kind' in prepared || client === undefined
      ? prepared
      : prepared.map((item) => ({ ...item, client }))
  }

  /** Each message's position in the chain; undefined if it is absent or older than the deduplication window. */
  async #positionsOf(ids: readonly MessageId[]): Promise<(MessagePosition | undefined)[]> {
    const { store, head } = this.#options
    const positions = await store.messagePositions(ids)
    const { set, height } = head.state
    const oldest = oldestThatCounts(set, height + 1)
    return positions.map((position) =>
      position !== undefined && position.height >= oldest ? position : undefined,
    )
  }

  /** Limits of the next height, which apply to this node's new batches. */
  get #limits(): ProtocolLimits {
    return this.#options.head.state.set.limits
  }

  get #batchMaxBytes(): number {
    return Math.min(this.#options.maxBytes, this.#limits.maxBatchBytes)
  }

  #roomRefusal(items: readonly Pending[], from: 'client' | 'node'): SubmitRefusal | undefined {
    const { pinnedBytes } = this.#options.mempool
    const { maxBytes } = this.#backlog
    // Above the limit, namespaces with few pending messages may still submit, up to twice the limit.
    const hasRoom =
      pinnedBytes <= maxBytes ||
      (pinnedBytes <= 2 * maxBytes && this.#options.own.shares.haveRoomFor(items, maxBytes))
    if (from === 'client' && !hasRoom)
      return poolFull(`backlog of ${pinnedBytes} bytes, limit ${Math.round(maxBytes)}`)
    const sizeBytes = items.reduce((sum, item) => sum + item.sizeBytes, 0)
    const bytes = this.#collectedBytes + sizeBytes
    if (!this.#isStopped && bytes <= collectedMaxBytes) return undefined
    return poolFull(`${bytes} bytes to write, limit ${collectedMaxBytes}`)
  }

  #shareFull(): SubmitRefusal {
    const { used, max } = this.#options.mempool.stats().parts.local
    return poolFull(
      `${used.bytes} of ${max.bytes} bytes and ${used.batches} of ${max.batches} batches for clients`,
    )
  }

  #collect(
    items: readonly Pending[],
    known: Set<MessageId>,
    rejected = new Set<MessageId>(),
  ): Promise<boolean> {
    this.#timer.writer.onRequest(items[0]?.message.namespace)
    return new Promise((done) => {
      const waiter: Waiter = { known, remaining: items.length, rejected, done }
      for (const item of items) {
        const waiting = this.#waiters.get(item.id)
        if (waiting !== undefined) {
          waiting.push(waiter)
          continue
        }
        this.#waiters.set(item.id, [waiter])
        this.#collected.push(item)
        this.#collectedBytes += item.sizeBytes
      }
      this.#scheduleFlush()
    })
  }

  #scheduleFlush(): void {
    if (this.#isFlushing || this.#collected.length === 0 || this.#isStopped) return
    this.#isFlushing = true
    // Requests that have arrived together share the write.
    this.#options.clock.schedule(0, () => void this.#flush())
  }

  async #flush(): Promise<void> {
    const collected = this.#collected
    this.#collected = []
    this.#collectedBytes = 0
    try {
      const { head } = this.#options
      let items: readonly Pending[] = collected
      // A block may be finalized during the lookup. There must be no await between the last lookup and the write.
      for (let height = -1; height !== head.state.height; ) {
        height = head.state.height
        items = await this.#newOf(items)
      }
      if (this.#isStopped) return
      const isDraft = this.#isDraft(items)
      if (!isDraft) this.#publishDrafts()
      const accepted = this.#addBatches(items, isDraft)
      if (isDraft) this.#planBatch()
      else if (accepted.length > 0) this.#timer.onBatch()
      const isSaved = this.#options.batches.save()
      // Gossip need not wait for the write. The batch only has to be on disk before this node acknowledges it or lists
      // it in a pool commitment.
      for (const batch of isDraft ? [] : accepted) this.#options.own.publish(batch)
      await isSaved
      for (const batch of accepted) for (const id of batch.messageIds) this.#answer(id, true)
    } catch (error) {
      if (!this.#isStopped) this.#options.onFatal(error)
    } finally {
      this.#isFlushing = false
      if (this.#collected.length === 0) this.#timer.writer.onAcknowledged()
      this.#scheduleFlush()
    }
  }

  /** Groups and reserved messages never share a batch, so a draft would gain nothing. Messages that follow a draft
   *  join it, even if a batch is due. */
  #isDraft(items: readonly Pending[]): boolean {
    const sizeBytes = items.reduce((sum, item) => sum + item.sizeBytes, 0)
    if (items.length >= draftMax.messages || sizeBytes >= draftMax.bytes) return false
    if (items.some(({ group, message }) => group !== undefined || isReserved(message))) return false
    return this.#drafts.count > 0 || !this.#timer.isDue(items.length)
  }

  #planBatch(): void {
    const { count, sizeBytes } = this.#drafts
    if (sizeBytes >= this.#batchMaxBytes || this.#timer.isDue(count)) this.#publishDrafts()
    else if (count > 0) this.#timer.plan(count)
  }

  /** @param withinMs how long the batches may wait to be sent with a vote. */
  #publishDrafts(withinMs = 0): void {
    if (this.#drafts.count === 0 || this.#isStopped) return
    const { admission, own, clock, onFatal } = this.#options
    this.#timer.onBatch()
    const replace = (items: readonly Pending[], notBefore: TimeMs) => {
      const replacedAt = Math.max(clock.nowMs(), notBefore)
      const added: Batch[] = []
      for (const part of this.#packed(items)) {
        const batch = own.make(part)
        if (admission.addOwn(batch, { replacedAt }).kind === 'refused') continue
        own.shares.add(batch, part)
        own.publish(batch, withinMs)
        added.push(batch)
      }
      return added
    }
    try {
      this.#drafts.merge(replace)
    } catch (error) {
      onFatal(error)
    }
  }

  /** The messages of each batch. Add each batch to the pool before taking the next. */
  #packed(items: readonly Pending[], { isDraft = false } = {}): Iterable<Pending[]> {
    const { mempool, own } = this.#options
    const isBacklogged =
      this.expectedWaitMs !== undefined || 2 * mempool.pinnedBytes >= this.#limits.maxBlockBytes
    const lists = isBacklogged && !isDraft ? own.shares.separate(items, this.#batchMaxBytes) : [items]
    return pack(lists, { limits: this.#limits, targetBytes: this.#batchMaxBytes, mempool })
  }

  /** Packs the messages into batches and adds those to the pool. For a message that ends up in no batch, answers the
   *  waiting requests immediately. */
  #addBatches(items: readonly Pending[], isDraft: boolean): Batch[] {
    const { admission, own } = this.#options
    const added: Batch[] = []
    // A refused request will be retried, and later messages must not overtake it in the meantime.
    const refusedIn = new Set<Message['namespace']>()
    for (const { id, message } of items)
      if (this.#waiters.get(id)?.every(({ rejected }) => rejected.size > 0)) refusedIn.add(message.namespace)
    for (const part of this.#packed(items, { isDraft })) {
      // Since the group was checked, the chain may have included one of its messages from another batch.
      const isWhole = part.length >= (part[0]?.group?.size ?? 0)
      let isAccepted = isWhole && !part.some(({ message }) => refusedIn.has(message.namespace))
      if (isAccepted) {
        const batch = own.make(part)
        const result = admission.addOwn(batch, { isDraft })
        if (result.kind !== 'refused') {
          added.push(batch)
          if (isDraft) this.#drafts.add(batch, part)
          else own.shares.add(batch, part)
          continue
        }
        isAccepted = result.reason === 'no-new-message'
      }
      for (const { id, message } of part) {
        if (!isAccepted) refusedIn.add(message.namespace)
        this.#answer(id, isAccepted)
      }
    }
    return added
  }

  /** Returns the messages that are not in the chain, and acknowledges the rest. */
  async #newOf(items: readonly Pending[]): Promise<Pending[]> {
    const positions = await this.#positionsOf(items.map(({ id }) => id))
    for (const [at, { id }] of items.entries()) {
      if (positions[at] === undefined) continue
      for (const { known } of this.#waiters.get(id) ?? []) known.add(id)
      this.#answer(id, true)
    }
    return items.filter((_, at) => positions[at] === undefined)
  }

  #answer(id: MessageId, isAccepted: boolean): void {
    const waiters = this.#waiters.get(id) ?? []
    this.#waiters.delete(id)
    for (const waiter of waiters) {
      waiter.remaining -= 1
      if (!isAccepted) waiter.rejected.add(id)
      if (waiter.remaining === 0) waiter.done(waiter.rejected.size === 0)
    }
  }
}
