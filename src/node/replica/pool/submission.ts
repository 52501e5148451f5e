// Message submission: turns clients' messages into this node's own batches. A client gets HTTP 202 once its messages
// are on this node's disk, which takes one write. Messages that arrive during a write share the next (group commit).
// They are stored as a batch if one is due (batch-timer.ts), and otherwise in the log (submission-log.ts).
import type { Mempool } from '../../../core/mempool/index.ts'
import { oldestThatCounts } from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Message, MessageId, ProtocolLimits } from '../../../core/types/index.ts'
import { areAdjacent } from '../../../util/adjacent.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Clock, Keys } from '../ports.ts'
import { BatchTimer, type BatchTimerOptions } from './batch-timer.ts'
import type { OwnBatches } from './own-batches.ts'
import {
  accepted,
  type CheckOptions,
  groupRefusal,
  type Pending,
  poolFull,
  prepare,
  refused,
  type Sender,
  type Submission,
  type SubmitRefusal,
  sizeOfAll,
} from './prepared.ts'
import { ageRefusal, prepareRetry } from './retries.ts'
import type { SubmissionLog } from './submission-log.ts'

export interface SubmissionOptions extends CheckOptions, Omit<BatchTimerOptions, 'clock' | 'mempool'> {
  readonly keys: Pick<Keys, 'nodeKey'>
  readonly store: ChainStore
  readonly mempool: Mempool
  readonly clock: Clock
  readonly own: Pick<OwnBatches, 'pack' | 'add' | 'fullBytes' | 'backlogRefusal'>
  readonly submissionLog: SubmissionLog
  readonly batches: Pick<HeldBatches, 'save'>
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

export class Submissions {
  readonly #options: SubmissionOptions
  readonly #timer: BatchTimer
  #collected: Pending[] = []
  #collectedBytes = 0
  /** The requests waiting for each message, until its write completes. */
  #waiters = new Map<MessageId, Waiter[]>()
  /** Atomic groups that are being written, by the ids of their messages. */
  readonly #groups = new Map<string, Promise<boolean>>()
  /** Whether a write is scheduled or in progress. */
  #isFlushing = false
  #isStopped = false

  constructor(options: SubmissionOptions) {
    this.#options = options
    this.#timer = new BatchTimer(options, () => this.#publishLog())
  }

