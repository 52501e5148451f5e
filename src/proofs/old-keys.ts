// Long-range attack detection: whether the keys of an earlier validator set could forge an alternative history
// (protocol §3.8).
import { newestOf, type Trust, type TrustedSet } from './trust.ts'

/** Whether a long-range attack is possible: a quorum of an earlier set has left, or now holds no more than the
 *  tolerated faulty voting power, so nothing keeps its keys honest. A client that was offline during that change should
 *  start from a trusted checkpoint. With unequal voting power this may report true early, but never late. */
export function isOutgrown(trust: Pick<Trust, 'sets'>): boolean {
  const today = newestOf(trust)
  return trust.sets.some(
    (set) => set !== today && leastPowerToday(set, today.powers) <= today.thresholds.lyingMax,
  )
}

/** The least voting power that any quorum of the earlier set holds today. This is a lower bound, because it lets the
 *  quorum include a fraction of a validator. */
function leastPowerToday({ powers, thresholds }: TrustedSet, today: readonly number[]): number {
  const members = powers.flatMap((power, index) => (power > 0 ? [{ power, now: today[index] ?? 0 }] : []))
  members.sort((a, b) => a.now / a.power - b.now / b.power)
  let missing = thresholds.quorum
  let sum = 0
  for (const { power, now } of members) {
    const taken = Math.min(power, missing)
    missing -= taken
    sum += (now * taken) / power
  }
  return sum
}
