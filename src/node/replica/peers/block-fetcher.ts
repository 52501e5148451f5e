// Fetches a block of the current height by its id, when votes name a block that this node has not received.
// core/sync/holders.ts chooses among the peers that may have it.
import type { RequestWatch, VerifiedFrame } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import { HedgedFetch, Holders } from '../../../core/sync/index.ts'
import type { Block, BlockId, Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { Clock, ConnectedPeer, Log, Transport } from '../ports.ts'
import { holdingOf } from './height-view.ts'

interface BlockFetcherOptions {
  readonly transport: Pick<Transport<'view'>, 'peers' | 'ask' | 'roundTripMs'>
  readonly clock: Clock
  readonly log: Log
  readonly core: CoreState
  readonly onFrame: (frame: VerifiedFrame, peer: ConnectedPeer) => void
  /** Called with local errors, never with a peer's faults. */
  readonly onFatal: (error: unknown) => void
}

/** In the synchronous model, the next peer is asked this often, however distant the peers are. */
const synchronousHedgeMs = 200
/** Peers that may answer without the block before the next `retry`. All of them do if this node is far behind. */
const answersMax = 4

interface Wanted {
  readonly height: Height
  readonly holders: Set<ValidatorIndex>
  readonly requests: HedgedFetch
  requestCount: number
  /** The peers that have answered since the last `retry`. */
  readonly answered: Set<PeerId>
  /** The block, if one of them sent it. */
  received?: Block | undefined
  onReceived?: (block: Block) => void
}

export class BlockFetcher {
  readonly #options: BlockFetcherOptions
  readonly #holders: Holders
  readonly #wanted = new Map<BlockId, Wanted>()

  constructor(options: BlockFetcherOptions) {
    const { clock, transport } = options
    this.#options = options
    this.#holders = new Holders({ clock, roundTripMs: (peer) => transport.roundTripMs?.(peer) })
  }

  /** Requests a block until it is known or the height ends. @returns false if it was already wanted. */
  want(blockId: BlockId, holders: Iterable<ValidatorIndex>): boolean {
    const { core, onFatal } = this.#options
    const known = this.#wanted.get(blockId)
    if (known !== undefined) {
      const countBefore = known.holders.size
      for (const holder of holders) known.holders.add(holder)
      // A new holder may be one that lacked the block when it was asked.
      if (known.holders.size > countBefore) known.answered.clear()
      known.requests.advance()
      return false
    }
    const requests = new HedgedFetch(this.#holders, {
      candidates: () =>
        wanted.received !== undefined || this.#isOver(blockId, wanted) ? [] : this.#sourcesOf(wanted),
      request: (peer, watch) =>
        this.#ask(blockId, wanted, peer, watch).catch((error: unknown) => {
          onFatal(error)
          return true
        }),
      waitMaxMs: () => (core.synchrony === undefined ? undefined : synchronousHedgeMs),
    })
    const wanted: Wanted = {
      height: core.context.height,
      holders: new Set(holders),
      requests,
      requestCount: 0,
      answered: new Set(),
    }
    this.#wanted.set(blockId, wanted)
    this.retry()
    return true
  }

  /** Passes a wanted block on when it arrives. For a block that is already final, which the core no longer takes. */
  whenReceived(blockId: BlockId, onReceived: (block: Block) => void): void {
    const wanted = this.#wanted.get(blockId)
    if (wanted?.received !== undefined) onReceived(wanted.received)
    else if (wanted !== undefined) wanted.onReceived = onReceived
  }

  /** Call periodically. Asks again for the blocks that the replies so far did not bring. */
  retry(): void {
    for (const [blockId, wanted] of this.#wanted) {
      if (!this.#isOver(blockId, wanted)) continue
      wanted.requests.cancel()
      this.#wanted.delete(blockId)
    }
    for (const wanted of this.#wanted.values()) {
      wanted.answered.clear()
      wanted.received = undefined
      wanted.requests.advance()
    }
  }

  stop(): void {
    for (const { requests } of this.#wanted.values()) requests.cancel()
    this.#wanted.clear()
  }

  #isOver(blockId: BlockId, { height }: Wanted): boolean {
    const { core } = this.#options
    return height !== core.context.height || core.blocks.has(blockId)
  }

  /** The block's holders, for two requests each; any peer after that, or while they are all busy. After an answer
   *  without the block, only the other holders are asked before the next `retry`. */
  #sourcesOf({ holders, answered, requestCount }: Wanted): PeerId[] {
    const peers = this.#options.transport.peers()
    const holding = peers
      .filter(({ validator }) => validator !== null && holders.has(validator))
      .map(({ peerId }) => peerId)
    if (answered.size >= answersMax) return []
    if (answered.size > 0) return holding.filter((peer) => !answered.has(peer))
    const areWorthAsking = requestCount < 2 * holding.length && this.#holders.ranked(holding).length > 0
    return areWorthAsking ? holding : peers.map(({ peerId }) => peerId)
  }

  /** @returns whether the peer sent the block. */
  async #ask(blockId: BlockId, wanted: Wanted, peer: PeerId, watch: RequestWatch): Promise<boolean> {
    const { core, transport, log, onFrame } = this.#options
    const from = transport.peers().find(({ peerId }) => peerId === peer) ?? { peerId: peer, validator: null }
    const request = { holding: holdingOf(core), wantedBlock: blockId, pushed: [] }
    wanted.requestCount += 1
    const frames = await transport.ask(peer, 'view', request, watch).catch((error: unknown) => {
      logFailure(log, { peer, error }, 'a block could not be fetched')
      return []
    })
    if (!watch.signal.aborted) wanted.answered.add(peer)
    const [block] = frames.flatMap((frame) =>
      frame.kind === 'block' && frame.block.id === blockId ? frame.block : [],
    )
    if (block !== undefined) {
      wanted.received = block
      wanted.requests.cancel(peer)
      wanted.onReceived?.(block)
    }
    for (const frame of frames) onFrame(frame, from)
    return block !== undefined
  }
}
