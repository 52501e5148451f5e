// Repeats a round during which the hypervisor gave much of the time to other machines.
import type { Turn } from './ratios.ts'

const attemptsMax = 4

/** Returns the first attempt within the limit, or else the quietest. The choice never depends on a system's figures. */
export async function quietRound<Round extends { readonly turns: readonly Turn[] }>(
  measure: () => Promise<Round>,
  stealMaxPercent: number,
): Promise<Round> {
  const stealOf = ({ turns }: Round): number =>
    100 * Math.max(...turns.map(({ figures }) => figures.stealShare || 0))
  let quietest = await measure()
  for (let attempts = 1; attempts < attemptsMax && stealOf(quietest) > stealMaxPercent; attempts++) {
    const round = await measure()
    if (stealOf(round) < stealOf(quietest)) quietest = round
  }
  return quietest
}
