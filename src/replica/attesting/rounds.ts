// Times the rounds in which a node asks others for cards, lists and signatures (EA7): one at a time, and a second apart at
// least, however often users and peers give a cause.
import type { AttestingOptions } from './options.ts'
import { pause } from './waiting.ts'

const retryMinMs = 1_000
const retryMaxMs = 60_000
/** Validators begin one after another, so that most of them find the new list at the first ones. */
const staggerMs = 250
const staggerMaxMs = 10_000

export class Rounds {
  readonly #options: AttestingOptions
  readonly #round: () => Promise<boolean>
  #last: Promise<void> = Promise.resolve()
  /** A round that has not begun yet. */
  #next: Promise<void> | undefined
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined
  #earliestMs = Number.NEGATIVE_INFINITY
  #retryMs = retryMinMs
  #state: 'on-demand' | 'repeating' | 'stopped' = 'on-demand'

  /** @param round resolves with whether nothing is left to do. */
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

  /** Call when there is something new to do. */
  soon(): void {
    const { sets, keys } = this.#options
    this.#retryMs = retryMinMs
    this.#plan(((sets.indexOf(keys.votingKey) ?? 0) * staggerMs) % staggerMaxMs)
  }

  /** Resolves after a round that began after this call. Never rejects. */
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
