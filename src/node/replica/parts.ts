// Composition root of the replica: wires up its components in the order in which a message passes through them. Each
// component depends only on those above it in this file. Calls in the other direction go through `Arrivals`, which
// replica.ts implements.
import type { VerifiedFrame } from '../../core/codec/index.ts'
import { createState, hasQuorumCommitted } from '../../core/consensus/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { StateTrie } from '../../core/trie/index.ts'
import type { Batch, BlockId, Finalization, Height, View } from '../../core/types/index.ts'
import { Attesting } from './attesting/attesting.ts'
import { HeldBatches } from './blocks/held-batches.ts'
import { BlockPace } from './blocks/block-pace.ts'
import { BlockWork } from './blocks/block-work.ts'
import { ChainHead, type FinalEvent } from './blocks/chain-head.ts'
import { BlockExecution } from './blocks/execution.ts'
import type { ReplicaOptions } from './options.ts'
import { AwaitedBlocks } from './signing/awaited-blocks.ts'
import { BatchFetcher } from './peers/batch-fetcher.ts'
import { AnchorFetcher } from './sync/anchor.ts'
import { createBlockRepair } from './sync/block-repair.ts'
import { lowestRoundTrip, typicalRoundTripMs } from './peers/round-trip.ts'
import { GossipRepair } from './peers/gossip-repair.ts'
import { Handover } from './peers/handover.ts'
import { HeightProofs } from './peers/height-proofs.ts'
import { MissingBatches } from './peers/missing-batches.ts'
import { openSync } from './sync/open-sync.ts'
import { PeerSource, unlessEnded } from './sync/peer-source.ts'
import { createPeerAnswers } from './peers/peer-answers.ts'
import { PeerHeights } from './peers/peer-heights.ts'
import { SetLinks } from './peers/set-links.ts'
import { SigningGate } from './signing/signing-gate.ts'
import { signsAbove, SigningRecovery } from './signing/signing-recovery.ts'
import { BlockRest } from './pool/block-rest.ts'
import { EvidenceReports } from './pool/evidence-reports.ts'
import { JamWatch } from './pool/jam-watch.ts'
import { Lease } from './pool/lease.ts'
import { openPool } from './pool/open-pool.ts'
import { Orphans } from './pool/orphans.ts'
import { OwnBatches } from './pool/own-batches.ts'
import { PoolAdmission } from './pool/pool-admission.ts'
import { PoolWork } from './pool/pool-work.ts'
import { Renewal } from './pool/renewal.ts'
import { Submissions } from './pool/submission.ts'
import { SubmissionLog } from './pool/submission-log.ts'
import type { ConnectedPeer } from './ports.ts'
import { loadHeight } from './restart.ts'
import { nativeSchemes, createSignedVerifier } from './signature-schemes.ts'
import { runAtOnce } from './synchronous/loop.ts'
import { Synchrony } from './synchronous/watch.ts'
import type { ChainTrust } from './trust/chain-trust.ts'
import { CommitmentTiming } from './voting/commitment-timing.ts'
import { CoreTimers } from './voting/core-timers.ts'
import { Driver } from './voting/driver.ts'
import { InputQueue } from './voting/input-queue.ts'
import { LeaderTurns } from './voting/leader-turns.ts'
import { LostCommitments, waitingOf } from './voting/lost-commitments.ts'
import { Outputs } from './voting/outputs.ts'
import { PoolCommitments } from './voting/pool-commitments.ts'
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
type CommonParts = ReturnType<typeof createCommonParts>
type PoolParts = ReturnType<typeof createPoolParts>
type BlockParts = ReturnType<typeof createBlockParts>
type PeerParts = ReturnType<typeof createPeerParts>

export interface Loaded {
  readonly trust: ChainTrust
  readonly trie: StateTrie
  readonly state: ChainHead['state']
}

