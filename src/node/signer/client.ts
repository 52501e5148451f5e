// The remote signer client. It reconnects automatically after any failure of the signer or the network, and retries
// unanswered requests. Signing is idempotent: the signer returns the same signature for the same bytes.
import type { Duplex } from 'node:stream'
import { type NameError, names, type Resolution, withResolution } from '../dns/index.ts'
import { type RecoveryEnd, type SigningRequest, subjectOf } from '../../state/storage/index.ts'
import type { Hash } from '../../core/types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import type {
  Answer,
  Introduction,
  MethodCall,
  MethodName,
  MethodParams,
  NodeState,
  SignerAnswer,
} from './methods.ts'
import { readLines, readReply, type SignerState, signerProtocol, writeLine } from './wire.ts'

export interface SignerClientOptions {
  /** Opens a connection. The stream may still be connecting. */
  readonly connect: () => Duplex
  /** The host that `connect` dials, if any. Its name is resolved before each connection. */
  readonly host?: string | undefined
  readonly genesisHash: Hash
  /** Sequence number of the last signature that the node's database knows of. */
  readonly databaseNumber: () => number
  /** Called with the signer's sequence number at every reply. A node that stores it can expose an old copy of the
   *  signer, even if another node requested the signatures. */
  readonly onNumber?: (number: number) => void
  readonly log: {
    info(fields: object, text: string): void
    warn(fields: object, text: string): void
  }
  readonly times?: Partial<typeof defaultTimes>
}

interface Waiting {
  readonly question: MethodCall
  /** The request is not retried once this height is final. */
  readonly height: number
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: Error) => void
}

const defaultTimes = {
  /** Interval between state requests, which also serve as keepalives. */
  beatMs: 1_000,
  /** After this many consecutive unanswered keepalives, the signer is hung or the connection is dead. Keepalives are
   *  counted because a timeout could expire with replies still unread: after a pause of this process, timers fire
   *  before sockets are read. */
  unansweredMax: 3,
  retryMs: 250,
  /** Minimum interval between warnings about an unreachable signer. */
  warnEveryMs: 30_000,
}

/** Limit on outstanding requests. A node makes a few per height. */
const askedMax = 4_096
/** Limit on unanswered reports. The oldest are dropped, because the signer's record keeps only the latest heights. */
const reportsMax = 256

