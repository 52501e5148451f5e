// One peer's bounded set of addresses: chooses which to keep and which to dial next. Second-hand addresses never
// displace ones that may work, so a malicious peer can cause failed dials but cannot evict a working address.

/** Sources of an address, most reliable first: a successful dial, the operator's config, the peer itself, the list
 *  saved by an earlier run, other peers. */
const origins = ['worked', 'configured', 'itself', 'remembered', 'pex'] as const
export type AddressOrigin = (typeof origins)[number]

/** Maximum addresses per source. All configured ones are kept. */
const keptMax: Record<AddressOrigin, number> = {
  worked: 2,
  configured: Number.POSITIVE_INFINITY,
  itself: 6,
  remembered: 4,
  pex: 4,
}

export class KnownAddresses {
  readonly #kept: Record<AddressOrigin, string[]> = {
    worked: [],
    configured: [],
    itself: [],
    remembered: [],
    pex: [],
  }
  /** Addresses that failed in this round. */
  readonly #tried = new Set<string>()
  /** Addresses that failed in the previous round and have not been retried yet. */
  #failedBefore: ReadonlySet<string> = new Set()

  /** @param addresses the most likely first. @returns whether any was new. */
  learn(addresses: readonly string[], origin: AddressOrigin): boolean {
    const before = new Set(this.all())
    if (origin === 'pex') for (const address of addresses) this.#addSecondHand(address)
    else this.#kept[origin] = [...new Set([...addresses, ...this.#kept[origin]])].slice(0, keptMax[origin])
    return this.all().some((address) => !before.has(address))
  }

  /** Removes a configured address. @returns whether another remains. */
  unconfigure(address: string): boolean {
    this.#kept.configured = this.#kept.configured.filter((each) => each !== address)
    this.newRound()
    return this.#kept.configured.length > 0
  }

  /** All addresses, the best first. */
  all(): string[] {
    return [...new Set(origins.flatMap((origin) => this.#kept[origin]))]
  }

  /** Addresses reliable enough to share with other peers, best first. */
  reliable(): string[] {
    return [...new Set([...this.#kept.worked, ...this.#kept.configured, ...this.#kept.itself])]
  }

  /** The best address that was not tried in this round; undefined if there is none. */
  next(): string | undefined {
    return this.all().find((address) => !this.#tried.has(address))
  }

  /** Call when dialling an address failed. @returns whether all have been tried, which starts a new round. */
  failed(address: string): boolean {
    this.#tried.add(address)
    if (this.next() !== undefined) return false
    this.newRound()
    return true
  }

  /** Starts a new round, in which all addresses may be retried. */
  newRound(): void {
    this.#failedBefore = new Set(this.#tried)
    this.#tried.clear()
  }

  /** Adds a second-hand address. If the list is full, it replaces the oldest one that failed, or is dropped. */
  #addSecondHand(address: string): void {
    const { pex } = this.#kept
    if (this.all().includes(address)) return
    if (pex.length >= keptMax.pex) {
      const at = pex.findIndex((old) => this.#tried.has(old) || this.#failedBefore.has(old))
      if (at < 0) return
      pex.splice(at, 1)
    }
    pex.push(address)
  }
}
