// Creates the network and the replica, without starting them.
// The node's home directory must already be open (open-home.ts).
import { longWork } from '../api/budget/long-work.ts'
import { availableParallelism } from 'node:os'
import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { Accounts } from '../../state/accounts/index.ts'
import { warnWithoutSodium } from '../../core/crypto/native/index.ts'
import { isClosedNode } from '../../state/home/closed.ts'
import { permissioningOf } from '../../state/home/guard-rules.ts'
import { isOnThisMachine, Network, type NetworkOptions } from '../network/index.ts'
import { openStateTrie, ChainReplica, type ReplicaOptions } from '../replica/index.ts'
import { conflictOf } from '../../core/sequencing/index.ts'
import { pagesDirectory } from '../../state/storage/index.ts'
import { openTrieThread, verifyAhead, VerifyingThread, wantsTrieThread } from '../threads/index.ts'
import type { RepairableTrie } from '../../core/trie/index.ts'
import { assert } from '../../util/assert.ts'
import { type AccessRecord, openAccessRecord } from './accounts/access-record.ts'
import { announcedDenials } from './accounts/announced-denials.ts'
import { inheritedPermissioning } from './accounts/inherited-permissioning.ts'
import { AccountsWatch } from './accounts/accounts-watch.ts'
import { BalanceFile } from './accounts/balance-file.ts'
import { IncomingValidators } from './accounts/incoming-validators.ts'
import { watchOwnRemoval } from './accounts/outgoing.ts'
import { openAttesterFile } from './attester-file.ts'
import { systemClock, wakelessClock } from './clock.ts'
import { ClockWatch } from './clock-watch.ts'
import { withEarlyRepair } from './history/early-repair.ts'
import { RepairingTrie } from './history/trie-repair.ts'
import { createNetworkHandler, createTransport } from './network-ports.ts'
import type { OpenHome } from './open-home.ts'
import { ConfigWatch } from './settings/config-watch.ts'
import { Attendance } from './health/attendance.ts'
import { HeightLog } from './health/height-log.ts'
import { Presence } from './health/presence.ts'
import { ValidatorDelays } from './health/validator-delays.ts'
import { NodeSynchrony } from './synchronous/warnings.ts'
import { softwareVersion } from './version.ts'

export interface OpenChain {
  readonly network: Network
  readonly replica: ChainReplica
  readonly trie: RepairingTrie
  /** Undefined unless the fault model is synchronous. */
  readonly synchrony: NodeSynchrony | undefined
  readonly clocks: ClockWatch
  readonly heights: HeightLog
  /** Which validators signed the recent blocks. */
  readonly attendance: Attendance
  readonly presence: Presence
  readonly delays: ValidatorDelays
  readonly accounts: Accounts
  readonly accessRecord: AccessRecord
  readonly incoming: IncomingValidators
  /** Watch the files that the operator may change while the node runs. */
  readonly watches: readonly (AccountsWatch | ConfigWatch)[]
}

export async function openChain(home: OpenHome): Promise<OpenChain> {
  const { genesis, sets, store, checkpoint, old, role, config, metrics, log, fail } = home
  const { keys, signing } = role
  warnWithoutSodium(home.log)
  const clocks = new ClockWatch({ nowMs: () => Date.now(), monotonicMs: wakelessClock() }, () =>
    sets.indexOf(keys.votingKey),
  )
  // The network is created before the replica and started after it.
  let replica: ChainReplica | undefined
  const presence: Presence = new Presence({
    connected: () =>
      new Set(network.peers().flatMap(({ validator, isSilent }) => (isSilent ? [] : (validator ?? [])))),
    isValidator: () => replica?.validator !== undefined,
    finalHeight: () => store.tip.height,
    claimedHeights: () => replica?.claimedHeights ?? new Map(),
    memberCount: () => sets.members.size,
    elapsedMs: () => performance.now(),
  })
  const delays = new ValidatorDelays({
    elapsedMs: () => performance.now(),
    onlineSince: (validator) => (validator === replica?.validator ? 0 : presence.onlineSince(validator)),
  })
  const balances: BalanceFile = new BalanceFile(home.paths.balances, () => accounts.all, log)
  home.parts.add(() => balances.stop())
  const accounts = new Accounts({
    now: () => performance.now(),
    validatorCount: () => sets.validatorPeers.newest.size,
    onCharge: () => balances.noteCharge(),
  })
  const accessRecord = await openAccessRecord(home, accounts, () => network)
  const nowMs = () => Math.max(Date.now(), replica?.head.state.time ?? 0)
  const incoming = new IncomingValidators(home.paths.incoming, { genesis, sets, nowMs })
  const network: Network = new Network({
    ...networkOptionsOf(home),
    incoming,
    onSeen: (peer, host) => accessRecord.lastSeen.note(`peer ${peer}`, host, Date.now()),
    accounts,
    handler: createNetworkHandler({ ...home, clocks, presence, delays, replica: () => replica }),
    // NodeMetrics already collects the process metrics.
    metrics: prometheusMetrics({ registry: metrics.registry, collectDefaultMetrics: false }),
  })
  const accountsWatch = new AccountsWatch(home, accounts, network)
  const watches = [accountsWatch, new ConfigWatch(home, accounts, network)]
  await accountsWatch.tokenWritten
  await balances.restore()
  const synchrony = await NodeSynchrony.open({
    genesis,
    sets,
    path: home.paths.forks,
    self: () => replica?.validator,
    network: () => network,
    replica: () => replica,
  })
  const heights = new HeightLog()
  const { openTrie, ...threads } = threadsOf(home, network)
  let trie: RepairingTrie | undefined
  const options: ReplicaOptions = {
    genesis,
    sets,
    checkpoint,
    store,
    keys,
    signing,
    log,
    settings: config,
    ...(await openAttesting(home)),
    transport: createTransport(network),
    verifier: network.verifier,
    ...threads,
    openTrie: async (...opening) => {
      trie = new RepairingTrie(await openTrie(...opening), store, fail)
      return trie
    },
    ...(old === undefined ? {} : { oldBlocks: old }),
    ...synchrony?.ports,
    clock: systemClock,
    newPace: longWork,
    onFatal: fail,
    observe: (input, outputs, core) => {
      metrics.onStep(input, outputs, core, heights.onStep(input, outputs, core))
      delays.onStep(input, core)
    },
  }
  // `config` may be old: a node restarts within its process after a repair or state sync.
  const { allowlist, denylist } = network.access.lists
  replica = await withEarlyRepair(home, { ...networkOptionsOf(home), allowlist, denylist }, () =>
    ChainReplica.open(options),
  )
  assert(trie !== undefined, 'a replica without a trie')
  await watchOwnRemoval(home, replica, accounts, network)
  const attendance = await Attendance.of(genesis, store)
  replica.onFinal(({ height, final: { block, finalization } }) =>
    attendance.note(block, finalization, sets.at(height) ?? sets.next),
  )
  const observers = { clocks, heights, attendance, presence, delays, accessRecord, incoming, watches }
  return { network, replica, trie, synchrony, accounts, ...observers }
}

