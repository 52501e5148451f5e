// Repairs losses of gossip by requests (protocol §4). A node without progress tells its peers what it holds, pushes its
// own signed frames, and uses the answers like gossip. Decides whom to ask and when.
import { encodeFrame, type PeerStatus, type VerifiedFrame } from '../../codec/index.ts'
import type { CoreState } from '../../consensus/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { mark } from '../../quorum/index.ts'
import type { BlockSync } from '../../sync/index.ts'
import type { BatchId, Block, BlockId, Height, PeerId, ValidatorIndex } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { BlockInterval, Clock, ConnectedPeer, Inputs, Keys, Log, Transport } from '../ports.ts'
import type { AwaitedBlocks } from './awaited-blocks.ts'
import { holdingOf, ownFrames } from './height-view.ts'
import type { PeerAnswers } from './peer-answers.ts'
import type { PeerHeights } from './peer-heights.ts'
import type { SetLinks } from './set-links.ts'

export interface ExchangeOptions {
  readonly transport: Transport<'status' | 'view' | 'batches'>
  /** Own status, which each request for a peer's tells it. */
  readonly answers: Pick<PeerAnswers, 'status'>
  readonly clock: Clock
  readonly log: Log
  readonly core: CoreState
  readonly mempool: Mempool
  readonly keys: Pick<Keys, 'nodeKey'>
  readonly head: { readonly state: Pick<ChainHead['state'], 'line'> }
  /** Interval of the `status` requests, which continue while the network is idle. */
  readonly statusIntervalMs: number
  readonly blockPace: BlockInterval
  readonly heights: Pick<PeerHeights, 'note'>
  readonly sync: Pick<BlockSync, 'onPeerHeight'>
  readonly links: Pick<SetLinks, 'onPeerHeight'>
  readonly awaited: Pick<AwaitedBlocks, 'onStatus'>
  readonly onFrame: (frame: VerifiedFrame, peer: ConnectedPeer) => void
  /** Called with every status of a peer. */
  readonly onStatus?: ((peer: PeerId, status: PeerStatus) => void) | undefined
  readonly inputs: Inputs
  /** Reads from disk the blocks of a height that this validator signed for. */
  readonly signedBlocks: (height: Height) => Promise<readonly Block[]>
  /** Called with errors of this node, which are not the fault of a peer. */
  readonly onFatal: (error: unknown) => void
}

/** Interval at which progress is checked. */
const tickMs = 100
/** Peers are asked after so long without progress, then after twice as long each time, up to the status interval. */
const patienceMs = 300
/** Most peers asked at a time besides the validators. */
const otherPeersMax = 8
/** Time between two requests for one block by its id. */
const blockRetryMs = 200
/** Bounds for handing over own batches: number and bytes at a time, and the least age, which is a number of blocks if
 *  those take longer. The wait before the same batch is sent again doubles each time. Without these bounds a load
 *  beyond the network's capacity was sent again every second, which left a third of the capacity for new messages. */
const handOverMax = 64
const handOverBytesMax = 256 * 1024
const handOverAfterMs = 1_000
const handOverAfterBlocks = 4
/** Age from which even listed batches are handed over, because a liar may be the only lister and withhold the batch. */
const handOverListedAfterMs = 30_000

export class Exchange {
  readonly #options: ExchangeOptions
  readonly #asking = new Set<PeerId>()
  readonly #blocks = new Map<
    BlockId,
    { readonly height: Height; readonly holders: Set<ValidatorIndex>; turn: number }
  >()
  #cancel: (() => void)[] = []
  #progress = ''
  #progressMs = Number.NEGATIVE_INFINITY
  #askedMs = Number.NEGATIVE_INFINITY
  #waitMs = patienceMs
  /** Least time between two requests for missing frames. It grows while answers bring nothing new, because a peer can
   *  claim to know more each time. */
  #soonMs = tickMs
  /** Own batches that were handed over, with the time until they may be sent again. */
  readonly #handed = new Map<BatchId, { readonly atMs: number; readonly waitMs: number }>()
  #handOverMs = Number.NEGATIVE_INFINITY
  #handOverListedMs = Number.NEGATIVE_INFINITY
  #isAsked = false
  #isStopped = false

  constructor(options: ExchangeOptions) {
    this.#options = options
  }

  start(): void {
    this.#every(tickMs, () => this.#tick())
    this.#every(this.#options.statusIntervalMs, () => this.#askStatuses())
    this.#every(blockRetryMs, () => this.#fetchBlocks())
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of this.#cancel) cancel()
  }

  /** Call when a frame of the height is missing. The next tick requests it. */
  soon(): void {
    this.#isAsked = true
  }

