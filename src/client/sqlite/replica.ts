// A running replica: it feeds the consumer's pages to the store, and lets callers wait for what the store holds.
/// <reference lib="esnext.disposable" preserve="true" />
import { ClientError } from '../core/errors.ts'
import { guarded } from '../core/iteration.ts'
import { warnOfUnknown } from '../core/option-names.ts'
import { sleep } from '../core/signals.ts'
import type { CallLimits, Connection, Entry } from '../connect/index.ts'
import type { Cursor, ProgressItem } from '../consumer/index.ts'
import { Calls, defaultTimeoutMs } from './calls.ts'
import { type Comparison, compare, type Digest, type DigestSource } from './compare.ts'
import type { Outcome } from './outcomes.ts'
import { type ReplicaRequest, type RequestOptions, Requests } from './requests.ts'
import { busyPauseMs, locked, unlessBusy } from './sql.ts'
import type { Applied, Store } from './store.ts'

/** The options of `Replica.outcomes`. */
export interface OutcomesOptions {
  /** A message's number; by default that of the last one applied. */
  readonly after?: number | undefined
  /** Ends the iteration without an error. */
  readonly signal?: AbortSignal | undefined
}

/** How far a replica has got. `number` counts the applied messages. */
export interface ReplicaStatus extends Digest {
  /** The last block that is applied in full. */
  readonly height: number
  /** How many later blocks the nodes last reported: 0 when caught up, undefined if unknown, as while no node
   *  is ready or the database is locked. */
  readonly lag: number | undefined
}

interface Range {
  readonly namespaces: readonly string[]
  readonly from: number
  readonly to: number
}

/** About 5 s. */
const quietAttempts = 100

/** The result of `replicate`. No transaction spans an `await`, so the program may read the same connection. */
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

  constructor(diseq: Connection, store: Store, range: Range) {
    const { namespaces, from, to } = range
    this.#diseq = diseq
    this.#store = store
    this.#closed = new ClientError('aborted', 'the replica was closed', { node: '' })
    this.#requests = new Requests(diseq, store, {
      namespaces,
      from,
      calls: this.#calls,
      end: this.#end.signal,
      isCaughtUp: () => this.#lag === 0,
      isClosed: () => this.#isReleased && this.#end.signal.reason === this.#closed,
    })
    this.#following = this.#follow(store.position().cursor, range).then(
      () => {
        this.#isReleased ||= to === Infinity
        this.#end.abort(this.#closed)
      },
      (error: unknown) => {
        // When its client is closed, a consumer with a last block throws, and any other ends.
        if (to !== Infinity && error instanceof ClientError && error.code === 'aborted') this.#release()
        if (!this.#end.signal.aborted) console.error(`diseq: the replica has stopped: ${printable(error)}`)
        this.#end.abort(error)
      },
    )
  }

  /** The replica's progress and digest. */
  get status(): ReplicaStatus {
    return { ...this.digest(), height: this.#store.position().height, lag: this.#lag }
  }

  /** Resolves when the lag is 0. @throws ClientError `timeout` or `aborted`; the error that has stopped the replica */
  async caughtUp(limits: CallLimits = {}): Promise<void> {
    this.#end.signal.throwIfAborted()
    await this.#calls.run('the replica has not caught up', limits, ({ until }) =>
      until(() => this.#lag === 0 || undefined),
    )
  }

  /** Signs the message once for this key, sends it, and resolves to this replica's outcome.
   *  @throws ReplicaError `expired` if it will never be applied, and `key-conflict` if the key has another message;
   *  `pruned` if it may have been applied, and its outcome is gone.
   *  After any other error, or a crash, repeat the call with the same key. */
  async submit(request: ReplicaRequest, options: RequestOptions): Promise<Result> {
    return JSON.parse(await this.#requests.submit(request, options))
  }

  /** Yields committed outcomes in order and without gaps, whichever process has applied them, until the replica closes.
   *  @throws ReplicaError `pruned` if the next one is gone; the error that has stopped the replica */
  outcomes(options: OutcomesOptions = {}): AsyncGenerator<Applied<Result>, void> {
    const { after = this.digest().number, signal, ...others } = options
    warnOfUnknown('outcomes', others, {})
    if (!Number.isSafeInteger(after) || after < 0)
      throw new RangeError(`after: expected a message's number, got ${String(after)}`)
    return guarded(this.#outcomesAfter(after, signal))
  }

  /** The running digest after a message, by default the last; or after the nearest one that is retained. */
  digest(number: number = Number.MAX_SAFE_INTEGER): Digest {
    if (!Number.isInteger(number) || number < 0)
      throw new RangeError(`number: expected a message's number, got ${String(number)}`)
    return this.#store.digest(number)
  }

  /** Finds the first message at which two replicas differ, with about log₂ of their length in calls of `other`.
   *  @throws ReplicaError `pruned` if they retain no message in common */
  compare(other: DigestSource): Promise<Comparison> {
    return compare((number) => this.digest(number), other)
  }

  /** Deletes the outcomes of blocks before this time, except the last, and their keys. A pruned key counts as new.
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

  /** Stops using the database. The client and the database stay open. */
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
    const next = () => (isEnded() ? [] : this.#store.outcomesAfter<Result>(last))
    while (!isEnded()) {
      const found = await this.#calls
        .run('no outcome has arrived', { signal }, ({ until }) => until(next))
        .catch((error: unknown) => (error === this.#closed ? undefined : Promise.reject(error)))
      if (found === undefined) return
      last += found.length
      for (const applied of found) if (!isEnded()) yield applied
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

  async #follow(cursor: Cursor | undefined, { namespaces, from, to }: Range): Promise<void> {
    if (this.#store.isSuperseded(cursor)) return
    const { signal } = this.#end
    let page: Entry[] = []
    for await (const item of this.#diseq.consume({
      namespaces,
      from,
      ...(to !== Infinity && { to }),
      cursor,
      signal,
      onContact: (hasNode) => {
        this.#hasNode = hasNode
        this.#calls.wake()
      },
    })) {
      if (item.kind === 'message') page.push(item)
      if (item.kind !== 'progress') continue
      for (let attempt = 0; !this.#commit(page, item); attempt++) {
        this.#isLocked = true
        if (attempt === quietAttempts) console.warn(`diseq: the replica is waiting: ${locked}`)
        await sleep(busyPauseMs(attempt), signal)
      }
      page = []
      this.#isLocked = false
      this.#reportedLag = item.lag
      this.#calls.wake()
    }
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
