// Words for what depends on the chain's pace. The node, the commands and the explorer share them.
import { durationOf } from './duration-text.ts'

/** How long blocks take, as a suffix such as " (about 43 s at the current rate)"; empty if the rate is unknown. */
export function atCurrentRate(blocks: number, blocksPerDay: number | undefined): string {
  if (!blocksPerDay) return ''
  const ms = (dayMs * blocks) / blocksPerDay
  return ` (${roughly(ms)} at the current rate)`
}

export function blockRateText(blocksPerDay: number): string {
  const perSecond = Number(((1_000 * blocksPerDay) / dayMs).toPrecision(2))
  return perSecond > 1 ? `${perSecond} blocks/s` : `a block every ${durationOf(dayMs / blocksPerDay)}`
}

/** What a value of the option `history` retains. */
export function historyText(history: string, eraBlocks = 0): string {
  if (history === 'all') return 'keeps every block'
  if (eraBlocks === 0) return `keeps every block; "history: ${history}" needs a chain with eras`
  if (history === 'eras') return 'keeps the last two eras'
  return `keeps at least ${history}, in whole eras; the period starts when it is first set, so nothing is pruned for ${history} after that`
}

export function diskText(
  disk: {
    readonly freeBytes: number
    readonly growthBytesPerDay?: number | null
    readonly daysLeft: number | null
  },
  sizeOf: (bytes: number) => string,
): string {
  const { freeBytes, growthBytesPerDay = null, daysLeft } = disk
  const free = `${sizeOf(freeBytes)} free`
  if (growthBytesPerDay === null) return `${free}; growth per day is shown after ten minutes of uptime`
  if (daysLeft === null) return `${free}; usage is not growing`
  // `daysLeft` counts whole days, which is too coarse for a disk that is nearly full.
  const left = roughly((dayMs * freeBytes) / growthBytesPerDay)
  return `${free}; usage grows by ${sizeOf(growthBytesPerDay)} per day; full in ${left} at this rate`
}

const dayMs = 86_400_000

function roughly(ms: number): string {
  return ms > 3_650 * dayMs ? 'over 10 years' : `about ${durationOf(ms)}`
}
