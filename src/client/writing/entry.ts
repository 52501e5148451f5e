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
  /** The entry of the latest call, which reaches `sendMany` in this way because `send` returns only states. */
  latest: Entry | undefined

  takeLatest(): Entry | undefined {
    const { latest } = this
    this.latest = undefined
    return latest
  }
}

/** Entries that have a key in common are sent in order. */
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
  /** Requests a receipt, and gets the acknowledgement that has it. @throws ClientError, which fails that node. */
  readonly readReceipt?: ((reply: Reply) => void) | undefined
}

export interface Caller {
  /** What it waits for. `flush` is finality too, but ends if no node turns out to have the entry. */
  readonly goal: 'acknowledgement' | 'finality' | 'flush'
  /** The index of the only message that it waits for. */
  readonly at?: number | undefined
  /** Set for the call that has made the entry. */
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
  /** They may be stored, but no node takes them. Later calls in their namespaces fail. */
  | 'unknown'

/** Why a message has left the queue ahead of the rest of its entry, without a position. */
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
  /** Undefined for an invalid message, which the node will explain. */
  readonly ids: readonly (MessageId | undefined)[]
  readonly keys: readonly OrderKey[]
  /** The indexes of the unsigned messages. Only their sender can tell a repeat from a retry. */
  readonly plain: number[] = []
  /** Its size in a request. */
  readonly sizeBytes: number
  readonly states: MessageState[]
  readonly callers = new Set<Caller>()
  /** How many requests may have stored the messages, including those in flight. */
  copies = 0
  /** The block after the anchor at the first write. No copy of this call is in a lower one. */
  firstHeight = Number.POSITIVE_INFINITY
  /** The same for the messages that repeat an unfinished or failed call, by index. */
  retried: Map<number, number> | undefined
  /** Whether its call has failed, so that an equal call is a retry. */
  hasFailed = false
  /** `flush` waits for this entry: it was acknowledged, or its call failed but was not cancelled. */
  blocksFlush = false
  /** The queue's call count when a caller last began to wait. Only later failures of nodes count against it. */
  askedAt: number
  /** When nodes began to refuse it or to fail, on the client's clock. */
  stuckSinceMs: number | undefined
  /** The addresses that have refused it, and the time until which each has asked for a pause. */
  refusals: Map<string, ClientError> | undefined
  pauses: Map<string, number> | undefined
  /** The addresses that have acknowledged it and then rejected it. Their next acknowledgement does not count as progress. */
  revokedBy: Set<string> | undefined
  /** How often a node has acknowledged it and then not known it. */
  lossCount = 0
  readonly #texts: readonly string[]
  /** The `expiresAt` of the messages that have one, by index. */
  #expiries: Map<number, number> | undefined
  /** The other two states follow from `copies`. */
  #state: 'acknowledged' | 'unknown' | undefined
  #inFlightCount = 0
  #acknowledgedCount = 0
  /** The messages that every acknowledgement has listed as duplicates. */
  #listed = none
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

  /** Whether it is `queued` or `written`, so that its call may still be waiting for the first acknowledgement. */
  get isNew(): boolean {
    return this.#state === undefined
  }

  /** Whether a request that has ended may have stored it. One that is in flight may yet be refused. */
  get mayBeStored(): boolean {
    return this.copies > this.#inFlightCount
  }

  /** The refusals that waiting is not expected to lift. */
  get lastingRefusals(): ClientError[] {
    return [...(this.refusals?.values() ?? [])].filter((each) => !(each instanceof Busy))
  }

  /** The lowest block that may contain one of the messages (protocol CL8). */
  get since(): number {
    return Math.min(this.firstHeight, this.earlierSince)
  }

  /** The same for the copies of earlier calls alone. */
  get earlierSince(): number {
    let lowest = this.options.since ?? Number.POSITIVE_INFINITY
    for (const since of this.retried?.values() ?? none) lowest = Math.min(lowest, since)
    return lowest
  }

  /** Whether it needs a request of its own. An empty call does, so that the node's refusal of it reaches that call. */
  get isAlone(): boolean {
    const { isGroup, readReceipt } = this.options
    return isGroup || this.ids.length === 0 || (readReceipt !== undefined && this.isNew)
  }

  /** The indexes of the messages that are neither withdrawn nor known to be settled. */
  get open(): number[] {
    const open: number[] = []
    for (let at = 0; at < this.states.length; at++) if (this.isOpen(at)) open.push(at)
    return open
  }

  /** The indexes of the messages of its next request. A group is never split. */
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

  /** The messages that the program counts on, and that are not known to be final.
   *  @param isSettled whether a watermark or the states have retired the entry. */
  idsNotFinal(isSettled: boolean): MessageId[] {
    const isMissing = (_: MessageState, at: number) =>
      this.isOpen(at) ? !isSettled : this.#withdrawn?.get(at) === 'expired'
    return this.states.filter(isMissing).map(({ id }) => id)
  }

  textOf(at: number): string {
    return this.#texts[at] as string
  }

  /** Parses the message again. Only refusals need this, so entries do not keep the field. */
  namespaceOf(at: number): string | undefined {
    return JSON.parse(this.textOf(at)).namespace ?? undefined
  }

  /** Records that an earlier call may have stored a message, in this block or a later one. */
  noteEarlierCopy(at: number, since: number): void {
    this.retried ??= new Map()
    this.retried.set(at, since)
  }

  /** Keeps it from an address until this time at least. */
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
    // Every node refuses a request with an invalid message.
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

  /** Whether a node has the messages, and no request in flight can change `duplicates`. */
  get isAccepted(): boolean {
    return this.#acknowledgedCount > 0 && (this.#listed.length === 0 || this.#inFlightCount === 0)
  }

  /** The messages that a node had before this call. An attempt with an unknown outcome may have stored them itself, and
   *  then only their blocks can tell. */
  get duplicates(): readonly number[] {
    return union(this.#finalBefore, this.#acknowledgedCount === this.copies ? this.#listed : none)
  }

  /** Whether every request that may have stored these messages has listed them as duplicates. */
  wereAllListed(indexes: readonly number[]): boolean {
    const listed = new Set(this.#listed)
    return this.#acknowledgedCount === this.copies && indexes.every((at) => listed.has(at))
  }

  /** The duplicates that may be new events: they are plain, and no failed call explains them. */
  get repeats(): readonly number[] {
    if (this.duplicates.length === 0) return none
    const [plain, finalBefore] = [new Set(this.plain), new Set(this.#finalBefore)]
    return this.duplicates.filter((at) => plain.has(at) && (finalBefore.has(at) || !this.retried?.has(at)))
  }
}
