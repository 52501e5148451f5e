// A link is a client's connection to one run of one node (protocol CL4). Every request names that node, and what the client
// knows about the node ends with the link. Each link sends the queue from its head, and a node keeps the order of what it
// acknowledges. So every node holds a prefix of each namespace, and it does not matter whose batches reach a block first (O5).
import { ClientError, rethrowNamingRoutes } from '../transport/errors.ts'
import { bodyOf } from '../transport/exchange.ts'
import type { CallContext, OneNode } from '../transport/options.ts'
import { unlessFrozen } from '../transport/probes.ts'
import { childOf } from '../transport/signals.ts'
import type { Anchor } from './anchor.ts'
import type { Entry, OrderKey } from './entry.ts'
import { maxMessagesPerRequest, type Watermark } from './lookup.ts'
import type { Queue, QueueReader } from './queue.ts'

/** Maximum size of a request that calls share. nginx rejects more than 1 MiB by default. */
export const requestBytesMax = 1_000_000
/** How long a node may stay busy, or settle nothing, before the client tries another. */
export const patienceMs = 5_000

const trialMs = 2_000

/** What the links of one client share. */
export interface Sending {
  readonly context: CallContext
  readonly queue: Queue
  readonly anchor: Anchor
  /** Whether the program has given up the order of its calls. An unknown entry then holds up no other. */
  readonly isSpread: boolean
}

type Status = { readonly isReady?: boolean; readonly isAtTip?: boolean; readonly firstHeight?: number }

export interface Handshake {
  readonly node: string
  readonly nodeId: string | undefined
  readonly isReady: boolean
  /** Whether the node knows that it has the latest blocks. Any other may take a repeat for a new message. */
  readonly isAtTip: boolean
  /** Whether the node says that it lacks the first blocks. */
  readonly hasPruned: boolean
}

/** Finds out which node is at an address, and whether it has the anchor.
 *  @param avoided nodes to pass if the address has others. @throws ClientError */
export async function shakeHands(
  context: OneNode,
  anchor: Anchor,
  avoided: ReadonlySet<string | undefined>,
): Promise<Handshake> {
  const { node } = context
  const own = { ...context, busyTimeoutMs: 0 }
  const update = (timeoutMs: number) =>
    anchor.update({ ...own, timeoutMs }, ({ nodeId }) => !avoided.has(nodeId))
  // A connection that has been idle may be dead, and no caller's timeout replaces it, so it gets only a short trial.
  const isOnTrial = context.endpoints.of(node).isConnected && context.timeoutMs > trialMs
  const trial = isOnTrial ? await update(trialMs).catch(unlessTimeout).catch(explainProxyRefusal) : undefined
  const status = trial ?? (await update(context.timeoutMs).catch(explainProxyRefusal))
  const { nodeId } = status
  const { isReady = true, isAtTip = isReady, firstHeight = 1 } = bodyOf<Status>(status)
  return { node, nodeId, isReady, isAtTip, hasPruned: firstHeight > 1 }
}

function unlessTimeout(error: unknown): undefined {
  if (error instanceof ClientError && error.code === 'timeout') return undefined
  throw error
}

function explainProxyRefusal(error: unknown): never {
  rethrowNamingRoutes(error, 'a sender reach /v1/status, /v1/headers and /v1/messages/*')
}

/** Wakes one waiting loop. A ring is lost if no loop waits, so a loop must check its condition right before it waits. */
class Bell {
  #wake: (() => void) | undefined

  ring(): void {
    this.#wake?.()
    this.#wake = undefined
  }

  wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }
}

/** The result of a pass over a link's due entries. A long pause may collect thousands, so new calls do not repeat the pass. */
interface Scan {
  /** The entries that are not known to be blocked, in order. */
  readonly candidates: Set<Entry>
  /** For each key, the number of the first entry that is paused, is refused, or waits behind such an entry. */
  readonly blockedFrom: Map<OrderKey, number>
  /** When the first pause ends. */
  resumeAtMs: number
}

