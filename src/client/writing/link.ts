// A link is a client's session with one node instance, which lasts until that node restarts (protocol CL4). Every
// request names the instance, so no other node accepts it, and what the client knows about the node is discarded with
// the link.
//
// Each link sends the queue from its head, and a node keeps messages in the order in which it acknowledged them. Every
// node therefore holds a prefix of each namespace's messages, so their order is the same whichever node's copies reach
// a block first (O5).
import { ClientError, rethrowNamingRoutes } from '../transport/errors.ts'
import { bodyOf } from '../transport/exchange.ts'
import type { CallContext, OneNode } from '../transport/options.ts'
import { unlessFrozen } from '../transport/probes.ts'
import { childOf } from '../transport/signals.ts'
import type { SenderAnchor } from './anchor.ts'
import type { Entry, OrderKey } from './entry.ts'
import { maxMessagesPerRequest, type Watermark } from './lookup.ts'
import type { Queue, QueueReader } from './queue.ts'

/** Maximum size of a request that calls share. nginx rejects more than 1 MiB by default. */
export const requestBytesMax = 1_000_000
/** How long a node may stay busy, or hold entries without any becoming final, before the client tries another node. */
export const patienceMs = 5_000

const trialMs = 2_000

/** What the links of one client share. */
export interface Sending {
  readonly context: CallContext
  readonly queue: Queue
  readonly anchor: SenderAnchor
  /** Whether the client spreads its calls over all nodes, and so keeps no order. An `unknown` entry then blocks no
   *  later ones. */
  readonly isSpread: boolean
}

type Status = { readonly isReady?: boolean; readonly isAtTip?: boolean; readonly firstHeight?: number }

export interface Handshake {
  readonly node: string
  readonly nodeId: string | undefined
  readonly isReady: boolean
  /** Whether the node knows that it has the latest blocks. A node that lacks some could accept a duplicate as a new
   *  message. */
  readonly isAtTip: boolean
  /** Whether the node's status shows that it has pruned its oldest blocks. */
  readonly hasPruned: boolean
}

/** Finds out which node is at an address, and checks that it has the anchor.
 *  @param avoided the ids of nodes to skip, if the address is a load balancer with others behind it. @throws
 *  ClientError */
