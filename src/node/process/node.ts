// Node lifecycle: opens the node's home directory and the chain, starts all components and serves the APIs.
import { setTimeout as pause } from 'node:timers/promises'
import type { ApiServer } from '../api/index.ts'
import { HomeError } from '../../state/home/home-error.ts'
import { connectionsMax, type Network } from '../network/index.ts'
import type { ChainReplica } from '../replica/index.ts'
import { toError } from '../../util/errors.ts'
import { adoptGuards } from './settings/network-guards.ts'
import { systemClock } from './clock.ts'
import { notifyFollowers } from './follower-announcements.ts'
import { keepHistory } from './history/history.ts'
import { indexNamespaces } from './history/namespace-indexing.ts'
import { endRepairWhenDone, removeDamagedPages } from './history/repair.ts'
import { startScrub } from './history/scrub.ts'
import { fittedConfig, memoryProblem } from './memory-limit.ts'
import { NodeMetrics } from './metrics/node-metrics.ts'
import { type OpenChain, openChain } from './open-chain.ts'
import { sharesOf } from './open-files.ts'
import { type NodeOptions, type OpenHome, openHome } from './open-home.ts'
import { Opener } from './opener.ts'
import { Parts } from './parts.ts'
import { openServers } from './servers.ts'
import { keepLastBlockRecent } from './standby-blocks.ts'
import { DiskStall } from './health/disk-stall.ts'
import { LostBlocks } from './health/lost-blocks.ts'
import { createViews } from './api/node-views.ts'

/** If startup is aborted, the node gets this long to finish starting, so that it can shut down cleanly. */
const startGraceMs = 2_000

export interface RunningNode {
  /** `http://host:port` of the API. */
  readonly httpAddress: string
  readonly internalHttpAddress: string | undefined
  /** `http://host:port` of the blob API, if it is served. */
  readonly blobApiAddress: string | undefined
  /** Multiaddrs with the peer id. */
  readonly p2pAddresses: readonly string[]
  /** Resolves when the node has stopped, with the error if it stopped on its own. */
  readonly stopped: Promise<Error | undefined>
  stop(): Promise<void>
}

/** Starts the node in a home. If this function throws, nothing is left running.
 *  @throws HomeError, StorageError, listen errors, or an `AbortError` if aborted during startup. */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  const node = new Node(options)
  try {
    const starting = node.untilStarted()
    const settled = starting.then(
      () => undefined,
      () => undefined,
    )
    const onAbort = () =>
      void Promise.race([settled, pause(startGraceMs, undefined, { ref: false })]).then(() => node.stop())
    if (options.signal?.aborted === true) onAbort()
    else options.signal?.addEventListener('abort', onAbort, { once: true })
    await starting
  } catch (error) {
    await node.stop()
    throw error
  }
  return node
}

class Node implements RunningNode {
  readonly #options: NodeOptions
  readonly #parts: Parts
  #replica: ChainReplica | undefined
  #network: Network | undefined
  httpAddress = ''
  internalHttpAddress: string | undefined
  blobApiAddress: string | undefined

  constructor(options: NodeOptions) {
    this.#options = options
    this.#parts = new Parts(options.log)
  }

  get p2pAddresses(): readonly string[] {
    return this.#network?.addresses() ?? []
  }

  get stopped(): Promise<Error | undefined> {
    return this.#parts.stopped
  }

  stop(): Promise<void> {
    return this.#parts.stop()
  }

  untilStarted(): Promise<void> {
    return this.#parts.untilStarted(this.#start())
  }

