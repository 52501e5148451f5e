// One call of `send` in the queue: its encoded messages, what nodes have said about them, and who waits for them.
import type { MessageId } from '../../core/types/index.ts'
import { Busy, type ClientError } from '../transport/errors.ts'
import type { Reply } from '../transport/exchange.ts'
import { checkOutgoing, idOf, mapMessages, messageToJson } from '../json/outgoing.ts'
import type { MessageState, OutgoingMessage } from '../json/replies.ts'

/** The calls of one `sendMany`. They keep their order across namespaces, and none is sent after one has failed. */
export class CallSequence {
  /** The number of the first call that has failed. */
  lastCall = Number.POSITIVE_INFINITY
  /** The queue entry of the latest call. `sendMany` picks it up here, because `send` returns only the messages'
   *  states. */
  latest: Entry | undefined

  takeLatest(): Entry | undefined {
    const { latest } = this
    this.latest = undefined
    return latest
  }
}

/** A namespace (undefined for messages without one), or a `sendMany`. Entries that share a key are sent in call order. */
export type OrderKey = string | undefined | CallSequence

export interface CallOptions {
  readonly isGroup: boolean
  readonly isFinalAwaited: boolean
  readonly waitTimeoutMs: number
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  readonly sequence?: CallSequence | undefined
  /** The lowest block that may contain the messages already, if the caller has sent them in an earlier run. */
  readonly since?: number | undefined
  readonly onAccepted?: (() => void) | undefined
  readonly onOverQuota?: ((error: ClientError) => void) | undefined
  /** If set, the write asks for a receipt, and this is called with the acknowledgement that contains it.
   *  @throws ClientError, which counts as a failure of that node. */
  readonly readReceipt?: ((reply: Reply) => void) | undefined
}

export interface Caller {
  /** What the caller waits for. `flush` waits for finality too, but also ends if no node turns out to have the entry. */
  readonly goal: 'acknowledgement' | 'finality' | 'flush'
  /** Set if the caller waits for only one of the entry's messages: that message's index. */
  readonly at?: number | undefined
  /** Called at the first acknowledgement. Only the `send` call that created the entry has it, so it also identifies
   *  that call. */
  readonly onAccepted?: (() => void) | undefined
  resolve(states: readonly MessageState[]): void
  reject(error: unknown): void
}

/** The state of an entry while it is in the queue. Protocol CL13 has the transitions, and Python has the same type. */
type EntryState =
  /** No request can have stored its messages. */
  | 'queued'
  /** A request may have stored them, but no node has acknowledged them. */
  | 'written'
  | 'acknowledged'
  /** The messages may be stored, but no node accepts them now. Later calls in their namespaces fail, so as not to
   *  overtake them. */
  | 'unknown'

/** Why the client has stopped sending one message of an entry, although that message is not known to be final. */
export type Withdrawal = 'repeat' | 'expired'

/** An entry's messages in a request. */
export interface Part {
  readonly entry: Entry
  readonly indexes: readonly number[]
}

export function idsOf(parts: readonly Part[]): MessageId[] {
  return parts.flatMap(({ entry, indexes }) => indexes.map((at) => (entry.states[at] as MessageState).id))
}

const none: readonly number[] = []

function union(a: readonly number[], b: readonly number[]): readonly number[] {
  return a.length === 0 ? b : [...new Set([...a, ...b])].sort((x, y) => x - y)
}

