// Implements the API's ports on top of the replica, the network and the store. Read-only, except for submitting
// messages and signed validator statements.
import type { Accounts } from '../../../state/accounts/index.ts'
import {
  type ApiPorts,
  type CommitmentsView,
  type GrowthView,
  type LogLevel,
  type MembershipView,
  type RetiredKeyView,
  type OperatorView,
  type ProgressView,
  requireOwnBlocks,
  type WarningView,
} from '../../api/index.ts'
import { type PeerStatus, protocolNumber } from '../../../core/codec/index.ts'
import { leaderOf } from '../../../core/consensus/index.ts'
import type { Network } from '../../network/index.ts'
import type { AnySigning, ChainReplica } from '../../replica/index.ts'
import type { ChainStore, NamespaceIndex } from '../../../state/storage/index.ts'
import type { StateTrie } from '../../../core/trie/index.ts'
import type { Genesis, PeerId, Vote } from '../../../core/types/index.ts'
import type { WriteWatch } from '../accounts/write-watch.ts'
import type { ChangeRequests } from '../change-requests.ts'
import { memoryView } from '../memory-limit.ts'
import { provenPosition } from '../proofs/given-proofs.ts'
import type { ProofMaker } from '../proofs/proof-maker.ts'
import { takeSigned } from '../signed-admission.ts'
import type { SigningProblem } from '../signing/own-keys.ts'
import type { NodeSynchrony } from '../synchronous/warnings.ts'
import type { Attendance } from '../health/attendance.ts'
import { attestationPorts } from './attestations-view.ts'
import { blockPorts } from './block-view.ts'
import type { Disks } from '../health/disk-forecast.ts'
import type { DiskStall } from '../health/disk-stall.ts'
import { ownSigning, signingOf, type SigningSources, validatorNameProblem } from '../health/signing-view.ts'
import { alarmsAt, type Findings, healthAt, type HealthSources } from '../health/health-facts.ts'
import type { HeightLog } from '../health/height-log.ts'
import { factsOf, type LagWatch, SyncProgress, syncStatusOf } from '../health/sync-status.ts'
import type { LostBlocks } from '../health/lost-blocks.ts'
import { type PendingKeys, triePorts } from './trie-view.ts'
import { guardsView, permissionsStatus, withAllowlistHint } from '../health/permissions-view.ts'
import { poolPorts } from './pool-view.ts'
import type { Presence } from '../health/presence.ts'
import { validatorSetView } from './membership-view.ts'
import type { Stranding } from '../health/stranding.ts'
import type { ValidatorDelays } from '../health/validator-delays.ts'
import { writePorts } from './write-ports.ts'

export interface ApiViewOptions extends OperatorSources, Omit<HealthSources, 'replica' | 'disk'> {
  readonly genesis: Genesis
  readonly genesisText: string
  readonly validatorName?: string
  readonly replica: ChainReplica
  readonly network: Network
  readonly store: ChainStore
  readonly trie: Pick<StateTrie, 'search'>
  readonly namespaces: NamespaceIndex
  readonly pendingKeys: PendingKeys
  readonly heights: HeightLog
  readonly presence: Presence
  readonly delays: Pick<ValidatorDelays, 'figures'>
  readonly lag: LagWatch
  /** Monotonic time. */
  readonly elapsedMs: () => number
  readonly lost: LostBlocks
  readonly stall: Pick<DiskStall, 'reason' | 'unlessStalled'>
  readonly stranding: Pick<Stranding, 'readiness' | 'refusal'>
  readonly writeWatch: Pick<WriteWatch, 'refusalOf'>
  readonly accounts: Accounts
  readonly signing: AnySigning | undefined
  readonly signingProblem: SigningProblem | undefined
  readonly attendance: Attendance
  readonly access: ApiPorts['access']
  readonly admitIncoming: ApiPorts['admitIncoming']
  readonly warnings: () => readonly WarningView[]
  readonly changeRequests?: Pick<ChangeRequests, 'view' | 'awaiting'>
  readonly membership: () => MembershipView | undefined
  readonly retiredKeys?: () => RetiredKeyView[]
  /** Undefined unless the fault model is synchronous. */
  readonly synchrony: Pick<NodeSynchrony, 'view' | 'delays'> | undefined
  readonly version: string
  /** Whether the node skips blocks when it is far behind. */
  readonly usesStateSync: boolean
  readonly growth?: () => GrowthView
  readonly proofs: ProofMaker
  /** Last status of each connected peer. */
  readonly statusOf: (peer: PeerId) => PeerStatus | undefined
  readonly metricsText: () => Promise<string>
}

