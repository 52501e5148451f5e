// Composition root of the replica: wires up its components in the order in which a message passes through them. Each
// depends only on those above it; calls in the other direction go through `Arrivals`, which replica.ts implements.
import type { VerifiedFrame } from '../codec/index.ts'
import { createState } from '../consensus/index.ts'
import { sha256 } from '../crypto/native/index.ts'
import type { StateTrie } from '../trie/index.ts'
import type { Batch, BlockId, Height } from '../types/index.ts'
import { Attesting } from './attesting/attesting.ts'
import { BatchesInHand } from './blocks/batches-in-hand.ts'
import { BlockPace } from './blocks/block-pace.ts'
import { BlockWork } from './blocks/block-work.ts'
import { ChainHead, type FinalEvent } from './blocks/chain-head.ts'
import { BlockExecution } from './blocks/execution.ts'
import type { ReplicaOptions } from './options.ts'
import { AwaitedBlocks } from './signing/awaited-blocks.ts'
import { BatchFetcher } from './peers/batch-fetcher.ts'
import { createBlockRepair } from './sync/block-repair.ts'
import { GossipRepair } from './peers/gossip-repair.ts'
import { Handover } from './peers/handover.ts'
import { MissingBatches } from './peers/missing-batches.ts'
import { openSync } from './sync/open-sync.ts'
import { createPeerAnswers } from './peers/peer-answers.ts'
import { PeerHeights } from './peers/peer-heights.ts'
import { SetLinks } from './peers/set-links.ts'
import { SigningGate } from './signing/signing-gate.ts'
import { signsAbove, SigningRecovery } from './signing/signing-recovery.ts'
import { EvidenceReports } from './pool/evidence-reports.ts'
import { Lease } from './pool/lease.ts'
import { openPool } from './pool/open-pool.ts'
import { Orphans } from './pool/orphans.ts'
import { OwnBatches } from './pool/own-batches.ts'
import { PoolAdmission } from './pool/pool-admission.ts'
import { PoolWork } from './pool/pool-work.ts'
import { Renewal } from './pool/renewal.ts'
import { Submissions } from './pool/submission.ts'
import type { ConnectedPeer } from './ports.ts'
import { loadHeight } from './restart.ts'
import { nativeSchemes, createSignedVerifier } from './signature-schemes.ts'
import { runAtOnce } from './synchronous/loop.ts'
import { Synchrony } from './synchronous/watch.ts'
import { CoreTimers } from './voting/core-timers.ts'
import { Driver } from './voting/driver.ts'
import { InputQueue } from './voting/input-queue.ts'
import { LostCommitments, waitingOf } from './voting/lost-commitments.ts'
import { Outputs } from './voting/outputs.ts'
import { PoolCommitments } from './voting/pool-commitments.ts'
import { PendingWrites } from './voting/pending-writes.ts'
import { UnbackedCommitments } from './voting/unbacked-commitments.ts'
import { VrfProofs } from './voting/vrf-proofs.ts'

export interface Arrivals {
  readonly onFrame: (frame: VerifiedFrame, from: ConnectedPeer) => void
  readonly onBatch: (batch: Batch, from: ConnectedPeer) => void
  readonly onFinal: (event: FinalEvent) => void
  readonly onFork: () => void
  /** Called whenever this validator gains or loses permission to sign. */
  readonly onSigningChange: () => void
}

export type Parts = ReturnType<typeof createParts>

interface Loaded {
  readonly trie: StateTrie
  readonly state: ChainHead['state']
}

/** Widely shared components: the core's state and inputs, the timers, and the batches that this node holds. */
function createCommonParts(options: ReplicaOptions, { trie, state }: Loaded) {
  const { genesis, settings, clock, keys, sets, schemes = nativeSchemes } = options
  const signingGate = new SigningGate(options)
  const selfAt = (height: Height) =>
    signingGate.maySign && sets.knowsRulesOf(height) ? sets.voterAt(height, keys.votingKey) : undefined
  const { deltaMs } = genesis
  const inputs = new InputQueue()
  const timers = new CoreTimers({ pace: settings, clock, inputs, deltaMs })
  const mempool = openPool({ sets, settings, nextHeight: state.height + 1 })
  const orphans = new Orphans(mempool)
  const batches = new BatchesInHand(mempool, orphans)
  const head = new ChainHead({ ...options, mempool, batches, selfAt, state, trie })
  const verifySigned = createSignedVerifier(genesis, schemes)
  return {
    attesting: new Attesting({ ...options, head, verifySigned }),
    ...options,
    signingGate,
    selfAt,
    inputs,
    timers,
    mempool,
    orphans,
    batches,
    head,
    blockPace: new BlockPace(),
    core: createState(head.context().voters, deltaMs),
    verifySigned,
  }
}

