// Keeps a supervisor from killing a node whose start takes long, as with a check of all tables or a migration: answers
// probes until the API listens, and logs the progress. A quick start opens no port early, because scripts take the first
// response as a sign that the API is up.
import { serveStartup } from '../api/index.ts'
import type { NodeConfig } from '../../state/home/options.ts'
import type { Clock, Log } from '../replica/ports.ts'
import type { CheckProgress } from '../../state/storage/index.ts'
import { Progress } from '../../util/progress.ts'
import { systemClock } from './clock.ts'

const slowAfterMs = 10_000
const logEveryMs = 10_000
const starting = 'This node is starting; see its log.'

type Addresses = Pick<NodeConfig, 'http' | 'internalHttp'>

export class SlowStart {
  readonly #config: Addresses
  readonly #log: Log
  readonly #clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  /** Defined between `begin` and `end`. */
  #cancel: (() => void) | undefined
  #servers: Promise<(() => Promise<void>) | undefined>[] | undefined
  /** Of the current check. */
  #progress: Progress | undefined
  #reason = starting

  constructor(config: Addresses, log: Log, clock: Pick<Clock, 'elapsedMs' | 'schedule'> = systemClock) {
    this.#config = config
    this.#log = log
    this.#clock = clock
  }

  /** Call before each attempt to start, and before a repair between two of them. */
  begin(): void {
    this.#cancel ??= this.#clock.schedule(slowAfterMs, () => this.#listen())
    this.#forgetCheck()
  }

  /** Call with the progress of a check of all tables. */
  readonly onProgress = ({ doneBytes, totalBytes }: CheckProgress): void => {
    if (this.#cancel === undefined) return
    if (doneBytes === totalBytes) {
      this.#log.info({ totalBytes }, "verified the database's tables")
      this.#forgetCheck()
      return
    }
    this.#listen()
    const isFirst = this.#progress === undefined
    this.#progress ??= new Progress(() => this.#clock.elapsedMs())
    this.#progress.update(doneBytes, totalBytes)
    const { percent, text } = this.#progress
    const state = `verifying the database's tables: ${text}`
    this.#reason = `This node is starting, and is ${state}.`
    if (isFirst || this.#progress.isReportDue(logEveryMs))
      this.#log.info({ percent, totalBytes }, `${state}; it resumes if interrupted`)
  }

  /** Frees the API's addresses. */
  async end(): Promise<void> {
    const servers = this.#servers ?? []
    this.#cancel?.()
    this.#cancel = undefined
    this.#servers = undefined
    for (const close of await Promise.all(servers)) await close?.()
  }

  #forgetCheck(): void {
    this.#progress = undefined
    this.#reason = starting
  }

  #listen(): void {
    this.#servers ??= [this.#config.http, this.#config.internalHttp]
      .filter((at) => at !== undefined)
      .map((at) =>
        serveStartup(at, () => this.#reason).catch((error: unknown) => {
          this.#log.warn({ error }, 'cannot answer health checks during this start')
          return undefined
        }),
      )
  }
}
