// Fetches a block of the current height by its id, when votes name a block that this node has not received.
// sync/race.ts chooses among the peers that may have it.
import type { VerifiedFrame } from '../../codec/index.ts'
import type { CoreState } from '../../consensus/index.ts'
import { Race, Sources, type Transfer } from '../../sync/index.ts'
import type { BlockId, Height, PeerId, ValidatorIndex } from '../../types/index.ts'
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

interface Wanted {
  readonly height: Height
  readonly holders: Set<ValidatorIndex>
  readonly race: Race
  requestCount: number
  /** A peer has answered since the last `retry`. */
  isAnswered: boolean
}

export class BlockFetcher {
  readonly #options: BlockFetcherOptions
  readonly #sources: Sources
  readonly #wanted = new Map<BlockId, Wanted>()

  constructor(options: BlockFetcherOptions) {
    const { clock, transport } = options
    this.#options = options
    this.#sources = new Sources({ clock, roundTripMs: (peer) => transport.roundTripMs?.(peer) })
  }

  /** Requests a block until it is known or the height ends. @returns false if it was already wanted. */
  want(blockId: BlockId, holders: Iterable<ValidatorIndex>): boolean {
    const { core, onFatal } = this.#options
    const known = this.#wanted.get(blockId)
    if (known !== undefined) {
      for (const holder of holders) known.holders.add(holder)
      return false
    }
    const race = new Race(this.#sources, {
      candidates: () => (wanted.isAnswered || this.#isOver(blockId, wanted) ? [] : this.#sourcesOf(wanted)),
      request: (transfer) => this.#ask(blockId, wanted, transfer).catch(onFatal),
      hedgeEveryMs: () => (core.synchrony === undefined ? undefined : synchronousHedgeMs),
    })
    const { height } = core.context
    const wanted: Wanted = { height, holders: new Set(holders), race, requestCount: 0, isAnswered: false }
    this.#wanted.set(blockId, wanted)
    this.retry()
    return true
  }

  /** Call periodically. Asks again for the blocks that the replies so far did not bring. */
  retry(): void {
    for (const [blockId, wanted] of this.#wanted) {
      if (!this.#isOver(blockId, wanted)) continue
      wanted.race.end()
      this.#wanted.delete(blockId)
    }
    for (const wanted of this.#wanted.values()) {
      wanted.isAnswered = false
      wanted.race.advance()
    }
  }

  stop(): void {
    for (const { race } of this.#wanted.values()) race.end()
  }

  #isOver(blockId: BlockId, { height }: Wanted): boolean {
    const { core } = this.#options
    return height !== core.context.height || core.blocks.has(blockId)
  }

  /** The block's holders, for two requests each; any peer after that, or while they are all busy. */
  #sourcesOf(wanted: Wanted): PeerId[] {
    const peers = this.#options.transport.peers()
    const holders = peers.filter(({ validator }) => validator !== null && wanted.holders.has(validator))
    const areWorthAsking =
      wanted.requestCount < 2 * holders.length && holders.some(({ peerId }) => !this.#sources.isBusy(peerId))
    return (areWorthAsking ? holders : peers).map(({ peerId }) => peerId)
  }

  async #ask(blockId: BlockId, wanted: Wanted, transfer: Transfer): Promise<void> {
    const { core, transport, log, onFrame } = this.#options
    const { peer } = transfer
    const from = transport.peers().find(({ peerId }) => peerId === peer) ?? { peerId: peer, validator: null }
    const request = { holding: holdingOf(core), wantedBlock: blockId, pushed: [] }
    wanted.requestCount += 1
    const frames = await transport.ask(peer, 'view', request, transfer).catch((error: unknown) => {
      logFailure(log, { peer, error }, 'a block could not be fetched')
      return []
    })
    if (!transfer.signal.aborted) wanted.isAnswered = true
    for (const frame of frames) {
      if (frame.kind === 'block' && frame.block.id === blockId) {
        transfer.onRecord(frame.block.commitments.reduce((sum, { bytes }) => sum + bytes.length, 0))
        transfer.onProgress()
      }
      onFrame(frame, from)
    }
  }
}
