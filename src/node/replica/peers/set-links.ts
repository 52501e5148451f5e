// Learns later validator sets ahead of the blocks that introduce them (protocol §3.8): requests set links from peers
// that are ahead, for `ChainTrust` to judge. A node that is far behind thus knows whose height claims to trust, even if
// all the validators that it knew have left.
import type { Finalization, Hash, Height, PeerId, SetLink, ValidatorSet } from '../../../core/types/index.ts'
import { mark } from '../../../util/marks.ts'
import { type Clock, type Inputs, type Log, type Transport, trusted } from '../ports.ts'
import type { ChainTrust } from '../trust/chain-trust.ts'
import { type Judged, unrelated } from '../trust/facts.ts'
import type { LinkedSet } from '../trust/links.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { askPeer, followLinks } from './asking.ts'

export interface SetLinksOptions {
  readonly transport: Pick<Transport<'sets'>, 'ask' | 'reportPeer'>
  readonly trust: ChainTrust
  readonly sets: ValidatorSets
  readonly anchor: { setAfter(peer: PeerId, height: Height): Promise<unknown> }
  readonly head: {
    readonly state: { readonly height: Height; readonly set: ValidatorSet; readonly nextSet: ValidatorSet }
  }
  readonly inputs: Inputs
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly log: Log
  readonly onFatal: (error: unknown) => void
}

/** The chain determines the sets for this many heights above its tip. */
const knownAhead = 2
/** Minimum interval between requests, unless the last one returned new links. It doubles with each request that is
 *  still open, so that a slow peer blocks no other, and a slow link carries few duplicates. */
const pauseMs = 2_000

export class SetLinks {
  readonly #options: SetLinksOptions
  readonly #asking = new Map<PeerId, Promise<void>>()
  #askedMs = Number.NEGATIVE_INFINITY
  /** The finalization of the highest proven block, and the set that signed it. This node signs nothing at its height
   *  (S9). If the peers that finalized the block are gone, the remaining validators might not reach a quorum without
   *  this node's vote, so it sends them the finalization instead. */
  #held: { readonly finalization: Finalization; readonly setHash: Hash } | undefined

  constructor(options: SetLinksOptions) {
    this.#options = options
  }

  /** Call for every status of a peer. */
  onPeerHeight(peer: PeerId, finalHeight: Height): void {
    const { head, clock, sets } = this.#options
    const nowMs = clock.elapsedMs()
    const isSoon = nowMs - this.#askedMs < pauseMs * 2 ** this.#asking.size
    if (this.#asking.has(peer) || isSoon || finalHeight <= head.state.height + knownAhead) return
    // Later sets may use an encoding that this release cannot read.
    if (sets.newerRules !== undefined) return
    this.#askedMs = nowMs
    void this.followPeer(peer)
  }

  /** Follows a peer's links from the newest proven set, and resolves when the peer has no more or has failed. Callers
   *  share an open request, because a peer refuses a second one. */
  followPeer(peer: PeerId): Promise<void> {
    const open =
      this.#asking.get(peer) ??
      askPeer(this.#options, { peer, what: 'links to validator sets' }, () => this.#ask(peer))
        .catch(this.#options.onFatal)
        .finally(() => this.#asking.delete(peer))
    this.#asking.set(peer, open)
    return open
  }

  /** Keeps a verified finalization until its height begins. */
  hold(finalization: Finalization, setHash: Hash): void {
    this.#held = { finalization, setHash }
    this.offerFinalization()
  }

  /** Passes a held finalization to the core if its height has begun. */
  offerFinalization(): void {
    const { head, inputs } = this.#options
    const held = this.#held
    if (held?.finalization.height !== head.state.height + 1) return
    this.#held = undefined
    // The core accepts only certificates of the set that the node's own blocks name (R2).
    if (held.setHash === head.state.set.hash)
      inputs.add({ kind: 'certificate', certificate: trusted(held.finalization) })
  }

  async #ask(peer: PeerId): Promise<void> {
    const { transport, trust, sets, anchor, head } = this.#options
    const { height } = trust.anchor
    trust.advance(head.state)
    // A damaged database may have lost the set after its last block.
    if (trust.linksAfter === undefined) {
      await anchor.setAfter(peer, height)
      sets.trust(height, trust.newest)
    }
    const linksAfter = async (after: Height) => {
      const { links } = await transport.ask(peer, 'sets', after)
      // Blocks may have arrived meanwhile.
      trust.advance(head.state)
      return links
    }
    const chain = {
      get linksAfter() {
        return trust.linksAfter
      },
      follow: (link: SetLink) => this.#follow(link),
    }
    await followLinks(chain, linksAfter).finally(() => this.offerFinalization())
  }

  #follow(link: SetLink): Judged<LinkedSet> {
    const { trust, sets, log } = this.#options
    const judged = sets.newerRules === undefined ? trust.follow(link) : unrelated
    if (judged.kind !== 'accepted') return judged
    const { from, set, last, finalization } = judged.value
    sets.prove(from, set, last.time)
    this.#held = { finalization, setHash: last.setHash }
    mark('a node that was behind learned of later validators by their proofs')
    log.info({ from, number: set.number }, 'learned of a later validator set')
    return judged
  }
}