export function apiView(options: ApiViewOptions): ApiPorts {
  const { genesis, replica, network, store } = options
  const present = () => ({ ...options, validator: replica.validator })
  const peering = { network, sets: replica.sets }
  const sync = new SyncProgress(options, options.elapsedMs)
  const syncStatus = () => syncStatusOf(factsOf(present()))
  const readiness = () => withAllowlistHint(sync.describe(syncStatus().readiness), peering)
  const findings = (): Findings => {
    const sources = present()
    return {
      readiness: readiness(),
      signing: ownSigning(sources),
      warnings: options.warnings(),
      memory: memoryView(),
      slow: [...options.delays.figures()].filter(([, { isSlow }]) => isSlow),
      signingOf: (validator) => signingOf(validator, sources),
    }
  }
  const proofs = proofPorts(options)
  const blocks = blockPorts(options)
  const ports: ApiPorts = {
    ...blocks,
    ...poolPorts(options),
    ...triePorts(options),
    ...proofs,
    // While this node lacks blocks that it once had, its latest state could prove that a final message is absent.
    trieProof: (key, height) => {
      if (height === undefined) requireOwnBlocks(ports)
      return proofs.trieProof(key, height)
    },
    ...attestationPorts(options),
    ...writePorts(options, syncStatus, blocks.messageStates),
    validatorNameProblem: () => ownNameProblem(present()),
    genesisText: () => options.genesisText,
    limits: () => replica.head.state.set.limits,
    validatorSet: async (height) =>
      height > replica.head.state.height + 2 ? undefined : validatorSetView(store, height),
    validators: () => ({
      faultModel: genesis.faultModel,
      powerTotal: replica.thresholds.powerTotal,
      faultyMax: replica.thresholds.faultyMax,
      quorum: replica.thresholds.quorum,
      recentBlocks: options.attendance.blockCount,
      validators: activitiesOf(options),
    }),
    submitSigned: async (kind, signed) =>
      takeSigned(
        {
          genesis,
          sets: replica.sets,
          verifier: network.verifier,
          finalHeight: replica.head.state.height,
          take: (frame) => {
            replica.onFrame(frame, { peerId: network.peerId, validator: null })
            network.publish(frame)
          },
        },
        kind,
        signed,
      ),
    changeRequests: () => options.changeRequests?.view() ?? { height: 0, requests: [] },
    commitments: () => commitmentsView(replica),
    evidence: () => replica.evidence,
    progress: () => progressView(options),
    readiness,
    lacksBlocks: () => options.lost.reason() !== undefined,
    withheld: () =>
      replica.anchor.isTied
        ? undefined
        : 'This node serves no blocks until it has verified that they lead to its checkpoint.',
    status: () => {
      const found = findings()
      const { eraBlocks, protocol: rules } = replica.sets.next.set
      return {
        health: healthAt(options, found),
        alarms: alarmsAt(options, found),
        faultModel: genesis.faultModel,
        rules,
        eraBlocks,
        chainId: genesis.chainId,
        genesisHash: genesis.hash,
        version: options.version,
        protocol: protocolNumber,
        peerId: network.peerId,
        validator: replica.validator ?? null,
        ...blocksStatus(options),
        view: replica.core.view,
        peerCount: network.peers().length,
        memory: found.memory,
        ...permissionsStatus(peering),
        guards: guardsView(network.guards),
        attests: network.attests,
        usesStateSync: options.usesStateSync,
        startedAt: options.startedAt,
        signing: found.signing,
        ...keysStatus(options),
        ...awaitingStatus(options),
        warnings: found.warnings,
        ...(options.synchrony === undefined ? {} : { synchrony: options.synchrony.view() }),
      }
    },
    peers: () => peersView(options),
    metricsText: options.metricsText,
    access: options.access,
    admitIncoming: options.admitIncoming,
    operator: () => operatorView(options, ports),
    setLogLevel: (level) => {
      options.log.level = level
    },
  }
  return ports
}

function keysStatus(options: ApiViewOptions): {
  membership?: MembershipView
  retiredKeys?: RetiredKeyView[]
} {
  const [membership, retiredKeys = []] = [options.membership(), options.retiredKeys?.()]
  return { ...(membership && { membership }), ...(retiredKeys.length > 0 && { retiredKeys }) }
}

function ownNameProblem(sources: ApiViewOptions & SigningSources) {
  const { validatorName = '', replica, validator } = sources
  const { validators } = replica.sets.next.set
  return validatorNameProblem(validatorName, { validators, validator, signing: ownSigning(sources) })
}

function awaitingStatus(options: ApiViewOptions) {
  const changeRequests = options.changeRequests?.awaiting() ?? []
  return changeRequests.length === 0 ? {} : { changeRequests }
}

function blocksStatus({ replica, store, growth }: ApiViewOptions) {
  const { height, blockId, time, stateRoot } = replica.head.state
  return {
    firstHeight: store.firstHeight,
    ...growth?.(),
    finalHeight: height,
    finalBlockId: blockId,
    finalBlockTime: time,
    stateRoot,
    height: height + 1,
  }
}

function activitiesOf(options: ApiViewOptions): ReturnType<ApiPorts['validators']>['validators'] {
  const { replica, attendance } = options
  const sources = { ...options, validator: replica.validator }
  const delays = options.delays.figures()
  const versions = new Map(options.network.peers().map(({ validator, version }) => [validator, version]))
  return replica.sets.next.set.validators.map((validator, index) => ({
    ...validator,
    signing: signingOf(index, sources),
    missedVotes: attendance.missedBy(index),
    lastSignedHeight: attendance.lastSignedBy(index) ?? null,
    delays: delays.get(index),
    version: index === replica.validator ? options.version : versions.get(index),
  }))
}

