// A running replica: it feeds the consumer's pages to the store, and lets callers wait for what the store holds.
/// <reference lib="esnext.disposable" preserve="true" />
import { requireDuration } from '../client/core/durations.ts'
import { ClientError, isPruned } from '../client/core/errors.ts'
import { warnOfUnknown } from '../client/core/option-names.ts'
import { childOf, sleep } from '../client/core/signals.ts'
import { signedLifeBlocks } from '../client/index.ts'
import { decodeEnvelope, isBytes, isReserved } from '../codec/index.ts'
import { type CallLimits, type Connection, type Entry, NotSequencedError } from '../connect/index.ts'
import type { Cursor, ProgressItem } from '../light/index.ts'
import { equalBytes } from '../util/bytes.ts'
import { type Comparison, compare, type Digest, type DigestSource } from './compare.ts'
import { ReplicaError } from './errors.ts'
import type { Outcome } from './outcomes.ts'
import { isBusy } from './sql.ts'
import { type Applied, firstBlockOf, isLongLived, type Store, type StoredRequest } from './store.ts'

/** A message for `Replica.submit`. */
export interface ReplicaRequest {
  /** One that the replica reads. */
  readonly namespace: string
  /** Text is sent as UTF-8. */
  readonly data: string | Uint8Array
  /** The last block that may include the message, at most 8,192 ahead; by default as for `sign`. A repeated
   *  request keeps the first. */
  readonly expiresAt?: number | undefined
}

/** The options of `Replica.submit`. `timeoutMs` is 60 s by default. */
export interface RequestOptions extends CallLimits {
  /** The idempotency key. It is local to this database and this sender. */
  readonly key: string
}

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

interface Call {
  readonly signal: AbortSignal
  readonly leftMs: () => number
  /** Resolves when `find` has a result, which it is asked for after each page, and while the database is busy. */
  readonly until: <T>(find: () => T | undefined) => Promise<T>
}

interface Range {
  readonly namespaces: readonly string[]
  readonly from: number
  readonly to: number
}

/** Another worker may commit while this one has no node. */
const pollMs = 1_000
const defaultTimeoutMs = 60_000
/** Another worker usually holds the lock for one commit, so the first pauses are short. */
const busyPauseMs = (attempt: number) => Math.min(2 ** attempt, 50)
/** About 5 s. */
const quietAttempts = 100
const locked = 'the database is locked by another connection, or by a query that was not read to its end'

/** The result of `replicate`. No transaction spans an `await`, so the program may read the same connection. */
export class Replica<Result = Outcome> {
  readonly #diseq: Connection
  readonly #store: Store
  readonly #namespaces: readonly string[]
  readonly #from: number
  /** Its reason is the error that calls get from then on. */
  readonly #end = new AbortController()
  readonly #closed: ClientError
  readonly #following: Promise<void>
  readonly #waiters = new Set<AbortController>()
  /** Settles when no call of `prune` is waiting for a lock. */
  #pruning: Promise<unknown> | undefined
  /** After the last page. */
  #reportedLag: number | undefined
  #hasNode = true
  #isLocked = false
  /** Once it has closed the replica or the client, the program may close the database. Reaching `to` is not enough. */
  #isReleased = false

  constructor(diseq: Connection, store: Store, { namespaces, from, to }: Range) {
    this.#diseq = diseq
    this.#store = store
    this.#namespaces = namespaces
    this.#from = from
    this.#closed = new ClientError('aborted', 'the replica was closed', { node: '' })
    this.#following = this.#follow(store.position().cursor, to).then(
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
    await this.#call('the replica has not caught up', limits, ({ until }) =>
      until(() => this.#lag === 0 || undefined),
    )
  }

