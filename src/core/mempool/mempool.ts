// The mempool: the batches that this node holds and that are not yet final (protocol §2, §3.1). The pool owns its state
// and reads no clock; storage mirrors the pool's changes.
//
// A batch's author is the node that signed it. For FIFO order, a batch may end in a trailer that names its
// predecessors: earlier batches of the same author that must be sequenced first (O1). A batch stays while it has a live
// message, one that the next block could include. It also stays while one of its predecessors is in the pool: in
// A → B → C, removing B would let C overtake A.
//
// Quotas apply only on admission (`Shares`), and evict nothing. A pinned batch, one that this node acknowledged
// to a client with HTTP 202, also survives `removeUnpinned`.
import { isReserved, isTrailer, predecessorsOf } from '../codec/index.ts'
import type { Batch, BatchId, Height, Message, MessageId, PublicKey, TimeMs } from '../types/index.ts'
import { type Holder, LiveMessages } from './live-messages.ts'
import { LoggedMessages } from './logged-messages.ts'
import {
  type Charge,
  type Oldest,
  type Origin,
  type PartName,
  type PartUse,
  type RefusalReason,
  type ReservedAuthors,
  Shares,
} from './shares.ts'

interface MempoolOptions {
  /** Limit on the total charge of all batches. A batch's charge is its approximate memory use (`chargeOf`).
   *  A quarter of the pool is reserved for proposed blocks. To guarantee a vote on any block, `maxBytes` must therefore
   *  be at least 4 times the largest block's charge.
   *  An author that is not a validator may fill about 1/27 of the pool (see shares.ts). To admit a batch from such an
   *  author, `maxBytes` must be at least 27 times the batch's charge. */
  readonly maxBytes: number
  readonly maxBatches: number
  /** The validators' node keys, for which parts of the pool are reserved (`reserveFor`). */
  readonly reservedAuthors: ReservedAuthors
  /** Height of the next block. */
  readonly nextHeight: Height
  /** Last height whose block may include a message; undefined if it never expires. Defaults to the message's
   *  `expiresAt`. */
  readonly lastHeightOf?: (message: Message) => Height | undefined
}

export type AddResult =
  | { readonly kind: 'added' }
  | { readonly kind: 'known' }
  | { readonly kind: 'refused'; readonly reason: RefusalReason }

/** Effects of a final block on the pool. */
export interface Settlement {
  readonly batchIds: readonly BatchId[]
  /** Messages of the block. */
  readonly messageIds: readonly MessageId[]
  /** Height of the following block. */
  readonly nextHeight: Height
  /** Pending messages in reserved namespaces that the block made invalid. */
  readonly invalid?: readonly MessageId[]
}

interface Settled {
  /** Batches removed because they are in the chain or have no usable message. Storage may delete them. */
  readonly removed: readonly BatchId[]
  /** Messages that expired while they were pending. */
  readonly expired: readonly MessageId[]
}

interface PooledBatch {
  readonly batch: Batch
  readonly receivedAt: TimeMs
  /** Whether a client of this node got a 202 for the batch. */
  readonly isPinned: boolean
  /** The batch's predecessors that are still in the pool. All were received before the batch. */
  readonly after: readonly BatchId[]
  /** True for a batch of this node that other nodes must not see, because it has predecessors in the pool that it does
   *  not name. */
  readonly isWithheld: boolean
}

interface MempoolStats {
  readonly batches: number
  readonly pinnedBatches: number
  /** Number of distinct messages that the next block could include. */
  readonly messages: number
  /** Total charge of all batches (`chargeOf`). */
  readonly bytes: number
  readonly parts: Readonly<Record<PartName, PartUse>>
  /** Batches refused since startup, by reason. */
  readonly refused: Readonly<Record<RefusalReason, number>>
}

interface Entry extends Holder {
  readonly receivedAt: TimeMs
  readonly charge: Charge
  isPinned: boolean
  /** The batch's predecessors that were in the pool when the batch entered. */
  readonly after: readonly BatchId[]
  /** The subset of `after` that the batch's trailer omits. */
  readonly undeclared: readonly BatchId[]
  /** The batch's namespaces; empty until it is pinned. */
  namespaces: readonly Namespace[]
}

type Namespace = Message['namespace']

