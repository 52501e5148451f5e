// A node's connection to its signer. It comes back by itself, however the signer or the way to it fails: requests that
// were not answered are asked again, because the signer answers the same bytes with the same signature.
import type { Duplex } from 'node:stream'
import { type RecoveryEnd, type SigningRequest, subjectOf } from '../storage/index.ts'
import type { Hash, SignedPayload } from '../types/index.ts'
import type { Answer, Ask, Asked, Introduction, Question, SignerAnswer } from './questions.ts'
import { readLines, readReply, type SignerState, signerProtocol, writeLine } from './wire.ts'

export interface SignerClientOptions {
  /** Opens a connection. The stream may still be connecting. */
  readonly connect: () => Duplex
  readonly genesisHash: Hash
  /** Number of the last signature that the node's database knows of. */
  readonly databaseNumber: () => number
  readonly log: {
    info(fields: object, text: string): void
    warn(fields: object, text: string): void
  }
  readonly times?: Partial<typeof defaultTimes>
}

interface Waiting {
  readonly question: Question
  /** Not asked again when this height is final. */
  readonly height: number
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: Error) => void
}

const defaultTimes = {
  /** Time between two questions for the state, which also keep the connection alive. */
  beatMs: 1_000,
  /** A signer that leaves so many of them in a row unanswered is frozen, or the connection is dead. They are counted,
   *  because after a pause of this process its timers end before its sockets are read. */
  unansweredMax: 3,
  retryMs: 250,
  /** Time between two warnings about a signer that cannot be reached. */
  warnEveryMs: 30_000,
}

/** Most requests that wait for an answer. A node asks for a few at each height. */
const askedMax = 4_096

export class SignerClient {
  readonly #options: SignerClientOptions
  readonly #times: typeof defaultTimes
  readonly #asked = new Map<number, Waiting>()
  #stream: Duplex | undefined
  #isGreeted = false
  #lastId = 0
  #state: SignerState | undefined
  #introduction: Introduction | undefined
  #timer: NodeJS.Timeout | undefined
  #isClosed = false
  #warnedAt = Number.NEGATIVE_INFINITY
  #awayReason: string | undefined = 'not connected yet'
  readonly #met = Promise.withResolvers<Introduction>()

  constructor(options: SignerClientOptions) {
    this.#options = options
    this.#times = { ...defaultTimes, ...options.times }
    // Nobody may wait for it when the client is closed.
    this.#met.promise.catch(() => undefined)
    this.#connect()
  }

  /** Resolves when the signer was reached for the first time, with its keys and signatures. */
  get met(): Promise<Introduction> {
    return this.#met.promise
  }

