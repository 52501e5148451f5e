// The addresses on Ethereum that validators have named (EA2). Two different cards of a validator cancel each other, so all
// nodes come to the same list whichever they saw first.
import type { Card } from '../../codec/index.ts'
import type { PeerId, ValidatorIndex } from '../../types/index.ts'
import type { AttestingOptions } from './options.ts'

export class Cards {
  readonly #options: AttestingOptions
  readonly #onNew: () => void
  /** At most two for each place of the roll, ascending by address. */
  readonly #known = new Map<ValidatorIndex, readonly Card[]>()

  constructor(options: AttestingOptions, onNew: () => void) {
    this.#options = options
    this.#onNew = onNew
    for (const card of options.attesterStore?.known.cards ?? []) this.#add(card)
  }

  /** Ascending by validator and address, with this node's own. */
  all(): Card[] {
    const { attestingKey: key, sets, keys } = this.#options
    const validator = sets.indexOf(keys.votingKey)
    if (key !== undefined && validator !== undefined) this.#add({ ...key, validator })
    return [...this.#known].sort(([a], [b]) => a - b).flatMap(([, cards]) => cards)
  }

  isCancelled(validator: ValidatorIndex): boolean {
    return this.#known.get(validator)?.length === 2
  }

  /** Takes over the cards that a peer shows. The first false one ends it, and counts against the peer. */
  learn(cards: readonly Card[], from: PeerId): void {
    // Further cards of these change nothing, and would cost a check each.
    const open = cards.filter(({ validator }) => !this.isCancelled(validator))
    this.genuine(
      open.filter((card) => !this.#hasAddress(card)),
      from,
    )
  }

  /** Returns and takes over the cards that voting keys have signed, up to the first false one. */
  genuine<T extends Card>(cards: readonly T[], from: PeerId): T[] {
    const { sets, verifySigned, transport } = this.#options
    const genuine: T[] = []
    for (const each of cards) {
      const { validator, address: bytes, card: signature } = each
      const key = sets.newest.set.validators[validator]?.votingKey
      // The peer may know a newer roll (S8).
      if (key === undefined) continue
      const isKnown = this.#known
        .get(validator)
        ?.some(({ address, card }) => isSame(address, bytes) && isSame(card, signature))
      if (isKnown !== true && !verifySigned({ kind: 'ethereum-address', bytes, signature, key })) {
        transport.reportPeer(from, 'a card that its validator did not sign')
        break
      }
      if (this.#add(each)) this.#onNew()
      genuine.push(each)
    }
    return genuine
  }

  #hasAddress({ validator, address }: Card): boolean {
    return this.#known.get(validator)?.some((known) => isSame(known.address, address)) === true
  }

  #add(shown: Card): boolean {
    const { validator, address, card } = shown
    if (this.isCancelled(validator) || this.#hasAddress(shown)) return false
    const cards = [...(this.#known.get(validator) ?? []), { validator, address, card }]
    cards.sort((a, b) => Buffer.compare(a.address, b.address))
    this.#known.set(validator, cards)
    return true
  }
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}