/** Memory overhead beyond the encoded bytes: an id, a decoded object and an index entry. On Node 24, with ids as flat
 *  strings, these measure 250 to 400 bytes per message and 1,700 per batch, rounded up here. If the overhead were
 *  ignored, a batch of 10,000 empty messages would use fifteen times the memory that it is charged for. */
const messageOverheadBytes = 400
const batchOverheadBytes = 1_800
const noMessages: ReadonlySet<MessageId> = new Set()

/** Bytes that a batch counts against the pool's limit. */
export function chargeOf(batch: Pick<Batch, 'bytes' | 'messages'>): number {
  return chargeFor(batch.messages.length, batch.bytes.length)
}

function chargeFor(messageCount: number, sizeBytes: number): number {
  return batchOverheadBytes + sizeBytes + messageOverheadBytes * messageCount
}

/** The namespaces in which these messages need FIFO order. "No namespace" counts as one; reserved ones are exempt. */
function namespacesOf(messages: readonly Message[]): Namespace[] {
  const namespaces = new Set<Namespace>()
  for (const message of messages) if (!isReserved(message)) namespaces.add(message.namespace)
  return [...namespaces]
}

function isGroup({ messages, messageIds }: Batch, ids: readonly MessageId[]): boolean {
  return ids.every((id, at) => id === messageIds[at]) && messages.slice(ids.length).every(isTrailer)
}

/** The messages of a batch that no other node will renew: this node's own, and those past their `expiresAt`. */
function unrenewableIn({ batch, isPinned }: Entry, nextHeight: Height): MessageId[] {
  return batch.messageIds.filter(
    (_, at) => isPinned || (batch.messages[at]?.expiresAt ?? Infinity) < nextHeight,
  )
}

