// Runs programs in virtual time until they end or break a rule. It replaces globals, so a process runs one at a time.
import { errorStack } from '../../../src/util/errors.ts'
import { Clock, currentOwner, replace } from './clock.ts'
import type { Context } from './history.ts'
import type { Program } from './program.ts'

export interface Violation {
  readonly check: string
  readonly text: string
}

export interface RunOptions {
  /** Called with one line per event. */
  readonly onTrace?: ((line: string) => void) | undefined
  /** Names of checks that do not end the run, to see what else a bug breaks. */
  readonly skipped?: readonly string[] | undefined
}

/** More events than this indicate a busy loop. */
const eventsMax = 500_000

export class Simulation {
  readonly context: Context
  readonly #seed: number
  readonly #isTraced: boolean
  #violation: Violation | undefined

  constructor(seed: number, { onTrace, skipped }: RunOptions) {
    this.#seed = seed
    this.#isTraced = onTrace !== undefined
    const clock = new Clock(this.#isTraced)
    const trace = (who: string, text: string) =>
      onTrace?.(`${clock.nowMs.toFixed(1).padStart(9)} ${who.padEnd(8)} ${text}`)
    const violate = (check: string, text: string) => {
      trace('BROKEN', `${check}: ${text}`)
      if (!skipped?.includes(check)) this.#violation ??= { check, text }
    }
    this.context = { clock, trace, violate }
  }

  /** @returns the first rule that was broken. */
  async run(programs: readonly Program[], play: () => Promise<void>): Promise<Violation | undefined> {
    const { clock, violate } = this.context
    let hasEnded = false
    clock.after(0, async () => {
      await play()
      hasEnded = true
    })
    const current = () => programs.find(({ name }) => name === currentOwner())
    const restores = [
      replace(globalThis, 'fetch', (...request: Parameters<typeof fetch>) =>
        current()?.network.fetch(...request),
      ),
      replace(console, 'warn', (text: string) => current()?.noteReport(text)),
      // Most errors are expected, and their stacks are expensive.
      replace(Error, 'stackTraceLimit', this.#isTraced ? 12 : 0),
    ]
    const onUncaught = (error: unknown) => violate('uncaught', errorStack(error))
    process.on('unhandledRejection', onUncaught)
    try {
      await clock.run(this.#seed, () => {
        if (clock.eventCount > eventsMax) violate('progress', `more than ${eventsMax} events`)
        return this.#violation !== undefined || hasEnded
      })
    } finally {
      process.off('unhandledRejection', onUncaught)
      for (const restore of restores) restore()
    }
    return this.#violation
  }
}
