// A program that follows a namespace with `consume` or `stream`. After an abort or an error it resumes from its position.
import { Client, type Cursor, consume } from '../../../src/index.ts'
import type { Chain, Entry } from './chain.ts'
import { startMs } from './generate.ts'
import type { Context, Failure, Sighting } from './history.ts'
import { Program } from './program.ts'
import type { ReaderPlan, Scenario } from './scenario.ts'
import type { World } from './world.ts'

export class Reader {
  readonly plan: ReaderPlan
  readonly program: Program
  readonly failures: Failure[] = []
  readonly #chain: Chain
  readonly #context: Context
  #count = 0
  #cursor: Cursor | undefined
  #nextHeight = 1
  #isStopped = false
  #abort: () => void = () => undefined

  constructor(scenario: Scenario, world: World, context: Context) {
    const plan = scenario.reader
    this.plan = plan
    this.program = new Program(plan, scenario, world, context)
    this.#chain = world.chain
    this.#context = context
  }

  /** The first final message that it has not seen. */
  get awaited(): Entry | undefined {
    return this.#chain.log.filter(({ namespace }) => namespace === this.plan.namespace)[this.#count]
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    const { clock } = this.#context
    const { kind, restartsMs } = this.plan
    for (const atMs of restartsMs) clock.at(atMs, () => this.#abort())
    await clock.sleep(startMs)
    while (!this.#isStopped) {
      const error = await this.program.call(kind, async ({ signal, abort }) => {
        this.#abort = abort
        await (kind === 'consume' ? this.#consume(signal) : this.#stream(signal))
        if (!signal.aborted) this.program.violate('reading', `${kind} has ended by itself`)
      })
      // The requests that an abort cancels end in the same turn of the event loop, and report their failures then.
      await clock.sleep(0)
      this.program.closeClient()
      if (error !== undefined) this.failures.push({ title: kind, error })
      await clock.sleep(500)
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#abort()
  }

  async #consume(signal: AbortSignal): Promise<void> {
    const { trust } = this.#chain
    const { namespace } = this.plan
    for await (const item of consume({
      ...this.program.options,
      trust,
      namespace,
      cursor: this.#cursor,
      signal,
    })) {
      this.#cursor = item.cursor
      if (item.kind === 'message') this.#see({ ...item, text: Buffer.from(item.data).toString() })
    }
  }

  async #stream(signal: AbortSignal): Promise<void> {
    const { namespace } = this.plan
    const options = { namespace, from: this.#nextHeight, genesisHash: this.#chain.genesis.hash, signal }
    for await (const { height, messages } of new Client(this.program.options).stream(options)) {
      this.#nextHeight = height + 1
      for (const { index, data } of messages) this.#see({ height, index, text: Buffer.from(data).toString() })
    }
  }

  #see(seen: Sighting): void {
    const describe = (each: Sighting | undefined) => each && `${each.text} at ${each.height}/${each.index}`
    const [actual, expected] = [describe(seen), describe(this.awaited)]
    this.#context.trace(this.plan.name, `sees ${actual}`)
    if (actual !== expected) this.program.violate('reading', `sees ${actual} instead of ${expected}`)
    this.#count += 1
  }
}
