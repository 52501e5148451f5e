// The replica: a complete node except for sockets, combining the mempool, consensus core, chain and storage. The node
// process supplies real peers, a clock and a disk; the simulator supplies simulated ones. Everything runs sequentially
// on one thread, except that the trie may run on a worker (node/threads/trie-thread.ts). parts.ts wires up the components.
import { heightOf, type PeerStatus, peerIdOf, type VerifiedFrame } from '../../core/codec/index.ts'
import type { CoreState, RestoredHeight } from '../../core/consensus/index.ts'
import type { Mempool, Origin } from '../../core/mempool/index.ts'
import type { HeightWindow } from '../network/ports.ts'
import type { Thresholds } from '../../core/quorum/index.ts'
import { type HeightFrame, unlessDamaged } from '../../state/storage/index.ts'
import type { StateTrie } from '../../core/trie/index.ts'
import type {
  Batch,
  BatchId,
  Block,
  BlockId,
  Evidence,
  Height,
  Message,
  PeerId,
  ValidatorIndex,
} from '../../core/types/index.ts'
import type { Attesting } from './attesting/attesting.ts'
import type { ChainHead, FinalEvent } from './blocks/chain-head.ts'
import { openStateTrie } from './blocks/open-trie.ts'
import type { ReplicaOptions } from './options.ts'
import { type Loaded, type Parts, createParts } from './parts.ts'
import { windowOf } from './peers/height-view.ts'
import { type Leaving, leavingOf } from './peers/leaving.ts'
import type { AnchorFetcher } from './sync/anchor.ts'
import { oldBlocksSource } from './sync/old-blocks.ts'
import { type OwnChain, ownChain, readServedFacts } from './sync/own-chain.ts'
import { unlessEnded } from './sync/peer-source.ts'
import type { PeerAnswers } from './peers/peer-answers.ts'
import { outdated, type Sender, type Submission } from './pool/prepared.ts'
import type { ConnectedPeer } from './ports.ts'
import { heightFrom, loadChain, loadHeight, restorePool, signedEarlier } from './restart.ts'
import type { SigningRecovery } from './signing/signing-recovery.ts'
import { ChainTrust } from './trust/chain-trust.ts'
import type { ValidatorSets } from './validator-sets.ts'
import { synchronousWindowOf } from './synchronous/window.ts'
import type { DistrustedLeader } from './voting/leader-turns.ts'
import type { Synchrony } from './synchronous/watch.ts'

/** A node's replica of the chain. The client's `Replica` is an application's replica of its own state. */
export class ChainReplica {
  /** The state trie as of the last final block. While a new block is being written, the trie may already include it. */
  readonly trie: StateTrie
  readonly #options: ReplicaOptions
  readonly #parts: Parts
  readonly #listeners = new Set<(event: FinalEvent) => void>()
  /** Saved consensus messages (frames), loaded at startup. When a damaged database is repaired, its frames are copied
   *  to the new one, so they may be for a height that the new database has not reached yet. */
  #savedFrames: readonly HeightFrame[] = []
  #wholeSavedBlocks: ReadonlySet<BlockId> = new Set()

  /** Loads the chain's state from the store. Nothing runs before `start`.
   *  @throws OtherHistory if the stored blocks contradict the checkpoint. */
  static async open(options: ReplicaOptions): Promise<ChainReplica> {
    const { genesis, store, sets, oldBlocks, trieSettings, log, openTrie = openStateTrie } = options
    const trust = new ChainTrust({ ...options, own: await readServedFacts(genesis, store, oldBlocks) })
    if (trust.anchor.height > store.tip.height) sets.trust(trust.anchor.height, trust.newest)
    const trie = await openTrie({ store, ...trieSettings }, () =>
      log.warn({}, 'trie pages are missing; rebuilding the trie from all blocks, which may take a while'),
    )
    try {
      return new ChainReplica(options, { trie, trust, state: await loadChain({ ...options, trie }) })
    } catch (error) {
      await trie.close()
      throw error
    }
  }

