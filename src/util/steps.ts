// Long computations in short steps, so that the caller decides when other work runs.

/** A computation that yields wherever it can be interrupted. A step takes well under a millisecond. */
export type Steps<T> = Generator<void, T, void>

/** Grants a read its time. */
export interface Pace {
  /** The fraction of its full size that a page may have now. */
  readonly pageShare: number
  /** Whether the read must call `pause` before it does more work. */
  isDue(): boolean
  /** Resolves when the read may continue; rejects if nobody awaits its result any more. */
  pause(): Promise<void>
}

/** For work outside any budget. */
export const unpaced: Pace = { pageShare: 1, isDue: () => false, pause: () => Promise.resolve() }

export async function paced<T>(steps: Steps<T>, pace: Pace): Promise<T> {
  for (;;) {
    if (pace.isDue()) await pace.pause()
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/** Whether a loop over small items should yield after this one. Yielding after each would cost as much as the item. */
export function endsStep(index: number): boolean {
  return index % 32 === 31
}

/** Like `items.map`, for items of any size.
 *  @param bytesOf the size that the time for an item is proportional to. */
export function* mapInSteps<T, R>(
  items: readonly T[],
  convert: (item: T, index: number) => R,
  bytesOf: (item: T) => number = () => 0,
): Steps<R[]> {
  const results: R[] = []
  for (const item of items) {
    const index = results.push(convert(item, results.length)) - 1
    if (endsStep(index) || bytesOf(item) > 4_096) yield
  }
  return results
}
