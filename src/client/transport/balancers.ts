// Notices that several nodes share an address, behind a load balancer. Such an address may have a block or a message that
// its last response lacked.

/** An address counts as one node's again after this many consecutive responses of that node. */
const streakMax = 32
/** With fewer responses than this from one node, the address may still be a load balancer that has not yet chosen another. */
const streakMin = 4
/** How often a request is repeated. Other clients take turns too, so the next node is as good as random. A 404 is the
 *  usual response to a poll, and a later poll makes up for it. */
const repeatsMax = {
  pruned: 16,
  behind: 16,
  foreign: 16,
  absent: 2,
  avoided: 16,
  'other-node': 16,
} as const

/** Why a request is worth repeating at the same address, where another node may be able to serve it. */
export type RepeatReason = keyof typeof repeatsMax

export class Balancers {
  readonly #addresses = new Map<string, { nodeId: string | undefined; streak: number; hasChanged: boolean }>()

  /** Records which node has responded at an address. A proxy's own response names none. */
  heard(address: string, instance: string | undefined): void {
    const nodeId = withoutInstance(instance)
    const known = this.#addresses.get(address)
    if (known !== undefined && known.nodeId === nodeId) known.streak += 1
    else this.#addresses.set(address, { nodeId, streak: 1, hasChanged: known !== undefined })
  }

  /** Records that a repeat has succeeded where the first request failed, which shows a load balancer. */
  contradicted(address: string, nodeId: string | undefined): void {
    this.#addresses.set(address, { nodeId: withoutInstance(nodeId), streak: 1, hasChanged: true })
  }

  isBalanced(address: string): boolean {
    const known = this.#addresses.get(address)
    return known?.hasChanged === true && known.streak < streakMax
  }

  /** Also true while a node has responded too rarely to tell. */
  mayBeBalanced(address: string): boolean {
    const { nodeId, streak = 0 } = this.#addresses.get(address) ?? {}
    return this.isBalanced(address) || (nodeId !== undefined && streak < streakMin)
  }

  /** Whether to send a request to the same address again, after it has been repeated so often. */
  isWorthRepeating(address: string, outcome: RepeatReason, repeats: number): boolean {
    const { nodeId, streak = 0 } = this.#addresses.get(address) ?? {}
    // For these outcomes, it also pays to ask an address that has responded too rarely to rule out a load balancer.
    const isWorthFindingOut =
      outcome === 'pruned' ||
      outcome === 'behind' ||
      ((outcome === 'foreign' || outcome === 'avoided') && nodeId !== undefined)
    return (
      repeats < repeatsMax[outcome] && (this.isBalanced(address) || (isWorthFindingOut && streak < streakMin))
    )
  }

  /** Repeats `ask` while another node behind the address may be further ahead. @returns the last answer. */
  async askUntil<T>(
    address: string,
    ask: () => Promise<T>,
    isEnough: (answer: T) => boolean,
    reason: RepeatReason = 'other-node',
  ): Promise<T> {
    for (let repeats = 0; ; repeats++) {
      const answer = await ask()
      if (isEnough(answer) || !this.isWorthRepeating(address, reason, repeats)) return answer
    }
  }
}

/** The part of a node's id that survives a restart, so that a restarted node is not taken for a load balancer. */
export function withoutInstance(nodeId: string | undefined): string | undefined {
  return nodeId?.split('/')[0]
}
