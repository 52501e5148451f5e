// A clock for budgets that moves only when a test says so.
export class BudgetTestClock {
  ms = 0
  readonly #timers: { readonly atMs: number; readonly action: () => void }[] = []

  readonly now = (): number => this.ms

  readonly after = (delayMs: number, action: () => void): void => {
    this.#timers.push({ atMs: this.ms + delayMs, action })
    this.#timers.sort((a, b) => a.atMs - b.atMs)
  }

  /** Lets time pass, and runs the timers that become due. */
  advance(durationMs: number): void {
    const endMs = this.ms + durationMs
    for (let [timer] = this.#timers; timer !== undefined && timer.atMs <= endMs; [timer] = this.#timers) {
      this.#timers.shift()
      this.ms = Math.max(this.ms, timer.atMs)
      timer.action()
    }
    this.ms = Math.max(this.ms, endMs)
  }
}