  /** Signs the message once for this key, sends it, and resolves to this replica's outcome.
   *  @throws ReplicaError `expired` if it will never be applied, and `key-conflict` if the key has another message;
   *  `pruned` if it may have been applied, and its outcome is gone.
   *  After any other error, or a crash, repeat the call with the same key. */
  async submit(request: ReplicaRequest, options: RequestOptions): Promise<Result> {
    const { key, timeoutMs = defaultTimeoutMs, ...limits } = options ?? {}
    const { sender, ...message } = this.#checked(request, key)
    const find = () => this.#find(sender, key, message)
    const name = `the request ${JSON.stringify(key)}`
    const outcome = await this.#call(`${name} has no outcome`, { ...limits, timeoutMs }, async (call) => {
      const { signal, leftMs, until } = call
      let signedId: string | undefined
      while (await until(() => find() === undefined)) {
        this.#end.signal.throwIfAborted()
        // Before block `from`, a message could become final where the replica does not look.
        await until(() => this.#store.position().height >= this.#from - 1 || undefined)
        await this.#requireNear(call, message.expiresAt)
        const signedAt = await until(() => this.#store.position().height)
        const [timestamp = 0] = crypto.getRandomValues(new Uint32Array(1))
        const signed = await this.#diseq.sign({ ...message, timestamp }, { signal, timeoutMs: leftMs() })
        signedId = await until(() => {
          this.#end.signal.throwIfAborted()
          this.#store.addRequest(sender, key, signed, signedAt)
          return signed.id
        })
      }
      return this.#settle(call, name, find, signedId)
    })
    return JSON.parse(outcome)
  }

