// Implements a connection on `Client`, `VerifiedClient` and `consume`.
import { parseNode } from '../transport/credentials.ts'
import { requireDuration, timerMaxMs } from '../transport/durations.ts'
import { cancelled, deadlinePassed, withOutcome } from '../transport/errors.ts'
import { guarded } from '../transport/iteration.ts'
import { type OptionNames, only, requireKnownOptions } from '../transport/option-names.ts'
import { clientOptionNames, writtenHeightKey } from '../transport/options.ts'
import { retryDuringRestart, withSignal } from '../transport/retries.ts'
import { childOf, unlessAborted } from '../transport/signals.ts'
import { abandonSends, Client, flushAfter, type SendOptions } from '../client.ts'
import { Shortfall, untilCaughtUp } from '../reading/latest.ts'
import { contextOf } from '../reading/read-client.ts'
import { ClientError } from '../transport/errors.ts'
import type { MessageSender } from '../signing/signing.ts'
import type { MessageState, OutgoingMessage } from '../json/replies.ts'
import { VerifiedClient } from '../verified.ts'
import { checkMessage, mapMessages, snapshotOf } from '../json/outgoing.ts'
import { checkDeliveries, type Delivery } from '../consumer/delivery.ts'
import { consume, type FollowerOptions } from '../consumer/index.ts'
import { type Trust, trustGenesis } from '../../proofs/index.ts'
import { duplicateError, isDuplicateError } from '../writing/duplicates.ts'
import { oneCallKey, stopKey } from '../writing/options.ts'
import type { CallLimits, Connection, ConsumerOptions, SubmitOptions } from './connection.ts'
import {
  type ConsumedItem,
  consumedOf,
  type MessageInput,
  type MessagePosition,
  outgoingOf,
  positionOf,
  type Sent,
  type SignedMessage,
  sentOf,
} from './messages.ts'
import { type BlockFacts, SealedMessages } from './sealed-messages.ts'
import {
  type ConnectOptions,
  requireAtMostOne,
  requireTrust,
  type Settings,
  sendersIn,
  settingsOf,
} from './settings.ts'
import { type ForSubmit, forSubmitKey, namespaceOf, type Turn, turnsOf } from './turns.ts'

type SignOptions = CallLimits & ForSubmit & { readonly sender?: MessageSender | undefined }

const limitNames: OptionNames<CallLimits> = { signal: true, timeoutMs: true }

/** Reads the files that the options name, and returns a client for those nodes. It makes no request, so it works while
 *  they are down. @throws TypeError, RangeError, or the error of reading a file. */
export async function connect(options: ConnectOptions): Promise<Connection> {
  // The overloads of `send` only narrow its result.
  return new NodeConnection(settingsOf(options)) as unknown as Connection
}

class NodeConnection implements Omit<Connection, 'send' | 'sendMany' | 'checkDelivery'> {
  readonly client: Client
  readonly sender: MessageSender | undefined
  readonly #settings: Settings
  /** Aborts when `close` is called. */
  readonly #closing = new AbortController()
  /** Aborts during `close`, once no turn is open. */
  readonly #drained = new AbortController()
  /** Aborts when `close` gives up on the sends that were running. */
  readonly #abandoning = new AbortController()
  readonly #turns = turnsOf(this)
  /** For errors that concern no node in particular. */
  readonly #node: string
  readonly #sealed: SealedMessages
  #verified: VerifiedClient | undefined
  /** Without a genesis file, reads headers on the nodes' word for it. */
  #unpinned: VerifiedClient | undefined

  constructor(settings: Settings) {
    const { options, trust, sender } = settings
    this.client = new Client({ ...only(options, clientOptionNames), ...(trust && { trust }) })
    this.sender = sender
    this.#settings = settings
    this.#node = parseNode(options.nodes[0] ?? '').url
    this.#sealed = new SealedMessages(this.#node)
  }

  get trust(): Trust {
    return this.#verified?.trust ?? requireTrust(this.#settings.trust, 'trust')
  }

