// Asks peers to prove the heights that they claim (protocol D13). A validator that was restored from an old copy may be
// the only one whose claim would count, and a wrong clock may keep the validators' heartbeats from a follower. If its peers
// have pruned the blocks that it needs next, neither node would learn that it is behind. But any peer can send its last
// block, whose finalization proves the height whoever sends it.
import { isErasBehind } from '../../../core/sequencing/index.ts'
import type { Finalization, Hash, Height, PeerId } from '../../../core/types/index.ts'
import { mark } from '../../../util/marks.ts'
import type { Clock, Keys, Log, Transport, Verifier } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { askPeer, WrongAnswer } from './asking.ts'
import type { PeerHeights } from './peer-heights.ts'

export interface HeightProofsOptions {
  readonly transport: Pick<Transport<'blocks'>, 'ask' | 'peers' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyCertificateBy'>
  readonly keys: Pick<Keys, 'votingKey'>
  readonly sets: Pick<ValidatorSets, 'indexOf' | 'newest' | 'newestFrom' | 'newerRules' | 'proveFinal'>
  readonly links: {
    followPeer(peer: PeerId): Promise<void>
    hold(finalization: Finalization, setHash: Hash): void
  }
  readonly heights: Pick<PeerHeights, 'knownFinal'>
  readonly head: { readonly state: { readonly height: Height } }
  readonly signing: { readonly gap: object | undefined } | undefined
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly log: Log
  /** Called with each new proof. The proven height is kept only in memory, so whatever must outlast a restart goes into
   *  the signing record from here. */
  readonly onProven: (finalization: Finalization) => void
  readonly onFatal: (error: unknown) => void
}

/** Minimum interval between requests to one peer. A node that knows that it is behind needs its link for blocks. */
const pauseMs = { atTip: 2_000, behind: 60_000 } as const
/** On a busy chain, some peer is always a block or two ahead, and block sync fetches those. */
const usualLeadBlocks = 2
/** Maximum number of open requests. A recovering validator has one per peer instead, so that no peer can keep another
 *  from being heard. */
const openMax = 4

export class HeightProofs {
  readonly #options: HeightProofsOptions
  readonly #asking = new Set<PeerId>()
  /** When each connected peer was last asked. */
  readonly #askedMs = new Map<PeerId, number>()

  constructor(options: HeightProofsOptions) {
    this.#options = options
  }

  /** Call for every status of a peer. */
  onPeerHeight(peer: PeerId, claimed: Height): void {
    const { transport, clock, onFatal } = this.#options
    if (!this.#isDue(peer, claimed)) return
    const connected = new Set(transport.peers().map(({ peerId }) => peerId))
    for (const known of this.#askedMs.keys()) if (!connected.has(known)) this.#askedMs.delete(known)
    this.#askedMs.set(peer, clock.elapsedMs())
    this.#asking.add(peer)
    askPeer(this.#options, { peer, what: `its last block, ${claimed}` }, () => this.#ask(peer, claimed))
      .catch(onFatal)
      .finally(() => this.#asking.delete(peer))
  }

  #isDue(peer: PeerId, claimed: Height): boolean {
    const { keys, sets, heights, head, signing, clock } = this.#options
    const { height } = head.state
    if (claimed <= height || this.#asking.has(peer) || sets.newerRules !== undefined) return false
    // A follower signs nothing, so it needs a proof only to start state sync.
    const isFollower = sets.indexOf(keys.votingKey) === undefined
    if (isFollower && !isErasBehind(sets.newest.set, height, claimed)) return false
    const known = Math.max(height, heights.knownFinal)
    const sinceMs = clock.elapsedMs() - (this.#askedMs.get(peer) ?? Number.NEGATIVE_INFINITY)
    if (sinceMs < (known > height ? pauseMs.behind : pauseMs.atTip)) return false
    if (!isFollower && signing?.gap !== undefined) return claimed > known
    return claimed > known + usualLeadBlocks && this.#asking.size < openMax
  }

  async #ask(peer: PeerId, height: Height): Promise<void> {
    const { transport, verifier, sets, links, head, log, onProven } = this.#options
    // The validators may have changed since this node's last block.
    await links.followPeer(peer)
    for await (const { block, finalization } of transport.ask(peer, 'blocks', { from: height, count: 1 })) {
      if (finalization.height !== height || finalization.blockId !== block.id)
        throw new WrongAnswer('its finalization is of another block')
      const rules = sets.newest
      // An honest peer may know other sets than this node does by now (S8).
      if (height < sets.newestFrom || block.header.validatorsHash !== rules.set.hash) return
      const verified = verifier.verifyCertificateBy(finalization, rules)
      if (!verified.ok) throw new WrongAnswer(verified.detail)
      if (height <= head.state.height || !sets.proveFinal(height)) return
      onProven(finalization)
      links.hold(finalization, rules.set.hash)
      mark('a node that was behind learned of a later block by its finalization')
      log.info({ peer, height }, 'a peer has proven a later block; catching up')
      return
    }
  }
}
