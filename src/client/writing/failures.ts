// Decides when a call fails. That happens once every address has refused the call's entry or has failed, and either no
// error is transient, or `busyTimeoutMs` has run out. Adding a node to `nodes` never turns a success into a failure
// (protocol CL9).
import { Busy, CatchingUp, ClientError, DiskStalled, OverQuota } from '../transport/errors.ts'
import { isDown, pollMs } from '../transport/retries.ts'
import { LacksAnchor } from './anchor.ts'
import type { Entry, OrderKey } from './entry.ts'
import { isPendingGroup, type Link, type Sending } from './link.ts'

/** The error that ended the last link to an address, or its last handshake. */
interface Ending {
  readonly error: ClientError
  /** The queue's `callCount` at the time of the failure, which shows whether a call began before or after it. */
  readonly at: number
  readonly wasLinked: boolean
  /** The link that has been opened to this address since the error. */
  successor?: Link
}

/** A stopped namespace: an entry that may be stored but that no node accepts, followed by the entries that wait behind
 *  it. */
interface Stop {
  readonly cause: ClientError
  /** Whether some node would accept the first entry once its quota has refilled. */
  readonly isOverQuota: boolean
  readonly entries: Entry[]
}

export class Failures {
  readonly #sending: Sending
  readonly #nodes: readonly string[]
  readonly #latest = new Map<string, Ending>()
  /** The addresses that have responded before. If one of them is down, calls wait for its restart. They do not wait
   *  for an address that has never responded, which is probably misspelled. */
  readonly #known = new Set<string>()

  constructor(sending: Sending) {
    this.#sending = sending
    this.#nodes = [...new Set(sending.context.nodes)]
  }

  /** The most informative node error that explains why an entry is still waiting; undefined if there is none. */
  causeFor(entry: Entry): ClientError | undefined {
    const errors = this.#errorsOf(entry).filter((error) => error !== undefined)
    return errors.length === 0 ? undefined : mostInformative(errors)
  }

  noteKnownNodes(): void {
    const { endpoints } = this.#sending.context
    for (const node of this.#nodes) if (endpoints.of(node).heardAtMs > -Infinity) this.#known.add(node)
  }

  /** Records a new link. If the address's previous link failed, that error stays in force for unacknowledged entries
   *  until the new link gets an acknowledgement, because a handshake does not show that the node accepts writes.
   *  Otherwise, with several lanes, the addresses might never all count as failed at once, and a call would wait
   *  forever. */
  noteLinked(link: Link): void {
    const latest = this.#latest.get(link.node)
    if (latest?.wasLinked) latest.successor = link
    else this.#latest.delete(link.node)
  }

  /** Records the end of a link, and fails the calls that no node can serve.
   *  @returns the error given to the last call that failed; undefined if none did. */
  note(node: string, failure: ClientError | undefined, link: Link | undefined): unknown {
    const { callCount } = this.#sending.queue
    if (failure === undefined) this.#latest.delete(node)
    else this.#latest.set(node, { error: asTransient(failure), at: callCount, wasLinked: link !== undefined })
    // Only a running node sends these errors, so the address is correct, and worth waiting for.
    if ([DiskStalled, CatchingUp, LacksAnchor].some((kind) => failure instanceof kind)) this.#known.add(node)
    for (const [entry, error] of link?.refused ?? [])
      entry.refusals = (entry.refusals ?? new Map()).set(node, error)
    return this.#failCalls(link)
  }

  /** Fails each call that no node can serve, and stops the namespaces of refused entries that may be stored.
   *  @param link the link that has ended. Entries that its node has acknowledged are not stopped by an earlier refused
   *  one. */
  #failCalls(link: Link | undefined): unknown {
    const { queue, isSpread } = this.#sending
    const [stops, stopsByKey, calledBack] = [new Set<Stop>(), new Map<OrderKey, Stop>(), new Set<unknown>()]
    let thrown: unknown
    for (const entry of queue.entries) {
      let stop = link?.held.has(entry)
        ? undefined
        : entry.keys.map((key) => stopsByKey.get(key)).find(Boolean)
      if (stop?.isOverQuota && entry.options.onOverQuota !== undefined && entry.isNew) continue
      if (stop === undefined) {
        const verdict = this.#verdictOn(entry, calledBack)
        if (verdict === undefined) continue
        if (entry.callers.size > 0) thrown = verdict.cause
        if (!entry.mayBeStored || entry.lastingRefusals.length === 0) {
          queue.fail(entry, verdict.cause)
          continue
        }
        stop = { ...verdict, entries: [] }
      }
      stops.add(stop)
      stop.entries.push(entry)
      for (const key of entry.mayBeStored && !isSpread ? entry.keys : []) stopsByKey.set(key, stop)
    }
    for (const { entries, cause } of stops) queue.stop(entries, cause)
    return thrown
  }