function peersView({ network, statusOf }: ApiViewOptions): ReturnType<ApiPorts['peers']> {
  const guards = network.peerGuards()
  return network.peers().map(({ peer, addresses, direction, validator, latencyMs, attests }) => ({
    peerId: peer,
    address: addresses[0] ?? '',
    direction,
    validator: validator ?? null,
    finalHeight: statusOf(peer)?.finalHeight ?? null,
    latencyMs: latencyMs === undefined ? null : Math.round(latencyMs * 10) / 10,
    guards: guardsView(guards.get(peer)),
    attests,
  }))
}

function proofPorts({
  genesis,
  store,
  replica,
  proofs,
  namespaces,
}: ApiViewOptions): Pick<
  ApiPorts,
  | 'setChain'
  | 'finalityProof'
  | 'positionProofs'
  | 'provenPosition'
  | 'namespaceProof'
  | 'spanProof'
  | 'selectionProof'
  | 'firstNamespaceHeight'
  | 'trieProof'
  | 'trieRangeProof'
  | 'headers'
  | 'receipt'
> {
  return {
    setChain: async (after) => textOf(await proofs.sets(after)),
    finalityProof: (id, wanted, pace) => proofs.finality(id, wanted, pace),
    positionProofs: (positions, pace) => proofs.positions(positions, pace),
    provenPosition: async (proof, height) =>
      height > replica.head.state.height
        ? undefined
        : provenPosition(proof, genesis, await validatorSetView(store, height)),
    namespaceProof: (namespace, range, pace) => proofs.namespace(namespace, range, pace),
    selectionProof: (selection, range, pace) => proofs.selection(selection, range, namespaces, pace),
    spanProof: (namespace, range, pace) => proofs.spans(namespace, range, namespaces, pace),
    firstNamespaceHeight: () => proofs.firstNamespaceHeight(),
    trieProof: (key, height) => proofs.trie.whole(key, height),
    trieRangeProof: (key, range) => proofs.trie.range(key, range),
    headers: (range, pace) => proofs.headers(range, pace),
    receipt: (ids) => JSON.stringify(proofs.receipt(ids)),
  }
}

function progressView({ replica, network, heights, presence }: ApiViewOptions): ProgressView {
  const { validator } = replica
  const { context, view, views, commitments } = replica.core
  const votes = views.get(view)
  const connected = network.peers().flatMap((peer) => (peer.validator === undefined ? [] : [peer.validator]))
  const present = new Set(validator === undefined ? connected : [...connected, validator])
  return {
    height: context.height,
    view,
    leader: context.leaders.length === 0 ? null : leaderOf(context.leaders, view),
    phase: heights.current?.phase ?? null,
    phaseMs: Math.round(heights.current?.sinceMs ?? 0),
    committed: ascending(commitments.keys()),
    notarized: ascending(votes?.notarizes.keys() ?? []),
    finalized: ascending(votes?.finalizes.keys() ?? []),
    connected: ascending(present),
    online: ascending(new Set([...present, ...presence.relayed()])).filter(
      // As in the health summary: a connection that has gone silent stays open for a while.
      (each) => each === validator || (presence.offlineMs(each) ?? presence.stuckAt(each)) === undefined,
    ),
  }
}

function ascending(indexes: Iterable<number>): number[] {
  return [...indexes].sort((a, b) => a - b)
}

function textOf(proof: object | undefined): string | undefined {
  return proof === undefined ? undefined : JSON.stringify(proof)
}

function commitmentsView({ core }: ChainReplica): CommitmentsView {
  const votes: Vote[] = []
  for (const view of core.views.values()) {
    votes.push(...view.notarizes.values(), ...view.nullifies.values(), ...view.finalizes.values())
  }
  return { height: core.context.height, view: core.view, commitments: [...core.commitments.values()], votes }
}

interface OperatorSources {
  readonly replica: ChainReplica
  readonly network: Network
  readonly disk: Pick<Disks, 'forecast'>
  /** A logger whose level may be changed. */
  readonly log: { level?: string }
}

/** The reply of `/v1/operator`.
 *  @param ports the same node's public API ports. */
function operatorView(
  { replica, network, disk, log }: OperatorSources,
  ports: Pick<ApiPorts, 'status'>,
): OperatorView {
  const { members } = replica.sets
  const unreachable = network.unreachable().map(({ peer, address, reason }) => ({
    peerId: peer ?? null,
    validator: peer === undefined ? null : (members.get(peer) ?? null),
    address,
    reason,
  }))
  const refused = network.refused().map(({ peer, ...rest }) => ({
    peerId: peer,
    ...rest,
  }))
  const { alarms } = ports.status()
  return {
    p2pAddresses: network.addresses(),
    alarms,
    unreachable,
    refused,
    disk: disk.forecast,
    logLevel: (log.level ?? 'info') as LogLevel,
  }
}