  /** Yields committed outcomes in order and without gaps, whichever process has applied them, until the replica closes.
   *  @throws ReplicaError `pruned` if the next one is gone; the error that has stopped the replica */
  outcomes(options: OutcomesOptions = {}): AsyncGenerator<Applied<Result>, void> {
    const { after = this.digest().number, signal, ...others } = options
    warnOfUnknown('outcomes', others, {})
    if (!Number.isSafeInteger(after) || after < 0)
      throw new RangeError(`after: expected a message's number, got ${String(after)}`)
    return this.#outcomesAfter(after, signal)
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

  /** @throws RangeError if the next block would count the message as unsigned. */
  async #requireNear(call: Call, expiresAt = 0): Promise<void> {
    const isFarFrom = (height: number) => expiresAt > height + signedLifeBlocks
    let { height, cursor } = await call.until(() => {
      const position = this.#store.position()
      return this.#lag === 0 || !isFarFrom(position.height) ? position : undefined
    })
    if (!isFarFrom(height)) return
    // Even at a lag of 0, the caller may know of blocks that are still on their way to the replica.
    const range = { namespaces: this.#namespaces, cursor, signal: deadlineOf(call) }
    for await (const item of this.#diseq.consume({ ...range, to: 'latest' })) height = item.height
    if (range.signal.aborted) await call.until<never>(() => undefined)
    if (isFarFrom(height))
      throw new RangeError(
        `expiresAt: expected a block height up to ${height + signedLifeBlocks}, got ${expiresAt}; the signature would not count`,
      )
  }

  async *#outcomesAfter(
    after: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Applied<Result>, void> {
    let last = after
    const isEnded = () => this.#isReleased || signal?.aborted
    const next = () => (isEnded() ? [] : this.#store.outcomesAfter<Result>(last))
    while (!isEnded()) {
      const found = await this.#call('no outcome has arrived', { signal }, ({ until }) => until(next)).catch(
        (error: unknown) => (error === this.#closed ? undefined : Promise.reject(error)),
      )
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

  /** Sends a stored request if need be, and resolves to its outcome. @param signedId set if this call has signed. */
  async #settle(
    call: Call,
    name: string,
    find: () => StoredRequest | undefined,
    signedId: string | undefined,
  ): Promise<string> {
    const { signal, leftMs, until } = call
    const pruned = () =>
      new ReplicaError('pruned', `${name} may have been applied, but its outcome is pruned`)
    const overOr = (isReady: (request: StoredRequest) => boolean) =>
      until(() => {
        const request = find()
        if (request === undefined) throw pruned()
        return isOver(request) || isReady(request) ? request : undefined
      })
    let request = await overOr(() => true)
    const send = async (): Promise<number> => {
      try {
        return (await this.#diseq.send(request.message, { wait: 'final', signal, timeoutMs: leftMs() }))
          ?.height
      } catch (error) {
        if (!isOver(await overOr(() => true)) && !isHearsay(error)) throw error
        return Infinity
      }
    }
    const expire = (): never => {
      throw new ReplicaError('expired', `${name} has expired; submit it with a new key`)
    }
    if (request.id === signedId) {
      if (!isOver(request)) await send()
      return (await overOr(() => false)).outcome ?? expire()
    }
    const found = request.outcome ?? (await this.#search(call, request, request.wasApplied))
    if (found !== null) return found
    // Nodes recognize any other copy as a duplicate, because no era is shorter than a signed message's life.
    request = await overOr((each) => !isLongLived(each) || this.#lag === 0)
    if (!isOver(request)) {
      if (isLongLived(request) && (await this.#mayBeMissing(call, request))) throw pruned()
      const missingHeight = await until(() => this.#store.missingHeight())
      const height = await send()
      const early = height < firstBlockOf(request) ? await this.#search(call, request, true) : null
      if (early !== null) return early
      if (height <= missingHeight) throw pruned()
      request = await overOr(() => false)
    }
    const outcome = request.outcome ?? (await this.#search(call, request, true))
    if (outcome === null && (await this.#mayBeMissing(call, request))) throw pruned()
    return outcome ?? expire()
  }

  /** Finds the outcome of a request from another database.
   *  @param isThorough also reads the blocks before its signature counts. Release 0.6.0 accepted such an `expiresAt`. */
  async #search(
    { leftMs, until }: Call,
    request: StoredRequest,
    isThorough: boolean,
  ): Promise<string | null> {
    const recent = await until(() => this.#store.search(request) ?? null)
    if (recent !== null || !isThorough || firstBlockOf(request) === 1) return recent
    for (let after = 0; ; leftMs()) {
      const found = await until(() => this.#store.searchAfter(request.id, after))
      if (typeof found !== 'number') return found
      after = found
      await sleep(0)
    }
  }

  /** Whether a request without an outcome may be final. The database speaks only for the blocks whose outcomes it has,
   *  so the others are read again. */
  async #mayBeMissing(call: Call, request: StoredRequest): Promise<boolean> {
    const { until } = call
    if (request.wasApplied) return true
    const from = firstBlockOf(request)
    const last = Math.min(request.message.expiresAt, await until(() => this.#store.missingHeight()))
    if (last < from) return false
    const range = { namespaces: this.#namespaces, from, signal: deadlineOf(call) }
    try {
      for await (const item of this.#diseq.consume(range)) {
        if (item.kind === 'message' && item.id === request.id) return true
        if (item.kind === 'progress' && item.height >= last) return false
      }
    } catch (error) {
      if (isPruned(Object(error))) return true
      throw error
    }
    // The call or the connection has ended, and this throws the reason.
    return until<never>(() => undefined)
  }

  async #follow(cursor: Cursor | undefined, to: number): Promise<void> {
    if (this.#store.isSuperseded(cursor)) return
    const { signal } = this.#end
    let page: Entry[] = []
    for await (const item of this.#diseq.consume({
      namespaces: this.#namespaces,
      from: this.#from,
      ...(to !== Infinity && { to }),
      cursor,
      signal,
      onContact: (hasNode) => {
        this.#hasNode = hasNode
        this.#wake()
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
      this.#wake()
    }
  }

  #wake(): void {
    for (const waiter of this.#waiters) waiter.abort()
  }

  /** False if the database is busy. */
  #commit(page: readonly Entry[], end: ProgressItem): boolean {
    this.#end.signal.throwIfAborted()
    return unlessBusy(() => this.#store.commit(page, end))
  }

  #checked({ namespace, data, expiresAt }: ReplicaRequest, key: unknown) {
    const sender = this.#diseq.sender?.publicKey
    if (sender === undefined) throw new TypeError('submit needs a key to sign with: pass keyFile to connect')
    if (typeof key !== 'string' || key === '' || !key.isWellFormed())
      throw new TypeError('key: expected a non-empty string')
    const isRead = (name: string) =>
      name.endsWith('*') ? namespace.startsWith(name.slice(0, -1)) : namespace === name
    // The replica would never see such a message, and would report it as expired.
    if (typeof namespace !== 'string' || !this.#namespaces.some(isRead))
      throw new RangeError(`namespace: expected one that the replica reads, got ${JSON.stringify(namespace)}`)
    // A node refuses it with the status of an expired message.
    if (isReserved({ namespace }))
      throw new RangeError(`namespace: ${JSON.stringify(namespace)} is reserved for the protocol`)
    if (typeof data === 'string' ? !data.isWellFormed() : !isBytes(data))
      throw new TypeError('data: expected a Uint8Array, or text without unpaired surrogates')
    // The caller may reuse its buffer.
    const bytes = typeof data === 'string' ? new TextEncoder().encode(data) : new Uint8Array(data)
    return { sender, namespace, data: bytes, ...(expiresAt !== undefined && { expiresAt }) }
  }

  /** Throws if the replica is closed, or the key has another message. */
  #find(
    sender: string,
    key: string,
    wanted: { namespace: string; data: Uint8Array },
  ): StoredRequest | undefined {
    if (this.#isReleased && this.#end.signal.reason === this.#closed) throw this.#closed
    const stored = this.#store.request(sender, key)
    if (stored !== undefined) {
      const { namespace, data } = stored.message
      const content = decodeEnvelope(data)?.content ?? data
      if (namespace !== wanted.namespace || !equalBytes(content, wanted.data))
        throw new ReplicaError(
          'key-conflict',
          `the key ${JSON.stringify(key)} belongs to a different request`,
        )
    }
    return stored
  }

  /** Runs work that ends at its deadline, at its signal, or when the replica stops. */
  async #call<T>(what: string, limits: CallLimits, work: (call: Call) => Promise<T>): Promise<T> {
    const { signal: own, timeoutMs = Infinity, ...others } = limits
    warnOfUnknown('the replica', others, {})
    const endMs = performance.now() + requireDuration('timeoutMs', timeoutMs)
    const call = childOf(own, this.#end.signal)
    const leftMs = (isLocked = this.#isLocked) => {
      this.#end.signal.throwIfAborted()
      if (own?.aborted)
        throw new ClientError('aborted', 'the call was aborted', { node: '', cause: own.reason })
      const ms = endMs - performance.now()
      if (ms > 0) return ms
      throw new ClientError('timeout', `${what} after ${timeoutMs} ms${isLocked ? `: ${locked}` : ''}`, {
        node: '',
      })
    }
    const until = async <Found>(find: () => Found | undefined): Promise<Found> => {
      for (let attempt = 0; ; ) {
        let ms: number
        try {
          const found = find()
          if (found !== undefined) return found
          ms = Math.min(leftMs(), pollMs)
        } catch (error) {
          if (!isBusy(error)) throw error
          ms = Math.min(leftMs(true), busyPauseMs(attempt++))
        }
        const waiter = childOf(call.signal)
        this.#waiters.add(waiter)
        await sleep(ms, waiter.signal)
        this.#waiters.delete(waiter)
        waiter.abort()
      }
    }
    try {
      return await work({ signal: call.signal, leftMs, until })
    } catch (error) {
      if (error instanceof ClientError) this.#end.signal.throwIfAborted()
      throw error
    } finally {
      call.abort()
    }
  }
}

/** Aborts when the call ends or times out. */
function deadlineOf({ signal, leftMs }: Call): AbortSignal {
  const deadline = childOf(signal)
  void sleep(leftMs(), deadline.signal).then(() => deadline.abort())
  return deadline.signal
}

/** False if the database is busy. */
function unlessBusy(work: () => void): boolean {
  try {
    work()
    return true
  } catch (error) {
    if (isBusy(error)) return false
    throw error
  }
}

/** Whether no later block can give the request an outcome. */
function isOver({ outcome, blocksLeft }: StoredRequest): boolean {
  return outcome !== undefined || blocksLeft <= 0
}

/** A node that reports `expired` (422) may be faulty, and one that has pruned (410) does not know. Only the replica can
 *  tell whether the message is final. */
function isHearsay(error: unknown): boolean {
  return error instanceof NotSequencedError
    ? error.state === 'expired'
    : [410, 422].includes(Object(error).status)
}

/** The text may quote a message, which must not control a terminal. */
function printable(error: unknown): string {
  return String(Object(error).message ?? error).replace(/\p{C}/gu, ' ')
}
