// The rules of `Replica.submit`: a key's message is signed once, and ends with an outcome, as expired, or as pruned.
import { sleep } from '../core/signals.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import { signedLifeBlocks } from '../signing/sender-verdict.ts'
import { checkMessage, copyOf } from '../json/outgoing.ts'
import { decodeEnvelope, isBytes, isReserved } from '../../codec/index.ts'
import { type CallLimits, type Connection, NotSequencedError } from '../connect/index.ts'
import { searchBlocks } from '../consumer/delivery.ts'
import { assert } from '../../util/assert.ts'
import { equalBytes } from '../../util/bytes.ts'
import { type Call, type Calls, deadlineOf, defaultTimeoutMs } from './calls.ts'
import { ReplicaError } from './errors.ts'
import { nextStep, type SettlingFacts, type SettlingStep } from './settling.ts'
import { firstBlockOf, isLongLived, type Store, type StoredRequest } from './store.ts'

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

/** The replica that applies the requests. */
interface Host {
  readonly namespaces: readonly string[]
  readonly from: number
  readonly calls: Calls
  /** Aborts when the replica stops. */
  readonly end: AbortSignal
  readonly isCaughtUp: () => boolean
  /** Whether the program has closed the replica or its client, and so may have closed the database. */
  readonly isClosed: () => boolean
}

/** What one call has found out so far. */
type Learned = { -readonly [Fact in 'searched' | 'reread' | 'sent']: SettlingFacts[Fact] }

export class Requests {
  readonly #diseq: Connection
  readonly #store: Store
  readonly #host: Host

  constructor(diseq: Connection, store: Store, host: Host) {
    this.#diseq = diseq
    this.#store = store
    this.#host = host
  }

  /** Resolves to the outcome as canonical JSON. */
  submit(request: ReplicaRequest, options: RequestOptions): Promise<string> {
    const { key, timeoutMs = defaultTimeoutMs, ...limits } = options ?? {}
    const { sender, ...message } = this.#checked(request, key, limits)
    const find = () => this.#find(sender, key, message)
    const name = `the request ${JSON.stringify(key)}`
    return this.#host.calls.run(`${name} has no outcome`, { ...limits, timeoutMs }, async (call) => {
      const { signal, leftMs, until } = call
      let signedId: string | undefined
      while (await until(() => find() === undefined)) {
        this.#host.end.throwIfAborted()
        // Before block `from`, a message could become final where the replica does not look.
        await until(() => this.#store.position().height >= this.#host.from - 1 || undefined)
        await this.#requireNear(call, message.expiresAt)
        const signedAt = await until(() => this.#store.position().height)
        const [timestamp = 0] = crypto.getRandomValues(new Uint32Array(1))
        const signed = await this.#diseq.sign({ ...message, timestamp }, { signal, timeoutMs: leftMs() })
        signedId = await until(() => {
          this.#host.end.throwIfAborted()
          this.#store.addRequest(sender, key, signed, signedAt)
          return signed.id
        })
      }
      return this.#settle(call, name, find, signedId)
    })
  }

  #checked(request: ReplicaRequest, key: unknown, options: object) {
    const { namespace, data, expiresAt } = request
    const sender = this.#diseq.sender?.publicKey
    if (sender === undefined) throw new TypeError('submit needs a key to sign with: pass keyFile to connect')
    if (typeof key !== 'string' || key === '' || !key.isWellFormed())
      throw new TypeError('key: expected a non-empty string')
    const isRead = (name: string) =>
      name.endsWith('*') ? namespace.startsWith(name.slice(0, -1)) : namespace === name
    // The replica would never see such a message, and would report it as expired.
    if (typeof namespace !== 'string' || !this.#host.namespaces.some(isRead))
      throw new RangeError(`namespace: expected one that the replica reads, got ${JSON.stringify(namespace)}`)
    // A node refuses it with the status of an expired message.
    if (isReserved({ namespace }))
      throw new RangeError(`namespace: ${JSON.stringify(namespace)} is reserved for the protocol`)
    if (typeof data === 'string' ? !data.isWellFormed() : !isBytes(data))
      throw new TypeError('data: expected a Uint8Array, or text without unpaired surrogates')
    // The caller may reuse its buffer.
    const bytes = typeof data === 'string' ? new TextEncoder().encode(data) : new Uint8Array(data)
    // The message gets its own timestamp and id, whatever the row has.
    checkMessage({ ...copyOf(request), data: bytes, timestamp: 0, id: undefined } as OutgoingMessage, options)
    return { sender, namespace, data: bytes, ...(expiresAt !== undefined && { expiresAt }) }
  }