export class Mempool {
  readonly logged = new LoggedMessages()
  readonly #entries = new Map<BatchId, Entry>()
  /** Receive times of `#entries`, ascending if `#isHeldInOrder`. */
  readonly #held = new Map<BatchId, TimeMs>()
  readonly #live: LiveMessages<Entry>
  readonly #shares: Shares
  /** The newest pinned batch of each namespace. */
  readonly #tails = new Map<Namespace, BatchId>()
  /** Batches without a live message, which stay only until their predecessors have left the pool. */
  readonly #spent = new Set<Entry>()
  readonly #refused: Record<RefusalReason, number> = {
    'author-quota': 0,
    'peer-quota': 0,
    full: 0,
    'no-new-message': 0,
  }
  #chargedBytes = 0
  #pinnedCount = 0
  #pinnedBytes = 0
  #pinnedGoneBytes = 0
  #lastReceivedAt: TimeMs = 0
  #isHeldInOrder = true

  constructor({
    maxBytes,
    maxBatches,
    reservedAuthors,
    nextHeight,
    lastHeightOf = ({ expiresAt }) => expiresAt,
  }: MempoolOptions) {
    this.#live = new LiveMessages(nextHeight, lastHeightOf)
    this.#shares = new Shares({ max: { bytes: maxBytes, batches: maxBatches }, reservedAuthors })
  }

  /** Reserves two partitions of the pool for each of these validators: one for the batches that its node signs, and one
   *  for the batches that its pool commitments list. Nothing is evicted. */
  reserveFor(authors: ReservedAuthors): void {
    this.#shares.reserveFor(authors)
  }

  /** Makes room for these batches, whatever the quotas, but for one per validator at a time. Replaces the last call. */
  reserveForOldest(oldest: readonly Oldest[]): void {
    this.#shares.reserveForOldest(oldest)
  }

  /** Recomputes all expiries. Call when the results of `lastHeightOf` change. */
  redate(): void {
    for (const entry of this.#entries.values()) this.#live.redate(entry)
  }

  /** Adds a valid batch that is not in the chain, or returns why it is refused. A known batch is left unchanged,
   *  except that `isPinned` pins it.
   *  @param receivedAt when this node first received the batch. If necessary, the pool raises this time above the
   *  receive times of the batch's predecessors.
   *  @param deadMessages the batch's messages that are in the chain or invalid in their reserved namespace; the pool
   *  detects expiry itself. The caller must list every final message, or that message would never leave the pool.
   *  @param isPinned whether this node has promised to keep the batch: true for a batch acknowledged with 202, also
   *  after a restart. */
  add({
    batch,
    receivedAt,
    from,
    deadMessages = noMessages,
    isPinned,
  }: {
    readonly batch: Batch
    readonly receivedAt: TimeMs
    readonly from: Origin
    readonly deadMessages?: ReadonlySet<MessageId>
    readonly isPinned: boolean
  }): AddResult {
    if (this.#entries.has(batch.id)) {
      if (isPinned) this.pin(batch.id)
      return { kind: 'known' }
    }
    const live = this.#live.liveOf(batch, deadMessages)
    const declared = predecessorsOf(batch).filter((id) => this.get(id)?.author === batch.author)
    if (live.size === 0 && declared.length === 0) return this.#refuse('no-new-message')
    const bytes = chargeOf(batch)
    const admission = this.#shares.admit({ id: batch.id, author: batch.author, from, bytes, isPinned })
    if (admission.kind === 'refused') return this.#refuse(admission.reason)
    const named = new Set(declared)
    const undeclared = isPinned ? this.tailsOf(batch.messages).filter((id) => !named.has(id)) : []
    const after = [...named, ...undeclared]
    const entry: Entry = {
      batch,
      receivedAt: after.reduce((time, id) => Math.max(time, (this.#held.get(id) ?? 0) + 1), receivedAt),
      charge: admission.charge,
      isPinned: false,
      liveCount: 0,
      lastHeights: [],
      after,
      undeclared,
      namespaces: [],
    }
    this.#live.addBatch(entry, live)
    this.#insert(entry)
    if (isPinned) this.pin(batch.id)
    return { kind: 'added' }
  }

  /** The pinned batches that a new batch with these messages must follow: the newest in each of the messages'
   *  namespaces (O1). */
  tailsOf(messages: readonly Message[]): BatchId[] {
    return [...new Set(namespacesOf(messages).flatMap((namespace) => this.tailOf(namespace) ?? []))]
  }

  /** The newest pinned batch of a namespace. */
  tailOf(namespace: Namespace): BatchId | undefined {
    return this.#tails.get(namespace)
  }

  /** Whether the quotas would admit another node's batch now. */
  hasRoomFor(batch: Batch, from: Origin): boolean {
    const { id, author } = batch
    return this.#shares.wouldAdmit({ id, author, from, bytes: chargeOf(batch), isPinned: false })
  }

  /** Whether the quotas would admit a batch of this node now, with so many messages of this total size. */
  hasRoomForOwn(author: PublicKey, { count, sizeBytes }: { count: number; sizeBytes: number }): boolean {
    const bytes = chargeFor(count, sizeBytes)
    return this.#shares.wouldAdmit({ author, from: { kind: 'local' }, bytes, isPinned: true })
  }

  /** Removes a batch that its author is replacing. */
  remove(batchId: BatchId): void {
    const entry = this.#entries.get(batchId)
    if (entry !== undefined) this.#remove(entry)
  }

  /** Removes and returns the batches of other nodes: all at once, so that none stays without its predecessors. */
  removeUnpinned(): BatchId[] {
    const unpinned = [...this.#entries.values()].filter(({ isPinned }) => !isPinned)
    for (const entry of unpinned) this.#remove(entry)
    return unpinned.map(({ batch }) => batch.id)
  }

  /** Pins a batch. Returns false if it is not in the pool. */
  pin(batchId: BatchId): boolean {
    const entry = this.#entries.get(batchId)
    if (entry === undefined) return false
    if (entry.isPinned) return true
    entry.isPinned = true
    entry.namespaces = namespacesOf(entry.batch.messages)
    for (const namespace of entry.namespaces) this.#tails.set(namespace, batchId)
    this.#countPinned(entry, 1)
    return true
  }

  /** Applies a final block: removes the block's batches, and any other batch left with no live message. The block's
   *  messages stop being live, as do expired and invalid messages. The cost depends on the block and the batches with
   *  expiring messages, not on the pool size.
   *  @throws RangeError if the height would decrease. */
  settle(settlement: Settlement): Settled {
    const { batchIds, messageIds, nextHeight, invalid = [] } = settlement
    if (nextHeight < this.#live.nextHeight) throw new RangeError('the chain does not go back')
    const expired = this.expiredWith(settlement)
    const removed: BatchId[] = []
    const leave = (entry: Entry) => {
      this.#remove(entry)
      if (entry.isPinned) this.#pinnedGoneBytes += entry.charge.bytes
      removed.push(entry.batch.id)
    }
    const noteSpent = (entries: Iterable<Entry>) => {
      for (const entry of entries) if (entry.liveCount === 0) this.#spent.add(entry)
    }
    const kill = (ids: readonly MessageId[]) => {
      for (const id of ids) noteSpent(this.#live.kill(id))
    }
    for (const batchId of batchIds) {
      const entry = this.#entries.get(batchId)
      if (entry !== undefined) leave(entry)
    }
    this.logged.settle(messageIds, nextHeight)
    kill(messageIds)
    kill(invalid)
    noteSpent(this.#live.advanceTo(nextHeight))
    for (const entry of this.#freeOf(this.#spent, new Set())) leave(entry)
    return { removed, expired }
  }

  /** Dry run of `settle`: the batches that it would remove. */
  leavingWith(settlement: Settlement): Set<BatchId> {
    const { batchIds, messageIds, nextHeight, invalid = [] } = settlement
    const leaving = new Set(batchIds.filter((batchId) => this.#entries.has(batchId)))
    const spent = new Set(this.#spent)
    const lost = new Map<Entry, number>()
    const counted = new Set<MessageId>()
    const lose = (entry: Entry) => {
      const count = (lost.get(entry) ?? 0) + 1
      lost.set(entry, count)
      if (count === entry.liveCount) spent.add(entry)
    }
    const die = (id: MessageId) => {
      // Fast path: most messages are in only one batch, which is already leaving.
      const only = this.#live.onlyHolderOf(id)
      if (only !== undefined && leaving.has(only.batch.id)) return
      if (!this.#live.has(id) || counted.has(id)) return
      counted.add(id)
      for (const entry of this.#live.holdersOf(id)) lose(entry)
    }
    for (const ids of [messageIds, invalid]) ids.forEach(die)
    for (const [id, entries] of this.#live.expiringBy(nextHeight)) if (!counted.has(id)) entries.forEach(lose)
    this.#freeOf(spent, leaving)
    return leaving
  }

  /** Returns the batches in `spent` whose predecessors have all left the pool or are in `leaving`. Adds the returned
   *  batches to `leaving`. */
  #freeOf(spent: ReadonlySet<Entry>, leaving: Set<BatchId>): Entry[] {
    const oldestFirst = [...spent].sort((a, b) => a.receivedAt - b.receivedAt)
    return oldestFirst.filter(
      ({ batch, after }) =>
        after.every((id) => !this.#entries.has(id) || leaving.has(id)) && leaving.add(batch.id),
    )
  }

  /** Dry run of `settle`: the pending messages whose last copy would expire. The end of another node's lease does not
   *  count, because that node renews it (E6). */
  expiredWith({ messageIds, nextHeight, invalid = [] }: Settlement): MessageId[] {
    const copies = [...this.#live.expiringBy(nextHeight)]
    const holders = new Set(copies.flatMap(([, entries]) => entries))
    const unrenewable = new Set([...holders].flatMap((entry) => unrenewableIn(entry, nextHeight)))
    const pooled = copies
      .filter(([id, entries]) => entries.length === [...this.#live.holdersOf(id)].length)
      .map(([id]) => id)
      .filter((id) => unrenewable.has(id) && !this.logged.has(id))
    const expiring = [...pooled, ...this.logged.expiringBy(nextHeight)]
    const others = new Set(expiring.length === 0 ? [] : [...messageIds, ...invalid])
    return expiring.filter((id) => !others.has(id))
  }

  /** The pool's batches and their receive times. This is a live view: read it before the next change. */
  held(): ReadonlyMap<BatchId, TimeMs> {
    return this.#held
  }

  get(batchId: BatchId): Batch | undefined {
    return this.#entries.get(batchId)?.batch
  }

  /** Whether the pool has the batch and this node promised to keep it. */
  isPinned(batchId: BatchId): boolean {
    return this.#entries.get(batchId)?.isPinned ?? false
  }

  /** Whether this node must not publish the batch yet. See `PooledBatch.isWithheld`. */
  isWithheld(batchId: BatchId): boolean {
    const undeclared = this.#entries.get(batchId)?.undeclared ?? []
    return undeclared.some((id) => this.#entries.has(id))
  }

  /** Whether a pooled batch or the log has the message, and the next block could include it. */
  hasMessage(id: MessageId): boolean {
    return this.#live.has(id) || this.logged.has(id)
  }

  /** Like `hasMessage`, for the log and pinned batches only. */
  pinnedHasMessage(id: MessageId): boolean {
    for (const entry of this.#live.holdersOf(id)) if (entry.isPinned) return true
    return this.logged.has(id)
  }

  /** Whether the pool has a pinned batch of this author with exactly these messages. */
  hasPinnedGroup(ids: readonly MessageId[], author: PublicKey): boolean {
    return this.#holdersOf(ids).some(
      ({ batch, isPinned }) => isPinned && batch.author === author && isGroup(batch, ids),
    )
  }

  /** Whether these messages are pooled only as a group: any batch that has one of them has all of them and no
   *  others. */
  holdsOnlyAsGroup(ids: readonly MessageId[]): boolean {
    return this.#holdersOf(ids).every(({ batch }) => isGroup(batch, ids))
  }

  #holdersOf(ids: readonly MessageId[]): Entry[] {
    return [...new Set(ids.flatMap((id) => [...this.#live.holdersOf(id)]))]
  }

  /** Up to `count` of the oldest batches; ties are in no particular order. */
  oldest(count: number): PooledBatch[] {
    const batches: PooledBatch[] = []
    for (const batch of count > 0 ? this.inOrder() : []) {
      batches.push(batch)
      if (batches.length >= count) break
    }
    return batches
  }

  /** All batches, oldest first. Any change to the pool invalidates the iterator. */
  *inOrder(): Generator<PooledBatch, void> {
    if (!this.#isHeldInOrder) this.#putInOrder()
    for (const batchId of this.#held.keys()) {
      const entry = this.#entries.get(batchId)
      if (entry === undefined) continue
      const { batch, receivedAt, isPinned } = entry
      const after = entry.after.filter((id) => this.#entries.has(id))
      yield { batch, receivedAt, isPinned, after, isWithheld: this.isWithheld(batchId) }
    }
  }

  /** Total charge of the pinned batches in the pool. */
  get pinnedBytes(): number {
    return this.#pinnedBytes
  }

  /** Total charge of the pinned batches that blocks have removed since startup. */
  get pinnedGoneBytes(): number {
    return this.#pinnedGoneBytes
  }

  stats(): MempoolStats {
    return {
      batches: this.#entries.size,
      pinnedBatches: this.#pinnedCount,
      messages: this.#live.count + this.logged.all().filter(({ id }) => !this.#live.has(id)).length,
      bytes: this.#chargedBytes,
      parts: this.#shares.parts(),
      refused: { ...this.#refused },
    }
  }

  #refuse(reason: RefusalReason): AddResult {
    this.#refused[reason] += 1
    return { kind: 'refused', reason }
  }

  #insert(entry: Entry): void {
    const { batch, receivedAt, charge } = entry
    this.#entries.set(batch.id, entry)
    this.#held.set(batch.id, receivedAt)
    if (receivedAt < this.#lastReceivedAt) this.#isHeldInOrder = false
    this.#lastReceivedAt = Math.max(this.#lastReceivedAt, receivedAt)
    if (entry.liveCount === 0) this.#spent.add(entry)
    this.#chargedBytes += charge.bytes
  }

  #remove(entry: Entry): void {
    this.#live.removeBatch(entry)
    this.#entries.delete(entry.batch.id)
    this.#held.delete(entry.batch.id)
    this.#spent.delete(entry)
    for (const namespace of entry.namespaces)
      if (this.#tails.get(namespace) === entry.batch.id) this.#tails.delete(namespace)
    this.#shares.release(entry.charge)
    this.#chargedBytes -= entry.charge.bytes
    if (entry.isPinned) this.#countPinned(entry, -1)
  }

  #countPinned({ charge }: Entry, sign: 1 | -1): void {
    this.#pinnedCount += sign
    this.#pinnedBytes += sign * charge.bytes
  }

  /** Sorts `#held` on demand. Receive times get out of order when `add` raises one or the clock is set back. */
  #putInOrder(): void {
    const inOrder = [...this.#held].sort(([, a], [, b]) => a - b)
    this.#held.clear()
    for (const [batchId, receivedAt] of inOrder) this.#held.set(batchId, receivedAt)
    this.#isHeldInOrder = true
    this.#lastReceivedAt = inOrder.at(-1)?.[1] ?? 0
  }
}