export function createParts(options: ReplicaOptions, loaded: Loaded, arrivals: Arrivals) {
  const common = createCommonParts(options, loaded)
  const withPool = { ...common, ...createPoolParts(options, common) }
  const withBlocks = { ...withPool, ...createBlockParts(options, common, { ...arrivals, trie: loaded.trie }) }
  const withPeers = { ...withBlocks, ...createPeerParts(options, withBlocks, arrivals) }
  return { ...withPeers, ...createVotingParts(options, withPeers, arrivals) }
}

/** Widely shared components: the consensus core's state and inputs, the timers, and the batches that this node
 *  holds. */
function createCommonParts(options: ReplicaOptions, { trust, trie, state }: Loaded) {
  const { genesis, settings, store, keys, sets, signing, transport, clock, log } = options
  const { attestingKey, attesterStore, schemes = nativeSchemes } = options
  const headerSource = new PeerSource({ transport, clock, log, roundsMax: Number.POSITIVE_INFINITY })
  const anchor = new AnchorFetcher({ trust, transport, source: headerSource })
  const signingGate = new SigningGate({ genesis, signing })
  const selfAt = (height: Height) =>
    signingGate.maySign && sets.knowsRulesOf(height) ? sets.voterAt(height, keys.votingKey) : undefined
  const { deltaMs } = genesis
  const inputs = new InputQueue()
  const mempool = openPool({ sets, settings, nextHeight: state.height + 1 })
  const batches = new HeldBatches({ mempool, store, clock })
  const head = new ChainHead({ genesis, store, sets, mempool, batches, selfAt, state, trie })
  const core = createState(head.context().voters, deltaMs)
  const isAdaptive = deltaMs === undefined && settings.viewTimeoutMinMs < settings.viewTimeoutMs
  const turns = isAdaptive ? new LeaderTurns({ core, clock, debtMaxMs: settings.viewTimeoutMs }) : undefined
  const hasNullifyVote = (view: View) => (core.views.get(view)?.nullifies.size ?? 0) > 0
  const timers = new CoreTimers({ pace: settings, clock, inputs, deltaMs, turns, hasNullifyVote })
  const verifySigned = createSignedVerifier(genesis, schemes)
  const attesting = new Attesting({
    genesis,
    sets,
    head,
    anchor,
    store,
    keys,
    attestingKey,
    declinesRanges: options.declinesRanges,
    retiredKeys: options.retiredKeys,
    attesterStore,
    verifySigned,
    transport,
    clock,
    log,
  })
  return {
    trust,
    anchor,
    headerSource,
    attesting,
    signingGate,
    selfAt,
    inputs,
    timers,
    mempool,
    batches,
    head,
    blockPace: new BlockPace(),
    roundTripMs: lowestRoundTrip(core, () => typicalRoundTripMs(transport, transport.peers())),
    core,
    turns,
    verifySigned,
  }
}

/** First stage: this node batches a client's message, adds the batch to the pool and persists it. */
function createPoolParts(options: ReplicaOptions, common: CommonParts) {
  const { genesis, settings, store, keys, sets, transport, clock, log, fewestEraBlocks, onFatal } = options
  const { core, inputs, mempool, batches, head, blockPace, roundTripMs, verifySigned } = common
  const validation = { genesis, head, store, clock, verifySigned, fewestEraBlocks }
  const { blockIntervalMs: intervalMs } = settings
  const onChange = (): void => {
    poolWork.notify()
    submissions.replan()
  }
  const onBatchDue = (): void => submissions.onBatchDue()
  const rest =
    intervalMs === 0 || genesis.deltaMs !== undefined
      ? undefined
      : new BlockRest({ intervalMs, core, mempool, sets, clock, roundTripMs, onChange, onBatchDue })
  const poolWork = new PoolWork({ mempool, inputs, rest })
  const orphans = new Orphans({ mempool, batches })
  const admission = new PoolAdmission({ ...validation, mempool, orphans, batches, core, poolWork, onFatal })
  const jamWatch = new JamWatch({ core, mempool, clock })
  const lease = new Lease({ mempool, head })
  const own = new OwnBatches({
    genesis,
    keys,
    mempool,
    admission,
    lease,
    head,
    clock,
    transport,
    isBlockComing: () => hasQuorumCommitted(core),
    isFollower: () => core.context.voters.self === undefined,
    maxBytes: settings.batchMaxBytes,
    backlogMaxMs: settings.backlogMaxMs,
  })
  const renewal = new Renewal({ head, store, mempool, own, lease, log: options.log })
  const submissionLog = new SubmissionLog({ keys, mempool, store, batches, own, lease, clock })
  const submissions = new Submissions({
    ...validation,
    keys,
    mempool,
    blockPace,
    rest,
    // The synchronous model's votes follow fixed waits, so a batch gains nothing by waiting for one.
    publishesWithVote: () => genesis.deltaMs === undefined && core.context.voters.self !== undefined,
    onFatal,
    own,
    submissionLog,
    batches,
    validatorCount: () => core.context.leaders.length,
    spacingMinMs: settings.batchMaxDelayMs,
  })
  const evidence = new EvidenceReports({ genesis, store, head, submissions, transport, log, onFatal })
  return { rest, poolWork, admission, jamWatch, own, renewal, submissionLog, submissions, evidence }
}

