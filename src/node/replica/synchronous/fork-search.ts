// Fork detection (protocol X1). A peer's status includes its last final block. If this node has a different block at
// that height, it fetches the peer's with its finalization, then bisects for the first height at which the chains
// diverge, because only that height's finalizations show who signed both.
import type { PeerStatus } from '../../../core/codec/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Finalization, Height, PeerId } from '../../../core/types/index.ts'
import { askForBlock, askPeer } from '../peers/asking.ts'
import type { Clock, Log, Transport, Verifier } from '../ports.ts'

export interface ForkSearchOptions {
  readonly transport: Pick<Transport<'blocks'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  readonly store: Pick<ChainStore, 'heightOfBlock' | 'readFinalization'>
  readonly head: { readonly state: { readonly height: Height } }
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly log: Log
  readonly onFork: (own: Finalization, other: Finalization) => void
  readonly onFatal: (error: unknown) => void
}

/** Minimum interval between searches with the same peer. */
const searchIntervalMs = 60_000

export class ForkSearch {
  readonly #options: ForkSearchOptions
  #isSearching = false
  readonly #notBeforeMs = new Map<PeerId, number>()

  constructor(options: ForkSearchOptions) {
    this.#options = options
  }

  /** Call with each status of a peer. */
  onStatus(peer: PeerId, { finalHeight, finalBlockId }: PeerStatus): void {
    const { head, store } = this.#options
    if (finalHeight === 0 || finalHeight > head.state.height) return
    if (store.heightOfBlock(finalBlockId) === undefined) this.#begin(peer, finalHeight)
  }

  /** Call when a block with a valid finalization does not extend the local tip. */
  onForeignBlock(): void {
    const { height } = this.#options.head.state
    if (height > 0) for (const { peerId } of this.#options.transport.peers()) this.#begin(peerId, height)
  }

  #begin(peer: PeerId, height: Height): void {
    const { clock, transport, onFatal } = this.#options
    const nowMs = clock.elapsedMs()
    if (this.#isSearching || (this.#notBeforeMs.get(peer) ?? 0) > nowMs) return
    this.#isSearching = true
    const connected = new Set(transport.peers().map(({ peerId }) => peerId))
    for (const known of this.#notBeforeMs.keys()) if (!connected.has(known)) this.#notBeforeMs.delete(known)
    this.#notBeforeMs.set(peer, nowMs + searchIntervalMs)
    this.#search(peer, height)
      .catch(onFatal)
      .finally(() => {
        this.#isSearching = false
      })
  }

  async #search(peer: PeerId, from: Height): Promise<void> {
    let found = await this.#otherAt(peer, from)
    let [same, differs] = [0, from]
    while (found !== undefined && differs - same > 1) {
      const middle = Math.floor((same + differs) / 2)
      const other = await this.#otherAt(peer, middle)
      if (other === undefined) same = middle
      else [found, differs] = [other, middle]
    }
    const own = this.#options.store.readFinalization(differs)
    if (found !== undefined && own !== undefined) this.#options.onFork(own, found)
  }

  /** The finalization of the peer's block at this height, if the block differs from this node's. It alone proves the
   *  fork, so the block's batches are not checked. */
  async #otherAt(peer: PeerId, height: Height): Promise<Finalization | undefined> {
    const final = await askPeer(this.#options, { peer, what: `block ${height} of another chain` }, () =>
      askForBlock(this.#options, { peer, height }),
    )
    const isOther = final !== undefined && this.#options.store.heightOfBlock(final.block.id) === undefined
    return isOther ? final.finalization : undefined
  }
}
