// A program that sends messages through one `Client`, and records what the client tells it.
import { Client, ClientError, type MessageState, type OutgoingMessage } from '../../../src/index.ts'
import { startMs } from './generate.ts'
import type { Context, Failure, Sent, Sighting } from './history.ts'
import { type Call, Program } from './program.ts'
import type { Scenario, Step, WriterPlan } from './scenario.ts'
import type { World } from './world.ts'

type SendStep = Extract<Step, { readonly namespace: string }>

/** A wait asks at least once, and gives that request this long (protocol CL2). */
const waitMinMs = 500

export class Writer {
  readonly plan: WriterPlan
  readonly program: Program
  /** In the order of the calls. */
  readonly sent: Sent[] = []
  readonly sightings: Sighting[] = []
  /** Errors that neither a deadline nor an abort explains. */
  readonly failures: Failure[] = []
  /** All steps have ended, and a message that was sent after the faults is final. */
  isDone = false
  readonly #client: Client
  readonly #context: Context
  readonly #healMs: number
  #last: { readonly id: string; readonly text: string } | undefined

  constructor(scenario: Scenario, world: World, context: Context) {
    const plan = scenario.writer
    const { fanout, isSpread, isChainGiven } = plan
    this.plan = plan
    this.program = new Program(plan, scenario, world, context)
    const genesisHash = isChainGiven && { genesisHash: world.chain.genesis.hash }
    const onFailure = ({ message }: ClientError) => this.program.noteReport(message)
    this.#client = new Client({ ...this.program.options, onFailure, fanout, isSpread, ...genesisHash })
    this.#context = context
    this.#healMs = scenario.healMs
  }

  async run(): Promise<void> {
    const { clock } = this.#context
    const sleepUntil = (atMs: number) => clock.sleep(atMs - clock.nowMs)
    await sleepUntil(startMs)
    // The first address is on the right chain until the first fault.
    if (!this.plan.isChainGiven) await this.program.call('status', () => this.#client.status())
    const steps = this.plan.steps.map((step) => sleepUntil(step.atMs).then(() => this.#take(step)))
    await sleepUntil(this.#healMs)
    const probe = { atMs: 0, kind: 'send', namespace: 'a', count: 1, isFinalAwaited: true } as const
    while (!(await this.#take(probe))) await clock.sleep(500)
    await Promise.all(steps)
    this.isDone = true
  }

  /** @returns whether the call succeeded. */
  async #take(step: Step): Promise<boolean> {
    const { atMs: _, kind, ...details } = step
    const subject = 'namespace' in step ? this.#nextName() : this.#last?.text
    if (subject === undefined) return true
    const title = `${kind} ${subject} ${JSON.stringify(details).replaceAll('"', '')}`
    const error = await this.program.call(title, async (call) => {
      if (step.abortAfterMs !== undefined) this.#context.clock.after(step.abortAfterMs, call.abort)
      try {
        await ('namespace' in step ? this.#send(step, call) : this.#lookUp(step, call))
      } catch (error) {
        const isExplained = error instanceof ClientError && call.isDue()
        if (!isExplained) this.failures.push({ title, error: error as ClientError })
        throw error
      }
    })
    return error === undefined
  }

  async #lookUp({ kind, timeoutMs = 60_000 }: Step, { signal, limit }: Call): Promise<void> {
    const { id = '', text = '' } = this.#last ?? {}
    if (kind === 'wait') limit('its timeoutMs', timeoutMs, waitMinMs)
    const state = await (kind === 'wait'
      ? this.#client.wait(id, { timeoutMs, signal })
      : this.#client.message(id, { signal }))
    this.#note(text, state, kind === 'wait')
  }

  async #send(step: SendStep, { signal, limit }: Call): Promise<void> {
    const { atMs: _, kind, namespace, count, abortAfterMs: __, ...given } = step
    const { isGroup = false, isFinalAwaited = false } = given
    const sizes = kind === 'send' ? [count] : Array<number>(count).fill(2)
    const open = sizes.map((size) => this.#create(namespace, size, isGroup))
    const arrays = open.map(messagesOf)
    const settle = (states: readonly MessageState[]) => {
      const sent = open.shift() as Sent
      sent.isAcknowledged = true
      if (states.length !== sent.texts.length)
        this.program.violate('results', `${sent.texts} have ${states.length} states`)
      for (const [at, text] of sent.texts.entries()) this.#note(text, states[at], isFinalAwaited)
    }
    let acceptedCount = 0
    const onAccepted = () => {
      if (kind === 'send') for (const sent of open) sent.isAcknowledged = true
      const isLast = ++acceptedCount === sizes.length
      limit('its waitTimeoutMs', given.waitTimeoutMs, isLast ? waitMinMs : Infinity)
    }
    limit('its timeoutMs', given.timeoutMs)
    const options = { ...given, signal, onAccepted }
    try {
      if (kind === 'send') settle(await this.#client.send(arrays.flat(), options))
      else for await (const states of this.#client.sendMany(arrays, options)) settle(states)
    } catch (error) {
      const [failed] = open
      if (error instanceof ClientError && failed !== undefined) {
        failed.isAcknowledged ||= error.ids !== undefined
        // In order, nothing is sent after an array that no node has.
        for (const sent of this.plan.isSpread ? [failed] : open)
          sent.isRuledOut = error.mayBecomeFinal === false
      }
      throw error
    }
  }

  #nextName(): string {
    return `m${this.sent.length}`
  }

  #create(namespace: string, size: number, isGroup: boolean): Sent {
    const texts = Array.from({ length: size }, (_, at) => `${this.#nextName()}.${at}`)
    const sent = { namespace, texts, isGroup, isAcknowledged: false, isRuledOut: false }
    this.sent.push(sent)
    return sent
  }

  #note(text: string, state: MessageState | undefined, mustBeFinal: boolean): void {
    if (state !== undefined) this.#last = { id: state.id, text }
    if (state?.state === 'final') this.sightings.push({ text, height: state.height, index: state.index })
    else if (mustBeFinal) this.program.violate('results', `the wait for ${text} ends as ${state?.state}`)
  }
}

function messagesOf({ namespace, texts }: Sent): OutgoingMessage[] {
  return texts.map((text) => ({ namespace, data: Buffer.from(text) }))
}