  /** The error with which the entry fails; undefined while some node may still accept it. */
  #verdictOn(entry: Entry, calledBack: Set<unknown>): Omit<Stop, 'entries'> | undefined {
    if (entry.callers.size === 0 && !entry.refusals?.size) return undefined
    const errors = this.#errorsOf(entry)
    if (!errors.every((error) => error !== undefined) || this.#awaitsQuota(entry, errors, calledBack))
      return undefined
    const lasting = entry.lastingRefusals
    // An entry that is already `unknown` and is still refused fails at once: it does not get another `busyTimeoutMs`.
    const isStillUnknown = entry.state === 'unknown' && lasting.length > 0
    if (!isStillUnknown && this.#mayRecover(entry, errors)) return undefined
    const isOverQuota = errors.some((error) => error instanceof OverQuota)
    return { cause: mostInformative(lasting.length > 0 ? lasting : errors), isOverQuota }
  }

  #errorsOf({ refusals, askedAt, isNew }: Entry): (ClientError | undefined)[] {
    return this.#nodes.map((node) => {
      const latest = this.#latest.get(node)
      const hasRecovered = latest?.successor && (!isNew || latest.successor.hasAcknowledged)
      const isCurrent = latest !== undefined && latest.at > askedAt && !hasRecovered
      return refusals?.get(node) ?? (isCurrent ? latest.error : undefined)
    })
  }

  /** Whether the call waits for a quota to refill without a time limit, because it has an `onOverQuota` callback.
   *  @param calledBack the callbacks already called in this pass, so that one shared by several entries is called only once. */
  #awaitsQuota(entry: Entry, errors: readonly ClientError[], calledBack: Set<unknown>): boolean {
    const { onOverQuota } = entry.options
    const [soonest] = errors
      .filter((error) => error instanceof OverQuota)
      .sort((a, b) => a.askedMs - b.askedMs)
    if (onOverQuota === undefined || soonest === undefined || entry.callers.size === 0) return false
    if (this.#isInTime(entry, soonest)) return true
    try {
      if (!calledBack.has(onOverQuota)) onOverQuota(soonest)
      calledBack.add(onOverQuota)
      entry.refusals = entry.stuckSinceMs = undefined
    } catch (error) {
      this.#sending.queue.fail(entry, error)
    }
    return true
  }

  #mayRecover(entry: Entry, errors: readonly ClientError[]): boolean {
    const mayRestart = errors.some(({ node, code }) => this.#known.has(node) && code !== 'refused')
    const isTransient = (error: ClientError) =>
      error.code === 'busy' ||
      (mayRestart && isDown(error)) ||
      (!entry.isNew && error.code === 'timeout') ||
      isPendingGroup(entry, error)
    return errors.some((error) => isTransient(error) && this.#isInTime(entry, error))
  }

  /** Whether the next attempt after this error is within the entry's `busyTimeoutMs`. */
  #isInTime(entry: Entry, error: ClientError): boolean {
    const { context, queue } = this.#sending
    const nowMs = context.now()
    entry.stuckSinceMs ??= nowMs
    // Unless the entry itself was refused, its timeout restarts whenever the queue makes progress. Otherwise an entry
    // far back in the queue would fail because of an outage that has long ended.
    const sinceMs = entry.refusals?.size
      ? entry.stuckSinceMs
      : Math.max(entry.stuckSinceMs, queue.progressAtMs)
    // A quota refills no sooner than the node says, whereas a full pool may drain at any time.
    const pauseMs = error instanceof Busy ? (error.status === 429 ? error.askedMs : error.waitMs) : pollMs
    return nowMs - sinceMs + pauseMs <= context.busyTimeoutMs
  }
}

/** Turns a 412 into a transient error. It does not refuse the messages, but says that the request reached another node
 *  instance than the link's: the node has restarted, or a load balancer keeps picking others. */
function asTransient(error: ClientError): ClientError {
  const { node, status } = error
  return status === 412
    ? new ClientError('busy', `${node} leads to another node at each request`, { node, status })
    : error
}

/** Picks which of the nodes' errors the caller gets. A refusal ranks highest, and a node being down lowest, because
 *  that says nothing about the request. */
function mostInformative(errors: readonly ClientError[]): ClientError {
  const rankOf = (error: ClientError) => {
    if (isDown(error)) return error.status === 503 ? 1 : 0
    return error.code === 'other-chain' ? 2 : error.code === 'refused' ? 4 : 3
  }
  return errors.reduce((best, error) => (rankOf(error) >= rankOf(best) ? error : best))
}