  get options(): FollowerOptions {
    // The settings of a consumer would be unknown options to the other clients.
    return only(this.#optionsFor('options'), clientOptionNames)
  }

  async send(
    given: MessageInput | readonly MessageInput[],
    { [forSubmitKey]: isForSubmit, ...options }: SubmitOptions & ForSubmit = {},
  ): Promise<Sent | Sent[]> {
    const isList = Array.isArray(given)
    const messages = mapMessages(isList ? given : [given], outgoingOf)
    for (const message of messages) this.#sealed.note(message)
    const startMs = performance.now()
    const turns = this.#turns
    // `close` lets a running `submit` finish, and also a task that was signing.
    const end = this.#endOf(
      turns.isClosing && (isForSubmit === true || messages.every((each) => turns.hasSigned(each))),
    )
    const states = await (!isForSubmit && turns.mustWait(messages) && !end.aborted && !options.signal?.aborted
      ? this.#sendInTurn(messages, options, end)
      : this.#run(end, options.signal, (signal) =>
          this.client.send(messages, sendOptionsOf(options, signal)),
        ))
    const sent = states.map(sentOf)
    if (options.wait) await this.#requirePlaced(sent, options, startMs)
    return isList ? sent : (sent[0] as Sent)
  }

  #sendInTurn(
    given: readonly OutgoingMessage[],
    { timeoutMs, ...options }: SubmitOptions,
    end: AbortSignal,
  ): Promise<readonly MessageState[]> {
    const messages = mapMessages(given, (message) => {
      checkMessage(message)
      return snapshotOf(message)
    })
    return this.#within(end, { signal: options.signal, timeoutMs }, async (signal) => {
      const own = sendOptionsOf(options, signal)
      const turn = this.#turns.forSend(given, messages)
      // If the signal has aborted, `Client.send` throws the error, because it knows whether the call is a retry.
      await unlessAborted(turn.ready, signal).catch(() => undefined)
      const sending = this.client.send(messages, own)
      turn.end()
      return sending
    })
  }

  async sendMany(
    given: Iterable<MessageInput> | AsyncIterable<MessageInput>,
    options: SubmitOptions = {},
  ): Promise<Sent[]> {
    const earlier = this.#turns.snapshot()
    // Any iterable but an array may never end, so later calls cannot wait for it, and `close` cuts it off.
    const turn = Array.isArray(given) ? this.#turns.forSend(given) : undefined
    const messages = Array.isArray(given) ? Array.from(given, copyIfValid) : given
    const sending = this.#run(this.#endOf(false), options.signal, async (signal) => {
      if (options.isGroup ?? Reflect.get(options, 'group'))
        throw new TypeError('isGroup: send a group with send, as an array')
      const sent: Sent[] = []
      const arrays = this.#arraysOf(messages, { earlier, turn }, { signal, timeoutMs: options.timeoutMs })
      const stop = turn ? {} : { [stopKey]: this.#closing.signal }
      const own = { ...sendOptionsOf(options, signal), [oneCallKey]: true, ...stop }
      try {
        for await (const states of this.client.sendMany(arrays, own)) {
          const results = states.map(sentOf)
          if (options.wait) await this.#requirePlaced(results, options, performance.now())
          sent.push(...results)
        }
      } catch (error) {
        if (isDuplicateError(error)) throw afterSent(error, sent)
        // Each message was an array of its own.
        if (Object(error).index === 0) Object.assign(error as Error, { index: sent.length })
        throw error
      }
      return sent
    })
    return sending.finally(turn?.end)
  }

  /** Yields each message as an array, after the `earlier` turns of its namespace. Ends `turn` when all are queued. */
  async *#arraysOf(
    messages: Iterable<MessageInput> | AsyncIterable<MessageInput>,
    { earlier, turn }: { earlier: Map<string | undefined, Turn['ready']>; turn: Turn | undefined },
    limits: CallLimits,
  ): AsyncGenerator<OutgoingMessage[]> {
    for await (const message of messages) {
      const array = mapMessages([message], outgoingOf)
      const ready = earlier.get(namespaceOf(message))
      // The message may be the retry of a failed call.
      const errorOf = (signal: AbortSignal) =>
        withOutcome(cancelled(this.#node, signal), { mayBecomeFinal: true })
      if (ready)
        await this.#within(this.#abandoning.signal, limits, (own) => unlessAborted(ready, own, errorOf))
      earlier.delete(namespaceOf(message))
      this.#sealed.note(array[0] as OutgoingMessage)
      yield array
    }
    turn?.end()
  }

  async sign(
    message: MessageInput,
    { sender = this.sender, [forSubmitKey]: isForSubmit = false, ...limits }: SignOptions = {},
  ): Promise<SignedMessage> {
    if (sender === undefined) throw new TypeError('sign needs a key: pass keyFile or sender to connect')
    const outgoing = outgoingOf(message)
    checkMessage(outgoing, limits)
    requireKnownOptions('sign', limits, limitNames)
    const verified = this.#verifiedFor('sign')
    const sign = (ready?: Turn['ready']) =>
      this.#within(this.#endOf(isForSubmit), limits, async (signal) => {
        const signing = Promise.all([verified.sign(outgoing, sender, { signal }), ready])
        // A key in a vault knows no signal, and must not hold up later calls beyond this one's limits.
        return (await unlessAborted(signing, signal, () => cancelled(this.#node, signal)))[0]
      })
    return isForSubmit ? sign() : this.#turns.signing(outgoing, sign)
  }

  async wait(message: string | { readonly id: string }, limits: CallLimits = {}): Promise<MessagePosition> {
    const id = idOf(message)
    const startMs = performance.now()
    const state = await this.#run(this.#closing.signal, limits.signal, (signal) =>
      this.client.wait(id, { ...limits, signal }),
    )
    const position = positionOf(state)
    await this.#requirePlaced([position], limits, startMs)
    return position
  }

  async proof(
    message: string | { readonly id: string; readonly height?: number },
    limits: CallLimits = {},
  ): Promise<object> {
    const id = idOf(message)
    const height = typeof message === 'string' ? undefined : message.height
    const found = await this.#verify('proof', limits, (verified, signal) =>
      verified.message(id, { height, signal }),
    )
    contextOf(this.client).endpoints.noteWritten(found?.block.header.height)
    if (found !== undefined) return found.proof as object
    const where = height === undefined ? 'as final' : `in block ${height}`
    throw new ClientError('refused', `no node has message ${id} ${where}`, { node: this.#node, status: 404 })
  }

  async checkDelivery(
    given: MessageInput | readonly MessageInput[],
    limits: CallLimits = {},
  ): Promise<Delivery | Delivery[]> {
    const isList = Array.isArray(given)
    const messages = mapMessages(isList ? given : [given], outgoingOf)
    const deliveries = await this.#verify('checkDelivery', limits, (verified, signal) =>
      checkDeliveries(verified, { ...this.#optionsFor('checkDelivery'), signal }, messages),
    )
    for (const each of deliveries)
      if (each.state === 'final') contextOf(this.client).endpoints.noteWritten(each.height)
    return isList ? deliveries : (deliveries[0] as Delivery)
  }

  consume(options: ConsumerOptions): AsyncGenerator<ConsumedItem, void> {
    return guarded(this.#consume(options))
  }

  async *#consume(options: ConsumerOptions & ForSubmit): AsyncGenerator<ConsumedItem, void> {
    requireAtMostOne(options, ['sendersFile', 'senders'])
    const { sendersFile, [forSubmitKey]: isForSubmit, ...range } = options
    const senders = sendersFile === undefined ? range.senders : sendersIn(sendersFile)
    const closing = (isForSubmit ? this.#drained : this.#closing).signal
    if (closing.aborted) throw cancelled(this.#node, closing)
    const call = childOf(closing, range.signal)
    try {
      for await (const item of consume({
        ...this.#optionsFor('consume'),
        ...range,
        senders,
        signal: call.signal,
        ...{ [writtenHeightKey]: contextOf(this.client).endpoints.writtenHeight },
      }))
        yield consumedOf(item)
    } finally {
      call.abort()
    }
  }

  updateTrust(limits: CallLimits = {}): Promise<Trust> {
    return this.#verify('updateTrust', limits, (verified, signal) => verified.updateTrust({ signal }))
  }

  async close(limits: CallLimits = {}): Promise<void> {
    requireKnownOptions('close', limits, limitNames)
    this.#closing.abort(new Error('the connection was closed'))
    const drain = () => this.#drained.abort(this.#closing.signal.reason)
    const ended = this.#turns.close()?.then(drain)
    if (ended === undefined) drain()
    try {
      await flushAfter(this.client, ended && { ended, unqueued: () => this.#turns.waiting }, limits)
    } catch (error) {
      this.#abandoning.abort(this.#closing.signal.reason)
      throw error
    } finally {
      drain()
      abandonSends(this.client)
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The signal that ends a `send` or `sign` which starts now.
   *  @param continuesEarlier whether it continues a call that may have started before `close`. */
  #endOf(continuesEarlier: boolean): AbortSignal {
    const { signal } = continuesEarlier ? this.#drained : this.#closing
    return signal.aborted ? signal : this.#abandoning.signal
  }

  #optionsFor(user: string): FollowerOptions {
    return { ...this.#settings.options, trust: requireTrust(this.#settings.trust, user) }
  }

  /** @param startMs when the call's `timeoutMs` began. */
  #requirePlaced(
    results: readonly (Sent | MessagePosition)[],
    { signal, timeoutMs = Infinity }: CallLimits,
    startMs: number,
  ): Promise<void> {
    return this.#sealed.requirePlaced(results, (height) => {
      const leftMs = Math.max(0, startMs + timeoutMs - performance.now())
      return this.#within(this.#abandoning.signal, { signal, timeoutMs: leftMs }, (own) =>
        this.#blockAt(height, own),
      )
    })
  }

  async #blockAt(height: number, signal: AbortSignal): Promise<BlockFacts> {
    const verified = this.#settings.trust ? this.#verifiedFor('wait') : await this.#trustingNodes(signal)
    const context = withSignal(contextOf(this.client), { signal })
    const read = async () => {
      const proven = await verified.headers({ from: height, to: height, signal })
      if (proven !== undefined) return proven.block.header
      throw new Shortfall(this.#node, `does not prove block ${height}`, 'certain')
    }
    const { time } = await retryDuringRestart(context, () => untilCaughtUp(context, read))
    return { time, setNumber: verified.trust.sets.findLast(({ from }) => from <= height)?.set.number }
  }

  async #trustingNodes(signal: AbortSignal): Promise<VerifiedClient> {
    if (this.#unpinned !== undefined) return this.#unpinned
    const trust = trustGenesis(JSON.stringify(await this.client.genesis({ signal })))
    if (!trust.ok)
      throw new ClientError('bad-reply', `the genesis file is invalid: ${trust.reason}`, { node: this.#node })
    this.#unpinned = new VerifiedClient({
      ...only(this.#settings.options, clientOptionNames),
      trust: trust.value,
    })
    return this.#unpinned
  }

  #verifiedFor(user: string): VerifiedClient {
    this.#verified ??= new VerifiedClient(only(this.#optionsFor(user), clientOptionNames))
    return this.#verified
  }

  /** Runs a call with a signal that also aborts with `end`. */
  async #run<T>(
    end: AbortSignal,
    signal: AbortSignal | undefined,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    // A controller for each of many small calls would be most of their cost.
    if (!signal) return call(end)
    const both = childOf(end, signal)
    try {
      return await call(both.signal)
    } finally {
      both.abort()
    }
  }

  /** Runs a call of `VerifiedClient`, which has no timeouts for whole calls. */
  async #verify<T>(
    user: string,
    limits: CallLimits,
    call: (verified: VerifiedClient, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    requireKnownOptions(user, limits, limitNames)
    const verified = this.#verifiedFor(user)
    return this.#within(this.#closing.signal, limits, (signal) => call(verified, signal))
  }

  /** Runs a call with a signal that aborts at its limits, and with `end`. */
  async #within<T>(
    end: AbortSignal,
    limits: CallLimits,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const timeoutMs = requireDuration('timeoutMs', limits.timeoutMs ?? Infinity)
    const own = childOf(end, limits.signal)
    if (own.signal.aborted) throw cancelled(this.#node, own.signal)
    const timer = timeoutMs > timerMaxMs ? undefined : setTimeout(() => own.abort(deadlinePassed), timeoutMs)
    try {
      return await call(own.signal)
    } finally {
      clearTimeout(timer)
      own.abort()
    }
  }
}

/** An invalid message stays as it is, so that `sendMany` fails at it only after sending the earlier ones. */
function copyIfValid(message: MessageInput): MessageInput {
  try {
    const outgoing = outgoingOf(message)
    // Text and `json` have just been encoded into new bytes.
    return outgoing === message ? snapshotOf(outgoing) : outgoing
  } catch {
    return message
  }
}

/** @throws RangeError, because a misspelled `wait` would pass for finality. */
function sendOptionsOf({ wait, ...others }: SubmitOptions, signal: AbortSignal): SendOptions {
  if (wait === undefined) return { ...others, signal }
  if (wait === 'final' || typeof wait === 'boolean') return { ...others, wait, signal }
  throw new RangeError(`wait: expected 'final', got ${String(wait)}`)
}

/** Makes the error of `Client.sendMany` cover the messages that it had yielded before. */
function afterSent(
  { node, duplicates = [], stored = [], ids = [], mayBecomeFinal }: ClientError,
  sent: readonly Sent[],
): ClientError {
  return duplicateError(node, {
    duplicates: duplicates.map((at) => sent.length + at),
    stored: [...sent.keys(), ...stored.map((at) => sent.length + at)],
    ids: [...sent.map(({ id }) => id), ...ids],
    mayBecomeFinal,
  })
}

/** @throws TypeError */
function idOf(message: string | { readonly id: string }): string {
  const id = typeof message === 'string' ? message : message?.id
  const hex = typeof id === 'string' ? id.trim().toLowerCase().replace(/^0x/, '') : ''
  if (/^[\da-f]{64}$/.test(hex)) return hex
  throw new TypeError('message: expected the result of send or sign, or an id of 64 hex digits')
}
