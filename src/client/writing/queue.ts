// The queue owns a client's messages from the call until they are final or expired (protocol O5), and gives callers their
// results. It makes no request: links take entries from it, and report what their nodes say.
import type { MessageId } from '../../core/types/index.ts'
import { areAdjacent } from '../../util/adjacent.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { Cancelled, ClientError, withOutcome } from '../transport/errors.ts'
import type { CallContext } from '../transport/options.ts'
import type { MessageState } from '../json/replies.ts'
import { duplicateError } from './duplicates.ts'
import { type Caller, type Entry, idsOf, type OrderKey, type Withdrawal } from './entry.ts'
import {
  expiryAt,
  isOutcomeUnknown,
  namespaceStopped,
  outcomeUnknown,
  type Reason,
} from './unknown-outcomes.ts'

/** The window: the maximum memory of the entries that have been written but are not final yet. When it is full, later
 *  calls wait. Old entries cannot be evicted instead, because a resend needs them to keep the order. */
const windowBytes = 32 * 1024 * 1024
/** Estimated memory use of an entry and of a message, on top of their JSON. */
const overheadBytes = { entry: 400, message: 100 } as const
/** How many messages of failed calls the queue remembers, and likewise how many expired ones. The retry of a message
 *  that has been evicted fails as a duplicate. */
const failedMax = 1_000_000

/** The callbacks by which the queue notifies a link of changes. */
export interface QueueReader {
  onAdded(entry: Entry): void
  onRemoved(entry: Entry): void
  /** Called when paused entries may be sent again before their pauses were due to end. */
  onResumed(): void
}

export class Queue {
  readonly readers = new Set<QueueReader>()
  /** Messages that expired after their `send` had succeeded, while no caller waited for them. Each stays here until
   *  `wait` or `flush` has reported it to the program. */
  readonly expired = new BoundedMap<MessageId, Reason>(failedMax)
  readonly refusesRepeats: boolean
  callCount = 0
  /** When an entry was last acknowledged, or a message last became final, on the client's clock. */
  progressAtMs = 0
  readonly #context: CallContext
  /** The entries in the window, in the order of their first writes. Within a namespace, that is the order of the
   *  calls. */
  readonly #written = new Set<Entry>()
  readonly #unwritten = new Set<Entry>()
  #writtenBytes = 0
  readonly #byId = new Map<MessageId | undefined, Entry>()
  /** For each message that a failed call may have stored, the lowest block that may contain it. */
  readonly #failed = new Map<MessageId | undefined, number>()
  /** By namespace, the `unknown` entries that have stopped it. A new call there makes `recheck` offer them to the
   *  nodes again. */
  readonly #stopped = new Map<OrderKey, Set<Entry>>()

  constructor(context: CallContext, { repeatsAreRetries }: { readonly repeatsAreRetries: boolean }) {
    this.#context = context
    this.refusesRepeats = !repeatsAreRetries
  }

  get isEmpty(): boolean {
    return this.#written.size + this.#unwritten.size === 0
  }

