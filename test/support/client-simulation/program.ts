// What writers and readers have in common: a `fetch`, the client's options, and calls that must end on time and leave
// nothing behind.
import { getEventListeners } from 'node:events'
import { ClientError, type ClientOptions, PrunedError } from '../../../src/index.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import { errorMessage, errorStack } from '../../../src/util/errors.ts'
import { SimulatedFetch } from './fetch.ts'
import type { Context } from './history.ts'
import { misconfigured, type ProgramPlan, type WorldPlan } from './scenario.ts'
import { originOf, type World } from './world.ts'

/** Timers are rounded up. */
const slackMs = 2
/** A sender may have to wait for a silent request, and then for a stalled link to be replaced. */
const restMaxMs = 200_000

export interface Call {
  readonly signal: AbortSignal
  abort(): void
  /** The call may give up after `ms` from now. It must have ended by then, or by `graceMs` if that is later. */
  limit(why: string, ms: number | undefined, graceMs?: number): void
  /** Whether one of its limits has been reached. */
  isDue(): boolean
}

export class Program {
  readonly name: string
  readonly network: SimulatedFetch
  readonly options: ClientOptions
  /** The messages of the failures that the client has reported without throwing. */
  readonly #reported = new Set<string>()
  readonly #thrown = new Set<string>()
  readonly #context: Context
  readonly #isSender: boolean
  readonly #calls = new Set<{ readonly title: string }>()

  constructor(plan: ProgramPlan, scenario: WorldPlan, world: World, context: Context) {
    const { name, addresses, transport, timeoutMs } = plan
    this.name = name
    this.#context = context
    this.#isSender = 'fanout' in plan
    const random = Random.stream(scenario.seed, name)
    const isHttp2 = transport === 'http2'
    this.network = new SimulatedFetch({ name, isHttp2, addresses: world.addresses, random, context })
    const token = scenario.hasTokens ? () => world.token : undefined
    this.options = {
      nodes: addresses.map((address) => ({ url: originOf(address), token })),
      timeoutMs,
      ...(transport === 'own' && { fetch: (input, init) => this.network.fetch(input, { ...init }) }),
    }
  }

  get openCalls(): string[] {
    return [...this.#calls].map(({ title }) => title)
  }

  /** Runs one call of the library. @returns its error, if it failed. */
  async call(
    title: string,
    action: (call: Call) => Promise<unknown>,
  ): Promise<ClientError | PrunedError | undefined> {
    const { clock, trace } = this.#context
    const open = { title }
    const controller = new AbortController()
    let dueMs = Infinity
    const limit = (why: string, ms: number | undefined, graceMs = 0) => {
      if (ms === undefined) return
      dueMs = Math.min(dueMs, clock.nowMs + ms)
      clock.after(Math.max(ms, graceMs) + slackMs, () => {
        if (this.#calls.has(open)) this.violate('deadline', `${title} has outlasted ${why}`)
      })
    }
    const abort = () => {
      if (!this.#calls.has(open)) return
      trace(this.name, `aborts ${title}`)
      limit('its abort', 0)
      controller.abort()
    }
    trace(this.name, `calls ${title}`)
    this.#calls.add(open)
    try {
      await action({ signal: controller.signal, abort, limit, isDue: () => clock.nowMs >= dueMs - slackMs })
      trace(this.name, `${title} returns`)
      return undefined
    } catch (error) {
      trace(this.name, `${title} throws ${(error as ClientError).code}: ${errorMessage(error)}`)
      this.#thrown.add(errorMessage(error))
      if (error instanceof ClientError || error instanceof PrunedError) return error
      this.violate('errors', `${title} throws ${errorStack(error)}`)
      return undefined
    } finally {
      this.#calls.delete(open)
      clock.after(0, () => this.#checkLeftovers(title, controller.signal))
    }
  }

  /** Records a warning, or a call of `onFailure`. A cause that cannot heal is reported once. */
  noteReport(text: string): void {
    this.#context.trace(this.name, `is told: ${text}`)
    const isLasting = misconfigured.some((name) => text.includes(originOf(name)))
    if (isLasting && this.#reported.has(text)) this.violate('reports', `is told twice: ${text}`)
    this.#reported.add(text)
  }

  /** Call when the program is done with a client, which must have reported each misconfigured address that it met. */
  closeClient(): void {
    const told = [...this.#reported, ...this.#thrown]
    for (const origin of misconfigured.map(originOf))
      if (this.network.heard.has(origin) && !told.some((text) => text.includes(origin)))
        this.violate('reports', `is never told of ${origin}`)
    for (const set of [this.#reported, this.#thrown, this.network.heard]) set.clear()
  }

  violate(check: string, text: string): void {
    this.#context.violate(check, `${this.name}: ${text}`)
  }

  /** Call once nothing is left to send. The client must come to rest. */
  async checkAtRest(): Promise<void> {
    const { clock } = this.#context
    for (const endMs = clock.nowMs + restMaxMs; this.#work.length > 0 && clock.nowMs < endMs;)
      await clock.sleep(500)
    if (this.#work.length > 0)
      this.violate('leftovers', `with nothing to send, it still has ${this.#work.join(', ')}`)
  }

  get #work(): string[] {
    return [...this.network.openRequests, ...this.#context.clock.timersOf(this.name)]
  }

  #checkLeftovers(title: string, signal: AbortSignal): void {
    if (this.#calls.size > 0) return
    const left = [
      // A sender goes on working for the messages in its queue.
      ...(this.#isSender ? [] : this.#work),
      ...getEventListeners(signal, 'abort').map(() => 'a listener of its signal'),
    ]
    if (left.length > 0) this.violate('leftovers', `the last call, ${title}, has left ${left.join(', ')}`)
  }
}