export async function shakeHands(
  context: OneNode,
  anchor: SenderAnchor,
  avoided: ReadonlySet<string | undefined>,
): Promise<Handshake> {
  const { node } = context
  const own = { ...context, busyTimeoutMs: 0 }
  const update = (timeoutMs: number) => anchor.update({ ...own, timeoutMs }, avoided)
  // A reused connection may have died while idle, so the first attempt has a short timeout, after which a new
  // connection is used. Callers' timeouts would not help, because they cancel no request.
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

/** A minimal condition variable for one waiting loop. A `ring` is lost if the loop is not waiting, so the loop must
 *  check its condition right before it waits. */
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

/** The cached result of a scan of a link's due entries. Thousands of blocked entries may pile up during a long pause,
 *  and without this cache each new call would scan them all again. */
interface Scan {
  /** The entries that are not known to be blocked, in order. */
  readonly candidates: Set<Entry>
  /** For each key, the number of the first entry that is paused, is refused, or waits behind such an entry. */
  readonly blockedFrom: Map<OrderKey, number>
  /** When the earliest pause of an entry ends. */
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
  /** The entries that the node has acknowledged, in order, each with its ticket; Infinity if the node gave none. */
  readonly held = new Map<Entry, number>()
  /** The entries that this node has refused, although another may accept them. After a refusal, the link sends only
   *  the other entries that were already queued, and then ends, so that the lane can try another address. */
  readonly refused = new Map<Entry, ClientError>()
  readonly writerBell = new Bell()
  readonly watcherBell = new Bell()
  readonly startedAtMs: number
  /** When the node last acknowledged an entry, or the oldest entry in `held` left the queue. */
  activeAtMs: number
  /** Since when the oldest entry in `held` has been waiting at the head. The lane uses it to detect a stalled node. */
  headSinceMs: number
  /** The node's latest watermark that the watcher has not used yet. */
  watermark: Watermark | undefined
  /** The size limit of a request. It is halved when the node refuses a request with several entries without naming the
   *  message at fault, until the refused entry is sent alone. */
  requestBytes = requestBytesMax
  hasAcknowledged = false
  hasSettled = false
  /** Set after an unproven rejection, so that the next call goes to another node. Only a client with a genesis file
   *  sets it, because only that client distrusts its nodes. */
  hasUnprovenRejection = false
  readonly #wants: (entry: Entry) => boolean
  readonly #ended: AbortController
  readonly #context: CallContext
  readonly #name = Math.random().toString(36).slice(2)
  /** Lets `nextRequest` skip the entries that it already knows to be blocked. Reset when one of them may have been
   *  unblocked. */
  #scan: Scan | undefined
  #writeCount = 0
  #lastCall = Number.POSITIVE_INFINITY

  /** @param earlier a previous link to the same node instance. The entries that the node acknowledged on it are not
   *  resent. */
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

  /** A unique id for the next write, so that the node can tell if a proxy has sent the request twice (protocol CL4). */
  nextRequestId(): string {
    return `${this.#name}/${++this.#writeCount}`
  }

  /** Runs requests to the link's node. @throws ClientError, also if this node stops responding while another still
   *  responds. */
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
    // Wake the writer: the removal may have made room in the window, or unblocked the entries behind this one.
    if (this.due.size > 0) this.writerBell.ring()
    this.held.delete(entry)
  }

  /** Whether a caller waits for the entry to become final. The watcher then looks up its messages by id, because a
   *  watermark does not give their positions. */
  isAwaited(entry: Entry): boolean {
    for (const { goal } of entry.callers) if (goal !== 'acknowledgement') return true
    return false
  }

  refuse(entries: Iterable<Entry>, error: ClientError): void {
    for (const entry of entries) if (this.due.has(entry)) this.refused.set(entry, error)
    this.#lastCall = Math.min(this.#lastCall, this.sending.queue.callCount)
  }

  /** Pauses the refused entries at this address: for `pauseMs` if a caller waits for the entry or it is a pending
   *  group, and otherwise for `patienceMs`. */
  pauseRefused(pauseMs: number): void {
    const nowMs = this.sending.context.now()
    for (const [entry, error] of this.refused) {
      const isUrgent = entry.callers.size > 0 || (entry.state !== 'unknown' && isPendingGroup(entry, error))
      entry.pause(this.node, nowMs + (isUrgent ? pauseMs : patienceMs))
    }
  }

  /** Handles an entry that the node acknowledged earlier and now rejects: moves it from `held` back to `due`, as
   *  refused. */
  revoke(entry: Entry, error: ClientError): void {
    entry.revokedBy ??= new Set()
    entry.revokedBy.add(this.node)
    if (this.held.delete(entry)) this.due.add(entry)
    this.refuse([entry], error)
    this.onResumed()
  }

  /** Picks the entries for the next request: the oldest that the node has not acknowledged. A paused or refused entry
   *  is skipped, together with the entries that must not overtake it.
   *  @returns those entries, and when the earliest pause ends. */
  nextRequest(): { readonly entries: readonly Entry[]; readonly resumeAtMs: number } {
    const { queue, context } = this.sending
    const [entries, nowMs] = [[] as Entry[], context.now()]
    let [sizeBytes, count] = [0, 0]
    if (this.refused.size === 0) this.#lastCall = Infinity
    if (this.#scan === undefined || nowMs >= this.#scan.resumeAtMs) {
      // The order is taken from the queue, because `revoke` appends entries to `due` out of order.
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

/** Whether a `not-a-group` refusal may be temporary. A node refuses the resend of a group while an earlier copy is
 *  pending in another node's batch, and accepts the resend once that batch is final. */
export function isPendingGroup({ mayBeStored }: Entry, { problemCode }: ClientError): boolean {
  return mayBeStored && problemCode === 'not-a-group'
}

/** Whether no node has the entry, and an earlier call of its `sendMany` has failed. */
export function isAfterFailure({ copies, number, options }: Entry): boolean {
  return copies === 0 && number > (options.sequence?.lastCall ?? number)
}