/** Second stage: nodes fetch batches that gossip lost, and build a block from the batches that validators list. */
function createBlockParts(
  options: ReplicaOptions,
  common: CommonParts,
  { trie, onBatch, onFinal }: Pick<Loaded, 'trie'> & Arrivals,
) {
  const { genesis, store, sets, transport, clock, log, onFatal } = options
  const { fewestEraBlocks, schemes = nativeSchemes } = options
  const { core, timers, mempool, batches, head, anchor, blockPace, selfAt, verifySigned } = common
  const fetcher = new BatchFetcher({ genesis, transport, clock, log, blockPace, onBatch })
  const handover = new Handover({ core, mempool, sets, transport, clock, log, blockPace })
  const missing = new MissingBatches({ store, core, head, batches, fetcher, transport, onFatal })
  const execution = new BlockExecution({
    genesis,
    store,
    verifySigned,
    fewestEraBlocks,
    trie,
    sha256,
    schemes,
    batchOf: (id) => batches.get(id),
    isPending: (id) => mempool.hasMessage(id),
    newPace: options.newPace,
  })
  const work = new BlockWork({
    genesis,
    head,
    admits: (height, id) => unlessEnded(anchor.admits(height, id)),
    batches,
    execution,
    fetcher,
    timers,
    selfAt,
    clock,
    log,
    onFinal,
    onFatal,
  })
  return { fetcher, handover, missing, work }
}

