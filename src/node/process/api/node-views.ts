// Assembles the views of a running node that the API, the metrics and the operator log read.

import { basename, join } from 'node:path'
import { Bookmark } from '../../../state/storage/index.ts'
import type { PublicKey } from '../../../core/types/index.ts'
import {
  type ApiPorts,
  type ApiServer,
  type GrowthView,
  ReadBudget,
  readMemoryBytes,
  type WarningView,
  WriteBudget,
} from '../../api/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import { accountsPathOf } from '../../../state/home/config.ts'
import { genesisTimeProblem } from '../../../state/home/genesis-time.ts'
import { WriteWatch, watchWrites } from '../accounts/write-watch.ts'
import { systemClock } from '../clock.ts'
import { budgetShare } from '../memory-limit.ts'
import { createTransport } from '../network-ports.ts'
import type { OpenChain } from '../open-chain.ts'
import type { OpenHome } from '../open-home.ts'
import { type RequestPorts, requestPorts } from '../request-ports.ts'
import { type Budgets, totalOf } from '../servers.ts'
import { createReceiptSigner } from '../signing/own-keys.ts'
import { softwareVersion } from '../version.ts'
import { type ApiViewOptions, apiView } from './api-view.ts'
import { BackupWatch } from '../health/backup-watch.ts'
import { ChainTimes } from '../health/chain-times.ts'
import { Disks } from '../health/disk-forecast.ts'
import { LagWatch, releaseProblem } from '../health/sync-status.ts'
import { LostBlocks } from '../health/lost-blocks.ts'
import { UnopenedMessages } from '../unopened-messages.ts'
import { membershipOf, retiredKeyOf } from './membership-view.ts'
import { watchForOperator } from '../health/operator-log.ts'
import { PendingKeys } from './trie-view.ts'
import {
  accountWarnings,
  closedWarnings,
  denialWarnings,
  duplicateWarnings,
  permissionWarnings,
} from '../health/permissions-view.ts'
import { ProofMaker } from '../proofs/proof-maker.ts'
import { Stranding } from '../health/stranding.ts'
import { entryWarnings } from '../health/refused-entries.ts'

interface NodeViews {
  readonly ports: ApiPorts
  readonly budgets: Budgets
  /** Starts the operator log. Returns a function that stops it. */
  readonly watch: (httpAddress: string) => () => void
}

/** @param servers the API servers started so far. */
export function createViews(home: OpenHome, chain: OpenChain, servers: readonly ApiServer[]): NodeViews {
  const { genesis, genesisText, store, localIdentity, role, config, metrics, parts, log } = home
  const { replica, network, synchrony, clocks, heights, attendance, presence } = chain
  const pendingKeys = new PendingKeys(replica.mempool, sha256)
  replica.onPooled((ids) => pendingKeys.add(ids))
  replica.onFinal((event) => heights.onFinal(event))
  replica.onFinal(({ removedBatches }) => pendingKeys.remove(removedBatches))
  const budgets = createBudgets(chain)
  const startedAt = Date.now()
  presence.start()
  parts.add(() => presence.stop())
  replica.onFinal(({ height, final: { finalization } }) => {
    if (height >= replica.bestKnownHeight && replica.head.state.time >= startedAt)
      presence.noteVoters(finalization.signatures.map(({ validator }) => validator))
  })
  const { lost, stranding } = watchMissingBlocks(home, chain)
  const requests = requestPorts(home, chain)
  const writeWatch = new WriteWatch()
  const view: ApiViewOptions = {
    genesis,
    genesisText,
    replica,
    network,
    store,
    synchrony,
    heights,
    attendance,
    presence,
    delays: chain.delays,
    pendingKeys,
    ...watchGrowth(home, chain),
    log,
    trie: replica.trie,
    namespaces: home.namespaces,
    lost,
    stranding,
    stall: home.stall,
    writeWatch,
    accounts: chain.accounts,
    unrepaired: () => [
      ...(lost.isRebuilding() ? ['the whole database'] : []),
      ...store.repairs.unrepaired,
      ...[...store.repairs.unreadable].map((path) => `${basename(path)}, which cannot be read`),
    ],
    elapsedMs: () => performance.now(),
    lag: new LagWatch(() => performance.now()),
    poolMaxBytes: config.poolMaxBytes,
    validatorName: config.validatorName,
    // `home.old` is a damaged database that was moved aside. If it was pruned, its replacement starts with a state sync.
    usesStateSync: config.history !== 'all' || (home.old?.firstHeight ?? 1) > 1,
    signing: role.signing,
    signingProblem: role.problem,
    ...requests,
    warnings: () => [
      ...warningsOf(home, { ...chain, ...requests }, { isReady: () => ports.readiness().isReady }),
      ...chain.watches.flatMap((watch) => watch.warnings()),
      ...writeWatch.warnings(),
    ],
    ...watchKeys(home, chain, () => ports.readiness().isReady),
    version: softwareVersion(),
    startedAt,
    proofs: new ProofMaker({
      store,
      trie: replica.trie,
      sha256,
      receiptSigner: createReceiptSigner(localIdentity),
      clock: systemClock,
    }),
    statusOf: (peer) => replica.statusOf(peer),
    metricsText: () => metrics.text(),
  }
  replica.onFinal((event) => view.proofs.blocks.noteFinal(event))
  const ports = apiView(view)
  watchWrites(writeWatch, replica, ports, { peerId: network.peerId, parts })
  metrics.attach({
    ...view,
    clockAheadMs: () => clocks.aheadMs,
    isReady: () => ports.readiness().isReady,
    status: () => ports.status(),
    streamFigures: () => totalOf(servers),
    readFigures: () => budgets.readBudget.figures(),
    writeFigures: () => budgets.writeBudget.figures(),
  })
  return { ports, budgets, watch: (httpAddress) => watchForOperator({ ...view, ports, log, httpAddress }) }
}