  /** Throws if the replica is closed, or the key has another message. */
  #find(
    sender: string,
    key: string,
    wanted: { namespace: string; data: Uint8Array },
  ): StoredRequest | undefined {
    if (this.#host.isClosed()) throw this.#host.end.reason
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

  /** @throws RangeError if the next block would count the message as unsigned. */
  async #requireNear(call: Call, expiresAt = 0): Promise<void> {
    const isFarFrom = (height: number) => expiresAt > height + signedLifeBlocks
    let { height, cursor } = await call.until(() => {
      const position = this.#store.position()
      return this.#host.isCaughtUp() || !isFarFrom(position.height) ? position : undefined
    })
    if (!isFarFrom(height)) return
    // Even at a lag of 0, the caller may know of blocks that are still on their way to the replica.
    const range = { namespaces: this.#host.namespaces, cursor, signal: deadlineOf(call) }
    for await (const item of this.#diseq.consume({ ...range, to: 'latest' })) height = item.height
    if (range.signal.aborted) await call.until<never>(() => undefined)
    if (isFarFrom(height))
      throw new RangeError(
        `expiresAt: expected a block height up to ${height + signedLifeBlocks}, got ${expiresAt}; the signature would not count`,
      )
  }

  /** Takes the steps of settling.ts, and resolves to the outcome. @param signedId set if this call has signed. */
  async #settle(
    call: Call,
    name: string,
    find: () => StoredRequest | undefined,
    signedId: string | undefined,
  ): Promise<string> {
    const learned: Learned = { searched: 'none', reread: 'not-yet', sent: 'not-yet' }
    const taken = new Set<SettlingStep>()
    let found: string | undefined
    let failure: unknown
    const decide = () => {
      const request = find()
      // No earlier block has a message that this call has signed.
      const known =
        request?.id === signedId ? ({ ...learned, searched: 'all', reread: 'absent' } as const) : learned
      const outcome = request?.outcome ?? found
      const step = nextStep({ ...factsOf(request, outcome), ...known, isCaughtUp: this.#host.isCaughtUp() })
      return step === 'wait' ? undefined : { step, request, outcome }
    }
    for (;;) {
      const { step, request, outcome } = await call.until(decide)
      assert(!taken.has(step), 'a call takes each step once, and so sends once')
      taken.add(step)
      if (step === 'return' && outcome !== undefined) return outcome
      if (step === 'pruned')
        throw new ReplicaError('pruned', `${name} may have been applied, but its outcome is pruned`)
      if (step === 'expired')
        throw new ReplicaError('expired', `${name} has expired; submit it with a new key`)
      if (step === 'fail') throw failure
      assert(request !== undefined, 'only a stored request is searched for or sent')
      if (step === 'reread') learned.reread = (await this.#mayBeMissing(call, request)) ? 'maybe' : 'absent'
      else if (step === 'send') [learned.sent, failure] = await this.#send(call, request)
      else {
        learned.searched = step === 'search-all' ? 'all' : 'recent'
        found = await this.#search(call, request, learned.searched)
      }
    }
  }

  /** Resolves to the result, and the error if there is one. */
  async #send(
    { signal, leftMs, until }: Call,
    request: StoredRequest,
  ): Promise<[SettlingFacts['sent'], unknown?]> {
    // Read first: later pruning takes the request with it.
    const missingHeight = await until(() => this.#store.missingHeight())
    try {
      const { height } = await this.#diseq.send(request.message, {
        wait: 'final',
        signal,
        timeoutMs: leftMs(),
      })
      return [height <= missingHeight ? 'missing' : height < firstBlockOf(request) ? 'early' : 'done']
    } catch (error) {
      return [isHearsay(error) ? 'done' : 'failed', error]
    }
  }

  /** Finds the outcome of a request from another database.
   *  @param depth `all` follows `recent`, for the blocks before its signature counts. Release 0.6.0 accepted such an
   *  `expiresAt`. */
  async #search(
    { leftMs, until }: Call,
    request: StoredRequest,
    depth: 'recent' | 'all',
  ): Promise<string | undefined> {
    if (depth === 'recent') return (await until(() => this.#store.search(request) ?? null)) ?? undefined
    if (firstBlockOf(request) === 1) return undefined
    for (let after = 0; ; leftMs()) {
      const found = await until(() => this.#store.searchAfter(request.id, after))
      if (typeof found !== 'number') return found ?? undefined
      after = found
      await sleep(0)
    }
  }

  /** Whether a request without an outcome may be final. The database speaks only for the blocks whose outcomes it has,
   *  so the others are read again. */
  async #mayBeMissing(call: Call, request: StoredRequest): Promise<boolean> {
    const { until } = call
    const from = firstBlockOf(request)
    const last = Math.min(request.message.expiresAt, await until(() => this.#store.missingHeight()))
    if (last < from) return false
    const range = { namespaces: this.#host.namespaces, from, signal: deadlineOf(call) }
    const found = await searchBlocks(this.#diseq.consume(range), new Set([request.id]), last)
    // Without a result, the call or the connection has ended, and `until` throws the reason.
    return found === undefined ? until<never>(() => undefined) : found === 'pruned' || found.size > 0
  }
}

function factsOf(
  request: StoredRequest | undefined,
  outcome: string | undefined,
): Pick<SettlingFacts, 'stored' | 'wasApplied' | 'isLongLived'> {
  const pending = request === undefined ? 'gone' : request.blocksLeft <= 0 ? 'over' : 'open'
  return {
    stored: outcome === undefined ? pending : 'outcome',
    wasApplied: request?.wasApplied === true,
    isLongLived: request !== undefined && isLongLived(request),
  }
}

/** A node that reports `expired` (422) may be faulty, and one that has pruned (410) does not know. Only the replica can
 *  tell whether the message is final. */
function isHearsay(error: unknown): boolean {
  return error instanceof NotSequencedError
    ? error.state === 'expired'
    : [410, 422].includes(Object(error).status)
}
