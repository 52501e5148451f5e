// Gossip repair (anti-entropy, protocol §4). A node that makes no progress sends its peers a summary of what it holds,
// pushes its own signed frames, and processes the replies like gossip. Handles peer selection and backoff.
//
// Liveness rests on this file (LV1 to LV3): while a height is stalled, every node asks each of its peers in turn for all that the
// height needs. That carries frames and batches over any path of honest nodes, whatever gossip has lost.
import type { PeerStatus, VerifiedFrame } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import { inTurn, Rotation, roundsToReach, validatorsPerRound } from '../../../util/in-turn.ts'
import { mark } from '../../../util/marks.ts'
import type { BlockSync } from '../../../core/sync/index.ts'
import type { Block, BlockId, Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { Clock, ConnectedPeer, Inputs, Log, Transport } from '../ports.ts'
import { BlockFetcher } from './block-fetcher.ts'
import { hasDirectQuorum } from './direct-quorum.ts'
import { holdingOf, ownFrames, showsMore } from './height-view.ts'
import type { MissingBatches } from './missing-batches.ts'
import type { PeerAnswers } from './peer-answers.ts'
import type { PeerHeights } from './peer-heights.ts'
import { typicalRoundTripMs } from './round-trip.ts'
import type { SetLinks } from './set-links.ts'

export interface GossipRepairOptions {
  readonly transport: Transport<'status' | 'view'>
  /** This node's status, which is included in every status request. */
  readonly answers: Pick<PeerAnswers, 'status'>
  readonly clock: Clock
  readonly log: Log
  readonly core: CoreState
  /** Interval of the `status` requests, which continue while the network is idle. */
  readonly statusIntervalMs: number
  readonly heights: Pick<PeerHeights, 'note'>
  readonly sync: Pick<BlockSync, 'onPeerHeight'>
  readonly links: Pick<SetLinks, 'onPeerHeight'>
  readonly missing: Pick<MissingBatches, 'onStalled'>
  readonly rest?: { readonly delaysHeight: boolean } | undefined
  readonly awaited: { onStatus(peer: PeerId, status: PeerStatus): void }
  readonly onFrame: (frame: VerifiedFrame, peer: ConnectedPeer) => void
  /** Called with every status of a peer. */
  readonly onStatus?: ((peer: PeerId, status: PeerStatus) => void) | undefined
  readonly inputs: Inputs
  /** Reads from disk the blocks of a height that this validator signed for. */
  readonly signedBlocks: (height: Height) => Promise<readonly Block[]>
  /** Called with local errors, never with a peer's faults. */
  readonly onFatal: (error: unknown) => void
}

/** Interval at which progress is checked. */
const tickMs = 100
/** Initial timeout without progress before asking peers, with up to five validators. It grows with their number, as
 *  the work of a height does. Backs off exponentially, up to the status interval. */
const initialTimeoutMs = 300
/** Between distant nodes, that timeout is this many round trips, because the missing frames may still be in flight. */
const initialRoundTrips = 2
/** A height is stalled once it has been under way for this many initial timeouts. */
const stalledAfterTimeouts = 3
/** Maximum number of non-validator peers in one round. They take turns. */
const otherPeersMax = { repair: 8, status: 60 } as const
/** Interval at which a block is requested again if a reply did not bring it. */
const blockRetryMs = 200

export class GossipRepair {
  readonly #options: GossipRepairOptions
  readonly #asking = new Set<PeerId>()
  readonly #blocks: BlockFetcher
  #cancel: (() => void)[] = []
  #progress = ''
  #progressMs = Number.NEGATIVE_INFINITY
  #askedMs = Number.NEGATIVE_INFINITY
  /** When the listed batches were last requested. */
  #fetchedMs = Number.NEGATIVE_INFINITY
  #waitMs = initialTimeoutMs
  /** As of the last round of `status` requests. */
  #roundTripMs = 0
  /** Minimum interval between requests for missing frames. Backs off while replies bring nothing new, because a peer
   *  can claim to know more every time. */
  #soonMs = tickMs
  readonly #rounds = { repair: 0, status: 0 }
  readonly #others = {
    repair: new Rotation<ConnectedPeer>(),
    status: new Rotation<ConnectedPeer>(),
    withMore: new Rotation<ConnectedPeer>(),
  }
  /** The peers whose last status showed frames that this node lacked, and the height of those. */
  readonly #withMore = new Map<PeerId, Height>()
  /** When this node learned that a height is under way, from its own frames or from a peer's status. */
  #underWay = { height: 0, sinceMs: 0 }
  #isAsked = false
  #isStopped = false

  constructor(options: GossipRepairOptions) {
    this.#options = options
    this.#blocks = new BlockFetcher(options)
  }

  start(): void {
    this.#every(tickMs, () => this.#tick())
    this.#every(this.#options.statusIntervalMs, () => this.#askStatuses())
    this.#every(blockRetryMs, () => this.#blocks.retry())
  }

  stop(): void {
    this.#isStopped = true
    this.#blocks.stop()
    for (const cancel of this.#cancel) cancel()
  }

  /** Call when a frame of the height is missing. The next tick requests it. */
  soon(): void {
    this.#isAsked = true
  }

  /** Requests everything that peers hold for this height, as if this node held nothing. Resolves when every peer has
   *  replied or failed. */
  async askAll(): Promise<void> {
    const { transport, core, onFrame } = this.#options
    const holding = { ...holdingOf(core), commitments: [], views: [] }
    const peers = transport.peers()
    const validators = peers.filter(({ validator }) => validator !== null)
    const relays = this.#needsRelays(peers) ? this.#relaysInTurn(peers) : []
    const asked = [...validators, ...relays].map(async (peer) => {
      const reply = transport.ask(peer.peerId, 'view', { holding, pushed: [] })
      const frames = await this.#answerOf(peer, { what: 'a peer did not respond', reply })
      for (const frame of frames ?? []) onFrame(frame, peer)
    })
    await Promise.all(asked)
  }

  /** Call with every peer status, including unsolicited ones. */
  takeStatus(peer: PeerId, status: PeerStatus): void {
    const { core, heights, sync, links, awaited, onStatus } = this.#options
    heights.note(peer, status)
    links.onPeerHeight(peer, status.finalHeight)
    sync.onPeerHeight(peer, status.finalHeight)
    awaited.onStatus(peer, status)
    onStatus?.(peer, status)
    const { finalHeight, holding } = status
    if (holding.height === core.context.height && holding.view > core.view) this.soon()
    if (finalHeight + 1 === core.context.height && showsMore(core, holding))
      this.#withMore.set(peer, core.context.height)
    else this.#withMore.delete(peer)
  }

  /** Requests a block by id until it is known or the height ends. */
  fetchBlock(blockId: BlockId, holders: Iterable<ValidatorIndex>): void {
    if (!this.#isStopped && this.#blocks.want(blockId, holders)) this.#readSignedBlock(blockId)
  }

  /** Call when a block is final and missing. If the request for it does not bring it, block sync will. */
  awaitFinalBlock(blockId: BlockId, onBlock: (block: Block) => void): void {
    this.#blocks.whenReceived(blockId, onBlock)
    this.soon()
  }

  /** The core evicts a block a few views after the one in which it was proposed, but a notarization of it can still
   *  appear later. Every leader must then re-propose that block, which honest validators may by now have only on
   *  disk. */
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
    const { core, clock, missing, rest } = this.#options
    const nowMs = clock.elapsedMs()
    const firstWaitMs = Math.max(
      initialTimeoutMs * roundsToReach(core.context.leaders.length - 1),
      Math.min(initialRoundTrips * this.#roundTripMs, this.#options.statusIntervalMs),
    )
    const progress = progressOf(core)
    // Nothing is missing while validators rest, even if one has committed early.
    if (rest?.delaysHeight === true) this.#progressMs = nowMs
    if (progress !== this.#progress) {
      this.#progress = progress
      this.#progressMs = nowMs
      this.#waitMs = firstWaitMs
      this.#soonMs = tickMs
    }
    const isUnderWay = core.heardFrom.size > 0 || core.commitmentAskedFor >= core.context.height
    const stalledAfterMs = stalledAfterTimeouts * firstWaitMs
    const isStalled = this.#underWayForMs(isUnderWay, nowMs) >= stalledAfterMs
    // Progress does not postpone this: views that fail for lack of a batch bring new votes all the time.
    if (isStalled && nowMs - this.#fetchedMs >= stalledAfterMs) {
      this.#fetchedMs = nowMs
      missing.onStalled()
    }
    const lastMs = Math.max(this.#progressMs, this.#askedMs)
    const isDue = (isUnderWay || isStalled) && nowMs - lastMs >= this.#waitMs
    const mayAsk = nowMs - this.#askedMs >= this.#soonMs
    if (!isDue && !(this.#isAsked && mayAsk)) return
    const slowestMs = Math.max(firstWaitMs, this.#options.statusIntervalMs)
    if (isDue) this.#waitMs = Math.min(2 * this.#waitMs, slowestMs)
    this.#soonMs = Math.min(2 * this.#soonMs, slowestMs)
    this.#isAsked = false
    this.#askedMs = nowMs
    this.#repair(isStalled)
  }

  /** How long the height has been under way, at this node or at a peer; 0 if it is not. */
  #underWayForMs(isUnderWayHere: boolean, nowMs: number): number {
    const { height } = this.#options.core.context
    for (const [peer, shown] of this.#withMore) if (shown !== height) this.#withMore.delete(peer)
    if (!isUnderWayHere && this.#withMore.size === 0) this.#underWay = { height: 0, sinceMs: nowMs }
    else if (this.#underWay.height !== height) this.#underWay = { height, sinceMs: nowMs }
    return nowMs - this.#underWay.sinceMs
  }

  /** One round. Connected validators that are a quorum normally have everything, so only a stalled height makes such a
   *  node ask other peers too. They get none of its frames unasked, which would load its uplink. */
  #repair(isStalled: boolean): void {
    const { transport, core } = this.#options
    const peers = transport.peers()
    const connected = new Set(peers.map(({ peerId }) => peerId))
    for (const peer of this.#withMore.keys()) if (!connected.has(peer)) this.#withMore.delete(peer)
    const needsRelays = this.#needsRelays(peers)
    const validators = this.#validatorsInTurn(peers, 'repair')
    const others = needsRelays || isStalled ? this.#relaysInTurn(peers) : []
    const own = ownFrames(core)
    for (const peer of validators) void this.#ask(peer, own)
    for (const peer of others) void this.#ask(peer, needsRelays ? own : [])
  }

  /** Any validator can supply all frames of a height, and asking every one would make a node that is short of CPU time
   *  slow down all the others. */
  #validatorsInTurn(peers: readonly ConnectedPeer[], kind: 'repair' | 'status'): ConnectedPeer[] {
    const validators = peers.filter(({ validator }) => validator !== null)
    const round = (this.#options.core.context.voters.self ?? 0) + this.#rounds[kind]++
    const chosen = new Set(inTurn(validators, validatorsPerRound, round))
    return validators.filter((peer) => chosen.has(peer))
  }

  /** Up to half are peers whose status showed more, so that a relay with many followers soon finds the one that matters.
   *  A status can be false or outdated, so the rest are any. */
  #relaysInTurn(peers: readonly ConnectedPeer[]): ConnectedPeer[] {
    const others = peers.filter(({ validator }) => validator === null)
    const withMore = others.filter(({ peerId }) => this.#withMore.has(peerId))
    const first = this.#others.withMore.next(withMore, otherPeersMax.repair / 2)
    const rest =
      others.length <= otherPeersMax.repair
        ? others
        : this.#others.repair.next(others, otherPeersMax.repair - first.length)
    return [...new Set([...first, ...rest])]
  }

  #needsRelays(peers: readonly ConnectedPeer[]): boolean {
    return !hasDirectQuorum(this.#options.core, peers) || peers.every(({ validator }) => validator === null)
  }

  /** Exchanges the frames of the height and the status with one peer. */
  async #ask(peer: ConnectedPeer, pushed: readonly Uint8Array[]): Promise<void> {
    const { transport, answers, core, onFrame } = this.#options
    if (this.#asking.has(peer.peerId)) return
    this.#asking.add(peer.peerId)
    try {
      const request = { holding: holdingOf(core), pushed }
      const what = 'a peer did not respond'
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

  /** Awaits a peer's reply; undefined if the request fails, which can happen at any time. */
  async #answerOf<T>(
    peer: ConnectedPeer,
    { what, reply }: { what: string; reply: Promise<T> },
  ): Promise<T | undefined> {
    try {
      return await reply
    } catch (error) {
      logFailure(this.#options.log, { peer: peer.peerId, error }, what)
      return undefined
    }
  }

  #askStatuses(): void {
    const { transport, answers, onFatal } = this.#options
    const peers = transport.peers()
    this.#roundTripMs = typicalRoundTripMs(transport, peers)
    const others = this.#others.status.next(
      peers.filter(({ validator }) => validator === null),
      otherPeersMax.status,
    )
    for (const peer of [...this.#validatorsInTurn(peers, 'status'), ...others]) {
      const reply = transport.ask(peer.peerId, 'status', answers.status())
      this.#answerOf(peer, { what: 'a peer did not report its status', reply })
        .then((status) => {
          if (status !== undefined) this.takeStatus(peer.peerId, status)
        })
        .catch(onFatal)
    }
  }
}

/** A fingerprint that changes whenever the height makes progress. */
function progressOf(core: CoreState): string {
  const view = core.views.get(core.view)
  const votes = view === undefined ? 0 : view.notarizes.size + view.nullifies.size + view.finalizes.size
  return `${core.context.height}/${core.view}/${core.commitments.size}/${votes}/${core.finalization === undefined}`
}
