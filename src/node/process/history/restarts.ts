// Decides whether a node that has stopped on its own starts again in the same process: after state sync, after damage
// that it can repair, and after an I/O error, which may go away.
import { setTimeout as pause } from 'node:timers/promises'
import type { Log } from '../../replica/ports.ts'
import { type CheckProgress, type FullCheck, isIoError, ReadFailure } from '../../../state/storage/index.ts'
import { errorCode, errorMessage } from '../../../util/errors.ts'
import { JoinedEra } from './history.ts'
import { prepareRepair } from './repair.ts'

/** Maximum database repairs per process. A disk that damages data more often is failing. */
const repairsMax = 3
/** The pauses after consecutive I/O errors. */
const defaultPausesMs = [1_000, 2_000, 4_000, 8_000, 15_000]
/** An error that comes this long after the last restart is a new one. */
const recoveredMs = 60_000

interface RestartOptions extends Pick<FullCheck, 'onProgress'> {
  readonly home: string
  readonly log: Log
  /** Aborted when the process is asked to stop. */
  readonly signal: AbortSignal
  /** Only tests set it. */
  readonly pausesMs?: readonly number[]
}

export class Restarts {
  readonly #options: RestartOptions
  #repairs = 0
  #retries = 0
  #retriedAt = 0
  #hasRun = false

  constructor(options: RestartOptions) {
    this.#options = options
  }

  /** Prepares the next start. @returns false if there is none. @throws an `AbortError`, or the error of a repair. */
  async after({
    error,
    isStarted,
  }: {
    readonly error: unknown
    readonly isStarted: boolean
  }): Promise<boolean> {
    const { home, log, signal } = this.#options
    this.#hasRun ||= isStarted
    if (signal.aborted) return false
    if (error instanceof JoinedEra || (await this.#waitOut(error))) return true
    const onProgress = (progress: CheckProgress) => {
      signal.throwIfAborted()
      this.#options.onProgress?.(progress)
    }
    while (this.#repairs < repairsMax)
      try {
        const isPrepared = await prepareRepair({ home, error, log, onProgress })
        this.#repairs += 1
        return isPrepared
      } catch (failure) {
        if (!(await this.#waitOut(failure))) throw failure
      }
    return false
  }

  /** @returns false at once if the error will not go away, or has lasted too long. */
  async #waitOut(error: unknown): Promise<boolean> {
    const { log, signal, pausesMs = defaultPausesMs } = this.#options
    // A lack of permissions is an operator's mistake, unless it began while the node ran.
    const isNew = this.#hasRun && (error instanceof ReadFailure || errorCode(error) === 'open-failed')
    if (errorCode(error) === 'write-failed' || !(isIoError(error) || isNew)) return false
    if (performance.now() - this.#retriedAt > recoveredMs) this.#retries = 0
    const pauseMs = pausesMs[this.#retries++]
    if (pauseMs === undefined) return false
    log.warn({ reason: errorMessage(error), pauseMs }, 'a read failed; starting again after a pause')
    await pause(pauseMs, undefined, { signal })
    this.#retriedAt = performance.now()
    return true
  }
}