/** A client's message is batched, and the batch is added to the pool and persisted. */
function createPoolParts(shared: ReturnType<typeof createCommonParts>) {
  const { settings, core, mempool, head } = shared
  const pendingWrites = new PendingWrites(shared)
  const poolWork = new PoolWork(shared)
  const admission = new PoolAdmission({ ...shared, poolWork })
  const lease = new Lease({ mempool, head })
  const own = new OwnBatches({ ...shared, lease })
  const renewal = new Renewal({ ...shared, admission, own, lease })
  const submissions = new Submissions({
    ...shared,
    own,
    admission,
    pendingWrites,
    isBlockUnderWay: () => core.context.voters.self !== undefined && core.commitments.size > 0,
    maxDelayMs: settings.batchMaxDelayMs,
    maxBytes: settings.batchMaxBytes,
    backlogMaxMs: settings.backlogMaxMs,
  })
  const evidence = new EvidenceReports({ ...shared, submissions })
  return { pendingWrites, poolWork, admission, own, renewal, submissions, evidence }
}

export function createParts(
  options: ReplicaOptions,
  loaded: Loaded,
  { onFrame, onBatch, onFinal, onFork, onSigningChange }: Arrivals,
) {
  const { genesis, settings, signing, sets, schemes = nativeSchemes } = options
  const { deltaMs } = genesis
  const shared = createCommonParts(options, loaded)
  const { core, inputs, mempool, batches, head, blockPace } = shared

  const pool = createPoolParts(shared)
  const { evidence } = pool

  // Other nodes fetch the batch if gossip lost it, and build a block from the batches that a quorum lists.
  const fetcher = new BatchFetcher({ ...shared, onBatch })
  const handover = new Handover(shared)
  const missing = new MissingBatches({ ...shared, fetcher })
  const execution = new BlockExecution({
    ...shared,
    trie: loaded.trie,
    sha256,
    schemes,
    batchOf: (id) => batches.get(id),
    isPending: (id) => mempool.hasMessage(id),
  })
  const work = new BlockWork({ ...shared, execution, fetcher, onFinal })

  // Peers report their heights, and send frames and blocks that this node lacks.
  const heights = new PeerHeights(sets)
  const forks = {
    isLeft: (height: Height, id: BlockId) => synchrony?.isLeft(height, id) === true,
    onForeignBlock: () => synchrony?.onForeignBlock(),
  }
  const sync = openSync({ ...shared, work, forks })
  const awaited = new AwaitedBlocks({ ...shared, blocksMax: signsAbove(genesis) })
  const links = new SetLinks(shared)
  const answers = createPeerAnswers(shared)
  const gossipRepair = new GossipRepair({
    ...shared,
    answers,
    links,
    heights,
    sync,
    awaited,
    statusIntervalMs: settings.statusIntervalMs,
    onFrame,
    onStatus: (peer, status) => synchrony?.onStatus(peer, status),
    signedBlocks: async (height) => (await loadHeight(options, height)).restored.blocks,
  })
  const recovery =
    signing === undefined
      ? undefined
      : new SigningRecovery({
          ...shared,
          signing,
          heights,
          answers,
          onFrame,
          onStatus: (peer, status) => gossipRepair.takeStatus(peer, status),
          onChange: onSigningChange,
        })
  options.store.repair = createBlockRepair(shared)
  const synchrony: Synchrony | undefined =
    deltaMs === undefined
      ? undefined
      : new Synchrony({ ...shared, deltaMs, heights, gossipRepair, evidence, onFork })

  const voting = createVotingParts(shared, pool, {
    fetcher,
    heights,
    work,
    gossipRepair,
    synchrony,
    onSigningChange,
  })

  return {
    ...pool,
    core,
    blockPace,
    mempool,
    batches,
    head,
    fetcher,
    handover,
    missing,
    work,
    heights,
    links,
    sync,
    awaited,
    gossipRepair,
    answers,
    recovery,
    attesting: shared.attesting,
    inputs,
    synchrony,
    ...voting,
  }
}

interface VotingDependencies extends Pick<Arrivals, 'onSigningChange'> {
  readonly fetcher: BatchFetcher
  readonly heights: PeerHeights
  readonly work: BlockWork
  readonly gossipRepair: GossipRepair
  readonly synchrony: Synchrony | undefined
}

/** Validators list their batches and vote, until the block is final. */
function createVotingParts(
  shared: ReturnType<typeof createCommonParts>,
  { pendingWrites, admission, submissions, evidence }: ReturnType<typeof createPoolParts>,
  { fetcher, heights, work, gossipRepair, synchrony, onSigningChange }: VotingDependencies,
) {
  const { signing, core, transport } = shared
  const lost =
    signing === undefined
      ? undefined
      : new LostCommitments({
          ...shared,
          signing,
          onChange: onSigningChange,
          fetch: (id, height) => fetcher.want(id, { height, holders: [], isUrgent: true }),
          ...waitingOf(core, transport),
        })
  const unbacked = new UnbackedCommitments({ ...shared, lost })
  const commitments = new PoolCommitments({ ...shared, pendingWrites, heights, work, lost })
  const proofs = new VrfProofs(shared)
  const outputs = new Outputs({
    ...shared,
    pendingWrites,
    commitments,
    unbacked,
    proofs,
    work,
    gossipRepair,
    evidence,
    submissions,
    admission,
    allowed: synchrony && ((wanted) => synchrony.allowed(wanted)),
  })
  const driver = new Driver({
    ...shared,
    pendingWrites,
    proofs,
    outputs,
    run: synchrony && ((loop) => runAtOnce({ ...loop, ...shared, synchrony })),
  })
  return { driver, commitments, lost, unbacked }
}