export class SignerClient {
  readonly #options: SignerClientOptions
  readonly #times: typeof defaultTimes
  readonly #asked = new BoundedMap<number, Waiting>(askedMax, ({ reject }) =>
    reject(new Error('too many requests are waiting for the signer')),
  )
  readonly #reports = new BoundedMap<number, MethodCall<'seen'>>(reportsMax)
  /** The report with the highest signature. The signer may come back as a copy from before its answer. */
  #highest: { readonly height: number; readonly report: MethodCall<'seen'> } | undefined
  #finalHeight = 0
  #stream: Duplex | undefined
  #isEstablished = false
  #lastId = 0
  #state: SignerState | undefined
  #introduction: Introduction | undefined
  #timer: NodeJS.Timeout | undefined
  readonly #closing = new AbortController()
  #warnedAt = Number.NEGATIVE_INFINITY
  #unreachableReason: string | undefined = 'not connected yet'
  readonly #met = Promise.withResolvers<Introduction>()

  constructor(options: SignerClientOptions) {
    this.#options = options
    this.#times = { ...defaultTimes, ...options.times }
    // Avoid an unhandled rejection if nothing is awaiting `met` when the client closes.
    this.#met.promise.catch(() => undefined)
    this.#connect()
  }

  /** Resolves on the first successful connection, with the signer's public keys and the signatures in its record. */
  get met(): Promise<Introduction> {
    return this.#met.promise
  }

  /** The signer's last reported state.
   *  @throws Error before the first connection. */
  get state(): SignerState {
    if (this.#state === undefined) throw new Error('the signer is not connected yet')
    return this.#state
  }

  /** Why the signer is unreachable; undefined while it responds. */
  get unreachableReason(): string | undefined {
    return this.#unreachableReason
  }

  /** Resolves to one result per request. If the requests' height becomes final before the signer answers, resolves to
   *  an empty list. */
  sign(requests: readonly SigningRequest[]): Promise<readonly SignerAnswer[]> {
    const height = Math.max(0, ...requests.map((request) => subjectOf(request)?.height ?? 0))
    return this.ask('sign', { requests }, height)
  }

  /** Reports evidence that may forbid signing. The report is repeated after each reconnect until the signer has
   *  answered it, because the node may never see that evidence again. */
  reportSeen({ finalHeight = 0, ...report }: MethodParams<'seen'> & NodeState): void {
    const [id, question] = [++this.#lastId, { ask: 'seen', ...report } as const]
    const height = Math.max(0, ...report.signed.map((each) => subjectOf(each)?.height ?? 0))
    if (height >= (this.#highest?.height ?? 0)) this.#highest = { height, report: question }
    this.#finalHeight = Math.max(this.#finalHeight, finalHeight)
    this.#reports.set(id, question)
    if (this.#isEstablished) this.#send(id, question)
  }

  /** Sends the request on the current connection only, because a later block may arrive during an outage. If there is no
   *  connection, or it is lost, the promise resolves and the gap may still be open: the node must decide again. */
  async finishRecovery(end: RecoveryEnd): Promise<void> {
    if (this.#isEstablished || this.#isClosed) await this.ask('close-gap', end)
  }

  async discardCommitment(signature: Uint8Array): Promise<void> {
    await this.ask('strike', { signature })
  }

  /** Call when a block is final. Cancels the signing requests up to that block's height. */
  settle(height: number): void {
    this.#finalHeight = Math.max(this.#finalHeight, height)
    for (const [id, asked] of this.#asked) {
      if (asked.question.ask !== 'sign' || asked.height > height) continue
      this.#asked.delete(id)
      asked.resolve([])
    }
  }

  close(): void {
    this.#closing.abort()
    clearTimeout(this.#timer)
    this.#stream?.destroy()
    const error = new Error('the connection to the signer was closed')
    this.#met.reject(error)
    for (const { reject } of this.#asked.values()) reject(error)
    this.#asked.clear()
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  /** A slow lookup does not count against the signer's time to respond. */
  #connect(): void {
    const { host } = this.#options
    if (host === undefined) {
      this.#open({})
      return
    }
    names.resolve(host, { signal: this.#closing.signal }).then(
      (resolution) => this.#isClosed || this.#open(resolution),
      ({ message }: NameError) => this.#lost(message),
    )
  }

  #open(resolution: Resolution): void {
    const stream = this.#options.connect()
    this.#stream = stream
    this.#isEstablished = false
    let unanswered = 0
    let reason = 'it closed the connection'
    stream.on('error', (error) => {
      reason = error.message
    })
    stream.on('close', () => this.#lost(this.#isEstablished ? reason : withResolution(reason, resolution)))
    readLines(stream, (value) => {
      unanswered = 0
      const { id, state, answer, error } = readReply(value)
      if (!this.#isEstablished) {
        if (error !== undefined) throw new Error(error)
        this.#established(answer as Introduction)
      }
      if (state !== undefined) {
        this.#state = state
        this.#options.onNumber?.(state.number)
      }
      this.#reports.delete(id)
      const asked = this.#asked.get(id)
      this.#asked.delete(id)
      if (error === undefined) asked?.resolve(answer)
      else asked?.reject(new Error(error))
    })
    const { genesisHash, databaseNumber } = this.#options
    const hello = { protocol: signerProtocol, genesis: genesisHash, databaseNumber: databaseNumber() }
    this.#send(++this.#lastId, { ask: 'hello', ...hello, votingKey: this.#introduction?.votingKey })
    const beat = () => {
      if (++unanswered > this.#times.unansweredMax) {
        stream.destroy(new Error('it is not responding'))
        return
      }
      if (this.#isEstablished) this.#send(++this.#lastId, { ask: 'state' })
      this.#timer = setTimeout(beat, this.#times.beatMs)
    }
    this.#timer = setTimeout(beat, this.#times.beatMs)
  }

  #established(introduction: Introduction): void {
    const { log } = this.#options
    const known = this.#introduction
    if (known !== undefined && known.votingKey !== introduction.votingKey)
      throw new Error(
        `its voting key has changed to ${introduction.votingKey}; restart this node if that is intended`,
      )
    this.#introduction = introduction
    this.#isEstablished = true
    this.#unreachableReason = undefined
    this.#warnedAt = Number.NEGATIVE_INFINITY
    log.info({ votingKey: introduction.votingKey }, 'connected to the signer')
    this.#met.resolve(introduction)
    // A report may forbid the signatures that are waiting, so it goes first.
    if (this.#highest !== undefined) this.#send(++this.#lastId, this.#highest.report)
    for (const [id, report] of this.#reports) this.#send(id, report)
    for (const [id, waiting] of this.#asked) this.#send(id, waiting.question)
  }

  #lost(reason: string): void {
    clearTimeout(this.#timer)
    this.#stream = undefined
    this.#isEstablished = false
    if (this.#isClosed) return
    this.#unreachableReason = reason
    for (const [id, asked] of this.#asked) {
      if (asked.question.ask !== 'close-gap') continue
      this.#asked.delete(id)
      asked.resolve(null)
    }
    const now = performance.now()
    if (now - this.#warnedAt >= this.#times.warnEveryMs) {
      this.#warnedAt = now
      this.#options.log.warn({ reason }, 'the signer is unreachable; signing is paused until it returns')
    }
    this.#timer = setTimeout(() => this.#connect(), this.#times.retryMs)
  }

  /** Calls a method from methods.ts, retrying after each reconnect.
   *  @param height stop retrying once this height is final. */
  ask<Q extends MethodName>(ask: Q, fields: MethodParams<Q>, height = 0): Promise<Answer<Q>> {
    const question = { ask, ...fields } as MethodCall
    if (this.#isClosed) return Promise.reject(new Error('the connection to the signer is closed'))
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId
      const waiting = { question, height, resolve: resolve as (answer: unknown) => void, reject }
      this.#asked.set(id, waiting)
      if (this.#isEstablished) this.#send(id, waiting.question)
    })
  }

  #send(id: number, question: MethodCall): void {
    if (this.#stream !== undefined)
      writeLine(this.#stream, { id, ...question, finalHeight: this.#finalHeight })
  }
}