export class Entry {
  readonly number: number
  readonly options: CallOptions
  /** The messages' ids. That of an invalid message is undefined; the message is still sent, so that the node reports
   *  what is wrong. */
  readonly ids: readonly (MessageId | undefined)[]
  readonly keys: readonly OrderKey[]
  /** The indexes of the plain (unsigned) messages. If one of these equals an earlier message, only the application
   *  knows whether it is a retry or a new event. */
  readonly plain: number[] = []
  /** The size of the messages' JSON in a request. */
  readonly sizeBytes: number
  readonly states: MessageState[]
  readonly callers = new Set<Caller>()
  /** How many requests may have stored the messages, including those in flight. */
  copies = 0
  /** The anchor's height plus one, when the entry was first written. Nothing that this call has sent can be in a lower
   *  block. */
  firstHeight = Number.POSITIVE_INFINITY
  /** For each message that an earlier failed or unfinished call has also sent, by index: the lowest block that may
   *  contain that earlier copy. */
  retried: Map<number, number> | undefined
  /** Whether the `send` call has failed. A later call with the same messages then counts as a retry, not as a
   *  duplicate. */
  hasFailed = false
  /** `flush` waits for this entry: it was acknowledged, or its call failed but was not cancelled. */
  blocksFlush = false
  /** The queue's `callCount` when a caller last began to wait for this entry. Node failures from before that are
   *  ignored, so that a new caller never fails without a new attempt. */
  askedAt: number
  /** Since when the entry has been held up by refusals or node failures, on the client's clock. `busyTimeoutMs` counts
   *  from here. */
  stuckSinceMs: number | undefined
  /** By address, the error with which a node has refused the entry. */
  refusals: Map<string, ClientError> | undefined
  /** By address, the time until which the entry must not be sent there. */
  pauses: Map<string, number> | undefined
  /** The addresses that acknowledged the entry and later reported it as rejected. Another acknowledgement from one of
   *  them does not count as progress, because the same may happen again. */
  revokedBy: Set<string> | undefined
  /** How often a node has lost the entry: acknowledged it, and later reported its messages as unknown. */
  lossCount = 0
  readonly #texts: readonly string[]
  /** The `expiresAt` of the messages that have one, by index. */
  #expiries: Map<number, number> | undefined
  /** Undefined while the entry is `queued` or `written`; `copies` tells those two apart. */
  #state: 'acknowledged' | 'unknown' | undefined
  #inFlightCount = 0
  #acknowledgedCount = 0
  /** The indexes of the messages that every acknowledgement so far has listed as duplicates. */
  #listed = none
  /** The indexes of the messages that were already final before the client first sent them. */
  #finalBefore = none
  /** The messages that the client has stopped sending without knowing their states, by index. */
  #withdrawn: Map<number, Withdrawal> | undefined

