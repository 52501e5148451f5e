// The rules of `Replica.submit`. It stores nothing: the key travels in the message, and every replica skips a repeat, so
// signing again is always safe.
import { unescapePatterns } from '../transport/names.ts'
import { encodeKeyedContent, isReserved } from '../../core/codec/index.ts'
import { equalBytes } from '../../util/bytes.ts'
import type { CallLimits, Connection, MessageInput } from '../connect/index.ts'
import { type ForSubmit, forSubmitKey, type Turn, turnsOf } from '../connect/turns.ts'
import { ClientError } from '../transport/errors.ts'
import { sleep, unlessAborted } from '../transport/signals.ts'
import { checkMessage, copyOf, withBytes } from '../json/outgoing.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import { signedLifeBlocks } from '../signing/sender-verdict.ts'
import { type Call, type Calls, deadlineOf, defaultTimeoutMs } from './calls.ts'
import { EarlierRequest } from './earlier-requests.ts'
import { ReplicaError } from './errors.ts'
import { firstUseOf, hashOfKey, hashOfRequest } from './keys.ts'
import { positionIn } from './queries.ts'
import { busyPauseMs, type Sql } from './sql.ts'
import type { Store } from './store.ts'

/** A message for `Replica.submit`. */
export interface ReplicaRequest {
  /** One that the replica reads. */
  readonly namespace: string
  /** Text is sent as UTF-8. A request has either this or `json`. */
  readonly data?: string | Uint8Array
  /** A value that `apply` gets as `entry.json`. */
  readonly json?: unknown
  /** The last block that may include the message, at most 8,192 ahead; by default the request
   *  is signed again whenever it expires. */
  readonly expiresAt?: number | undefined
}