  private constructor(options: ReplicaOptions, loaded: Loaded) {
    this.#options = options
    this.trie = loaded.trie
    this.#parts = createParts(options, loaded, {
      onFrame: (frame, from) => this.onFrame(frame, from),
      onBatch: (batch, from) => this.#onBatch(batch, from),
      onFinal: (event) => this.#onFinal(event),
      onFork: () => this.#halt(),
      onSigningChange: () => void this.#beginAgain().catch(options.onFatal),
    })
  }

  get head(): ChainHead {
    return this.#parts.head
  }

  /** The block that this node trusted when it started, and whether its stored blocks are known to lead to it. */
  get anchor(): Pick<AnchorFetcher, 'height' | 'isTied' | 'reachedHeight'> {
    return this.#parts.anchor
  }

  /** The blocks that this node has verified. */
  get ownChain(): OwnChain {
    return ownChain(this.#options.store, this.#options.oldBlocks)
  }

  get mempool(): Mempool {
    return this.#parts.mempool
  }

  /** Validator sets by height. */
  get sets(): ValidatorSets {
    return this.#options.sets
  }

  /** This node's validator index at the next height; undefined if it is not a validator there. A validator may still be
   *  barred from signing by its signing record. */
  get validator(): ValidatorIndex | undefined {
    return this.sets.voterAt(this.head.state.height + 1, this.#options.keys.votingKey)
  }

  /** Voting power thresholds of the next height. */
  get thresholds(): Thresholds {
    return this.sets.next.thresholds
  }

  /** For a validator that is leaving the validator set, whether it can be shut down. Undefined for all other nodes. */
  get leaving(): Leaving | undefined {
    const { heights, mempool } = this.#parts
    return leavingOf({ ...this.#options, head: this.head, heights, mempool })
  }

  /** Handlers for peer requests. */
  get answers(): PeerAnswers {
    return this.#parts.answers
  }

  /** Signatures for contracts on Ethereum. */
  get attesting(): Attesting {
    return this.#parts.attesting
  }

  /** The consensus core's state; read-only. */
  get core(): CoreState {
    return this.#parts.core
  }

  /** One piece of evidence for each validator that double-signed. */
  get evidence(): readonly Evidence[] {
    return this.#parts.evidence.evidence
  }

  /** The highest height that this node knows to be final, from its own chain or from its peers. */
  get bestKnownHeight(): Height {
    return Math.max(this.#parts.heights.knownFinal, this.head.state.height)
  }

  /** Final height that each validator last claimed. */
  get claimedHeights(): ReadonlyMap<ValidatorIndex, Height> {
    return this.#parts.heights.claimed
  }

  /** The validators that this node gives less than the full timeout when they lead, worst first (protocol V10). */
  get distrustedLeaders(): readonly DistrustedLeader[] {
    return this.#parts.turns?.distrusted ?? []
  }

  /** Components specific to the synchronous model. */
  get synchrony(): Synchrony | undefined {
    return this.#parts.synchrony
  }

  /** Why this validator is not signing yet: the validators that it is waiting for, and whether an operator must
   *  decide. */
  get recovery(): Omit<SigningRecovery, 'start' | 'stop' | 'noteLaterBlock'> | undefined {
    return this.#parts.recovery
  }

  /** Whether this validator is withholding its pool commitment because it has lost
   *  some of the listed batches (protocol D11). */
  get lacksOwnBatches(): boolean {
    return this.#parts.lost?.isHeldBack === true
  }

  /** Whether the last run left this unfinished block in the database, with all of its batches. */
  hasSavedBlock(id: BlockId): boolean {
    return this.#wholeSavedBlocks.has(id)
  }

  /** If another validator has lost its signing record and paused signing, the height at which it will resume
   *  (protocol D7). */
  firstHeightOf(validator: ValidatorIndex): Height | undefined {
    return this.#parts.awaited.firstHeightOf(validator)
  }

  /** The height at which a node of this validator reports another final block than this node has, if any. */
  forkHeightOf(validator: ValidatorIndex): Height | undefined {
    const { height, blockId } = this.head.state
    for (const [peer, index] of this.sets.members) {
      const status = index === validator ? this.statusOf(peer) : undefined
      if (status === undefined || status.finalHeight === 0 || status.finalHeight > height) continue
      const own = status.finalHeight === height ? blockId : this.ownChain.recordedIdAt(status.finalHeight)
      if (own !== undefined && own !== status.finalBlockId) return status.finalHeight
    }
    return undefined
  }

  /** Last status of a peer. */
  statusOf(peer: PeerId): PeerStatus | undefined {
    return this.#parts.heights.statusOf(peer)
  }

  /** The views of the current height for which the core accepts messages, and their leaders. */
  heightWindow(): HeightWindow {
    const isFirstLeaderDistrusted = () =>
      this.distrustedLeaders.some(({ validator }) => validator === this.core.context.leaders[0])
    return {
      ...windowOf(this.core, this.head.state.height),
      ...synchronousWindowOf(this.core),
      isFirstLeaderDistrusted,
      usualTurnMs: () => this.#parts.turns?.usualMs,
    }
  }

  /** Values for metrics. */
  counters(): Record<string, number> {
    const { fetcher, admission } = this.#parts
    return {
      batchesWanted: fetcher.wantedCount,
      batchesDropped: admission.droppedCount,
      signaturesRefused: this.#options.signing?.refusedCount ?? 0,
    }
  }

  /** Restores the pool and the current height from the last run (protocol D2), then starts. */
  async start(): Promise<void> {
    const { store, log, oldBlocks, signing } = this.#options
    const { evidence, poolWork, driver, gossipRepair, own, handover, recovery, sync, synchrony } = this.#parts
    const { height } = this.head.state
    const [pooled, logged] = [await store.loadPool(), await store.loadLog()]
    this.#savedFrames = await store.loadFrames(height + 1)
    const { restored, listed } = heightFrom(this.#options, height + 1, this.#savedFrames)
    await restorePool({ ...this.#parts, pooled, logged, commitments: listed, frames: this.#savedFrames })
    const isWhole = ({ commitments }: Block) =>
      commitments.every(({ entries }) => entries.every(({ batchId }) => this.#parts.batches.get(batchId)))
    this.#wholeSavedBlocks = new Set(restored.blocks.filter(isWhole).map(({ id }) => id))
    evidence.restore(await store.loadEvidence())
    // D3: a power loss may have dropped the number, and the record's signatures are about to be sent again.
    await store.noteSigningNumber(signing?.number ?? 0)
    const last = unlessDamaged(() => store.readCertified(height))
    if (last !== undefined) signing?.reportStored?.(last.block(), last.finalization())
    log.info({ height, pooled: pooled.length, votes: restored.votes.length }, 'loaded the chain')
    // Ties the stored blocks to the anchor, without waiting for the next block.
    unlessEnded(this.#parts.anchor.idAt(height)).catch(this.#options.onFatal)
    if (synchrony?.fork !== undefined || this.sets.isOutdated) return this.#halt()
    poolWork.notify()
    driver.start(this.#sendable(restored))
    for (const part of [gossipRepair, own, handover]) part.start()
    recovery?.start()
    if (oldBlocks !== undefined) sync.onPeerHeight(oldBlocksSource, oldBlocks.tipHeight)
    synchrony?.start()
    this.attesting.lists.start()
  }

  /** Publishes what clients have sent. Call after their last request, while the network still runs. */
  onStopping(): void {
    this.#parts.submissions.onStopping()
  }

  /** Resolves when writes in progress have finished. No new work starts afterwards. */
  async stop(): Promise<void> {
    const {
      gossipRepair,
      fetcher,
      handover,
      submissions,
      own,
      admission,
      driver,
      work,
      recovery,
      synchrony,
    } = this.#parts
    synchrony?.stop()
    recovery?.stop()
    for (const part of [this.#parts.sync, this.#parts.headerSource]) part.stop()
    for (const part of [gossipRepair, fetcher, handover, submissions, own, admission]) part.stop()
    await driver.stop()
    this.#parts.rest?.stop()
    await work.stop()
    // Whoever started a write reports its failure.
    await this.#parts.batches.save().catch(() => undefined)
    await this.attesting.lists.stop()
    await this.trie.close()
  }

  /** Appends no blocks and fetches no headers until the returned function is called. State sync relies on the last block
   *  as its anchor, and would lose any later ones. */
  async pauseSync(): Promise<() => void> {
    const { work, headerSource } = this.#parts
    headerSource.isPaused = true
    const resume = await work.pause()
    return () => {
      headerSource.isPaused = false
      resume()
    }
  }

  /** Expected wait for a new message; undefined if the next block or two will drain the pool. */
  get expectedWaitMs(): number | undefined {
    return this.#parts.own.expectedWaitMs
  }

  /** The used fraction of the tightest limit on clients' messages. */
  get clientUsage(): number {
    return this.#parts.own.clientUsage
  }

  submit(
    messages: readonly Message[],
    sender: Sender & { readonly isGroup?: boolean | undefined } = {},
  ): Promise<Submission> {
    const { submissions } = this.#parts
    if (this.sets.isOutdated) return Promise.resolve(outdated)
    return sender.isGroup
      ? submissions.submitGroup(messages, sender)
      : submissions.submit(messages, 'client', sender)
  }

  /** Calls `listener` for every subsequent final block, once it is durable. Returns a function that unsubscribes. */
  onFinal(listener: (event: FinalEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Calls `listener` with batches as they enter the pool. A `FinalEvent` lists those that leave it. */
  onPooled(listener: (ids: readonly BatchId[]) => void): void {
    this.#parts.admission.onAdded(listener)
  }

  onPeerStatus(peer: PeerId, status: PeerStatus): void {
    this.#parts.gossipRepair.takeStatus(peer, status)
  }

  /** Call with each verified heartbeat of a validator's node. */
  onHeartbeat(peer: PeerId, finalHeight: Height): void {
    this.#parts.heights.noteHeartbeat(peer, finalHeight)
  }

  /** Call when another validator is at a height beyond those that gossip accepts. Triggers a poll of the peers'
   *  heights. */
  onAhead(): void {
    this.#parts.gossipRepair.soon()
  }

  /** C14: drops the batches of other nodes, which this follower took while it admitted any peer. It would otherwise relay
   *  outsiders' messages with its own rights. Authors that may still connect offer their batches again (K4). */
  dropRelayedBatches(): void {
    this.#parts.admission.dropOthers()
  }

  /** Starts the current height even if the pool is empty (K3). */
  requestBlock(): void {
    const { core, inputs } = this.#parts
    inputs.add({ kind: 'timer', timer: { kind: 'empty-block', height: core.context.height } })
  }

  /** Handles a verified frame from gossip, a direct stream, a request or a reply. */
  onFrame(frame: VerifiedFrame, from: ConnectedPeer): void {
    const { core, anchor, evidence, missing, unbacked, inputs, synchrony } = this.#parts
    this.#options.signing?.notice(frame)
    // Heights up to the anchor are decided, and former validators could sign anything for them.
    if (frame.kind !== 'evidence' && (heightOf(frame) ?? Number.POSITIVE_INFINITY) <= anchor.height) return
    if (synchrony?.isOfLeft(frame) === true) return
    // Only the synchronous model accepts frames for heights beyond the next.
    const isDistant = synchrony !== undefined && (heightOf(frame) ?? 0) > core.context.height + 1
    if (isDistant) this.onAhead()
    switch (frame.kind) {
      case 'batch':
        this.#onBatch(frame.batch, { ...from, validator: null })
        return
      case 'evidence':
        evidence.add(frame.evidence)
        return
      case 'pool-commitment':
        // Other nodes need listed batches only if the height stalls (gossip-repair.ts).
        if (core.context.voters.self !== undefined && !isDistant) missing.onCommitment(frame.commitment)
        if (unbacked.has(frame.commitment)) return
    }
    inputs.add(frame)
  }

  /** Handles a verified batch. The pool's quotas do not apply to a batch that a proposed block needs.
   *  @param from.validator set only if this node requested the batch because that validator's pool commitment lists it. */
  #onBatch(batch: Batch, { peerId, validator }: ConnectedPeer): void {
    const { batches, fetcher, missing, work, admission } = this.#parts
    const unlisted: Origin =
      peerIdOf(batch.author) === peerId ? { kind: 'author' } : { kind: 'peer', peer: peerId }
    const origin: Origin = validator === null ? unlisted : { kind: 'lister', validator }
    const from = batches.isNeeded(batch.id) ? ({ kind: 'block' } as const) : origin
    fetcher.arrived(batch.id)
    missing.arrived(batch.id)
    work.onBatch(batch)
    void admission.offer({ batch, from, isPinned: false })
  }

  /** Stops following the chain until the operator has resolved a fork (protocol X1) or upgraded the node (U4). Requests
   *  are still served. */
  #halt(): void {
    const { gossipRepair, sync, handover, own, driver, synchrony, attesting } = this.#parts
    for (const part of [gossipRepair, sync, handover, own, synchrony]) part?.stop()
    attesting.halt()
    driver.stop().catch(this.#options.onFatal)
  }

  /** Restarts the current height from the signing record, after signing was enabled or disabled. */
  async #beginAgain(): Promise<void> {
    const { height } = this.head.state
    const { restored } = await loadHeight(this.#options, height + 1)
    // If a block was appended meanwhile, a new height has started since the change and needs no restart.
    if (height !== this.head.state.height) return
    this.#parts.commitments.beginAgain()
    this.#parts.driver.beginAgain(this.#sendable(restored))
  }

  /** Omits this validator's pool commitments whose batches are lost. */
  #sendable(restored: RestoredHeight): RestoredHeight {
    return this.#parts.lost?.leaveOut(restored) ?? restored
  }

  #signedEarlier(height: Height): RestoredHeight | undefined {
    this.#savedFrames = this.#savedFrames.filter((frame) => heightOf(frame) >= height)
    const restored = this.#savedFrames.some((frame) => heightOf(frame) === height)
      ? heightFrom(this.#options, height, this.#savedFrames).restored
      : signedEarlier(this.#options, height)
    return restored && this.#sendable(restored)
  }

  /** K5. Returns the batches that left the pool. */
  #clearJam({ height, final }: FinalEvent): BatchId[] {
    if (!this.#parts.jamWatch.isJammedAfter(final)) return []
    const dropped = this.#parts.admission.dropOthers()
    this.#options.log.warn(
      { height, batches: dropped.length },
      "the pool is jammed; dropped other nodes' batches, which they will send again",
    )
    return dropped
  }

  /** Advances every component to the next height; the chain and the pool already reflect the block. A part is
   *  notified by `onFinal`; the other calls are actions that other events trigger too. Keep this order:
   *  1. A jam and renewal come first. They remove batches, and all that follows must see the resulting pool.
   *  2. `signing` precedes the driver. The block may show that the key is in use elsewhere, and so forbid signing.
   *  3. Listeners come last, so that they find the replica at the new height. */
  #onFinal(appended: FinalEvent): void {
    const { signing, clock, onFatal } = this.#options
    const { renewal, batches, admission, own, handover } = this.#parts
    const removedBatches = [...appended.removedBatches, ...this.#clearJam(appended), ...renewal.renewIfDue()]
    const event = { ...appended, removedBatches }
    batches.collect().catch(onFatal)
    const { blockPace, fetcher, missing, links, awaited, driver, evidence, poolWork } = this.#parts
    const batchIds = event.final.batches.map(({ id }) => id)
    signing?.onFinal(event)
    blockPace.onFinal(clock.elapsedMs())
    this.#parts.turns?.onFinal(event.final.finalization)
    this.#parts.rest?.onFinal(event.final.block, batchIds.length)
    fetcher.onFinal(event.height, batchIds)
    missing.onFinal(event.height)
    if (this.sets.isOutdated) this.#halt()
    else driver.onFinal(this.#signedEarlier(event.height + 1))
    awaited.poll()
    links.offerFinalization()
    this.attesting.lists.onFinal()
    this.#parts.submissions.replan()
    admission.onFinal([...batchIds, ...appended.removedBatches])
    own.onFinal()
    handover.onFinal(event.final.batches)
    evidence.offer()
    poolWork.notify()
    for (const listener of this.#listeners) listener(event)
  }
}
