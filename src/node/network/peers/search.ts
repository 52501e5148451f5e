// Finds the current validators for a closed node whose validator set is outdated (protocol C2). Validators change their
// keys more often than their hosts. So the node dials the addresses that it knows without expecting a particular peer
// id, and learns the later sets from whoever answers.
import type { PeerId } from '../../../core/types/index.ts'
import type { PeerAccess } from './access.ts'
import type { PeerAddress } from '../../../state/home/peer-address.ts'

interface SearchOptions {
  readonly access: Pick<PeerAccess, 'isSearching' | 'isDenied' | 'found'>
  /** The bootstrap addresses, and those of the validators that this node knows. */
  readonly addresses: () => readonly PeerAddress[]
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

const dialEveryMs = 1_000
const retryMs = 10_000

export class Search {
  readonly #options: SearchOptions
  readonly #dialledAt = new Map<string, number>()
  #notBefore = 0

  constructor(options: SearchOptions) {
    this.#options = options
  }

  /** The address to dial now, if any. */
  takeDue(connected: ReadonlySet<PeerId>): string | undefined {
    const { access, addresses, now } = this.#options
    if (now() < this.#notBefore) return undefined
    this.#notBefore = now() + dialEveryMs
    const all = access.isSearching ? addresses() : []
    const candidates = new Set(all.map(({ address }) => address))
    for (const { address, peer } of all)
      if (peer !== undefined && access.isDenied(peer)) candidates.delete(address)
    for (const address of this.#dialledAt.keys()) {
      if (candidates.has(address)) continue
      this.#dialledAt.delete(address)
      access.found.delete(address)
    }
    // Skip an address only if the peer that answered there is connected. A connection with the expected peer id is not
    // enough: it may come from a thief of the old key, while the real validator is at this address with a new key.
    for (const [address, peer] of access.found) if (connected.has(peer)) candidates.delete(address)
    const dueAt = (address: string) => (this.#dialledAt.get(address) ?? -retryMs) + retryMs
    const [next] = [...candidates].filter((each) => dueAt(each) <= now()).sort((a, b) => dueAt(a) - dueAt(b))
    if (next !== undefined) this.#dialledAt.set(next, now())
    return next
  }

  /** Call after the handshake of every dial. Returns whether the search has dialled this address. */
  noteAnswer(address: string, peer: PeerId): boolean {
    if (!this.#dialledAt.has(address)) return false
    this.#options.access.found.set(address, peer)
    return true
  }
}
