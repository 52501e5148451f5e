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

/** Round robin over peers that come and go. A new one joins at the back, so no turnover makes another miss its turn. */
export class Rotation<T extends { readonly peerId: string }> {
  /** Least recently chosen first. */
  #order: string[] = []

  /** The `count` peers that have waited longest. */
  next(peers: readonly T[], count: number): T[] {
    const byId = new Map(peers.map((peer) => [peer.peerId, peer]))
    const order = [...new Set([...this.#order.filter((id) => byId.has(id)), ...byId.keys()])]
    const chosen = order.splice(0, count)
    this.#order = [...order, ...chosen]
    return chosen.flatMap((id) => byId.get(id) ?? [])
  }
}