/** Third stage: peers report their heights, and send the frames and blocks that this node lacks. */
function createPeerParts(
  options: ReplicaOptions,
  parts: CommonParts & PoolParts & BlockParts,
  { onFrame, onFork, onSigningChange }: Arrivals,
) {
  const { genesis, settings, store, keys, sets, signing, transport, verifier, clock, log, onFatal } = options
  const { oldBlocks, verifyAhead } = options
  const { core, inputs, batches, head, trust, anchor, attesting, signingGate, selfAt, evidence, work } = parts
  const { deltaMs } = genesis
  const heights = new PeerHeights(sets)
  const forks = {
    isLeft: (height: Height, id: BlockId) => synchrony?.isLeft(height, id) === true,
    onForeignBlock: () => synchrony?.onForeignBlock(),
  }
  const sync = openSync({
    genesis,
    head,
    work,
    forks,
    oldBlocks,
    transport,
    verifier,
    isSelf: (validator) => sets.newest.set.validators[validator]?.votingKey === keys.votingKey,
    verifyAhead,
    clock,
    log,
    onFatal,
  })
  const awaited = new AwaitedBlocks({ sets, head, inputs, clock, blocksMax: signsAbove(genesis) })
  const links = new SetLinks({ trust, anchor, sets, head, inputs, transport, clock, log, onFatal })
  // After a fork, a finalization may be of the branch that the operators have abandoned (X1).
  const hasForked = (options.forks?.known.length ?? 0) > 0
  const onProven = (certificate: Finalization): void => {
    signing?.notice({ kind: 'certificate', certificate })
    recovery?.noteLaterBlock()
  }
  const heightProofs = hasForked
    ? undefined
    : new HeightProofs({ ...options, links, heights, head, onProven })
  const answers = createPeerAnswers({
    genesis,
    core,
    head,
    store,
    batches,
    sets,
    signingGate,
    anchor,
    attesting,
  })
  const gossipRepair = new GossipRepair({
    core,
    inputs,
    transport,
    clock,
    log,
    onFatal,
    answers,
    links,
    heights,
    sync,
    missing: parts.missing,
    rest: parts.rest,
    awaited,
    statusIntervalMs: settings.statusIntervalMs,
    onFrame,
    onStatus: (peer, status) => {
      heightProofs?.onPeerHeight(peer, status.finalHeight)
      synchrony?.onStatus(peer, status)
    },
    signedBlocks: async (height) => (await loadHeight(options, height)).restored.blocks,
  })
  const recovery =
    signing === undefined
      ? undefined
      : new SigningRecovery({
          ...options,
          head,
          signingGate,
          signing,
          heights,
          answers,
          onFrame,
          onStatus: (peer, status) => gossipRepair.takeStatus(peer, status),
          onChange: onSigningChange,
        })
  store.repair = createBlockRepair({ genesis, store, transport, verifier, clock, log })
  const synchrony: Synchrony | undefined =
    deltaMs === undefined
      ? undefined
      : new Synchrony({
          deltaMs,
          sets,
          store,
          head,
          inputs,
          signing,
          selfAt,
          heights,
          gossipRepair,
          evidence,
          transport,
          verifier,
          clock,
          log,
          forks: options.forks,
          reachesQuorum: options.reachesQuorum,
          onFork,
          onFatal,
        })
  return { heights, sync, awaited, links, answers, gossipRepair, recovery, synchrony }
}

/** Last stage: validators list their pending batches and vote, until the block is final. */
function createVotingParts(
  options: ReplicaOptions,
  parts: CommonParts & PoolParts & BlockParts & PeerParts,
  { onSigningChange }: Arrivals,
) {
  const { genesis, store, keys, sets, signing, transport, clock, log, observe, onFatal } = options
  const { core, inputs, timers, mempool, batches, head, roundTripMs } = parts
  const { admission, submissions, evidence } = parts
  const { fetcher, work, heights, gossipRepair, synchrony } = parts
  const lost =
    signing === undefined
      ? undefined
      : new LostCommitments({
          head,
          batches,
          clock,
          onFatal,
          signing,
          onChange: onSigningChange,
          fetch: (id, height) => fetcher.want(id, { height, holders: [], isUrgent: true }),
          ...waitingOf(core, transport),
        })
  const unbacked = new UnbackedCommitments({ core, inputs, batches, lost, clock, log })
  // The core runs on while a remote signer works, so that signer gets only the grace period.
  const patienceMs = signing?.answersLater ? options.settings.proposalGraceMs : Number.POSITIVE_INFINITY
  const timing =
    synchrony === undefined ? new CommitmentTiming({ core, clock, roundTripMs, patienceMs }) : undefined
  const commitments = new PoolCommitments({
    rest: parts.rest,
    timing,
    core,
    sets,
    head,
    mempool,
    batches,
    heights,
    work,
    lost,
    clock,
  })
  const proofs = new VrfProofs({ genesis, head, keys, clock })
  const outputs = new Outputs({
    inputs,
    timers,
    turns: parts.turns,
    rest: parts.rest,
    timing,
    store,
    head,
    signing,
    transport,
    onFatal,
    batches,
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
    core,
    inputs,
    timers,
    head,
    signing,
    observe,
    onFatal,
    proofs,
    outputs,
    run: synchrony && ((loop) => runAtOnce({ ...loop, clock, transport, timers, synchrony })),
  })
  return { driver, commitments, lost, unbacked }
}