/** Reports for how long the node's present key and its retired ones are needed. */
function watchKeys(
  { genesis, role, retiredKeys, store, paths, log, parts }: OpenHome,
  { replica }: OpenChain,
  isReady: () => boolean,
): Pick<ApiViewOptions, 'membership' | 'retiredKeys'> {
  const { sets, attesting } = replica
  const bookmarkOf = (validator: number) => new Bookmark(join(paths.database, `sealed-${validator}`))
  const watch = (votingKey: PublicKey) => {
    const unopened = new UnopenedMessages({ genesis, votingKey, sets, store, bookmarkOf, log })
    replica.onFinal(() => unopened.wake())
    parts.add(() => unopened.stop())
    unopened.wake()
    return () => ({
      sets,
      votingKey,
      handover: attesting.lists.handoverOf(votingKey),
      unopened: unopened.state,
    })
  }
  const own = watch(role.keys.votingKey)
  const retired = retiredKeys.map(({ key, ...rest }) => ({ ...rest, needs: key && watch(key.votingKey) }))
  return {
    membership: () =>
      membershipOf({
        ...own(),
        isValidator: replica.validator !== undefined,
        finalHeight: replica.head.state.height,
        leaving: replica.leaving,
      }),
    retiredKeys: () =>
      retired
        .filter(({ isDeleted }) => !isDeleted())
        .map(({ name, needs }) => retiredKeyOf(name, needs && { ...needs(), isSynced: isReady() })),
  }
}

function watchMissingBlocks({ old, role, config, log, parts }: OpenHome, { replica, network }: OpenChain) {
  const { signing, missingBlock: saved } = role
  const lost = new LostBlocks({ replica, old, signing, saved, elapsedMs: systemClock.elapsedMs })
  const transport = createTransport(network)
  const stranding = new Stranding({
    replica,
    transport,
    history: config.history,
    lost,
    log,
    clock: systemClock,
  })
  parts.add(stranding.start())
  return { lost, stranding }
}

function createBudgets({ replica }: OpenChain): Budgets {
  const readBudget = new ReadBudget({ memoryBytes: readMemoryBytes * budgetShare() })
  replica.onFinal(({ height }) => readBudget.noteBlock(height))
  return { readBudget, writeBudget: new WriteBudget() }
}

function watchGrowth(
  home: OpenHome,
  { replica }: OpenChain,
): Pick<ApiViewOptions, 'disk' | 'growth' | 'backups'> {
  const { store, config, parts } = home
  const disk = Disks.of([home.home, home.paths.database])
  disk.start()
  parts.add(() => disk.stop())
  const times = new ChainTimes({ replica, store, nowMs: Date.now })
  parts.add(times.start())
  const backups = new BackupWatch(home.home, accountsPathOf(home.home, config))
  parts.add(backups.start())
  const growth = (): GrowthView => {
    const { firstBlockTime, blocksPerDay } = times
    return {
      firstBlockTime,
      blocksPerDay,
      history: config.history,
      disk: disk.firstToFill,
      backup: backups.view,
    }
  }
  return { disk, growth, backups }
}

function warningsOf(
  { genesis, role }: OpenHome,
  { replica, network, clocks, synchrony, accounts, changeRequests }: OpenChain & RequestPorts,
  { isReady }: { readonly isReady: () => boolean },
): WarningView[] {
  const { height, time } = replica.head.state
  // A node that is not ready may simply not know of any blocks yet.
  const isUnused = height === 0 && isReady()
  const ofGenesis = genesisTimeProblem(genesis, { nowMs: Date.now(), isUnused })
  // A genesis time in the future pushes all block times into the future too.
  const ofClock = clocks.problem(ofGenesis === undefined ? time : 0) ?? role.clockWarning?.()
  const sources = { network, accounts, sets: replica.sets }
  const isGuarded = accounts.file !== undefined && replica.validator !== undefined
  const ofAccounts = network.guards.isClosed
    ? closedWarnings(sources)
    : isGuarded
      ? accountWarnings(sources)
      : []
  const ofPeers = [
    ...duplicateWarnings(sources),
    ...permissionWarnings(sources, isReady),
    ...denialWarnings(sources, changeRequests.open()),
    ...changeRequests.warnings(),
    ...entryWarnings(sources),
    ...ofAccounts,
  ]
  const ofDelays = synchrony?.warnings() ?? []
  return [releaseProblem(replica.sets), ofGenesis, ofClock, ...ofDelays, ...ofPeers].filter(
    (warning) => warning !== undefined,
  )
}
