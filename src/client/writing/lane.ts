// A lane keeps one link open while the queue has entries. This is the client's only recovery: whatever goes wrong ends the
// link, and the next one starts at the head of the queue. A client has several lanes only with `fanout` or `isSpread`.
import { Attempts, workAround } from '../transport/attempts.ts'
import { Busy, Cancelled, ClientError, isPruned, NoValidator } from '../transport/errors.ts'
import { firstAnswer } from '../transport/failover.ts'
import type { OneNode } from '../transport/options.ts'
import { unlessFrozen } from '../transport/probes.ts'
import { pollMs } from '../transport/retries.ts'
import type { Entry } from './entry.ts'
import type { Failures } from './failures.ts'
import { type Handshake, Link, patienceMs, type Sending, shakeHands } from './link.ts'
import { askAboutAwaited, sweep, watch } from './watcher.ts'
import { type LinkEnd, write } from './writer.ts'

/** Upper limit of the stall timeout, after which a link whose oldest entry is still pending is replaced. The timeout
 *  doubles each time, because the whole chain may have halted, and then changing nodes does not help. */
const stallMaxMs = 60_000
/** How often a failed handshake is repeated at a load balancer, which may pick another node. */
const handshakeRepeats = 4
/** When no caller depends on a lane and no node is available, the lane retries about this many times less often. */
const backgroundPauses = 8

/** The number of running handshakes that no caller waits for, across all clients in the process. They run one at a
 *  time, because a pending request keeps the process alive: if handshakes with unresponsive nodes overlapped, it could
 *  never exit. */
let backgroundHandshakes = 0

interface LaneOptions {
  readonly failures: Failures
  /** The addresses, in the order in which to try them. */
  readonly order: readonly string[]
  readonly wants: (entry: Entry) => boolean
  /** Whether another lane sends the same entries to this address. */
  readonly isTaken: (node: string) => boolean
  /** Whether a caller is waiting, and no other lane that sends the same entries has a link. */
  readonly isUrgent: () => boolean
}

export class Lane {
  /** The address in use. */
  node: string | undefined
  link: Link | undefined
  readonly #sending: Sending
  readonly #options: LaneOptions
  #order: readonly string[]
  #isRunning = false
  #attempt: AbortController | undefined
  /** When each address may be tried again, on the client's clock. */
  readonly #retryAtMs = new Map<string, number>()
  /** By address, the links that ended because of a refusal or a busy node. The node still holds the entries that it
   *  acknowledged, so the next link to it does not resend them. */
  readonly #left = new Map<string, Link>()
  /** The ids of the nodes that have failed, refused or stalled since the last progress. At a load balancer, the
   *  handshake is repeated to reach a node that is not among them. */
  readonly #avoided = new Set<string | undefined>()
  #repeats = 0
  #wasRenewed = false
  #stallMs = patienceMs
  #isSearching = false
  /** The completed handshake with the node that replaces a stalled link. */
  #next: Handshake | undefined

  constructor(sending: Sending, options: LaneOptions) {
    this.#sending = sending
    this.#options = options
    this.#order = options.order
  }

