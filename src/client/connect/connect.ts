// Implements a connection on `Client`, `VerifiedClient` and `consume`.
import { parseNode } from '../core/credentials.ts'
import { requireDuration, timerMaxMs } from '../core/durations.ts'
import { cancelled, deadlinePassed } from '../core/errors.ts'
import { guarded } from '../core/iteration.ts'
import { type OptionNames, only, requireKnownOptions } from '../core/option-names.ts'
import { clientOptionNames, writtenHeightKey } from '../core/options.ts'
import { retryDuringRestart, withSignal } from '../core/retries.ts'
import { childOf, unlessAborted } from '../core/signals.ts'
import { abandonSends, Client, type SendOptions } from '../client.ts'
import { Shortfall, untilCaughtUp } from '../reading/latest.ts'
import { contextOf } from '../reading/read-client.ts'
import { ClientError } from '../core/errors.ts'
import type { MessageSender } from '../signing/signing.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import { VerifiedClient } from '../verified.ts'
import { checkMessage, mapMessages } from '../json/outgoing.ts'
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
import { hasTurnKey, takeTurn } from './turns.ts'

type SignOptions = CallLimits & { readonly sender?: MessageSender | undefined; readonly [hasTurnKey]?: true }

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
  /** Aborts when `close` gives up on the sends that were running. */
  readonly #abandoning = new AbortController()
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
    options: SubmitOptions = {},
  ): Promise<Sent | Sent[]> {
    const isList = Array.isArray(given)
    const messages = mapMessages(isList ? given : [given], outgoingOf)
    for (const message of messages) this.#sealed.note(message)
    const startMs = performance.now()
    const states = await this.#run(this.#sendsEnd, options.signal, (signal) =>
      this.client.send(messages, sendOptionsOf(options, signal)),
    )
    const sent = states.map(sentOf)
    if (options.wait) await this.#requirePlaced(sent, options, startMs)
    return isList ? sent : (sent[0] as Sent)
  }

  sendMany(
    messages: Iterable<MessageInput> | AsyncIterable<MessageInput>,
    options: SubmitOptions = {},
  ): Promise<Sent[]> {
    return this.#run(this.#sendsEnd, options.signal, async (signal) => {
      if (options.isGroup ?? Reflect.get(options, 'group'))
        throw new TypeError('isGroup: send a group with send, as an array')
      const sent: Sent[] = []
      const arrays = arraysOf(messages, (message) => this.#sealed.note(message))
      const own = { ...sendOptionsOf(options, signal), [oneCallKey]: true, [stopKey]: this.#closing.signal }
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
  }

  async sign(
    message: MessageInput,
    { sender = this.sender, [hasTurnKey]: hasTurn, ...limits }: SignOptions = {},
  ): Promise<SignedMessage> {
    if (sender === undefined) throw new TypeError('sign needs a key: pass keyFile or sender to connect')
    const outgoing = outgoingOf(message)
    checkMessage(outgoing, limits)
    const turn = hasTurn ? undefined : takeTurn(this, outgoing.namespace ?? undefined)
    try {
      return await this.#verify('sign', limits, (verified, signal) => {
        const signing = Promise.all([verified.sign(outgoing, sender, { signal }), turn?.ready])
        // A key in a vault knows no signal, and must not hold up later calls beyond this one's limits.
        const inTurn = signing.then(([signed]) => signed)
        return unlessAborted(inTurn, signal, () => cancelled(this.#node, signal))
      })
    } finally {
      turn?.end()
    }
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

  async *#consume(options: ConsumerOptions): AsyncGenerator<ConsumedItem, void> {
    requireAtMostOne(options, ['sendersFile', 'senders'])
    const { sendersFile, ...range } = options
    const senders = sendersFile === undefined ? range.senders : sendersIn(sendersFile)
    const closing = this.#closing.signal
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
    try {
      await this.client.flush(limits)
    } catch (error) {
      this.#abandoning.abort(this.#closing.signal.reason)
      throw error
    } finally {
      abandonSends(this.client)
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The signal that ends a send which starts now. */
  get #sendsEnd(): AbortSignal {
    return (this.#closing.signal.aborted ? this.#closing : this.#abandoning).signal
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

async function* arraysOf(
  messages: Iterable<MessageInput> | AsyncIterable<MessageInput>,
  onTaken: (message: OutgoingMessage) => void,
): AsyncGenerator<OutgoingMessage[]> {
  for await (const message of messages) {
    const array = mapMessages([message], outgoingOf)
    onTaken(array[0] as OutgoingMessage)
    yield array
  }
}

/** @throws TypeError */
function idOf(message: string | { readonly id: string }): string {
  const id = typeof message === 'string' ? message : message?.id
  const hex = typeof id === 'string' ? id.trim().toLowerCase().replace(/^0x/, '') : ''
  if (/^[\da-f]{64}$/.test(hex)) return hex
  throw new TypeError('message: expected the result of send or sign, or an id of 64 hex digits')
}