  /** Submits all messages or none, unless the pool fills up midway (`stored`). Resolves when each message is on this
   *  node's disk or in the chain.
   *  @param from 'node' for the few messages that the node generates itself, which are exempt from the backlog limit. */
  async submit(
    messages: readonly Message[],
    from: 'client' | 'node' = 'client',
    sender: Sender = {},
  ): Promise<Submission> {
    const checked = this.#check(messages, sender)
    const prepared = ofClient(
      checked ?? (await prepareRetry(messages, this.#options, sender.since)),
      sender.client,
    )
    if ('kind' in prepared) return prepared
    const ids = prepared.map(({ id }) => id)
    const fresh = new Map<MessageId, Pending>()
    const known = new Set<MessageId>()
    for (const item of prepared) {
      const isWaiting = this.#waiters.has(item.id)
      const isKnown = item.isHeld || isWaiting || this.#options.mempool.hasMessage(item.id)
      if (isKnown) known.add(item.id)
      // A message that this node has accepted (pinned) is on disk, unless a request is still waiting for its write.
      // Whether a message is already in the chain is checked later, for the whole batch at once.
      const isStored =
        isKnown && !isWaiting && (item.isHeld || this.#options.mempool.pinnedHasMessage(item.id))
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
  async submitGroup(messages: readonly Message[], sender: Sender = {}): Promise<Submission> {
    const checked = this.#check(messages, sender)
    const prepared = ofClient(
      checked ?? (await prepareRetry(messages, this.#options, sender.since)),
      sender.client,
    )
    if ('kind' in prepared) return prepared
    const unfit = groupRefusal(prepared, this.#limits)
    if (unfit !== undefined) return unfit
    const { keys, mempool, batches } = this.#options
    const ids = prepared.map(({ id }) => id)
    const known = new Set(ids)
    const positions = await this.#options.store.messagePositions(ids)
    if (areAdjacent(positions)) return accepted(ids, known)
    const name = ids.join()
    const underWay = this.#groups.get(name)
    if (underWay !== undefined)
      return (await underWay) ? accepted(ids, known) : { ...this.#shareFull(), stored: [] }
    // The checks below see only batches.
    this.#publishLog()
    // That batch may not be on disk yet.
    if (mempool.hasPinnedGroup(ids, keys.nodeKey)) return batches.save().then(() => accepted(ids, known))
    // After a client's failover, another node's batch may hold the same group. Whichever batch a block includes, the
    // group stays whole.
    const isPendingAsGroup = mempool.holdsOnlyAsGroup(ids)
    const elsewhere = ids.findIndex(
      (id, at) =>
        positions[at] !== undefined || this.#waiters.has(id) || (!isPendingAsGroup && mempool.hasMessage(id)),
    )
    if (elsewhere >= 0) {
      // This may be the resend of a group that was split, all of whose messages are final.
      const reason =
        'this message is already final or pending, but not as part of this whole group; look up each message before you send it with another timestamp'
      return refused('not-a-group', reason, elsewhere)
    }
    // Pruning may have deleted the group's ids since `prepareRetry` found them.
    const isNew = !mempool.hasMessage(ids[0] as MessageId)
    const refusal =
      (isNew ? ageRefusal(this.#options, sender.since) : undefined) ?? this.#roomRefusal(prepared, 'client')
    if (refusal !== undefined) return refusal
    const group = { size: prepared.length }
    const isCollected = this.#collect(
      prepared.map((item) => ({ ...item, group })),
      new Set(),
    )
    this.#groups.set(name, isCollected)
    const isAccepted = await isCollected
    this.#groups.delete(name)
    return isAccepted ? accepted(ids, isNew ? new Set() : known) : { ...this.#shareFull(), stored: [] }
  }

  /** Call when a block is final and the pool has been updated, and when a rest starts or ends. */
  replan(): void {
    this.#timer.replan()
  }

  /** Call when this validator starts to vote for a block. Logged messages are sent with the vote, so that the other
   *  validators have them in time for the next block. */
  onVote(): void {
    this.#publishLog(voteMaxMs)
  }

  /** Call shortly before a rest ends. Logged messages would otherwise miss the next block, and wait for another rest. */
  onBatchDue(): void {
    this.#publishLog()
  }

  /** Call before the network stops. Logged messages would otherwise wait until this node runs again. */
  onStopping(): void {
    this.#publishLog()
  }

  /** Refuses all waiting and future messages. */
  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    for (const id of [...this.#waiters.keys()]) this.#answer(id, false)
  }

  /** Limits of the next height, which apply to this node's new batches. */
  get #limits(): ProtocolLimits {
    return this.#options.head.state.set.limits
  }

  /** Undefined if the messages must first be looked up: they were refused, or may be in a block that is about to be pruned. */
  #check(messages: readonly Message[], { since = Infinity }: Sender): Pending[] | undefined {
    const { set, height } = this.#options.head.state
    const checked = since >= oldestThatCounts(set, height + 1) ? prepare(messages, this.#options) : undefined
    return Array.isArray(checked) ? checked : undefined
  }

  #roomRefusal(items: readonly Pending[], from: 'client' | 'node'): SubmitRefusal | undefined {
    const refusal = from === 'client' ? this.#options.own.backlogRefusal(items) : undefined
    if (refusal !== undefined) return refusal
    const bytes = this.#collectedBytes + sizeOfAll(items)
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
      for (let height = -1; height !== head.state.height;) {
        height = head.state.height
        items = await this.#newOf(items)
      }
      if (this.#isStopped) return
      if (items.length === 0) return
      for (const { id } of await this.#store(items)) this.#answer(id, true)
    } catch (error) {
      if (!this.#isStopped) this.#options.onFatal(error)
    } finally {
      this.#isFlushing = false
      // A long-lived map would get every request promoted to the old generation (util/roster.ts).
      this.#waiters = new Map(this.#waiters)
      this.#scheduleFlush()
    }
  }

  /** Writes the messages to the log or as batches. Resolves to those that it has stored. */
  async #store(items: readonly Pending[]): Promise<readonly Pending[]> {
    const { submissionLog: log, own, batches } = this.#options
    // A refused request will be retried, and later messages must not overtake it in the meantime.
    const refusedIn = new Set<Message['namespace']>()
    for (const { id, message } of items)
      if (this.#waiters.get(id)?.every(({ rejected }) => rejected.size > 0)) refusedIn.add(message.namespace)
    // Messages that follow logged ones join them, even if a batch is due, because one batch is cheaper than two.
    if ((log.isEmpty && this.#timer.isDue) || refusedIn.size > 0 || !log.takes(items, this.#limits)) {
      this.#publishLog()
      const added = this.#addBatches(items, refusedIn)
      await batches.save()
      return added
    }
    const appended = log.append(items)
    if (this.#timer.isDue || log.sizeBytes >= own.fullBytes) this.#publishLog()
    else this.#timer.plan()
    await appended
    return items
  }

  /** @param withinMs how long the batches may wait to be sent with a vote. */
  #publishLog(withinMs = 0): void {
    const { submissionLog: log, onFatal } = this.#options
    if (log.isEmpty || this.#isStopped) return
    this.#timer.onBatch()
    try {
      log.publish(withinMs)
    } catch (error) {
      onFatal(error)
    }
  }

  /** Returns the messages that are in batches now, and answers the requests that wait for the others.
   *  @param refusedIn the namespaces in which no further message is accepted. */
  #addBatches(items: readonly Pending[], refusedIn: Set<Message['namespace']>): Pending[] {
    const { own } = this.#options
    const added: Pending[][] = []
    for (const part of own.pack(items)) {
      // Since the group was checked, the chain may have included one of its messages from another batch.
      const isWhole = part.length >= (part[0]?.group?.size ?? 0)
      let isAccepted = isWhole && !part.some(({ message }) => refusedIn.has(message.namespace))
      if (isAccepted) {
        const result = own.add(part)
        if (result.kind !== 'refused') {
          added.push(part)
          continue
        }
        isAccepted = result.reason === 'no-new-message'
      }
      for (const { id, message } of part) {
        if (!isAccepted) refusedIn.add(message.namespace)
        this.#answer(id, isAccepted)
      }
    }
    if (added.length > 0) this.#timer.onBatch()
    return added.flat()
  }

  /** Returns the messages that are not in the chain, and acknowledges the rest. */
  async #newOf(items: readonly Pending[]): Promise<Pending[]> {
    const positions = await this.#options.store.messagePositions(items.map(({ id }) => id))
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
    // A replaced table of the map may still hold the list.
    waiters.length = 0
  }
}

function ofClient(
  prepared: Pending[] | SubmitRefusal,
  client: string | undefined,
): Pending[] | SubmitRefusal {
  if ('kind' in prepared || client === undefined) return prepared
  // A spread that adds a field takes V8's slow path.
  return prepared.map((item) =>
    item.isHeld
      ? { ...item, client }
      : { id: item.id, message: item.message, sizeBytes: item.sizeBytes, client },
  )
}