/** The keys and the file for Ethereum contracts. */
async function openAttesting({
  genesis,
  role,
  retiredKeys,
  paths,
  config,
  log,
}: OpenHome): Promise<
  Pick<ReplicaOptions, 'attestingKey' | 'declinesRanges' | 'retiredKeys' | 'attesterStore'>
> {
  const attests = config.attest !== 'off'
  return {
    attestingKey: attests ? await role.attestingKey() : undefined,
    declinesRanges: config.attest !== 'on',
    retiredKeys: retiredKeys
      .flatMap(({ key }) => key ?? [])
      .map(({ votingKey, attestingKey }) => ({ votingKey, ...(attests && { attestingKey }) })),
    attesterStore: await openAttesterFile(paths.attesters, genesis.hash, log),
  }
}

function networkOptionsOf({
  genesis,
  sets,
  localIdentity,
  config,
  settings,
  paths,
  log,
}: OpenHome): Omit<NetworkOptions, 'handler'> {
  return {
    genesis,
    sets,
    identitySeed: localIdentity.keys.nodeSeed,
    version: softwareVersion(),
    attests: config.attest !== 'off',
    listen: config.p2p,
    announce: config.announce,
    bootstrap: config.bootstrap,
    persistentPeers: config.persistentPeers,
    allowlist: config.allowlist,
    denylist: config.denylist,
    announcements: announcedDenials(paths.announcedDenials, log),
    privatePeerIds: config.privatePeerIds,
    isPermissioned: config.permissioned === 'on',
    isPermissionedByAccounts: permissioningOf(settings) === 'by-accounts',
    inheritance: inheritedPermissioning(paths.hostPermissioned, settings, log),
    isClosed: isClosedNode(config),
    hasPex: config.pex === 'on',
    convicts: ({ first, second }) => conflictOf(first, second, genesis.faultModel) !== undefined,
    settings: {
      maxPeers: config.maxPeers,
      statusIntervalMs: config.statusIntervalMs,
      untrustedMessagesPerSecond: config.untrustedMessagesPerSecond,
      untrustedCpuPercent: config.untrustedCpuPercent,
    },
  }
}

/** Worker threads for the trie and for signature verification, if the machine has enough cores. */
function threadsOf(
  { paths, config, parts, log, fail }: OpenHome,
  { verifier }: Network,
): Pick<ReplicaOptions, 'verifyAhead'> & {
  openTrie: (...opening: Parameters<typeof openStateTrie>) => Promise<RepairableTrie>
} {
  const thread = new VerifyingThread(log)
  parts.add(() => thread.stop())
  const cores = availableParallelism()
  const isShared = config.bootstrap.some(isOnThisMachine)
  const directory = pagesDirectory(paths.database)
  return {
    // On a single core a second thread gains nothing.
    ...(cores > 1 ? { verifyAhead: (received) => verifyAhead(received, verifier, thread) } : {}),
    openTrie: wantsTrieThread(config.trieThread, { cores, isShared })
      ? (trie, onMissing) => openTrieThread({ ...trie, directory, log, onFailed: fail }, onMissing)
      : openStateTrie,
  }
}
