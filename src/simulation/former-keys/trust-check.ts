// Checks one node against the rule of trust (protocol R1 to R3). If former validators have no quorum after its own last
// block or its checkpoint, the node is protected: it must accept nothing forged, and keep its real blocks. Any other
// node may be fooled. A fooled node that gets such a checkpoint may stop, but must not serve its forged blocks.
import { decodeHeader, rulesOfSet } from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import { ValidatorSets } from '../../node/replica/index.ts'
import { heightKey } from '../../state/storage/index.ts'
import type { Height } from '../../core/types/index.ts'
import type { SimulatedNode } from '../node.ts'
import type { Common } from '../process.ts'
import { createVerifier } from '../verifier.ts'
import { listOf } from '../world/wire.ts'
import type { RealHistory } from './histories.ts'

interface TrustCheckOptions {
  readonly node: SimulatedNode
  /** Height of the node's last block, which is real. */
  readonly own: Height
  readonly real: RealHistory
  readonly common: Common
  readonly violate: (text: string) => void
}

export class TrustCheck {
  /** Height of the last real block that the node has had. */
  own: Height
  /** It accepted a forgery while it was not protected. */
  isFooled = false
  /** Its database is being rebuilt, and has not reached `own` yet. */
  isRebuilding = false
  readonly #options: TrustCheckOptions
  /** Heights of the real links that it has had and that no damage has destroyed, from genesis on. */
  #realLinks: Height[] = []
  #hasLostHeader = false
  #startedProtected = false

  constructor(options: TrustCheckOptions) {
    this.#options = options
    this.own = options.own
  }

  get isProtected(): boolean {
    const { node, real } = this.#options
    return Math.max(this.own, node.history.checkpoint?.height ?? 0) >= real.safeFrom
  }

  /** Whether the node has no reason to stop or to blame an honest peer. */
  get isSound(): boolean {
    return this.isProtected && !this.isFooled
  }

  /** Whether the node may be unable to catch up from peers that have pruned its next block. Only the headers after its
   *  forged blocks can show a fooled node that they do not lead to its checkpoint. Without its anchor's header, a node
   *  cannot tell who may sign later blocks. And links that it accepted while unprotected stay until it restarts. */
  get needsNextBlock(): boolean {
    const isOwnAnchor = this.own >= (this.#options.node.history.checkpoint?.height ?? 0)
    return (
      this.isFooled || (this.isRebuilding && this.#hasLostHeader && isOwnAnchor) || !this.#startedProtected
    )
  }

  /** Call when the node treats a block as final. @returns whether the block is real. */
  onBlock(how: string, height: Height, id: string): boolean {
    const { real, violate } = this.#options
    if (real.snapshots[height]?.blockId === id) return true
    if (this.isProtected) violate(`${how} forged block ${height}`)
    else this.isFooled = true
    return false
  }

  /** Call with the node's last block. */
  onTip(how: string, height: Height, id: string): void {
    if (!this.onBlock(how, height, id) || this.isFooled || height < this.own) return
    this.own = height
    this.isRebuilding = false
  }

  /** Call when its database is set aside for a rebuild. @param readable the entries that are left of it. */
  onDamaged(readable: ReadonlyMap<string, Uint8Array>): void {
    const isLost = (...key: Parameters<typeof heightKey>) =>
      !readable.has(Buffer.from(heightKey(...key)).toString('latin1'))
    const firstLost = this.#realLinks.findIndex(
      (height) => isLost('validatorSet', height + 1) || isLost('setLink', height + 1),
    )
    if (firstLost >= 0) this.#realLinks.length = firstLost
    this.#hasLostHeader = this.own > 0 && isLost('header', this.own) && isLost('blockHead', this.own)
    this.isRebuilding = true
  }

  onStarted(): void {
    const { node, violate } = this.#options
    if (node.replica === undefined) return
    const { height, blockId } = node.replica.head.state
    if (this.isSound && height < this.own && !this.isRebuilding)
      violate(`has lost the blocks after ${height}`)
    if (node.replica.anchor.isTied || !this.isFooled) this.onTip('starts with', height, blockId)
    this.#startedProtected = this.isProtected
  }

  /** Reads everything that the node serves. @param repairsFrom from this height on, an honest peer has every block. */
  async audit(repairsFrom: Height): Promise<void> {
    const { node, real, common, violate } = this.#options
    const { store, replica, peerId } = node
    if (store === undefined || replica === undefined) return
    const { answers, anchor } = replica
    const { height: tip } = store.tip
    await answers.attest({ kind: 'block', height: tip, isForAll: false }, peerId)
    const { links } = await answers.sets(0)
    if (!anchor.isTied) {
      const last = { from: tip, count: 1 }
      const served = [
        links,
        [...answers.ids(last)],
        await answers.headers(last),
        await listOf(answers.blocks(last)),
      ]
      if (!anchor.isTied && served.flat().length > 0)
        violate('serves blocks that it has not tied to its anchor')
      return
    }
    this.#checkLinks(links.map(({ header }) => header))
    const verifier = createVerifier({ ...common, sets: new ValidatorSets(common.genesis) })
    for (let height = store.firstHeight; height <= tip; height++) {
      const final = await store.readFinal(height).catch((error: Error) => {
        const isNeeded = this.isSound && height >= repairsFrom && node.store === store
        if (isNeeded) violate(`cannot repair block ${height}: ${error.message}`)
      })
      if (final === undefined || !this.onBlock('serves', height, final.block.id) || !this.isSound) continue
      const rules = rulesOfSet((real.snapshots[height - 1] ?? real.tip).set, common.genesis.faultModel)
      if (!verifier.verifyFinalBlock(final, rules).ok)
        violate(`serves block ${height} with invalid signatures`)
    }
  }

  /** State sync cannot tie the links below the headers that it keeps, unless the node has these links already. */
  #checkLinks(headers: readonly Uint8Array[]): void {
    const { node, real } = this.#options
    const links = headers.flatMap((bytes) => {
      const header = decodeHeader(bytes)
      return header.ok ? { height: header.value.height, id: sha256Hex(bytes) } : []
    })
    for (const [index, { height, id }] of links.entries()) {
      if (index < this.#realLinks.length || node.store?.blockIdAt(height) !== undefined)
        this.onBlock('serves a link with', height, id)
      if (index === this.#realLinks.length && real.snapshots[height]?.blockId === id)
        this.#realLinks.push(height)
    }
  }
}