  /** The signer's last state. @throws Error before it was reached. */
  get state(): SignerState {
    if (this.#state === undefined) throw new Error('the signer is not connected yet')
    return this.#state
  }

  /** Why the signer cannot be asked now; undefined while it answers. */
  get awayReason(): string | undefined {
    return this.#awayReason
  }

  /** Resolves with an answer for each request, which may take as long as their height. Empty if the height is over. */
  sign(requests: readonly SigningRequest[]): Promise<readonly SignerAnswer[]> {
    const height = Math.max(0, ...requests.map((request) => subjectOf(request)?.height ?? 0))
    return this.ask('sign', { requests }, height)
  }

  /** Tells of signatures of the validator's key that came from the network. Lost with the connection: there are more. */
  tellSeen(signed: readonly SignedPayload[], isEvidence: boolean): void {
    this.#send(++this.#lastId, { ask: 'seen', signed, isEvidence })
  }

  async finishRecovery(end: RecoveryEnd): Promise<void> {
    await this.ask('close-gap', end)
  }

  async strike(signature: Uint8Array): Promise<void> {
    await this.ask('strike', { signature })
  }

  /** Call when a block is final: requests of its height are not asked again. */
  settle(height: number): void {
    for (const [id, asked] of this.#asked) {
      if (asked.question.ask !== 'sign' || asked.height > height) continue
      this.#asked.delete(id)
      asked.resolve([])
    }
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#stream?.destroy()
    const error = new Error('the connection to the signer was closed')
    this.#met.reject(error)
    for (const { reject } of this.#asked.values()) reject(error)
    this.#asked.clear()
  }

  #connect(): void {
    const stream = this.#options.connect()
    this.#stream = stream
    this.#isGreeted = false
    let unanswered = 0
    let reason = 'it closed the connection'
    stream.on('error', (error) => {
      reason = error.message
    })
    stream.on('close', () => this.#lost(reason))
    readLines(stream, (value) => {
      unanswered = 0
      const { id, state, answer, error } = readReply(value)
      if (state !== undefined) this.#state = state
      if (!this.#isGreeted) {
        if (error !== undefined) throw new Error(error)
        this.#greeted(answer as Introduction)
        return
      }
      const asked = this.#asked.get(id)
      this.#asked.delete(id)
      if (error === undefined) asked?.resolve(answer)
      else asked?.reject(new Error(error))
    })
    const { genesisHash, databaseNumber } = this.#options
    const hello = { protocol: signerProtocol, genesis: genesisHash, databaseNumber: databaseNumber() }
    this.#send(++this.#lastId, { ask: 'hello', ...hello })
    const beat = () => {
      if (++unanswered > this.#times.unansweredMax) {
        stream.destroy(new Error('it is not responding'))
        return
      }
      if (this.#isGreeted) this.#send(++this.#lastId, { ask: 'state' })
      this.#timer = setTimeout(beat, this.#times.beatMs)
    }
    this.#timer = setTimeout(beat, this.#times.beatMs)
  }

  #greeted(introduction: Introduction): void {
    const { log } = this.#options
    const known = this.#introduction
    if (known !== undefined && known.votingKey !== introduction.votingKey)
      throw new Error(
        `its voting key has changed to ${introduction.votingKey}; restart this node if that is intended`,
      )
    this.#introduction = introduction
    this.#isGreeted = true
    this.#awayReason = undefined
    this.#warnedAt = Number.NEGATIVE_INFINITY
    log.info({ votingKey: introduction.votingKey }, 'connected to the signer')
    this.#met.resolve(introduction)
    for (const [id, waiting] of this.#asked) this.#put(id, waiting)
  }

  #lost(reason: string): void {
    clearTimeout(this.#timer)
    this.#stream = undefined
    this.#isGreeted = false
    if (this.#isClosed) return
    this.#awayReason = reason
    const now = performance.now()
    if (now - this.#warnedAt >= this.#times.warnEveryMs) {
      this.#warnedAt = now
      this.#options.log.warn({ reason }, 'the signer is unreachable; signing is paused until it returns')
    }
    this.#timer = setTimeout(() => this.#connect(), this.#times.retryMs)
  }

  /** Asks a question of questions.ts, again after each lost connection. @param height not after it is final. */
  ask<Q extends Ask>(ask: Q, fields: Asked<Q>, height = 0): Promise<Answer<Q>> {
    const question = { ask, ...fields } as Question
    if (this.#isClosed) return Promise.reject(new Error('the connection to the signer is closed'))
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId
      const waiting = { question, height, resolve: resolve as (answer: unknown) => void, reject }
      this.#asked.set(id, waiting)
      const [oldest] = this.#asked
      if (this.#asked.size > askedMax && oldest !== undefined) {
        this.#asked.delete(oldest[0])
        oldest[1].reject(new Error('too many requests are waiting for the signer'))
      }
      if (this.#isGreeted) this.#put(id, waiting)
    })
  }

  /** Checked for each connection, because the signer may have been downgraded since the question was first asked. */
  #put(id: number, { question, reject }: Waiting): void {
    if (question.ask !== 'open' || this.#introduction?.canOpen === true) {
      this.#send(id, question)
      return
    }
    this.#asked.delete(id)
    reject(new Error('the signer is of an earlier release: upgrade it'))
  }

  #send(id: number, question: Question): void {
    if (this.#stream !== undefined) writeLine(this.#stream, { id, ...question })
  }
}
