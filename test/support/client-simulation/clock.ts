// Virtual time for code that uses the platform's timers and clocks. Each timer belongs to the program that set it, so
// that a client's leftovers can be told from a server's.
import { AsyncLocalStorage } from 'node:async_hooks'
import { Random } from '../../../src/simulation/world/random.ts'
import { Scheduler } from '../../../src/simulation/world/scheduler.ts'

/** The owner of everything that is not a client. */
export const world = 'world'
/** As in the simulated genesis. */
const epochMs = 1_000_000_000
const timerMaxMs = 2 ** 31 - 1

const owners = new AsyncLocalStorage<string>()

/** Runs `action`, and all that follows from it, on behalf of `owner`. */
export function runAs<T>(owner: string, action: () => T): T {
  return owners.run(owner, action)
}

/** Undefined outside the simulation. */
export function currentOwner(): string | undefined {
  return owners.getStore()
}

/** Replaces a property, and returns the function that restores it. */
export function replace(target: object, name: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(target, name)
  Object.defineProperty(target, name, { value, configurable: true, writable: true })
  return () => (before ? Object.defineProperty(target, name, before) : Reflect.deleteProperty(target, name))
}

class Timer {
  readonly owner = currentOwner()
  readonly description: string
  cancel: () => void = () => undefined

  constructor(description: string) {
    this.description = description
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}

export class Clock extends Scheduler {
  readonly #timers = new Set<Timer>()
  readonly #keepsStacks: boolean

  /** @param keepsStacks whether to record where each timer was set, which is slow. */
  constructor(keepsStacks: boolean) {
    super()
    this.#keepsStacks = keepsStacks
  }

  override after(delayMs: number, action: () => void): () => void {
    const owner = currentOwner() ?? world
    return super.after(delayMs, () => runAs(owner, action))
  }

  at(atMs: number, action: () => void): () => void {
    return this.after(atMs - this.nowMs, action)
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve))
  }

  /** Describes the pending timers of `owner`. */
  timersOf(owner: string): string[] {
    return [...this.#timers].filter((timer) => timer.owner === owner).map(({ description }) => description)
  }

  /** Runs events with the platform's timers replaced, until `isDone`. */
  async run(seed: number, isDone: () => boolean): Promise<void> {
    const restores = this.#install(Random.stream(seed, 'Math.random'))
    try {
      // Streams take several ticks to settle, and the scheduler allows a whole turn only to its first event.
      while (!isDone()) {
        const { eventCount } = this
        await this.runUntil(Infinity, () => this.eventCount > eventCount)
      }
    } finally {
      for (const restore of restores) restore()
    }
  }

  #install(random: Random): (() => void)[] {
    type Action = (...values: unknown[]) => void
    const delayOf = (ms = 1) => (ms >= 1 && ms <= timerMaxMs ? ms : 1)
    const virtual = {
      setTimeout: (action: Action, ms?: number, ...values: unknown[]) =>
        this.#start(delayOf(ms), () => action(...values)),
      setInterval: (action: Action, ms?: number) => this.#start(delayOf(ms), action, { isRepeated: true }),
      setImmediate: (action: Action, ...values: unknown[]) => this.#start(0, () => action(...values)),
    }
    const timers = Object.entries(virtual).flatMap(([name, start]) => {
      const clearName = name.replace('set', 'clear')
      const [realStart, realClear] = [Reflect.get(globalThis, name), Reflect.get(globalThis, clearName)]
      return [
        replace(globalThis, name, (...given: unknown[]) =>
          Reflect.apply(currentOwner() === undefined ? realStart : start, undefined, given),
        ),
        replace(globalThis, clearName, (timer: unknown) =>
          timer instanceof Timer ? timer.cancel() : realClear(timer),
        ),
      ]
    })
    return [
      ...timers,
      replace(performance, 'now', () => this.nowMs),
      replace(Date, 'now', () => Math.floor(epochMs + this.nowMs)),
      replace(Math, 'random', () => random.next()),
      replace(AbortSignal, 'timeout', (ms: number) => {
        const controller = new AbortController()
        this.#start(ms, () => controller.abort(new DOMException('timed out', 'TimeoutError')))
        return controller.signal
      }),
    ]
  }

  #start(delayMs: number, action: () => void, { isRepeated = false } = {}): Timer {
    const stack = this.#keepsStacks ? `\n${new Error().stack?.split('\n').slice(4).join('\n')}` : ''
    const timer = new Timer(`a timer of ${Math.round(delayMs)} ms${stack}`)
    const schedule = (): (() => void) =>
      this.after(delayMs, () => {
        if (isRepeated) cancel = schedule()
        else this.#timers.delete(timer)
        action()
      })
    let cancel = schedule()
    timer.cancel = () => {
      cancel()
      this.#timers.delete(timer)
    }
    this.#timers.add(timer)
    return timer
  }
}
