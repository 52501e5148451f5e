// Address bindings (the cards of EA2): the Ethereum addresses that validators have announced. Two conflicting bindings
// of one validator cancel each other, so all nodes converge on the same list regardless of arrival order.
import type { AddressBinding } from '../../../core/codec/index.ts'
import type { PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import { equalBytes } from '../../../util/bytes.ts'
import type { AttestingOptions } from './options.ts'

export class AddressBindings {
  readonly #options: AttestingOptions
  readonly #onNew: () => void
  /** At most two per registry index, sorted by address. */
  readonly #known = new Map<ValidatorIndex, readonly AddressBinding[]>()

  constructor(options: AttestingOptions, onNew: () => void) {
    this.#options = options
    this.#onNew = onNew
    for (const card of options.attesterStore?.known.cards ?? []) this.#add(card)
  }

  /** Sorted by validator and address; includes this node's own. */
  all(): AddressBinding[] {
    const { attestingKey: key, sets, keys } = this.#options
    const validator = sets.indexOf(keys.votingKey)
    if (key !== undefined && validator !== undefined) this.#add({ ...key, validator })
    return [...this.#known].sort(([a], [b]) => a - b).flatMap(([, bindings]) => bindings)
  }

  isCancelled(validator: ValidatorIndex): boolean {
    return this.#known.get(validator)?.length === 2
  }

  /** Imports a peer's bindings. Stops at the first invalid one and penalizes the peer. */
  learn(bindings: readonly AddressBinding[], from: PeerId): void {
    // More bindings of a cancelled validator change nothing, and each would cost a signature check.
    const open = bindings.filter(({ validator }) => !this.isCancelled(validator))
    this.genuine(
      open.filter((card) => !this.#hasAddress(card)),
      from,
    )
  }

  /** Imports and returns the bindings with a valid voting-key signature, up to the first invalid one. */
  genuine<T extends AddressBinding>(bindings: readonly T[], from: PeerId): T[] {
    const { sets, verifySigned, transport } = this.#options
    const genuine: T[] = []
    for (const each of bindings) {
      const { validator, address: bytes, card: signature } = each
      const key = sets.newest.set.validators[validator]?.votingKey
      // The peer may know a newer registry (S8).
      if (key === undefined) continue
      const isKnown = this.#known
        .get(validator)
        ?.some(({ address, card }) => equalBytes(address, bytes) && equalBytes(card, signature))
      if (isKnown !== true && !verifySigned({ kind: 'ethereum-address', bytes, signature, key })) {
        transport.reportPeer(from, 'a card that its validator did not sign')
        break
      }
      if (this.#add(each)) this.#onNew()
      genuine.push(each)
    }
    return genuine
  }

  #hasAddress({ validator, address }: AddressBinding): boolean {
    return this.#known.get(validator)?.some((known) => equalBytes(known.address, address)) === true
  }

  #add(shown: AddressBinding): boolean {
    const { validator, address, card } = shown
    if (this.isCancelled(validator) || this.#hasAddress(shown)) return false
    const bindings = [...(this.#known.get(validator) ?? []), { validator, address, card }]
    bindings.sort((a, b) => Buffer.compare(a.address, b.address))
    this.#known.set(validator, bindings)
    return true
  }
}