  /** Starts the lane, unless it is running.
   *  @param isAwaited whether a caller has begun to wait for an entry that was queued earlier. The watcher is then
   *  woken. */
  start({ isAwaited }: { readonly isAwaited: boolean }): void {
    if (isAwaited) this.link?.watcherBell.ring()
    if (this.#isRunning) return
    this.#isRunning = true
    void this.#run()
  }

  get isConnecting(): boolean {
    return this.#isRunning && this.link === undefined
  }

  /** Cancels the lane's requests and ends its link. The lane reconnects if the queue has entries, or gets new ones. */
  stop(): void {
    this.#attempt?.abort()
    this.link?.end()
  }

  /** Call regularly while the queue has entries. */
  tick(): void {
    const { link } = this
    if (link === undefined) return
    link.watcherBell.ring()
    if (link.hasSettled) {
      link.hasSettled = false
      this.#wasRenewed = false
      this.#stallMs = patienceMs
      this.#repeats = 0
      this.#avoided.clear()
      this.#left.clear()
    }
    if (!this.#isSearching && this.#isStalled(link)) void this.#leaveStalled(link)
  }

  async #run(): Promise<void> {
    const { queue, context } = this.#sending
    this.#options.failures.noteKnownNodes()
    // Yield once, so that calls made in the same tick share the first request.
    await undefined
    while (!queue.isEmpty) {
      const node = this.#next?.node ?? (await this.#nextAddress())
      if (node === undefined) continue
      this.node = node
      const attempts = new Attempts(context)
      const result = await attempts.run(() => this.#use(node)).catch((error: unknown) => this.#failAll(error))
      const { link } = this
      link?.end()
      this.link = undefined
      attempts.report(result instanceof Cancelled ? result : this.#onEnd(node, link, result))
      this.node = undefined
    }
    this.#isRunning = false
  }

  /** The first address that may be tried now. If all are paused, this waits for the first pause to end and returns
   *  undefined, so that the caller chooses again. */
  async #nextAddress(): Promise<string | undefined> {
    const { now, sleep } = this.#sending.context
    const { isTaken, isUrgent } = this.#options
    // While no caller waits, `sleep` does not keep the process alive. So a program that has nothing else to do exits
    // here.
    if (!isUrgent()) await sleep(0)
    while (!isUrgent() && backgroundHandshakes > 0) await sleep(pollMs)
    if (this.#sending.queue.isEmpty) return undefined
    const nowMs = now()
    const waitMsOf = (node: string) => Math.max(0, (this.#retryAtMs.get(node) ?? 0) - nowMs)
    const node = this.#order
      .filter((each) => !isTaken(each))
      .reduce((a, b) => (waitMsOf(b) < waitMsOf(a) ? b : a))
    const waitMs = waitMsOf(node)
    if (waitMs === 0) {
      this.node = node
      return node
    }
    await sleep(waitMs)
    this.#retryAtMs.delete(node)
    for (let count = 1; count < backgroundPauses && !isUrgent(); count++) await sleep(pollMs)
    return undefined
  }

  /** Opens a link, and runs it until it ends. @throws ClientError if the node fails. */
  async #use(node: string): Promise<LinkEnd | undefined> {
    const { context, anchor } = this.#sending
    this.#attempt = new AbortController()
    const { signal } = this.#attempt
    const shake = () =>
      unlessFrozen({ ...context, signal }, node, (own) => shakeHands(own, anchor, this.#avoided))
    const background = Number(this.#next === undefined && !this.#options.isUrgent())
    backgroundHandshakes += background
    const handshake = await Promise.resolve(
      this.#next ?? context.endpoints.inTurn(node, signal, shake),
    ).finally(() => {
      backgroundHandshakes -= background
    })
    const left = this.#left.get(node)
    const earlier = left?.nodeId === handshake.nodeId ? left : undefined
    const link = new Link(this.#sending, handshake, { wants: this.#options.wants, earlier })
    this.#next = undefined
    this.#left.delete(node)
    this.#options.failures.noteLinked(link)
    this.link = link
    await askAboutAwaited(link)
    const leaving = await Promise.race([write(link), watch(link)])
    // Retire the final entries before leaving. If every link soon ended with a refusal, the watcher would never get to
    // do so.
    if (leaving === 'refused' && link.held.size > 0) await sweep(link)
    return leaving
  }

  /** Handles the end of a link or a failed handshake: chooses the next address, and fails the calls that no node can
   *  serve.
   *  @returns the error given to those calls, if any. */
  #onEnd(node: string, link: Link | undefined, result: LinkEnd | ClientError | undefined): unknown {
    const { context } = this.#sending
    const { failures } = this.#options
    const error = result instanceof ClientError ? result : undefined
    if (link?.hasAcknowledged) failures.noteKnownNodes()
    if (link !== undefined && (result === 'refused' || error instanceof Busy)) this.#left.set(node, link)
    if (result === undefined) return undefined
    // If the anchor is stale or the node has restarted, reconnect to the same address at once. Do that only once
    // without progress, and then try the other addresses.
    const isRenewal = result === 'stale' || (error?.status === 412 && link?.hasAcknowledged)
    if (isRenewal && (link?.hasSettled || !this.#wasRenewed)) {
      this.#wasRenewed = true
      return undefined
    }
    const isNewNode =
      link === undefined
        ? this.#repeats++ < handshakeRepeats
        : link.nodeId !== undefined && !this.#avoided.has(link.nodeId)
    if (link?.nodeId !== undefined) this.#avoided.add(link.nodeId)
    if (isNewNode && this.#mayHaveOtherNode(node, error ?? link?.refused.values().next().value))
      return undefined
    // Looking for another node behind a load balancer takes many requests, so it is done less often.
    const pauseMs = context.endpoints.balancers.isBalanced(node) ? 4 * pollMs : pollMs
    this.#repeats = 0
    this.#avoided.clear()
    this.#order = [...this.#order.filter((other) => other !== node), node]
    const thrown = failures.note(node, error, link)
    // After a node failure, the whole address is paused. After a refusal, only the refused entries are paused at that
    // address, so that other namespaces continue.
    link?.pauseRefused(pauseMs)
    if (error !== undefined || isRenewal)
      this.#retryAtMs.set(node, context.now() + (error instanceof Busy ? error.waitMs : pauseMs))
    return thrown
  }

  /** Whether to retry the same address at once: the error is specific to one node, and the address may be a load
   *  balancer with other nodes behind it. */
  #mayHaveOtherNode(node: string, error: ClientError | undefined): boolean {
    if (
      error === undefined ||
      error instanceof Busy ||
      (error.status === undefined && error.code !== 'bad-proof')
    )
      return false
    const reason = isPruned(error) || error instanceof NoValidator ? 'behind' : 'other-node'
    return this.#sending.context.endpoints.balancers.isWorthRepeating(node, reason, 0)
  }

  #isStalled({ held, headSinceMs }: Link): boolean {
    return held.size > 0 && this.#sending.context.now() - headSinceMs > this.#stallMs
  }

  /** Looks for another node when this link's entries do not become final, since its node may be cut off from the
   *  validators. The link ends only once another node has completed a handshake. */
  async #leaveStalled(link: Link): Promise<void> {
    const { context, anchor } = this.#sending
    const others = this.#order.filter((node) => node !== link.node && !this.#options.isTaken(node))
    const nodes = context.endpoints.balancers.mayBeBalanced(link.node) ? [...others, link.node] : others
    const shake = async (own: OneNode) => {
      const handshake = await shakeHands(own, anchor, this.#avoided.add(link.nodeId))
      const isSame = handshake.nodeId !== undefined && handshake.nodeId === link.nodeId
      // A node that is not ready is probably no better than the current one, so it is used only after a long stall.
      if (!isSame && (handshake.isReady || this.#stallMs >= 4 * patienceMs)) return handshake
      this.#avoided.add(handshake.nodeId)
      return undefined
    }
    this.#isSearching = true
    // The search's errors reach no caller, so each is reported as a failure that the client has worked around (protocol
    // CL5).
    const onFailure = (error: ClientError) => workAround(context, error)
    const search = firstAnswer({ ...context, nodes, signal: link.signal }, shake, { startAt: 0, onFailure })
    const { answer } = (await search.catch(() => undefined)) ?? {}
    this.#isSearching = false
    if (link !== this.link || !this.#isStalled(link)) return
    this.#stallMs = Math.min(2 * this.#stallMs, stallMaxMs)
    link.headSinceMs = context.now()
    if (answer === undefined || this.#avoided.has(answer.nodeId)) this.#avoided.clear()
    if (answer === undefined) return
    this.#order = [...this.#order.filter((node) => node !== link.node), link.node]
    this.#order = [answer.node, ...this.#order.filter((node) => node !== answer.node)]
    this.#next = answer
    link.end()
  }

  /** Fails every waiting call with an error that did not come from a node, such as one thrown by the program's
   *  callback. The lane itself keeps running. */
  #failAll(error: unknown): ClientError {
    const { queue } = this.#sending
    for (const entry of queue.entries) queue.fail(entry, error)
    return new ClientError('failed', `the client has failed: ${error}`, {
      node: this.node ?? '',
      cause: error,
    })
  }
}