  /** Requests everything that others hold of the height, as if this node held nothing. Resolves when each peer has
   *  answered or failed. */
  async askAll(): Promise<void> {
    const { transport, core, onFrame } = this.#options
    const holding = { ...holdingOf(core), commitments: [], views: [] }
    const asked = this.#peersToAsk().map(async (peer) => {
      const reply = transport.ask(peer.peerId, 'view', { holding, pushed: [] })
      const frames = await this.#answerOf(peer, { what: 'a peer did not answer', reply })
      for (const frame of frames ?? []) onFrame(frame, peer)
    })
    await Promise.all(asked)
  }

  /** Call with every status of a peer, also one that the peer told by itself. */
  takeStatus(peer: PeerId, status: PeerStatus): void {
    const { core, heights, sync, links, awaited, onStatus } = this.#options
    heights.note(peer, status)
    links.onPeerHeight(peer, status.finalHeight)
    sync.onPeerHeight(peer, status.finalHeight)
    awaited.onStatus(peer, status)
    onStatus?.(peer, status)
    if (status.holding.height === core.context.height && status.holding.view > core.view) this.soon()
  }

  /** Requests a block by its id until it is known or the height is over. */
  fetchBlock(blockId: BlockId, holders: Iterable<ValidatorIndex>): void {
    const { height } = this.#options.core.context
    const wanted = this.#blocks.get(blockId)
    if (wanted !== undefined) {
      for (const holder of holders) wanted.holders.add(holder)
      return
    }
    this.#blocks.set(blockId, { height, holders: new Set(holders), turn: 0 })
    this.#fetchBlocks()
    this.#readSignedBlock(blockId)
  }

  /** The core forgets a block some views after its own, and a notarization can still appear later. Then perhaps no
   *  honest validator has the block but on disk, and every leader has to repeat it. */
  #readSignedBlock(blockId: BlockId): void {
    const { core, inputs, signedBlocks, onFatal } = this.#options
    const isSigned = [...core.views.values()].some(
      ({ own }) => own.notarize === blockId || own.proposed === blockId,
    )
    if (!isSigned) return
    signedBlocks(core.context.height).then((blocks) => {
      const block = blocks.find(({ id }) => id === blockId)
      if (block === undefined) return
      mark('a block that was signed long ago was read from the disk again')
      inputs.add({ kind: 'block', block })
    }, onFatal)
  }

  #every(periodMs: number, action: () => void): void {
    const { clock } = this.#options
    const at = this.#cancel.length
    const run = () => {
      if (this.#isStopped) return
      action()
      this.#cancel[at] = clock.schedule(periodMs, run)
    }
    this.#cancel.push(clock.schedule(periodMs, run))
  }

  #tick(): void {
    const { core, clock } = this.#options
    const nowMs = clock.elapsedMs()
    const progress = progressOf(core)
    if (progress !== this.#progress) {
      this.#progress = progress
      this.#progressMs = nowMs
      this.#waitMs = patienceMs
      this.#soonMs = tickMs
    }
    this.#handOver(nowMs)
    const isUnderWay = core.heardOf.size > 0 || core.commitmentAskedFor >= core.context.height
    const lastMs = Math.max(this.#progressMs, this.#askedMs)
    const isDue = isUnderWay && nowMs - lastMs >= this.#waitMs
    const mayAsk = nowMs - this.#askedMs >= this.#soonMs
    if (!isDue && !(this.#isAsked && mayAsk)) return
    const slowestMs = Math.max(patienceMs, this.#options.statusIntervalMs)
    if (isDue) this.#waitMs = Math.min(2 * this.#waitMs, slowestMs)
    this.#soonMs = Math.min(2 * this.#soonMs, slowestMs)
    this.#isAsked = false
    this.#askedMs = nowMs
    for (const peer of this.#peersToAsk()) void this.#ask(peer)
  }

  #peersToAsk(): ConnectedPeer[] {
    const peers = this.#options.transport.peers()
    const validators = peers.filter(({ validator }) => validator !== null)
    const others = peers.filter(({ validator }) => validator === null).slice(0, otherPeersMax)
    return validators.concat(validators.length === 0 ? others : [])
  }

  /** Exchanges the frames of the height and the status with one peer. */
  async #ask(peer: ConnectedPeer): Promise<void> {
    const { transport, answers, core, onFrame } = this.#options
    if (this.#asking.has(peer.peerId)) return
    this.#asking.add(peer.peerId)
    try {
      const request = { holding: holdingOf(core), pushed: ownFrames(core) }
      const what = 'a peer did not answer'
      const frames = await this.#answerOf(peer, { what, reply: transport.ask(peer.peerId, 'view', request) })
      if (frames === undefined) return
      for (const frame of frames) onFrame(frame, peer)
      const status = await this.#answerOf(peer, {
        what,
        reply: transport.ask(peer.peerId, 'status', answers.status()),
      })
      if (status !== undefined) this.takeStatus(peer.peerId, status)
    } catch (error) {
      this.#options.onFatal(error)
    } finally {
      this.#asking.delete(peer.peerId)
    }
  }

  /** A peer's answer; undefined if it does not answer, which may happen at any time. */
  async #answerOf<T>(
    peer: ConnectedPeer,
    { what, reply }: { what: string; reply: Promise<T> },
  ): Promise<T | undefined> {
    try {
      return await reply
    } catch (error) {
      this.#options.log.debug({ peer: peer.peerId, error }, what)
      return undefined
    }
  }

  #askStatuses(): void {
    const { transport, answers, onFatal } = this.#options
    for (const peer of transport.peers().slice(0, 64)) {
      const reply = transport.ask(peer.peerId, 'status', answers.status())
      this.#answerOf(peer, { what: 'a peer did not tell its status', reply })
        .then((status) => {
          if (status !== undefined) this.takeStatus(peer.peerId, status)
        })
        .catch(onFatal)
    }
  }

  /** Requests each wanted block from one peer a turn: from its holders first, then from anyone. */
  #fetchBlocks(): void {
    const { core, transport, onFrame, onFatal } = this.#options
    for (const [blockId, wanted] of this.#blocks) {
      if (wanted.height !== core.context.height || core.blocks.has(blockId)) {
        this.#blocks.delete(blockId)
        continue
      }
      const peers = transport.peers()
      const holders = peers.filter(({ validator }) => validator !== null && wanted.holders.has(validator))
      const order = wanted.turn < 2 * holders.length ? holders : peers
      const peer = order[wanted.turn % Math.max(1, order.length)]
      wanted.turn += 1
      if (peer === undefined) continue
      const request = { holding: holdingOf(core), wantedBlock: blockId, pushed: [] }
      const reply = transport.ask(peer.peerId, 'view', request)
      this.#answerOf(peer, { what: 'a block could not be fetched', reply })
        .then((frames) => {
          for (const frame of frames ?? []) onFrame(frame, peer)
        })
        .catch(onFatal)
    }
  }

  /** K4: hands own batches that have waited long and that nobody else lists to the validators, which may never have
   *  received them. Listed batches mostly wait for their turn, and sending them often would make a load grow. */
  #handOver(nowMs: number): void {
    const { mempool, transport, keys, log, head, blockPace, clock } = this.#options
    if (nowMs - this.#handOverMs < handOverAfterMs) return
    this.#handOverMs = nowMs
    const listed = this.#listedByOthers()
    const isForListed = nowMs - this.#handOverListedMs >= handOverListedAfterMs
    if (isForListed) this.#handOverListedMs = nowMs
    for (const id of this.#handed.keys()) if (mempool.get(id) === undefined) this.#handed.delete(id)
    const afterMs = Math.max(handOverAfterMs, handOverAfterBlocks * blockPace.intervalMs)
    // The age of a batch outlives the process.
    const wallMs = clock.nowMs()
    const pushed: Uint8Array[] = []
    let sizeBytes = 0
    for (const { batch, receivedAt, isPinned } of mempool.inOrder()) {
      if (!isPinned || batch.author !== keys.nodeKey) continue
      // Wall time may have been set back.
      const waitedMs = wallMs < receivedAt ? Number.POSITIVE_INFINITY : wallMs - receivedAt
      // Commitments attached to recent blocks list the batches of the line, so others have them.
      const isListed = listed.has(batch.id) || head.state.line.has(batch.id)
      if (waitedMs < (isListed ? handOverListedAfterMs : afterMs) || (isListed && !isForListed)) continue
      const handed = this.#handed.get(batch.id)
      if (handed !== undefined && nowMs - handed.atMs < handed.waitMs) continue
      sizeBytes += batch.bytes.length
      if (pushed.length === handOverMax || (pushed.length > 0 && sizeBytes > handOverBytesMax)) break
      if (isListed) mark('a listed batch was handed over, because no block had taken it for long')
      pushed.push(encodeFrame({ kind: 'batch', batch }))
      const waitMs = Math.min(handOverListedAfterMs, handed === undefined ? afterMs : 2 * handed.waitMs)
      this.#handed.set(batch.id, { atMs: nowMs, waitMs })
    }
    if (pushed.length === 0) return
    for (const { peerId, validator } of transport.peers()) {
      if (validator === null) continue
      transport
        .ask(peerId, 'batches', { wanted: [], pushed })
        .catch((error: unknown) => log.debug({ peer: peerId, error }, 'batches could not be handed over'))
    }
  }

  /** Batches in other validators' commitments of the current height. */
  #listedByOthers(): Set<BatchId> {
    const { core } = this.#options
    const listed = new Set<BatchId>()
    for (const [validator, { entries }] of core.commitments) {
      if (validator !== core.context.voters.self) for (const { batchId } of entries) listed.add(batchId)
    }
    return listed
  }
}

/** Changes with every progress of the height. */
function progressOf(core: CoreState): string {
  const view = core.views.get(core.view)
  const votes = view === undefined ? 0 : view.notarizes.size + view.nullifies.size + view.finalizes.size
  return `${core.context.height}/${core.view}/${core.commitments.size}/${votes}/${core.finalization === undefined}`
}
