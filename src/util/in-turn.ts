// Round-robin selection, so that the work of one round does not grow with the number of peers.

/** A node polls at most this many validators per round (protocol §4). */
export const validatorsPerRound = 4

/** Rounds until each of that many validators has had its turn. */
export function roundsToReach(validators: number): number {
  return Math.max(1, Math.ceil(validators / validatorsPerRound))
}

/** At most `count` items; consecutive rounds continue where the previous one ended. */
export function inTurn<T>(items: readonly T[], count: number, round: number): T[] {
  const first = items.length > count ? (round * count) % items.length : 0
  return [...items.slice(first), ...items.slice(0, first)].slice(0, count)
}
