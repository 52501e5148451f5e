// A running replica: it feeds the consumer's pages to the store, and lets callers wait for what the store holds.
/// <reference lib="esnext.disposable" preserve="true" />
import { ClientError } from '../transport/errors.ts'
import { guarded } from '../transport/iteration.ts'
import { onAbort, sleep } from '../transport/signals.ts'
import type { CallLimits, Connection, Entry } from '../connect/index.ts'
import { forSubmitKey } from '../connect/turns.ts'
import type { Cursor, ProgressItem } from '../consumer/index.ts'
import { Calls, defaultTimeoutMs, refuseOthers } from './calls.ts'
import { type Comparison, compare, type Digest, type DigestSource } from './compare.ts'
import type { Outcome } from './outcomes.ts'
import { type Applied, digestIn, digestWithTablesIn, outcomesAfter, positionIn } from './queries.ts'
import { type ReplicaRequest, type RequestOptions, Requests } from './requests.ts'
import { busyPauseMs, locked, unlessBusy } from './sql.ts'
import type { Store } from './store.ts'

/** The options of `Replica.outcomes`. */
export interface OutcomesOptions {
  /** A message's number; by default that of the last one applied. */
  readonly after?: number | undefined
  /** Ends the iteration without an error. */
  readonly signal?: AbortSignal | undefined
}

/** How far a replica has got. `number` counts the applied messages. */
export interface ReplicaStatus extends Omit<Digest, 'tables'> {
  /** The last block that is applied in full. */
  readonly height: number
  /** How many later blocks the nodes last reported: 0 when caught up, undefined if unknown, as while no node
   *  is ready, the database is locked, or the report has waited a second behind `apply`. */
  readonly lag: number | undefined
}

interface Settings {
  readonly namespaces: readonly string[]
  readonly from: number
  readonly to: number
}

/** A running `submit` needs the replica, even while its connection closes. */
const forSubmit = { [forSubmitKey]: true }
/** About 5 s. */
const quietAttempts = 100
/** After a page that took longer, its report and those of prefetched pages are too old to give the lag. */
const staleReportMs = 1_000

/** The result of `replicate`. */
export class Replica<Result = Outcome> {
  readonly #diseq: Connection
  readonly #store: Store
  /** Its reason is the error that calls get from then on. */
  readonly #end = new AbortController()
  readonly #closed: ClientError
  readonly #following: Promise<void>
  readonly #calls = new Calls(this.#end.signal, () => this.#isLocked)
  readonly #requests: Requests
  /** Settles when no call of `prune` is waiting for a lock. */
  #pruning: Promise<unknown> | undefined
  /** After the last page. */
  #reportedLag: number | undefined
  #hasNode = true
  #isLocked = false
  /** Once it has closed the replica or the client, the program may close the database. Reaching `to` is not enough. */
  #isReleased = false

