// A simulated process's connection to its remote signer. Like node/signer/client.ts, it reconnects automatically, retries
// unanswered requests, and polls the signer's state.
import { assert } from '../../util/assert.ts'
import type { SharedSigner } from '../../node/replica/index.ts'
import {
  type Client,
  type MethodParams,
  type SignerService,
  type SignerState,
  signerProtocol,
} from '../../node/signer/index.ts'
import { type RecoveryEnd, type SigningRequest, subjectOf } from '../../state/storage/index.ts'
import type { Genesis, Height, SignedPayload } from '../../core/types/index.ts'
import type { Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'

interface SignerLinkOptions {
  readonly genesis: Genesis
  readonly scheduler: Scheduler
  readonly random: Random
  readonly databaseNumber: () => number
  /** Undefined while the signer is unreachable. */
  readonly service: () => SignerService | undefined
  /** Called with the state in each of the signer's replies. */
  readonly onState: (state: SignerState) => void
}

interface Connection {
  readonly service: SignerService
  readonly client: Client
}

const pollIntervalMs = 250

export class SignerLink implements SharedSigner {
  readonly #options: SignerLinkOptions
  readonly #connected = Promise.withResolvers<readonly SignedPayload[]>()
  /** A resend function for each unanswered request. */
  readonly #unanswered = new Set<() => Promise<void>>()
  #connection: Connection | undefined
  #state: SharedSigner['state'] | undefined
  #final: Height = 0
  #isClosed = false

  constructor(options: SignerLinkOptions) {
    this.#options = options
    this.#poll()
  }

  /** Resolves with the signer's signatures on the first successful connection. */
  get connected(): Promise<readonly SignedPayload[]> {
    return this.#connected.promise
  }

  get state(): SharedSigner['state'] {
    assert(this.#state !== undefined, 'the signer was not reached yet')
    return this.#state
  }

  get unreachableReason(): string | undefined {
    return this.#isOpen(this.#connection) ? undefined : 'it does not answer'
  }

  sign(requests: readonly SigningRequest[]): ReturnType<SharedSigner['sign']> {
    const isOver = () => requests.every((request) => (subjectOf(request)?.height ?? 0) <= this.#final)
    return this.#ask(async ({ service, client }) =>
      isOver() ? [] : service.answer({ ask: 'sign', requests, finalHeight: this.#final }, client),
    )
  }

  reportSeen(report: MethodParams<'seen'>): void {
    void this.#ask(({ service, client }) =>
      service.answer({ ask: 'seen', finalHeight: this.#final, ...report }, client),
    )
  }

  async finishRecovery(end: RecoveryEnd): Promise<void> {
    await this.#ask(({ service, client }) =>
      service.answer({ ask: 'close-gap', ...end, finalHeight: this.#final }, client),
    )
  }

  async discardCommitment(signature: Uint8Array): Promise<void> {
    const refusal = await this.#ask(({ service, client }) =>
      service.answer({ ask: 'strike', signature }, client).catch((error: unknown) => error),
    )
    if (refusal !== null) throw refusal
  }

  settle(height: Height): void {
    this.#final = height
  }

  close(): void {
    this.#isClosed = true
    this.#leave()
  }

  #poll(): void {
    if (this.#isClosed) return
    this.#options.scheduler.after(pollIntervalMs, () => this.#poll())
    const connection = this.#connection
    if (!this.#isOpen(connection)) return void this.#connect()
    void connection.service.answer({ ask: 'state', finalHeight: this.#final }, connection.client)
    this.#readState(connection)
  }

  async #connect(): Promise<void> {
    const { genesis, databaseNumber } = this.#options
    this.#leave()
    const service = this.#options.service()
    if (service === undefined) return
    const client: Client = { name: 'a node', isKnown: false }
    const hello = { protocol: signerProtocol, genesis: genesis.hash, databaseNumber: databaseNumber() }
    const { entries } = await service.answer({ ask: 'hello', ...hello }, client)
    if (this.#isClosed || service !== this.#options.service()) return
    this.#leave()
    this.#connection = { service, client }
    this.#readState(this.#connection)
    this.#connected.resolve(entries)
    for (const send of this.#unanswered) void send()
  }

  #ask<T>(question: (connection: Connection) => Promise<T>): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<T>()
    const send = async () => {
      const connection = this.#connection
      await this.#networkDelay()
      if (!this.#isOpen(connection)) return
      const answer = await question(connection)
      await this.#networkDelay()
      if (!this.#isOpen(connection)) return
      this.#readState(connection)
      this.#unanswered.delete(send)
      resolve(answer)
    }
    this.#unanswered.add(send)
    void send()
    return promise
  }

  #readState({ service, client }: Connection): void {
    const state = service.stateFor(client)
    this.#state = state
    this.#options.onState(state)
  }

  /** A connection that has been seen broken never reopens. */
  #isOpen(connection: Connection | undefined): connection is Connection {
    if (this.#connection?.service !== this.#options.service()) this.#leave()
    return connection !== undefined && connection === this.#connection
  }

  #leave(): void {
    this.#connection?.service.leave(this.#connection.client)
    this.#connection = undefined
  }

  #networkDelay(): Promise<void> {
    const { scheduler, random } = this.#options
    return new Promise((resolve) => {
      scheduler.after(random.within(0.05, 1), resolve)
    })
  }
}
