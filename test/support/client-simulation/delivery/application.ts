// A program that sends, retries and looks up messages through one `Client`, and records what the client tells it.
import { abandonSends } from '../../../../src/client/client.ts'
import { messageIdOf } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import {
  Client,
  ClientError,
  type ClientOptions,
  type MessageState,
  type OutgoingMessage,
} from '../../../../src/index.ts'
import type { Chain } from '../chain.ts'
import type { Context } from '../history.ts'
import { Program } from '../program.ts'
import type { World } from '../world.ts'
import type { ApplicationPlan, DeliveryScenario, Step } from './scenario.ts'

/** A time, and the chain's height then. */
export interface Moment {
  readonly atMs: number
  readonly height: number
}

/** A call that has ended. */
export interface Outcome {
  readonly kind: Step['kind']
  /** The message that a lookup concerns. */
  readonly index: number
  readonly connection: number
  readonly start: Moment
  readonly end: Moment
  /** By message. */
  readonly states: readonly (MessageState | undefined)[]
  readonly error: ClientError | undefined
}

/** The messages of a `send` and its retries. */
export interface Parcel {
  readonly name: string
  readonly messages: readonly { readonly id: string; readonly text: string; readonly body: OutgoingMessage }[]
  readonly isGroup: boolean
  /** Infinity if they have none. */
  readonly expiresAt: number
  readonly sentAtMs: number
  readonly outcomes: Outcome[]
  acknowledgedAtMs?: number
}

/** Whether a call has failed because the outcome of earlier messages is unknown. */
export function isStopped(error: ClientError | undefined): boolean {
  return error?.code === 'outcome-unknown' && error.cause !== undefined
}

export class Application {
  readonly plan: ApplicationPlan
  readonly program: Program
  /** By name, in the order of their first calls. */
  readonly parcels = new Map<string, Parcel>()
  /** The ids whose outcome the client has called unknown, in an error or to `onFailure`. */
  readonly reported = new Set<string>()
  /** The ids that were not final when the application closed their connection. Only these may be overtaken. */
  readonly abandoned = new Set<string>()
  #client: Client
  readonly #closed: Client[] = []
  readonly #options: ClientOptions
  /** How often the application has connected anew. */
  #connection = 0
  readonly #chain: Chain
  readonly #context: Context

  constructor(plan: ApplicationPlan, scenario: DeliveryScenario, world: World, context: Context) {
    const { fanout, isSpread, repeatsAreRetries = true, hasGenesis = false } = plan
    this.plan = plan
    this.program = new Program(plan, scenario, world, context)
    this.#chain = world.chain
    this.#context = context
    const onFailure = ({ message, ids = [] }: ClientError) => {
      this.program.noteReport(message)
      for (const id of ids) this.reported.add(id)
    }
    const chain = hasGenesis ? { trust: world.chain.trust } : { genesisHash: world.chain.genesis.hash }
    this.#options = { ...this.program.options, onFailure, fanout, isSpread, repeatsAreRetries, ...chain }
    this.#client = new Client(this.#options)
  }

  start(): void {
    for (const step of this.plan.steps) this.#context.clock.at(step.atMs, () => void this.take(step))
  }

  /** All clients of a process take turns at handshakes, so one that is left open would hold up those of later runs. */
  end(): void {
    for (const client of [...this.#closed, this.#client]) abandonSends(client)
  }

  async take(step: Omit<Step, 'atMs'>): Promise<Outcome> {
    const { kind, name, index = 0 } = step
    const parcel = this.parcels.get(name) ?? this.#create(step)
    const [start, connection] = [this.#now(), this.#connection]
    let states: Outcome['states'] = []
    const error = await this.program.call(`${kind} ${name}`, async () => {
      states = await this.#call(step, parcel)
      const shown = states.map((each) => `${each?.state ?? 'unknown'} ${each?.height ?? ''}`.trim())
      this.#context.trace(this.plan.name, `${name} is ${shown.join(', ')}`)
    })
    const outcome = {
      kind,
      index,
      connection,
      start,
      end: this.#now(),
      states,
      error: error instanceof ClientError ? error : undefined,
    }
    parcel.outcomes.push(outcome)
    // A call that waits for a message is told instead of `onFailure`.
    if (outcome.error?.code === 'outcome-unknown')
      for (const id of outcome.error.ids ?? []) this.reported.add(id)
    if (connection === this.#connection && this.#mustReconnect(outcome.error)) await this.#reconnect()
    return outcome
  }

  /** A rollback stops a connection, and an unknown outcome stops its namespace. */
  #mustReconnect(error: ClientError | undefined): boolean {
    // The calls that are still running must end by themselves.
    if (isStopped(error)) return this.program.openCalls.length === 0
    if (error === undefined || !error.message.includes('was rolled back')) return false
    if (this.#chain.abandoned.atMs >= 0) return true
    // Without a rollback, the nodes were only behind.
    if (error.code === 'other-chain')
      this.program.violate('rollback', `there was none, but: ${error.message}`)
    return false
  }

  /** As the manual says, the application closes the connection, which names what is not final, and opens another. */
  async #reconnect(): Promise<void> {
    const client = this.#client
    this.#closed.push(client)
    this.#client = new Client(this.#options)
    this.#connection += 1
    const error = await this.program.call('flush', () => client.flush({ timeoutMs: 0 }))
    for (const id of (error as ClientError | undefined)?.ids ?? []) {
      this.reported.add(id)
      this.abandoned.add(id)
    }
    abandonSends(client)
  }

  async #call(
    { kind, timeoutMs, index = 0, isFinalAwaited = false }: Omit<Step, 'atMs'>,
    parcel: Parcel,
  ): Promise<Outcome['states']> {
    const { messages, isGroup } = parcel
    const id = messages[index]?.id ?? ''
    const others = Array<undefined>(index).fill(undefined)
    if (kind === 'message') return [...others, await this.#client.message(id)]
    if (kind === 'wait') return [...others, await this.#client.wait(id, { timeoutMs })]
    const onAccepted = () => {
      parcel.acknowledgedAtMs ??= this.#context.clock.nowMs
    }
    const bodies = messages.map(({ body }) => body)
    return this.#client.send(bodies, { isGroup, isFinalAwaited, timeoutMs, onAccepted })
  }

  #create({ name, count = 1, isGroup = false, lifeBlocks = Infinity }: Omit<Step, 'atMs'>): Parcel {
    const { atMs: sentAtMs, height } = this.#now()
    const expiresAt = height + lifeBlocks
    const messages = Array.from({ length: count }, (_, at) => {
      const text = `${name}.${at}`
      const body = {
        namespace: this.plan.name,
        data: Buffer.from(text),
        timestamp: 0,
        ...(expiresAt < Infinity && { expiresAt }),
      }
      return { id: messageIdOf(body, sha256), text, body }
    })
    const parcel = { name, messages, isGroup, expiresAt, sentAtMs, outcomes: [] }
    this.parcels.set(name, parcel)
    return parcel
  }

  #now(): Moment {
    return { atMs: this.#context.clock.nowMs, height: this.#chain.height }
  }
}