  /** In the order in which a new link sends them. */
  get entries(): Entry[] {
    return [...this.#written, ...this.#unwritten]
  }

  /** The entries that wait for room in the window. */
  get blocked(): Entry[] {
    return this.#writtenBytes < windowBytes ? [] : [...this.#unwritten]
  }

  has(entry: Entry): boolean {
    return this.#written.has(entry) || this.#unwritten.has(entry)
  }

  find(id: string): Entry | undefined {
    return this.#byId.get(id as MessageId)
  }

  /** Whether an earlier call may have stored one of these messages. Without ids: whether a failed call may have stored any. */
  mayHaveStored(ids?: Entry['ids']): boolean {
    const isStored = (id: MessageId | undefined) =>
      this.#failed.has(id) || (this.#byId.get(id)?.since ?? Infinity) < Infinity
    return ids?.some(isStored) ?? this.#failed.size > 0
  }

  /** @throws ClientError `duplicate` if a plain message repeats one of the same call, or of a call that has not failed. */
  add(entry: Entry): void {
    const { ids, plain, states } = entry
    const inCall = repeatsIn(ids)
    const isQueued = (id: MessageId | undefined) =>
      this.#byId.get(id)?.hasFailed === false && !this.#failed.has(id)
    const duplicates = this.refusesRepeats ? plain.filter((at) => inCall.has(at) || isQueued(ids[at])) : []
    if (duplicates.length > 0) throw duplicateError(this.#node, { duplicates, stored: [], ids: [] })
    for (const at of inCall) states[at] = { ...(states[at] as MessageState), isDuplicate: true }
    for (const [at, id] of ids.entries()) if (id !== undefined) this.#index(entry, at, id)
    this.#unwritten.add(entry)
    for (const reader of this.readers) reader.onAdded(entry)
  }

  /** Adds an entry to the window before its first write. @returns false if the window is full, so that the entry must
   *  wait. */
  admit(entry: Entry): boolean {
    if (this.#written.has(entry)) return true
    if (this.#writtenBytes >= windowBytes) return false
    this.#unwritten.delete(entry)
    this.#written.add(entry)
    this.#writtenBytes += costOf(entry)
    return true
  }

  /** Call after each request that contained the entry. Reports the entry as accepted once it is, or removes it if its
   *  call has failed and no request can have stored it. */
  afterWrite(entry: Entry, node: string): void {
    if (entry.isAccepted && entry.isNew) {
      this.#accept(entry, node)
      if (entry.duplicates.length > 0 && entry.open.length === 0) this.retire(entry, node)
    }
    if (!entry.hasFailed || entry.copies > 0) return
    this.#remove(entry)
    for (const caller of entry.callers) if (caller.goal === 'flush') caller.resolve(entry.states)
  }

  /** Records final messages, and retires the entry if none of its messages is still pending. The caller must first
   *  move the anchor to their blocks, so that the sender would notice a rollback of them.
   *  @param states by message index. */
  settle(entry: Entry, node: string, states: ReadonlyMap<number, MessageState>): void {
    if (!this.has(entry) || states.size === 0) return
    this.progressAtMs = this.#context.now()
    entry.notePositions(states)
    for (const [at, state] of states)
      entry.states[at] = entry.states[at]?.isDuplicate ? { ...state, isDuplicate: true } : state
    if (entry.open.length === 0) this.retire(entry, node)
    else for (const caller of entry.callers) if (states.has(caller.at ?? -1)) caller.resolve(entry.states)
  }

  /** Removes an entry that has no pending message left, and gives its callers their results. */
  retire(entry: Entry, node: string): void {
    this.#accept(entry, node)
    this.#remove(entry)
    this.progressAtMs = this.#context.now()
    if (entry.callers.size === 0) return
    const isFinal = entry.states.every(({ state }) => state === 'final')
    // A group can be split although it was acknowledged: another node may have had one of its messages on its own, and
    // that copy may have been sequenced first.
    const isSplit = isFinal && entry.options.isGroup && !areAdjacent(entry.states)
    const sentence =
      'the messages are final, but not as a group, because one of them was also sent outside it'
    // Check for repeats again. A lagging or faulty node may not have listed a duplicate, but its position now reveals
    // it.
    this.#refuseRepeats(entry, node)
    for (const caller of entry.callers) {
      if (isSplit && caller.at === undefined)
        this.leave(entry, caller, new ClientError('refused', sentence, { node, problemCode: 'not-a-group' }))
      else caller.resolve(entry.states)
    }
  }

  /** Rejects one caller with an error. The entry stays in the queue, unless its `send` call has failed and no request
   *  can have stored it. */
  leave(entry: Entry, caller: Caller, error: unknown): void {
    const unknownIds = isOutcomeUnknown(error) ? error.ids : undefined
    const ids = entry.isNew ? unknownIds : entry.states.map(({ id }) => id)
    const index = error instanceof ClientError ? error.index : undefined
    if (caller.onAccepted !== undefined) {
      this.#noteFailed(entry)
      entry.blocksFlush ||= !(error instanceof Cancelled)
    }
    // `not-a-group` does not mean that nothing is stored: a node also answers so if the group was split and its
    // messages are final.
    const mayBeSplit = error instanceof ClientError && error.problemCode === 'not-a-group'
    const mayBecomeFinal = entry.copies > 0 || entry.earlierSince < Infinity || mayBeSplit
    caller.reject(withOutcome(error, { ids, index, mayBecomeFinal }))
    if (!entry.hasFailed || entry.copies > 0) return
    this.#remove(entry)
    // A `flush` that waits for this entry gets the same error, unless the program itself cancelled the call.
    for (const other of entry.callers) {
      if (entry.blocksFlush && error instanceof ClientError) other.reject(error)
      else other.resolve(entry.states)
    }
  }

  /** Rejects all of the entry's callers with this error. */
  fail(entry: Entry, error: unknown): void {
    for (const caller of entry.callers) this.leave(entry, caller, error)
  }

  /** Removes messages whose expiry the anchor has passed. Their outcome is unknown. The entry's other messages keep their place. */
  expire(entry: Entry, node: string, given: readonly number[]): void {
    // With `fanout`, another link may have removed some already.
    const indexes = this.has(entry) ? given.filter((at) => entry.isOpen(at)) : []
    if (indexes.length === 0) return
    const [reason, expired] = [expiryAt(node, indexes[0]), new Set(indexes)]
    const unawaited = this.#reportUnknown(entry, indexes, reason)
    if (!entry.hasFailed) for (const id of unawaited) this.expired.set(id, reason)
    this.#withdraw(entry, indexes, 'expired')
    const isEmpty = entry.open.length === 0
    const isAffected = ({ goal, at }: Caller) => (at === undefined ? goal !== 'flush' : expired.has(at))
    const ids = idsOf([{ entry, indexes }])
    // Remember that these messages may be stored. If the program sends them again and is refused, that error must not
    // claim that they were never stored.
    this.remember({ ids, since: entry.since })
    const error = outcomeUnknown(reason, ids)
    for (const caller of entry.callers) if (isEmpty || isAffected(caller)) this.leave(entry, caller, error)
    if (isEmpty) this.#remove(entry)
  }

  /** Stops a namespace: fails the calls of an entry that no node accepts, and of the entries behind it. Entries that
   *  may be stored stay in the queue as `unknown`, so that no later message overtakes them.
   *  @param cause the refusal of the first entry. */
  stop(entries: readonly Entry[], cause: ClientError): void {
    const stored = entries.filter(({ mayBeStored }) => mayBeStored)
    const ids = idsOf(stored.map((entry) => ({ entry, indexes: entry.open })))
    const stopped = namespaceStopped(cause, ids)
    for (const entry of entries) if (!entry.mayBeStored) this.fail(entry, stopped)
    for (const entry of stored) {
      const isFirst = entry === entries[0]
      const reason = isFirst ? cause : (withOutcome(cause, {}) as ClientError)
      this.#reportUnknown(entry, entry.open, reason)
      // If the first entry was never acknowledged, its call gets the node's refusal itself, marked as `mayBecomeFinal`.
      // A send behind it must hear of the stop even if it may be stored, or its program would retry it forever.
      if (entry.callers.size > 0)
        this.fail(entry, entry.isNew ? (isFirst ? cause : stopped) : outcomeUnknown(reason, ids))
      entry.moveTo('unknown')
      for (const key of entry.keys) this.#stopped.set(key, (this.#stopped.get(key) ?? new Set()).add(entry))
    }
  }

  /** Offers the `unknown` entries with one of these keys to every node again. A new call in a stopped namespace
   *  therefore fails only if the nodes still refuse those entries. */
  recheck(keys: readonly OrderKey[]): void {
    for (const key of this.#stopped.size > 0 ? keys : []) {
      for (const entry of this.#stopped.get(key) ?? []) {
        entry.refusals = entry.pauses = undefined
        entry.askedAt = this.callCount - 1
      }
      if (this.#stopped.delete(key)) for (const reader of this.readers) reader.onResumed()
    }
  }

  /** Removes the entries for which nobody waits. */
  clear(): void {
    for (const entry of this.entries) if (entry.callers.size === 0) this.#remove(entry)
  }

  /** Records that these messages may be stored, so that the next call with one of them counts as a retry, not as a
   *  duplicate. */
  remember({ ids, since }: Pick<Entry, 'ids' | 'since'>): void {
    for (const id of ids) this.#failed.set(id, since)
    if (this.#failed.size <= failedMax) return
    // Evicting a tenth at once keeps this cheap, because a map is slow to iterate right after deletions.
    for (const id of this.#failed.keys()) {
      if (this.#failed.size <= 0.9 * failedMax) break
      this.#failed.delete(id)
    }
  }

  get #node(): string {
    return this.#context.nodes[0] ?? ''
  }

  /** Indexes a message by its id. If an earlier call may have stored the same message, the entry inherits that call's
   *  `since`, so that nodes look far enough back for the earlier copy. */
  #index(entry: Entry, at: number, id: MessageId): void {
    const earlier = this.#byId.get(id)
    if (this.expired.size > 0) this.expired.delete(id)
    const since = this.#failed.get(id) ?? (earlier === entry ? undefined : earlier?.since)
    if (earlier === undefined || earlier.hasFailed || this.#failed.has(id)) this.#byId.set(id, entry)
    if (since === undefined || since === Infinity) return
    this.#failed.delete(id)
    entry.noteEarlierCopy(at, since)
  }

  #accept(entry: Entry, node: string): void {
    if (!entry.isNew) return
    entry.moveTo('acknowledged')
    this.progressAtMs = this.#context.now()
    const { states } = entry
    for (const at of entry.duplicates) states[at] = { ...(states[at] as MessageState), isDuplicate: true }
    this.#refuseRepeats(entry, node)
    for (const caller of entry.callers) if (caller.onAccepted !== undefined) this.#tellAccepted(entry, caller)
  }

  /** Fails the `send` call with `duplicate` if the entry has repeats, and stops sending those, since the error says
   *  that they were not stored. The entry's other messages stay queued. The call is not remembered as failed, so the
   *  same call would fail again instead of passing as a retry. */
  #refuseRepeats(entry: Entry, node: string): void {
    const repeats = this.refusesRepeats ? entry.repeats : []
    const call = repeats.length > 0 && [...entry.callers].find(({ onAccepted }) => onAccepted)
    if (!call) return
    call.reject(errorForRepeats(entry, node, repeats))
    this.#withdraw(entry, repeats, 'repeat')
    for (const caller of entry.callers)
      if (caller.at !== undefined && !entry.isOpen(caller.at)) caller.resolve(entry.states)
  }

  #withdraw(entry: Entry, indexes: readonly number[], why: Withdrawal): void {
    for (const at of indexes) {
      entry.withdraw(at, why)
      this.#unindex(entry, entry.ids[at])
    }
  }

  #tellAccepted(entry: Entry, caller: Caller): void {
    try {
      caller.onAccepted?.()
      // The caller gets a copy, because the queue updates `states` in place when messages become final.
      if (caller.goal === 'acknowledgement') caller.resolve([...entry.states])
    } catch (error) {
      this.leave(entry, caller, error)
    }
  }

  /** Warns that the outcome of acknowledged messages is unknown, if no caller waits for them and so none would get an
   *  error. An entry that is already `unknown` is not reported again.
   *  @returns the ids for which no caller waits. */
  #reportUnknown(entry: Entry, indexes: readonly number[], { node, message }: Reason): MessageId[] {
    const awaited = new Set([...entry.callers].map(({ at }) => at))
    const unawaited = awaited.has(undefined) ? [] : indexes.filter((at) => !awaited.has(at))
    const ids = idsOf([{ entry, indexes: unawaited }])
    if (entry.state === 'acknowledged') this.#context.endpoints.reports.noteUnknown(node, ids, message)
    return ids
  }

  #noteFailed(entry: Entry): void {
    const { sequence } = entry.options
    entry.hasFailed = true
    if (sequence !== undefined && entry.isNew) sequence.lastCall = Math.min(sequence.lastCall, entry.number)
    if (entry.copies > 0) this.remember({ ids: entry.ids, since: entry.firstHeight })
    for (const [at, since] of entry.retried ?? []) this.remember({ ids: [entry.ids[at]], since })
  }

