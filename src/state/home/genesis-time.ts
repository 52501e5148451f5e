// Sanity check of the genesis time. Block times increase from it, so a wrong value affects every block.
import type { Genesis } from '../../core/types/index.ts'

interface GenesisTimeProblem {
  readonly code: 'genesis-in-future' | 'genesis-in-past'
  /** The problem and its remedy, in one sentence. */
  readonly reason: string
}

/** How far the genesis time may be ahead of the local clock. It allows for the clock skew between machines. */
const futureMaxMs = 60_000
/** No DISEQ chain is older. An earlier time is in seconds, or comes from a clock with a dead battery. */
const earliestMs = Date.UTC(2020, 0, 1)
/** No real chain waits this long for its first block. */
const unusedMaxMs = 365 * 24 * 3_600_000

/** @param isUnused whether the chain is known to have no blocks yet. */
export function genesisTimeProblem(
  { time }: Pick<Genesis, 'time'>,
  { nowMs, isUnused }: { readonly nowMs: number; readonly isUnused: boolean },
): GenesisTimeProblem | undefined {
  const statement = `the genesis time is ${dateText(time)}`
  if (time > nowMs + futureMaxMs) {
    const wrong = `${statement}, but the local clock says ${dateText(nowMs)}, so blocks will have future timestamps`
    return {
      code: 'genesis-in-future',
      reason: `${wrong}; fix the clock, or regenerate the genesis file if the clock is correct`,
    }
  }
  if (time < earliestMs) {
    const reason = `${statement}, but it must be in milliseconds since the Unix epoch; regenerate the genesis file`
    return { code: 'genesis-in-past', reason }
  }
  if (!isUnused || nowMs - time <= unusedMaxMs) return undefined
  const wrong = `${statement} and the local clock says ${dateText(nowMs)}, but there are no blocks yet`
  return {
    code: 'genesis-in-past',
    reason: `${wrong}; check the clock, and that this is your network's genesis file`,
  }
}

function dateText(timeMs: number): string {
  const date = new Date(timeMs)
  return Number.isNaN(date.getTime()) ? `${timeMs} ms` : date.toISOString().replace(/\.\d+Z$/, 'Z')
}
