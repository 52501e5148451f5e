// Calls that wait for a replica's database, until their deadline, their signal or the replica's end.
import { requireDuration } from '../transport/durations.ts'
import { ClientError } from '../transport/errors.ts'
import { childOf, sleep } from '../transport/signals.ts'
import type { CallLimits } from '../connect/index.ts'
import { busyPauseMs, isBusy, locked } from './sql.ts'

export interface Call {
  readonly signal: AbortSignal
  readonly leftMs: () => number
  /** Resolves when `find` has a result, which it is asked for after each page, and while the database is busy. */
  readonly until: <T>(find: () => T | undefined) => Promise<T>
}

/** Another worker may commit while this one has no node. */
const pollMs = 1_000
export const defaultTimeoutMs = 60_000

export class Calls {
  readonly #end: AbortSignal
  readonly #isLocked: () => boolean
  readonly #waiters = new Set<AbortController>()

  /** @param end aborts when the replica stops, with the error that calls get from then on. */
  constructor(end: AbortSignal, isLocked: () => boolean) {
    this.#end = end
    this.#isLocked = isLocked
  }

  wake(): void {
    for (const waiter of this.#waiters) waiter.abort()
  }

  /** Runs work that ends at its deadline, at its signal, or when the replica stops. */
  async run<T>(what: string, limits: CallLimits, work: (call: Call) => Promise<T>): Promise<T> {
    const { signal: own, timeoutMs = Infinity, ...others } = limits
    refuseOthers('the replica', others)
    const endMs = performance.now() + requireDuration('timeoutMs', timeoutMs)
    const call = childOf(own, this.#end)
    const leftMs = (isLocked = this.#isLocked()) => {
      this.#end.throwIfAborted()
      if (own?.aborted)
        throw new ClientError('aborted', 'the call was aborted', { node: '', cause: own.reason })
      const ms = endMs - performance.now()
      if (ms > 0) return ms
      throw new ClientError('timeout', `${what} after ${timeoutMs} ms${isLocked ? `: ${locked}` : ''}`, {
        node: '',
      })
    }
    const until = async <Found>(find: () => Found | undefined): Promise<Found> => {
      for (let attempt = 0; ;) {
        let ms: number
        try {
          const found = find()
          if (found !== undefined) return found
          ms = Math.min(leftMs(), pollMs)
        } catch (error) {
          if (!isBusy(error)) throw error
          ms = Math.min(leftMs(true), busyPauseMs(attempt++))
        }
        const waiter = childOf(call.signal)
        this.#waiters.add(waiter)
        await sleep(ms, waiter.signal)
        this.#waiters.delete(waiter)
        waiter.abort()
      }
    }
    try {
      return await work({ signal: call.signal, leftMs, until })
    } catch (error) {
      if (error instanceof ClientError) this.#end.throwIfAborted()
      throw error
    } finally {
      call.abort()
    }
  }
}

/** @param others the options that remain after the known ones. @throws TypeError */
export function refuseOthers(caller: string, others: object): void {
  for (const [name, value] of Object.entries(others))
    if (value !== undefined) throw new TypeError(`${caller} has no option ${JSON.stringify(name)}`)
}

/** Aborts when the call ends or times out. */
export function deadlineOf({ signal, leftMs }: Call): AbortSignal {
  const deadline = childOf(signal)
  void sleep(leftMs(), deadline.signal).then(() => deadline.abort())
  return deadline.signal
}