  constructor(diseq: Connection, store: Store, settings: Settings) {
    const { to } = settings
    this.#diseq = diseq
    this.#store = store
    this.#closed = new ClientError('aborted', 'the replica was closed', { node: '' })
    this.#requests = new Requests(diseq, store, {
      ...settings,
      calls: this.#calls,
      end: this.#end.signal,
      isCaughtUp: () => this.#lag === 0,
      isClosed: () => this.#isReleased && this.#end.signal.reason === this.#closed,
    })
    this.#following = this.#follow(positionIn(store.sql).cursor, settings).then(
      () => {
        this.#isReleased ||= to === Infinity
        this.#end.abort(this.#closed)
      },
      (error: unknown) => {
        // When its client is closed, a consumer with a last block throws, and any other ends.
        const isAborted = error instanceof ClientError && error.code === 'aborted'
        if (to !== Infinity && isAborted && !this.#end.signal.aborted) this.#release()
        if (!this.#end.signal.aborted) console.error(`diseq: the replica has stopped: ${printable(error)}`)
        this.#end.abort(error)
      },
    )
    onAbort(this.#end.signal, () => queueMicrotask(() => store.close()))
  }

  /** The replica's progress and digest. */
  get status(): ReplicaStatus {
    const { sql } = this.#store
    return { ...digestIn(sql), height: positionIn(sql).height, lag: this.#lag }
  }

  /** Resolves when the lag is 0. @throws ClientError `timeout` or `aborted`; the error that has stopped the replica */
  async caughtUp(limits: CallLimits = {}): Promise<void> {
    this.#end.signal.throwIfAborted()
    await this.#calls.run('the replica has not caught up', limits, ({ until }) =>
      until(() => this.#lag === 0 || undefined),
    )
  }

  /** Sends the request unless its key is known, and resolves to the outcome of the first message with that key.
   *  @throws ReplicaError `key-conflict` if that message has other content, and `pruned` if its outcome is gone;
   *  `expired` after the request's `expiresAt`; `outdated` at version 0.
   *  After any other error, or a crash, repeat the call with the same key. */
  async submit(request: ReplicaRequest, options: RequestOptions): Promise<Result> {
    return JSON.parse(await this.#requests.submit(request, options))
  }

  /** Yields committed outcomes in order, whichever process has applied them, until the replica closes. It omits only
   *  repeated requests.
   *  @throws ReplicaError `pruned` if the next one is gone; the error that has stopped the replica */
  outcomes(options: OutcomesOptions = {}): AsyncGenerator<Applied<Result>, void> {
    const { after = digestIn(this.#store.sql).number, signal, ...others } = options
    refuseOthers('outcomes', others)
    if (!Number.isSafeInteger(after) || after < 0)
      throw new RangeError(`after: expected a message's number, got ${String(after)}`)
    return guarded(this.#outcomesAfter(after, signal))
  }

  /** The running digest after a message, by default the last; or after the nearest one that is retained. For the last
   *  message it adds `tables`, which reads every row; `status` does not. */
  digest(number: number = Number.MAX_SAFE_INTEGER): Digest {
    if (!Number.isInteger(number) || number < 0)
      throw new RangeError(`number: expected a message's number, got ${String(number)}`)
    return digestWithTablesIn(this.#store.sql, number)
  }

  /** Compares two replicas' tables, or finds the first message at which their outcomes differ, with about log₂ of their
   *  length in calls of `other`.
   *  @throws ReplicaError `pruned` if they retain no message in common */
  compare(other: DigestSource): Promise<Comparison> {
    const own = (number: number) => digestIn(this.#store.sql, number)
    return compare(own, (number) => this.digest(number).tables, other)
  }

  /** Deletes the outcomes of blocks before this time, except the last. Their keys stay, and get the error `pruned`.
   *  @throws ClientError `timeout` if the database stays locked for 60 s */
  prune(before: Date): Promise<void> {
    if (!Number.isFinite(before?.getTime?.())) throw new TypeError('before: expected a Date')
    const beforeMs = before.getTime()
    const attempt = () => unlessBusy(() => this.#store.prune(beforeMs))
    // A caller that does not await gets the effect, or the error, at once.
    if (attempt()) return Promise.resolve()
    const pruning = this.#retryPruning(attempt)
    const reported = pruning.catch((error: unknown) => console.warn(`diseq: ${printable(error)}`))
    this.#pruning = this.#pruning?.then(() => reported) ?? reported
    return pruning
  }

  /** Resolves when the replica or its client is closed, or after block `to`.
   *  @throws the error that has stopped the replica */
  async join(): Promise<void> {
    await this.#following
    if (this.#end.signal.reason !== this.#closed) throw this.#end.signal.reason
  }

  /** Stops applying messages, closes the replica's own connection, and makes `db` writable again. The client and `db` stay open. */
  async close(): Promise<void> {
    this.#release()
    await this.#following
    await this.#pruning
  }

  /** Closes the replica. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #release(): void {
    this.#isReleased = true
    this.#end.abort(this.#closed)
  }

  get #lag(): number | undefined {
    return this.#hasNode && !this.#isLocked && !this.#end.signal.aborted ? this.#reportedLag : undefined
  }

  async *#outcomesAfter(
    after: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Applied<Result>, void> {
    let last = after
    const isEnded = () => this.#isReleased || signal?.aborted
    const next = () => (isEnded() ? { items: [], last } : outcomesAfter<Result>(this.#store.sql, last))
    while (!isEnded()) {
      const found = await this.#calls
        .run('no outcome has arrived', { signal }, ({ until }) => until(next))
        .catch((error: unknown) => (error === this.#closed ? undefined : Promise.reject(error)))
      if (found === undefined) return
      last = found.last
      for (const applied of found.items) if (!isEnded()) yield applied
      // A backlog must not hold up the replica, or the program's other work.
      await sleep(0)
    }
  }

  /** `close` waits for this, so it then gives up sooner. */
  async #retryPruning(attempt: () => boolean): Promise<void> {
    const endMs = performance.now() + defaultTimeoutMs
    for (let count = 0; performance.now() < endMs && !(this.#isReleased && count > quietAttempts); count++) {
      await sleep(busyPauseMs(count))
      if (attempt()) return
    }
    throw new ClientError('timeout', `nothing was pruned: ${locked}`, { node: '' })
  }

  async #follow(cursor: Cursor | undefined, { namespaces, from, to }: Settings): Promise<void> {
    if (this.#store.isSuperseded(cursor)) return
    const { signal } = this.#end
    let page: Entry[] = []
    let latest = 0
    /** The time spent on pages since the lag was last known to be fresh. */
    let backlogMs = 0
    for await (const item of this.#diseq.consume({
      namespaces,
      from,
      ...(to !== Infinity && { to }),
      cursor,
      signal,
      ...forSubmit,
      onContact: (hasNode) => {
        this.#hasNode = hasNode
        this.#calls.wake()
      },
    })) {
      if (item.kind === 'message') page.push(item)
      if (item.kind !== 'progress') continue
      const startMs = performance.now()
      for (let attempt = 0; !this.#commit(page, item); attempt++) {
        this.#isLocked = true
        if (attempt === quietAttempts) console.warn(`diseq: the replica is waiting: ${locked}`)
        await sleep(busyPauseMs(attempt), signal)
      }
      page = []
      this.#isLocked = false
      const pageMs = performance.now() - startMs
      backlogMs += pageMs
      // The last page of a backlog may have been prefetched during any of the earlier ones.
      const isStale = (item.lag === 0 ? backlogMs : pageMs) > staleReportMs
      if (isStale || item.lag === 0) backlogMs = 0
      if (isStale && item.height < to) {
        this.#reportedLag = undefined
        this.#calls.wake()
        latest = await this.#latestHeight(namespaces)
      }
      this.#reportedLag = item.lag === undefined ? undefined : Math.max(item.lag, latest - item.height)
      this.#calls.wake()
      // The next page may be at hand, and the program's timers and requests must not wait for the whole backlog.
      if (this.#reportedLag !== 0) await sleep(0)
    }
  }

  /** The latest block that any node can prove. Waits while all are down. */
  async #latestHeight(namespaces: readonly string[]): Promise<number> {
    for await (const item of this.#diseq.consume({
      namespaces,
      from: 'latest',
      signal: this.#end.signal,
      ...forSubmit,
    }))
      return item.height
    return 0
  }

  /** False if the database is busy. */
  #commit(page: readonly Entry[], end: ProgressItem): boolean {
    this.#end.signal.throwIfAborted()
    return unlessBusy(() => this.#store.commit(page, end))
  }
}

/** The text may quote a message, which must not control a terminal. */
function printable(error: unknown): string {
  return String(Object(error).message ?? error).replace(/\p{C}/gu, ' ')
}
