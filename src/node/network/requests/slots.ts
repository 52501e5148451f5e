// Concurrency limits for inbound requests (protocol §4). A request takes a slot only once it is fully received.
// Trusted peers do not compete for slots. Untrusted peers share `inboundMax` slots per kind, and each also has one
// reserved slot, so that others cannot lock it out.
import type { RequestLimits } from '../../../core/codec/index.ts'
import type { PeerId } from '../../../core/types/index.ts'

type SlotLimits = Pick<RequestLimits, 'inboundPerPeer' | 'inboundMax'> & { readonly name: string }

/** Maximum bytes of partially received requests per untrusted peer. Enough for the largest request. */
const incompleteMaxBytes = 5 * 1024 * 1024

export class RequestSlots {
  readonly #isTrusted: (peer: PeerId) => boolean
  /** Current usage; zero entries are removed. */
  readonly #used = new Map<string, number>()

  constructor(isTrusted: (peer: PeerId) => boolean) {
    this.#isTrusted = isTrusted
  }

  /** Acquires a slot for a complete request and returns a function that releases it; undefined if none is free. */
  take({ name, inboundPerPeer, inboundMax }: SlotLimits, from: PeerId): (() => void) | undefined {
    const ofPeer = `${name}/${from}`
    if (this.#usedOf(ofPeer) >= inboundPerPeer) return undefined
    if (this.#isTrusted(from)) return this.#use([ofPeer], 1)
    if (this.#usedOf(name) < inboundMax) return this.#use([ofPeer, name], 1)
    const own = `own/${from}`
    return this.#usedOf(own) === 0 ? this.#use([ofPeer, own], 1) : undefined
  }

  /** Counts a request's bytes as they arrive. `add` returns false if the peer is over its limit; always call `end`. */
  receive(from: PeerId): { add(sizeBytes: number): boolean; end(): void } {
    const key = `incomplete/${from}`
    let receivedBytes = 0
    return {
      add: (sizeBytes) => {
        receivedBytes += sizeBytes
        this.#add(key, sizeBytes)
        return this.#usedOf(key) <= incompleteMaxBytes || this.#isTrusted(from)
      },
      end: () => this.#add(key, -receivedBytes),
    }
  }

  #use(keys: readonly string[], amount: number): () => void {
    for (const key of keys) this.#add(key, amount)
    return () => {
      for (const key of keys) this.#add(key, -amount)
    }
  }

  #add(key: string, amount: number): void {
    const used = this.#usedOf(key) + amount
    if (used === 0) this.#used.delete(key)
    else this.#used.set(key, used)
  }

  #usedOf(key: string): number {
    return this.#used.get(key) ?? 0
  }
}