/** The options of `Replica.submit`. `timeoutMs` is 60 s by default. */
export interface RequestOptions extends CallLimits {
  /** The idempotency key. It belongs to the signing key and its `owner` for good. Its SHA-256 is public. */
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

/** The arguments of one call. */
interface Request {
  readonly key: string
  readonly sender: string
  readonly namespace: string
  readonly data: Uint8Array
  readonly expiresAt?: number
  /** Options for its calls of the connection. */
  readonly shared: ForSubmit
}

/** Returns the outcome as canonical JSON once the replica has it. */
type Find = () => string | undefined

const atVersion0 =
  'submit takes no new keys at version 0 of the rules, because a member on an earlier release would misread them; ' +
  'upgrade every member, give all the options owner and version: 1, and then send a signed message for which apply sets diseq_rules.version to 1'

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
  async submit(given: ReplicaRequest, options: RequestOptions): Promise<string> {
    const { key, timeoutMs = defaultTimeoutMs, ...limits } = options ?? {}
    const turns = turnsOf(this.#diseq)
    const request = { ...this.#checked(given, key), key, shared: { [forSubmitKey]: !turns.isClosing } }
    // The second lasts until the outcome, so that `close` leaves the replica running until then.
    const [turn, whole] = [turns.forSend([request]), turns.forSend([])]
    try {
      return await this.#host.calls.run(
        `${nameOf(request)} has no outcome`,
        { ...limits, timeoutMs },
        async (call) => {
          const earlier = await call.until(() => this.#earlier(request) ?? null)
          if (!earlier) return this.#settle(call, request, turn)
          turn.end()
          return this.#settleEarlier(call, request, earlier)
        },
      )
    } catch (error) {
      // The client knows only of this call's message, but an earlier call may have sent the same key.
      if (error instanceof ClientError) Object.assign(error, { mayBecomeFinal: true })
      throw error
    } finally {
      turn.end()
      whole.end()
    }
  }

  #checked(request: ReplicaRequest, key: unknown) {
    const { namespace, expiresAt } = request
    const sender = this.#diseq.sender?.publicKey
    if (sender === undefined) throw new TypeError('submit needs a key to sign with: pass keyFile to connect')
    if (typeof key !== 'string' || key === '' || !key.isWellFormed())
      throw new TypeError('key: expected a non-empty string')
    const isRead = (name: string) =>
      name.endsWith('*') ? namespace.startsWith(name.slice(0, -1)) : namespace === name
    // The replica would never see such a message, so the call would never end.
    if (typeof namespace !== 'string' || !unescapePatterns(this.#host.namespaces).some(isRead))
      throw new RangeError(`namespace: expected one that the replica reads, got ${JSON.stringify(namespace)}`)
    // A node refuses it with the status of an expired message.
    if (isReserved({ namespace }))
      throw new RangeError(`namespace: ${JSON.stringify(namespace)} is reserved for the protocol`)
    const message = withBytes(request)
    // The message gets its own timestamp and id, whatever the row has.
    checkMessage({ ...copyOf(message), timestamp: 0, id: undefined } as OutgoingMessage)
    // The caller may reuse its buffer.
    return {
      sender,
      namespace,
      data: new Uint8Array(message.data),
      ...(expiresAt !== undefined && { expiresAt }),
    }
  }

  /** Throws once the program may have closed the database. */
  get #sql(): Sql {
    if (this.#host.isClosed()) throw this.#host.end.reason
    return this.#store.sql
  }

  async #settle(call: Call, request: Request, turn: Turn): Promise<string> {
    const { key, sender, namespace, data, expiresAt } = request
    const [keyHash, requestHash] = [hashOfKey(key), hashOfRequest(namespace, data)]
    const find = () => {
      const first = firstUseOf(this.#sql, { sender, owner: this.#store.ownerOf(sender), keyHash })
      if (first === undefined) return undefined
      if (!equalBytes(first.requestHash, requestHash)) throw conflict(request)
      const outcome = this.#sql.value('SELECT outcome FROM diseq_outcomes WHERE number = ?', first.number)
      if (outcome === undefined) throw pruned(request)
      return String(outcome)
    }
    const message = {
      namespace,
      data: encodeKeyedContent({ keyHash, content: data }),
      ...(expiresAt !== undefined && { expiresAt }),
    }
    for (let attempt = 0; ; attempt++) {
      const known = await call.until(() => find() ?? (this.#maySend() ? null : undefined))
      if (known !== null) return known
      await this.#requireNear(call, expiresAt)
      const [nonce = 0] = crypto.getRandomValues(new Uint32Array(1))
      const limits = { signal: call.signal, timeoutMs: call.leftMs(), ...request.shared }
      const signed = await this.#diseq.sign({ ...message, timestamp: nonce || 1 }, limits)
      // `until` throws the reason for which the call has ended.
      if (turn.ready)
        await unlessAborted(turn.ready, deadlineOf(call)).catch(() => call.until(() => undefined))
      const sending = this.#send(call, signed, find, request)
      turn.end()
      await sending
      const outcome = await this.#outcomeBy(call, signed.expiresAt, find)
      if (outcome !== null) return outcome
      if (expiresAt !== undefined) throw new ReplicaError('expired', `${nameOf(request)} has expired`)
      await sleep(busyPauseMs(attempt), call.signal)
    }
  }

  /** @throws ReplicaError `outdated` */
  #maySend(): boolean {
    this.#host.end.throwIfAborted()
    const hasKeys = Number(this.#sql.value('SELECT version FROM diseq_rules')) > 0
    // A replica that is catching up may still reach version 1.
    if (!hasKeys && this.#host.isCaughtUp()) throw new ReplicaError('outdated', atVersion0)
    // Before block `from`, a message could become final where the replica does not look.
    return hasKeys && positionIn(this.#sql).height >= this.#host.from - 1
  }

  /** @throws RangeError if the next block would count the message as unsigned. */
  async #requireNear(call: Call, expiresAt = 0): Promise<void> {
    const isFarFrom = (height: number) => expiresAt > height + signedLifeBlocks
    let { height, cursor } = await call.until(() => {
      const position = positionIn(this.#sql)
      return this.#host.isCaughtUp() || !isFarFrom(position.height) ? position : undefined
    })
    if (!isFarFrom(height)) return
    // Even at a lag of 0, the caller may know of blocks that are still on their way to the replica.
    const range = {
      namespaces: this.#host.namespaces,
      cursor,
      signal: deadlineOf(call),
      [forSubmitKey]: true,
    }
    try {
      for await (const item of this.#diseq.consume({ ...range, to: 'latest' })) height = item.height
    } finally {
      // This throws the reason for which the call has ended.
      if (range.signal.aborted) await call.until<never>(() => undefined)
    }
    if (isFarFrom(height))
      throw new RangeError(
        `expiresAt: expected a block height up to ${height + signedLifeBlocks}, got ${expiresAt}; the signature would not count`,
      )
  }

  /** Resolves to the height at which a node reports the message as final, if one does. */
  async #send(
    { signal, leftMs, until }: Call,
    message: MessageInput,
    find: Find,
    { shared }: Request,
  ): Promise<number | undefined> {
    try {
      return (await this.#diseq.send(message, { wait: 'final', signal, timeoutMs: leftMs(), ...shared }))
        .height
    } catch (error) {
      if (isHearsay(error) || (await until(() => find() !== undefined))) return undefined
      throw error
    }
  }

  /** Resolves to null if the replica has applied that block without finding the outcome. */
  #outcomeBy({ until }: Call, height: number, find: Find): Promise<string | null> {
    return until(() => {
      // Read first, because another process may commit in between.
      const isOver = positionIn(this.#sql).height >= height
      return find() ?? (isOver ? null : undefined)
    })
  }

  /** This member's request of version 0 with that key. */
  #earlier(request: Request): EarlierRequest | undefined {
    const all = EarlierRequest.withKey(this.#sql, request.key)
    if (all.length === 0) return undefined
    const ownerOf = ({ sender }: { sender: string }) => this.#store.ownerOf(sender)
    const owner = ownerOf(request)
    const own =
      all.find(({ sender }) => sender === request.sender) ??
      all.find((each) => owner !== null && ownerOf(each) === owner)
    if (own?.has(request.namespace, request.data) === false) throw conflict(request)
    // Where `owner` cannot tell, an equal request may be this member's from before a rotation.
    const mayBeOwn = (each: EarlierRequest) =>
      each.has(request.namespace, request.data) && (owner === null || ownerOf(each) === null)
    if (own === undefined && all.some(mayBeOwn))
      throw new ReplicaError(
        'pruned',
        `${nameOf(request)} may have been applied at version 0, under a signing key for which owner names nobody`,
      )
    return own
  }

  async #settleEarlier(call: Call, request: Request, earlier: EarlierRequest): Promise<string> {
    const find = () => earlier.outcomeIn(this.#sql)
    const known = await call.until(() => find() ?? (this.#host.isCaughtUp() ? null : undefined))
    if (known !== null) return known
    const { expiresAt } = earlier.message
    const { height } = positionIn(this.#sql)
    if (earlier.isUnsendable(this.#sql)) throw pruned(request)
    const final = height < expiresAt ? await this.#send(call, earlier.message, find, request) : undefined
    const outcome = await this.#outcomeBy(call, final ?? expiresAt, find)
    if (outcome !== null) return outcome
    if (final !== undefined || earlier.mayBePruned(this.#sql)) throw pruned(request)
    // A key of version 0 has only that one message.
    const sentence = `${nameOf(request)} of version 0 has expired; submit it with a new key`
    throw Object.assign(new ReplicaError('expired', sentence), { mayBecomeFinal: false })
  }
}

function nameOf({ key }: Request): string {
  return `the request ${JSON.stringify(key)}`
}

function conflict({ key }: Request): ReplicaError {
  return new ReplicaError('key-conflict', `the key ${JSON.stringify(key)} belongs to a different request`)
}

function pruned(request: Request): ReplicaError {
  return new ReplicaError('pruned', `${nameOf(request)} may have been applied, but its outcome is pruned`)
}

/** A node that reports `expired` (422) may be faulty, and one that has pruned (410) does not know. Only the replica can
 *  tell whether the message is final. */
function isHearsay(error: unknown): boolean {
  const { problemCode, status } = Object(error)
  return problemCode === 'expired' || status === 410 || status === 422
}