export class Link implements QueueReader {
  readonly sending: Sending
  readonly node: string
  readonly nodeId: string | undefined
  readonly hasPruned: boolean
  isAtTip: boolean
  /** The entries that the node has yet to acknowledge, in order. */
  readonly due = new Set<Entry>()
  /** The entries that it has acknowledged, in order, with their tickets: Infinity if it gave none. */
  readonly held = new Map<Entry, number>()
  /** The entries that this address will not take, although another may. The link ends after the calls made until then. */
  readonly refused = new Map<Entry, ClientError>()
  readonly writerBell = new Bell()
  readonly watcherBell = new Bell()
  readonly startedAtMs: number
  /** When the node last acknowledged or settled something. */
  activeAtMs: number
  /** Since when the first entry of `held` has been the first. */
  headSinceMs: number
  /** The node's latest watermark that the watcher has not used yet. */
  watermark: Watermark | undefined
  /** The size limit of a request. It is halved when the node refuses a shared request without naming a message. */
  requestBytes = requestBytesMax
  hasAcknowledged = false
  hasSettled = false
  /** With a genesis file: set after an unproven rejection, so that the next call goes to another node. */
  hasUnprovenRejection = false
  readonly #wants: (entry: Entry) => boolean
  readonly #ended: AbortController
  readonly #context: CallContext
  readonly #name = Math.random().toString(36).slice(2)
  /** Lets `nextRequest` skip the blocked entries that it has already seen. Undefined if one of them may be free again. */
  #scan: Scan | undefined
  #writeCount = 0
  #lastCall = Number.POSITIVE_INFINITY

  /** @param earlier a link to the same run of the node, which still holds what it has acknowledged. */
  constructor(
    sending: Sending,
    { node, nodeId, isAtTip, hasPruned }: Handshake,
    { wants, earlier }: { readonly wants: (entry: Entry) => boolean; readonly earlier: Link | undefined },
  ) {
    const { context, queue } = sending
    this.sending = sending
    this.node = node
    this.nodeId = nodeId
    this.isAtTip = isAtTip
    this.hasPruned = hasPruned
    this.startedAtMs = this.activeAtMs = context.now()
    this.headSinceMs = earlier?.headSinceMs ?? this.startedAtMs
    this.#wants = wants
    this.#ended = childOf(context.signal)
    const busyTimeoutMs = Math.min(context.busyTimeoutMs, patienceMs)
    this.#context = { ...context, signal: this.#ended.signal, busyTimeoutMs }
    for (const [entry, ticket] of earlier?.held ?? []) if (queue.has(entry)) this.held.set(entry, ticket)
    for (const entry of queue.entries) if (!this.held.has(entry)) this.onAdded(entry)
    queue.readers.add(this)
  }

  get signal(): AbortSignal {
    return this.#ended.signal
  }

  /** Whether a message leaves the queue only with a proof (protocol CL11). */
  get isProving(): boolean {
    return this.sending.anchor.sets !== undefined
  }

  /** Names a write, so that the node can tell if a proxy repeats it (protocol CL4). */
  nextRequestId(): string {
    return `${this.#name}/${++this.#writeCount}`
  }