  async #start(): Promise<void> {
    const fitted = fittedConfig(this.#options.settings)
    const shortage = memoryProblem(fitted)
    if (shortage !== undefined) this.#options.log.warn({}, shortage)
    const metrics = new NodeMetrics()
    metrics.start()
    const home = await openHome({
      ...this.#options,
      config: fitted,
      metrics,
      stall: new DiskStall(systemClock),
      parts: this.#parts,
      fail: (error) => this.#fail(error),
    })
    this.#parts.add(metrics.watchDatabase(home.paths.database))
    const chain = await openChain(home).catch((error: Error & { code?: string }) => {
      if (error.code !== 'other-history') throw error
      throw new HomeError('contradiction', `${home.paths.checkpoint}: ${error.message}`)
    })
    this.#replica = chain.replica
    this.#network = chain.network
    await this.#startAll(home, chain)
    const servers: ApiServer[] = []
    const { ports, budgets, watch } = createViews(home, chain, servers)
    const guarded = await adoptGuards(home, { ...chain, isReady: () => ports.readiness().isReady })
    const { config, log, sets, fileLimit } = home
    const addresses = await openServers({
      config,
      ports: {
        ...ports,
        submitMessages: guarded(ports.submitMessages),
      },
      budgets,
      log,
      blobCallsPath: home.paths.blobCalls,
      servers,
      accounts: chain.accounts,
      maxConnections: () =>
        sharesOf(fileLimit, connectionsMax(sets.members.size + chain.network.listedCount, config.maxPeers))
          .http,
      onShareChange: (listener) => {
        sets.onChange(listener)
        chain.network.onListedChange(listener)
      },
      beforeListen: () => home.slowStart?.end(),
      onReply: (reply) => metrics.onReply(reply),
      startPart: (start, stop) => this.#parts.start(start, stop),
    })
    Object.assign(this, addresses)
    this.#parts.add(watch(addresses.httpAddress))
  }

  /** Starts the replica, the network, follower announcements and history maintenance. */
  async #startAll(home: OpenHome, { network, replica, trie, synchrony, presence }: OpenChain): Promise<void> {
    const { genesis, store, checkpoint, old, role, config, log } = home
    const parts = this.#parts
    if (old !== undefined) {
      const hadHeight = new LostBlocks({
        replica,
        old,
        signing: role.signing,
        elapsedMs: systemClock.elapsedMs,
      }).heightAtStart
      const [path, hasPeer] = [home.paths.damagedDatabase, () => network.chainPeers().length > 0]
      parts.add(endRepairWhenDone(old, { path, store, replica, hadHeight, hasPeer, log }))
    }
    await removeDamagedPages(home.paths.database)
    parts.add(indexNamespaces({ index: home.namespaces, store, replica, log }))
    const own = { votingKey: role.keys.votingKey, open: role.open }
    const openingKeys = [own, ...home.retiredKeys.flatMap(({ key }) => key ?? [])]
    for (const { votingKey, open } of config.answerSealed === 'on' ? openingKeys : []) {
      const opener = new Opener({
        genesis,
        replica,
        store,
        log,
        clock: systemClock,
        onFatal: home.fail,
        votingKey,
        open,
        count: home.metrics.countSealedCalls(),
      })
      const unsubscribe = replica.onFinal((event) => opener.onFinal(event))
      parts.add(() => {
        unsubscribe()
        opener.stop()
      })
    }
    for (const part of [replica, network])
      await parts.start(
        () => part.start(),
        () => part.stop(),
      )
    parts.add(() => replica.onStopping())
    parts.add(notifyFollowers({ network, replica, votingKey: role.keys.votingKey, clock: systemClock }))
    parts.add(keepLastBlockRecent({ network, replica, presence }, systemClock))
    synchrony?.start()
    parts.add(() => synchrony?.stop())
    const endHistory = keepHistory({
      home: home.home,
      history: config.history,
      genesis,
      checkpoint,
      old,
      network,
      replica,
      store,
      signing: role.signing,
      log,
      onJoined: (joined) => void parts.stop(joined),
      onFatal: home.fail,
    })
    parts.add(endHistory)
    const onPass = () => home.metrics.onScrubbed()
    parts.add(startScrub({ ...home, trie, cpuPercent: config.scrubCpuPercent, onPass, onLost: home.fail }))
    const retreat = role.present?.(network)
    if (retreat !== undefined) parts.add(retreat)
  }

  #fail(error: unknown): void {
    if (this.#parts.isStopping) return
    const failure = toError(error)
    const { core, head } = this.#replica ?? {}
    const state = { height: core?.context.height, view: core?.view, finalHeight: head?.state.height }
    this.#options.log.error({ error: failure, ...state }, `shutting down: ${failure.message}`)
    void this.#parts.stop(failure)
  }
}
