// Checks the liveness bound of invariant 6: once the network is synchronous, a height needs few views. Counts only
// heights that start after the network heals, with a margin for work then in progress.
import type { CheckContext, FinalEvent } from './context.ts'

/** Extra views on top of one per potentially faulty validator, because timeouts must first back off past the network's
 *  latency. */
const spareViews = 8

export class ViewsCheck {
  readonly #context: CheckContext
  #healedHeights = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  onBlock({ height, final }: FinalEvent, { isHealed }: { isHealed: boolean }): void {
    if (!isHealed) return
    this.#healedHeights += 1
    const { view } = final.finalization
    const members = this.#context.sets.powersAt(height).filter((power) => power > 0)
    const viewsMax = Math.ceil(members.length / 2) + spareViews
    if (this.#healedHeights > 1 && view > viewsMax)
      this.#context.report(
        'liveness',
        `height ${height}, started after the network healed, took ${view + 1} views`,
      )
  }
}
