// The rule of trust (protocol R1 to R3). A node's anchor is its own last block, or its checkpoint if that is later.
// Blocks up to the anchor are accepted only by hash links from it, because former validators could sign any others.
// Later blocks must be finalized by the set that their parent names, which execution checks. Block sync, consensus,
// state sync and both kinds of repair all ask this file which block belongs at a height.
import { decodeHeader, maxRequestedBlocks, maxRequestedHeaders, rulesOfSet } from '../../codec/index.ts'
import { sha256Hex } from '../../crypto/native/index.ts'
import { unlessUnreadable } from '../../storage/index.ts'
import type { BlockId, Checkpoint, Genesis, Header, Height, PeerId } from '../../types/index.ts'
import { mark } from '../../util/marks.ts'
import { SerialQueue } from '../../util/serial-queue.ts'
import { askForBlock, OtherHistory, WrongAnswer } from '../peers/asking.ts'
import type { Transport, Verifier } from '../ports.ts'
import type { OwnChain } from './own-chain.ts'
import type { PeerSource } from './peer-source.ts'

export interface AnchorOptions {
  readonly genesis: Pick<Genesis, 'faultModel' | 'hash'>
  readonly checkpoint?: Checkpoint | undefined
  /** The blocks that this node has verified. Defaults to none. */
  readonly own?: Pick<OwnChain, 'tip' | 'firstHeight' | 'recordedIdAt' | 'readHeader'> | undefined
  /** The database that the node serves. During a rebuild, it ends before `own`. */
  readonly store?: Pick<OwnChain, 'tip'>
  readonly transport: Pick<Transport<'headers' | 'blocks'>, 'ask'>
  readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  readonly source: Pick<PeerSource, 'ask'>
}

interface KnownId {
  readonly height: Height
  readonly blockId: BlockId
}

/** Ids are kept for this many heights above the requested one. Beyond that only one id per request is kept, and the
 *  headers are fetched again later, so that a long chain takes little memory. */
const denseHeights = 65_536

export class Anchor {
  readonly #options: AnchorOptions
  readonly #ownTip: KnownId
  /** The anchor, then those of its ancestors whose ids are known, in descending order. */
  readonly #known: [KnownId, ...KnownId[]]
  #isTied: boolean
  /** A checkpoint below the anchor, until it has been compared. A damaged database may have lost that block's id. */
  #earlier: Checkpoint | undefined
  readonly #walks = new SerialQueue()

  constructor(options: AnchorOptions) {
    const { genesis, checkpoint, own, store } = options
    this.#options = options
    this.#ownTip = own?.tip ?? { height: 0, blockId: genesis.hash as string as BlockId }
    const isAhead = checkpoint !== undefined && checkpoint.height > this.#ownTip.height
    this.#known = [isAhead ? checkpoint : this.#ownTip]
    this.#earlier = isAhead ? undefined : checkpoint
    const served = store?.tip.height ?? 0
    // `requireCheckpoint` has compared the block if its id is left.
    const isLost = ({ height }: Checkpoint) => served < height && own?.recordedIdAt(height) === undefined
    const isUncompared = served > 0 && this.#earlier !== undefined && isLost(this.#earlier)
    this.#isTied = isAhead ? this.#ownTip.height === 0 : !isUncompared
  }

  get height(): Height {
    return this.#known[0].height
  }

  /** False until hash links have shown that the node's own blocks lead to its checkpoint. */
  get isTied(): boolean {
    return this.#isTied
  }

  /** The lowest height to which the hash links have been followed. */
  get reachedHeight(): Height {
    return this.#lowest.height
  }