  /** Runs requests to the link's node. @throws ClientError, also if the node is frozen while another responds. */
  ask<T>(run: (context: OneNode) => Promise<T>): Promise<T> {
    return unlessFrozen(this.#context, this.node, (own) => run({ ...own, nodeId: this.nodeId }))
  }

  end(): void {
    this.sending.queue.readers.delete(this)
    this.#ended.abort()
    this.writerBell.ring()
    this.watcherBell.ring()
  }

  onAdded(entry: Entry): void {
    if (!this.#wants(entry)) return
    this.due.add(entry)
    this.#scan?.candidates.add(entry)
    this.writerBell.ring()
  }

  onResumed(): void {
    this.#scan = undefined
    this.writerBell.ring()
  }

  onRemoved(entry: Entry): void {
    if (this.due.delete(entry) && !this.#scan?.candidates.delete(entry)) this.#scan = undefined
    this.refused.delete(entry)
    // The window has room again, or a paused entry no longer holds up others.
    if (this.due.size > 0) this.writerBell.ring()
    this.held.delete(entry)
  }

  /** Whether somebody waits for the entry's positions, which the watermark does not give. */
  isAwaited(entry: Entry): boolean {
    for (const { goal } of entry.callers) if (goal !== 'acknowledgement') return true
    return false
  }

  refuse(entries: Iterable<Entry>, error: ClientError): void {
    for (const entry of entries) if (this.due.has(entry)) this.refused.set(entry, error)
    this.#lastCall = Math.min(this.#lastCall, this.sending.queue.callCount)
  }

  /** Keeps the refused entries from this address for a while, and for longer if nobody waits for them. */
  pauseRefused(pauseMs: number): void {
    const nowMs = this.sending.context.now()
    for (const [entry, error] of this.refused) {
      const isUrgent = entry.callers.size > 0 || (entry.state !== 'unknown' && isPendingGroup(entry, error))
      entry.pause(this.node, nowMs + (isUrgent ? pauseMs : patienceMs))
    }
  }

  /** Takes back an entry that the node has acknowledged, and now rejects. */
  revoke(entry: Entry, error: ClientError): void {
    entry.revokedBy ??= new Set()
    entry.revokedBy.add(this.node)
    if (this.held.delete(entry)) this.due.add(entry)
    this.refuse([entry], error)
    this.onResumed()
  }

  /** The oldest entries that the node lacks. It skips a paused or refused one, with all that must follow it.
   *  @returns also when the first pause ends. */
  nextRequest(): { readonly entries: readonly Entry[]; readonly resumeAtMs: number } {
    const { queue, context } = this.sending
    const [entries, nowMs] = [[] as Entry[], context.now()]
    let [sizeBytes, count] = [0, 0]
    if (this.refused.size === 0) this.#lastCall = Infinity
    if (this.#scan === undefined || nowMs >= this.#scan.resumeAtMs) {
      // A revoked entry is last in `due`, so the order comes from the queue.
      const candidates = new Set(queue.entries.filter((entry) => this.due.has(entry)))
      this.#scan = { candidates, blockedFrom: new Map(), resumeAtMs: Infinity }
    }
    const scan = this.#scan
    for (const entry of scan.candidates) {
      if (!this.due.has(entry) || this.#noteIfBlocked(entry, scan, nowMs)) {
        scan.candidates.delete(entry)
        continue
      }
      if (entry.number >= this.#lastCall) break
      if (isAfterFailure(entry)) {
        queue.fail(entry, new ClientError('aborted', 'not sent, because an earlier message has failed', this))
        continue
      }
      sizeBytes += entry.sizeBytes
      count += entry.ids.length
      const isOver = sizeBytes > this.requestBytes || count > maxMessagesPerRequest
      const [first] = entries
      if ((first !== undefined && (isOver || first.isAlone || entry.isAlone)) || !queue.admit(entry)) break
      entries.push(entry)
    }
    return { entries, resumeAtMs: scan.resumeAtMs }
  }

  /** @returns whether the entry is paused or refused, or must follow one that is. */
  #noteIfBlocked(entry: Entry, scan: Scan, nowMs: number): boolean {
    const firstBlocked = (key: OrderKey) => scan.blockedFrom.get(key) ?? Infinity
    const pauseEndMs = entry.pauses?.get(this.node) ?? -Infinity
    const isBehind = scan.blockedFrom.size > 0 && entry.keys.some((key) => firstBlocked(key) < entry.number)
    if (pauseEndMs > nowMs) scan.resumeAtMs = Math.min(scan.resumeAtMs, pauseEndMs)
    else if (!isBehind && !this.refused.has(entry)) return false
    if (this.sending.isSpread && entry.state === 'unknown') return true
    for (const key of entry.keys) scan.blockedFrom.set(key, Math.min(firstBlocked(key), entry.number))
    return true
  }
}

/** A node refuses the resend of a group that is pending in another node's batch, and accepts it once that batch is final. */
export function isPendingGroup({ mayBeStored }: Entry, { problemCode }: ClientError): boolean {
  return mayBeStored && problemCode === 'not-a-group'
}

/** Whether no node has the entry, and an earlier call of its `sendMany` has failed. */
export function isAfterFailure({ copies, number, options }: Entry): boolean {
  return copies === 0 && number > (options.sequence?.lastCall ?? number)
}
