// Schedules the rounds in which a node requests address bindings, lists and signatures (EA7). Rounds run one at a time
// and at least a second apart, however often clients and peers trigger them.
import type { AttestingOptions } from './options.ts'
import { pause } from './timing.ts'

const retryMinMs = 1_000
const retryMaxMs = 60_000
/** Validators start staggered, so that most of them can fetch the new list from the first few. */
const staggerMs = 250
const staggerMaxMs = 10_000

export class Rounds {
  readonly #options: AttestingOptions
  readonly #round: () => Promise<boolean>
  #last: Promise<void> = Promise.resolve()
  /** The queued round, if any. */
  #next: Promise<void> | undefined
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined
  #earliestMs = Number.NEGATIVE_INFINITY
  #retryMs = retryMinMs
  #state: 'on-demand' | 'repeating' | 'stopped' = 'on-demand'

  /** @param round resolves to true if no work remains. */
  constructor(options: AttestingOptions, round: () => Promise<boolean>) {
    this.#options = options
    this.#round = round
  }

  get isStopped(): boolean {
    return this.#state === 'stopped'
  }

  repeat(): void {
    if (!this.isStopped) this.#state = 'repeating'
    this.soon()
  }

  stop(): void {
    this.#state = 'stopped'
    this.#timer?.cancel()
  }

  /** Call when there is new work. */
  soon(): void {
    const { sets, keys } = this.#options
    this.#retryMs = retryMinMs
    this.#plan(((sets.indexOf(keys.votingKey) ?? 0) * staggerMs) % staggerMaxMs)
  }

  /** Resolves when a round that started after this call has finished. Never rejects. */
  now(): Promise<void> {
    this.#next ??= this.#last.then(() => this.#run())
    this.#last = this.#next
    return this.#next
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#options
    if (this.#earliestMs > clock.elapsedMs()) await pause(clock, this.#earliestMs - clock.elapsedMs())
    this.#next = undefined
    if (this.isStopped) return
    this.#earliestMs = clock.elapsedMs() + retryMinMs
    const isDone = await this.#round().catch((error: unknown) => {
      if (!this.isStopped) log.warn({ error }, 'could not update the attester lists')
      return false
    })
    this.#plan(isDone ? retryMaxMs : this.#retryMs)
  }

  #plan(delayMs: number): void {
    const { clock } = this.#options
    const atMs = clock.elapsedMs() + delayMs
    if (this.#state !== 'repeating' || (this.#timer !== undefined && this.#timer.atMs <= atMs)) return
    this.#timer?.cancel()
    const cancel = clock.schedule(delayMs, () => {
      this.#timer = undefined
      if (delayMs === this.#retryMs) this.#retryMs = Math.min(2 * delayMs, retryMaxMs)
      void this.now()
    })
    this.#timer = { atMs, cancel }
  }
}