  /** Whether this block may be appended, as far as the anchor determines. @throws as `idAt` */
  async admits(height: Height, id: BlockId): Promise<boolean> {
    if (height === this.height && id === this.#options.checkpoint?.blockId)
      mark('a node reached the block of its checkpoint')
    return height > this.height || (await this.idAt(height)) === id
  }

  /** The id of the anchor's ancestor at a height up to the anchor's. Cheapest for ascending heights.
   *  @throws SourceEnded; OtherHistory if the node's own blocks, or the checkpoint's validators, contradict the
   *  checkpoint. */
  idAt(height: Height): Promise<BlockId> {
    return this.#walks.run(async () => {
      const earlier = this.#earlier
      if (earlier !== undefined && height <= earlier.height) {
        const own = await this.#walkTo(earlier.height)
        if (own !== earlier.blockId) throw new OtherHistory(earlier, `the local chain has ${own}`)
        this.#earlier = undefined
        this.#isTied = true
      }
      return this.#walkTo(height)
    })
  }

  /** The anchor's own header, from the node's chain or else from a peer; undefined if neither has it.
   *  @throws WrongAnswer */
  async header(peer: PeerId): Promise<Header | undefined> {
    const [anchor] = this.#known
    const own = await unlessUnreadable(async () => this.#options.own?.readHeader(anchor.height))
    if (own?.id === anchor.blockId) return own.header
    const [bytes] = (await this.#headersFrom(peer, anchor.height, 1)) ?? []
    return bytes && this.#linkedHeader(peer, bytes, anchor)
  }

  get #lowest(): KnownId {
    return this.#known.at(-1) ?? this.#known[0]
  }

  async #walkTo(height: Height): Promise<BlockId> {
    const ownTip = this.#ownTip
    while (this.#known.length > 1 && this.#lowest.height < height) this.#known.pop()
    let isSearched = false
    while (this.#lowest.height > height) {
      const isOwn = this.#lowest.height <= ownTip.height
      const recorded = isOwn && !isSearched ? this.#nearestRecorded(height) : undefined
      isSearched = isOwn
      if (recorded !== undefined) {
        this.#known.push(recorded)
        continue
      }
      const ancestors = await this.#fetchAncestors(isOwn ? height : Math.max(height, ownTip.height))
      const last = ancestors.at(-1)
      if (last?.height === ownTip.height) {
        if (last.blockId !== ownTip.blockId)
          throw new OtherHistory(this.#known[0], `it does not descend from this node's block ${last.height}`)
        this.#isTied = true
      }
      this.#known.push(...ancestors.filter((each) => each === last || each.height < height + denseHeights))
    }
    return this.#lowest.blockId
  }

  /** The lowest id that the node's own chain still records, from a height up to the ids that are known. After a long
   *  gap, skips the pruned heights, which may be millions. */
  #nearestRecorded(from: Height): KnownId | undefined {
    const { own } = this.#options
    for (let height = from; own !== undefined && height < this.#lowest.height; ) {
      const blockId = own.recordedIdAt(height)
      if (blockId !== undefined) return { height, blockId }
      height = Math.max(height + 1, height - from < maxRequestedHeaders ? 0 : own.firstHeight)
    }
    return undefined
  }

  /** Fetches headers downwards from the lowest known id, and returns their parents' ids, down to `floor` at most. */
  #fetchAncestors(floor: Height): Promise<KnownId[]> {
    const top = this.#lowest
    return this.#options.source.ask(`the headers from block ${top.height} down`, async (peer) => {
      const headers = await this.#headersFrom(peer, top.height, top.height - floor)
      if (headers === undefined) return undefined
      const ancestors: KnownId[] = []
      for (const bytes of headers) {
        const { height, previousBlockId } = await this.#linkedHeader(peer, bytes, ancestors.at(-1) ?? top)
        ancestors.push({ height: height - 1, blockId: previousBlockId })
      }
      return ancestors
    })
  }

  /** Decodes the header of a block whose id is known. @throws WrongAnswer */
  async #linkedHeader(peer: PeerId, bytes: Uint8Array, { height, blockId }: KnownId): Promise<Header> {
    const header = (sha256Hex(bytes) as string) === blockId ? decodeHeader(bytes) : undefined
    if (header?.ok === true && header.value.height === height) return header.value
    await this.#requireSoundCheckpoint(peer, height)
    throw new WrongAnswer(`its block ${height} is not the one that this node trusts`)
  }

  /** As many headers as one request allows, in descending order; undefined if the peer lacks any of them. */
  async #headersFrom(peer: PeerId, from: Height, wanted: number): Promise<Uint8Array[] | undefined> {
    const { transport } = this.#options
    let count = Math.min(wanted, maxRequestedHeaders)
    let headers: Uint8Array[] = []
    try {
      headers = [...(await transport.ask(peer, 'headers', { from, count }))]
    } catch {
      // Release 0.2.0 does not support this request.
      count = Math.min(wanted, maxRequestedBlocks)
      for await (const { block } of transport.ask(peer, 'blocks', { from: from - count + 1, count }))
        headers.unshift(block.headerBytes.slice())
    }
    return headers.length === count ? headers : undefined
  }

  /** Anyone can offer another block at the checkpoint's height. If the checkpoint's own validators finalized it, the
   *  checkpoint is wrong, and waiting for other peers would not help. */
  async #requireSoundCheckpoint(peer: PeerId, height: Height): Promise<void> {
    const { checkpoint, genesis } = this.#options
    if (checkpoint?.height !== height || checkpoint.from > height) return
    const rules = rulesOfSet(checkpoint.set, genesis.faultModel)
    const id = (await askForBlock(this.#options, { peer, height, rules }))?.block.id
    if (id !== undefined && id !== checkpoint.blockId)
      throw new OtherHistory(checkpoint, `the validators known to this node finalized block ${id} there`)
  }
}