  #remove(entry: Entry): void {
    if (this.#written.delete(entry)) this.#writtenBytes -= costOf(entry)
    else if (!this.#unwritten.delete(entry)) return
    for (const id of entry.ids) this.#unindex(entry, id)
    for (const key of this.#stopped.size > 0 ? entry.keys : []) this.#stopped.get(key)?.delete(entry)
    for (const reader of this.readers) reader.onRemoved(entry)
  }

  #unindex(entry: Entry, id: MessageId | undefined): void {
    if (this.#byId.get(id) === entry) this.#byId.delete(id)
  }
}

function costOf({ sizeBytes, ids }: Entry): number {
  return sizeBytes + overheadBytes.entry + ids.length * overheadBytes.message
}

const noRepeats: ReadonlySet<number> = new Set()

/** The indexes of the ids that repeat an earlier id in the same list. */
function repeatsIn(ids: Entry['ids']): ReadonlySet<number> {
  if (ids.length < 2) return noRepeats
  const [seen, repeats] = [new Set<MessageId>(), new Set<number>()]
  for (const [at, id] of ids.entries()) {
    if (id === undefined) continue
    if (seen.has(id)) repeats.add(at)
    seen.add(id)
  }
  return repeats
}

function errorForRepeats(entry: Entry, node: string, duplicates: readonly number[]): ClientError {
  const { states } = entry
  const isRepeat = new Set(duplicates)
  const stored = [...states.keys()].filter((at) => !isRepeat.has(at))
  return duplicateError(node, {
    duplicates,
    stored,
    ids: stored.map((at) => (states[at] as MessageState).id),
    mayBecomeFinal: !entry.wereAllListed(duplicates),
  })
}