  /** @throws TypeError, RangeError if a message cannot be encoded. */
  constructor(messages: readonly OutgoingMessage[], options: CallOptions, number: number) {
    const keys = new Set<OrderKey>(options.sequence && [options.sequence])
    let sizeBytes = 0
    this.#texts = mapMessages(messages, (message, at) => {
      const isSigned = checkOutgoing(message)
      if (!isSigned) this.plain.push(at)
      const text = JSON.stringify(messageToJson(message))
      keys.add(message.namespace ?? undefined)
      if (typeof message.expiresAt === 'number')
        this.#expiries = (this.#expiries ?? new Map()).set(at, message.expiresAt)
      sizeBytes += text.length + 1
      return text
    })
    this.number = this.askedAt = number
    this.options = options
    this.ids = messages.map(idOf)
    this.keys = [...keys]
    this.sizeBytes = sizeBytes
    this.states = this.ids.map((id) => ({ id: id as MessageId, state: 'pending' }))
  }

  get state(): EntryState {
    return this.#state ?? (this.copies > 0 ? 'written' : 'queued')
  }

  moveTo(state: 'acknowledged' | 'unknown'): void {
    this.#state = state
    if (state === 'acknowledged') this.blocksFlush = true
  }

  /** Whether the entry is still `queued` or `written`: it has not been acknowledged, and has not become `unknown`. */
  get isNew(): boolean {
    return this.#state === undefined
  }

  /** Whether a finished request may have stored the messages. Requests in flight do not count, because they may still
   *  be refused. */
  get mayBeStored(): boolean {
    return this.copies > this.#inFlightCount
  }

  /** The refusals other than `Busy`, which a retry is not expected to overcome. */
  get lastingRefusals(): ClientError[] {
    return [...(this.refusals?.values() ?? [])].filter((each) => !(each instanceof Busy))
  }

  /** The lowest block that may contain one of the messages (protocol CL8). */
  get since(): number {
    return Math.min(this.firstHeight, this.earlierSince)
  }

  /** The lowest block that may contain a copy from an earlier call or an earlier run of the program; Infinity if there
   *  is none. */
  get earlierSince(): number {
    let lowest = this.options.since ?? Number.POSITIVE_INFINITY
    for (const since of this.retried?.values() ?? none) lowest = Math.min(lowest, since)
    return lowest
  }

  /** Whether the entry cannot share a request with others. A group and a receipt each apply to a whole request. An
   *  empty call is sent alone so that it gets the node's error for an empty request. */
  get isAlone(): boolean {
    const { isGroup, readReceipt } = this.options
    return isGroup || this.ids.length === 0 || (readReceipt !== undefined && this.isNew)
  }

  /** The indexes of the messages that are still pending, as far as the client knows, and have not been withdrawn. */
  get open(): number[] {
    const open: number[] = []
    for (let at = 0; at < this.states.length; at++) if (this.isOpen(at)) open.push(at)
    return open
  }

  /** The indexes of the messages to put in the next request. A group is always resent whole. */
  get toSend(): number[] {
    return this.options.isGroup ? [...this.ids.keys()] : this.open
  }

  isOpen(at: number): boolean {
    return this.states[at]?.state === 'pending' && !this.#withdrawn?.has(at)
  }

  /** Whether no block above this height can include the message. */
  isExpired(at: number, height: number): boolean {
    return (this.#expiries?.get(at) ?? Infinity) <= height
  }

  withdraw(at: number, why: Withdrawal): void {
    this.#withdrawn ??= new Map()
    this.#withdrawn.set(at, why)
  }

  /** The ids that `flush` must report as not known to be final: expired messages, and pending ones unless `isSettled`.
   *  @param isSettled whether the wait for the entry succeeded. A watermark can end it without updating each message's
   *  state. */
  idsNotFinal(isSettled: boolean): MessageId[] {
    const isMissing = (_: MessageState, at: number) =>
      this.isOpen(at) ? !isSettled : this.#withdrawn?.get(at) === 'expired'
    return this.states.filter(isMissing).map(({ id }) => id)
  }

  textOf(at: number): string {
    return this.#texts[at] as string
  }

  /** A message's namespace, parsed from its JSON. Entries do not store it, because it is needed only after a refusal. */
  namespaceOf(at: number): string | undefined {
    return JSON.parse(this.textOf(at)).namespace ?? undefined
  }

  /** Records that an earlier call may have stored a message, in this block or a later one. */
  noteEarlierCopy(at: number, since: number): void {
    this.retried ??= new Map()
    this.retried.set(at, since)
  }

  /** Prevents the entry from being sent to an address before `untilMs`. */
  pause(node: string, untilMs: number): void {
    this.pauses ??= new Map()
    this.pauses.set(node, Math.max(untilMs, this.pauses.get(node) ?? untilMs))
  }

  /** Records a request that is about to be sent. */
  beginWrite(anchorHeight: number): void {
    if (this.copies++ === 0) this.firstHeight = anchorHeight + 1
    this.#inFlightCount += 1
  }

  /** Records the end of a request that was not acknowledged. */
  endWrite({ mayBeStored }: { readonly mayBeStored: boolean }): void {
    this.#inFlightCount -= 1
    // A request with an invalid message (one without an id) cannot have been stored, because every node refuses it.
    if (!mayBeStored || this.ids.includes(undefined)) this.copies -= 1
  }

  /** Records the end of a request that was acknowledged. @param listed the messages that the node already had. */
  endAcknowledged(listed: readonly number[]): void {
    const earlier = this.#acknowledgedCount++ === 0 || listed.length === 0 ? undefined : new Set(this.#listed)
    this.#listed = earlier === undefined ? listed : listed.filter((at) => earlier.has(at))
    this.#inFlightCount -= 1
  }

  /** Records which messages were final before any attempt to send them. @param states by index. */
  notePositions(states: ReadonlyMap<number, { readonly height?: number }>): void {
    const before: number[] = []
    for (const [at, { height = Infinity }] of states)
      if (height < (this.retried?.get(at) ?? this.firstHeight)) before.push(at)
    if (before.length > 0) this.#finalBefore = union(this.#finalBefore, before)
  }

  /** Whether the call can be reported as accepted: a node has acknowledged the messages, and no request in flight can
   *  still change which of them count as duplicates. */
  get isAccepted(): boolean {
    return this.#acknowledgedCount > 0 && (this.#listed.length === 0 || this.#inFlightCount === 0)
  }

  /** The indexes of the messages that the network had before this call. The nodes' lists of duplicates count only if
   *  every attempt was acknowledged, because an attempt without a response may have stored the messages itself.
   *  Otherwise only messages that were final before the first attempt count. */
  get duplicates(): readonly number[] {
    return union(this.#finalBefore, this.#acknowledgedCount === this.copies ? this.#listed : none)
  }

  /** Whether every request that may have stored these messages has listed them as duplicates. */
  wereAllListed(indexes: readonly number[]): boolean {
    const listed = new Set(this.#listed)
    return this.#acknowledgedCount === this.copies && indexes.every((at) => listed.has(at))
  }

  /** The duplicates that must be reported, because the application may have meant them as new events: they are
   *  unsigned, and are not explained as the retry of a failed call. */
  get repeats(): readonly number[] {
    if (this.duplicates.length === 0) return none
    const [plain, finalBefore] = [new Set(this.plain), new Set(this.#finalBefore)]
    return this.duplicates.filter((at) => plain.has(at) && (finalBefore.has(at) || !this.retried?.has(at)))
  }
}
