// CometBFT with its own key-value application, tuned for speed.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../src/cli/commands/bench/bench-network.ts'
import { Failure } from '../../src/cli/errors.ts'
import { CometbftTarget } from './cometbft-target.ts'
import type { Found, JoiningNode, PortTo, RunningContender, Syncing } from './contender.ts'
import { applyFault, type Fault, launcherOf } from './fault.ts'
import { onOwnCore } from './one-core.ts'
import { jsonFrom, outputOf, PeerProcesses } from './peer-processes.ts'
import { changeToml, type TomlChanges } from './toml.ts'

const host = '127.0.0.1'
/** Blocks that its route returns at a time. */
const pageBlocks = 20

interface Shape {
  readonly validators: number
  readonly coreEach?: boolean
  /** Each validator connects only to a sentry of its own. */
  readonly sentries?: boolean
}

export function findCometbft(program: string, shape: Shape): Found {
  const { validators, sentries } = shape
  const version = outputOf(program, ['version'])
  if (version === undefined)
    return { absent: `cometbft: cannot run "${program}" (choose another with --cometbft PATH)` }
  return {
    contender: {
      name: 'cometbft',
      description: `CometBFT ${version}, kvstore in its process, ${validators} validators${sentries ? ' behind a sentry each' : ''}, tuned (no commit time-out, no empty blocks, no recheck, no index, transactions gossiped to three peers, p2p rates raised, packets sent within 10 ms, gossip sleep ${gossipSleepMs(validators)} ms)`,
      start: (portTo, fault) => startNetwork(program, shape, { portTo, fault }),
    },
  }
}

/** A node polls for each of its peers, so the pause grows with their number, up to the default. */
function gossipSleepMs(validators: number): number {
  return Math.round(Math.min(100, 5 * Math.max(1, (validators - 1) / 3)))
}

/** Changes to the configuration that `cometbft testnet` writes. */
export function cometbftChanges(node: {
  readonly rpcPort: number
  readonly p2pPort: number
  /** `id@host:port` of the nodes that it dials. */
  readonly peers: readonly string[]
  /** The number of validators, unless all others are its peers. */
  readonly validators?: number
  /** For a sentry, the id of its validator. */
  readonly guarded?: string
}): TomlChanges {
  const { validators = node.peers.length + 1, guarded = '' } = node
  // As for DISEQ, the timeout grows with the number of validators that share the cores.
  const share = Math.max(1, validators / 4)
  return {
    '': { proxy_app: '"kvstore"', log_level: '"error"' },
    rpc: {
      laddr: `"tcp://${host}:${node.rpcPort}"`,
      pprof_laddr: '""',
      // The load generator sends arrays of calls.
      max_request_batch_size: '0',
    },
    p2p: {
      laddr: `"tcp://${host}:${node.p2pPort}"`,
      persistent_peers: `"${node.peers.join(',')}"`,
      private_peer_ids: `"${guarded}"`,
      // Such a peer gets every transaction, whatever the limit on gossip below.
      unconditional_peer_ids: `"${guarded}"`,
      // Otherwise nodes would learn each other's own ports, and bypass a proxy.
      pex: 'false',
      // All nodes have the same address.
      addr_book_strict: 'false',
      allow_duplicate_ip: 'true',
      send_rate: '1000000000',
      recv_rate: '1000000000',
      // Releases up to 0.38 hold small packets back for 100 ms.
      flush_throttle_timeout: '"10ms"',
    },
    mempool: {
      recheck: 'false',
      // Otherwise each transaction crosses every connection.
      experimental_max_gossip_connections_to_persistent_peers: '3',
    },
    consensus: {
      timeout_commit: '"0s"',
      create_empty_blocks: 'false',
      peer_gossip_sleep_duration: `"${gossipSleepMs(validators)}ms"`,
      timeout_propose: `"${Math.round(3_000 * share)}ms"`,
    },
    tx_index: { indexer: '"null"' },
  }
}

async function startNetwork(
  program: string,
  shape: Shape,
  { portTo, fault }: { readonly portTo: PortTo; readonly fault: Fault | undefined },
): Promise<RunningContender> {
  const { validators, coreEach } = shape
  const processes = new PeerProcesses('cometbft')
  try {
    const { nodes: all, peers } = await makeHomes(program, processes.folder, { ...shape, portTo })
    for (const [index, { home }] of all.entries()) {
      const launcher = [...(coreEach ? onOwnCore(index) : []), ...launcherOf(fault, index)]
      const [command = program, ...args] = [...launcher, program, 'start', '--home', home]
      processes.start(index < validators ? `node${index}` : `sentry${index - validators}`, command, args)
    }
    await processes.untilReady(async () =>
      (await Promise.all(all.map(({ url, peerCount }) => isReady(url, peerCount)))).every(Boolean),
    )
    const nodes = all.slice(0, validators).map(({ url }) => url)
    const healthy = applyFault(fault, { nodes, processes: processes.measured })
    const target = new CometbftTarget({ ...healthy, reader: nodes.at(-1) ?? '' })
    const syncing: Syncing = {
      chain: () => chainOf(healthy.nodes[0] ?? ''),
      join: () => startJoining({ program, processes, peers, genesis: genesisOf(all[0]?.home ?? '') }),
    }
    return { target, syncing, stop: () => processes.stop() }
  } catch (error) {
    await processes.stop()
    throw error
  }
}

interface Home {
  readonly home: string
  readonly url: string
  /** The number of its peers once the network has formed. */
  readonly peerCount: number
}

/** @returns the validators followed by any sentries, and the addresses of the nodes that other sites connect to. */
async function makeHomes(
  program: string,
  folder: string,
  { validators, sentries = false, portTo }: Shape & { readonly portTo: PortTo },
): Promise<{ readonly nodes: readonly Home[]; readonly peers: readonly string[] }> {
  const firstPublic = sentries ? validators : 0
  const count = firstPublic + validators
  const counts = ['--v', String(validators), '--n', String(count - validators)]
  if (
    outputOf(program, ['testnet', ...counts, '--o', folder, '--populate-persistent-peers=false']) ===
    undefined
  )
    throw new Failure(`"${program} testnet" failed`)
  const basePort = await freePorts(2 * count)
  const all = await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      const home = join(folder, `node${index}`)
      const [rpcPort, p2pPort] = [basePort + index, basePort + count + index]
      const id = outputOf(program, ['show-node-id', '--home', home]) ?? ''
      const address = `${id}@${host}:${index < firstPublic ? p2pPort : await portTo(p2pPort)}`
      return { home, rpcPort, p2pPort, id, address }
    }),
  )
  const peers = all.slice(firstPublic).map(({ address }) => address)
  const nodes = all.map(({ home, rpcPort, p2pPort, address }, index) => {
    // A node has one p2p port, and a sentry's is delayed, so the sentry dials its validator.
    const guarded = all[index - validators]
    // Dials that cross on a delayed link close each other as duplicates, so of two sentries only the later one dials.
    const others = sentries
      ? peers.slice(0, Math.max(0, index - validators))
      : peers.filter((peer) => peer !== address)
    const dialled = guarded === undefined ? others : [guarded.address, ...others]
    configure(home, { rpcPort, p2pPort, validators, peers: dialled, guarded: guarded?.id ?? '' })
    const peerCount = index < firstPublic ? 1 : validators - (sentries ? 0 : 1)
    return { home, url: `http://${host}:${rpcPort}`, peerCount }
  })
  return { nodes, peers }
}

function configure(home: string, node: Parameters<typeof cometbftChanges>[0]): void {
  const path = join(home, 'config', 'config.toml')
  writeFileSync(path, changeToml(readFileSync(path, 'utf8'), cometbftChanges(node)))
}

function genesisOf(home: string): string {
  return join(home, 'config', 'genesis.json')
}

/** Starts a node that is not a validator and knows all validators. */
async function startJoining({
  program,
  processes,
  peers,
  genesis,
}: {
  readonly program: string
  readonly processes: PeerProcesses
  readonly peers: readonly string[]
  readonly genesis: string
}): Promise<JoiningNode> {
  const home = processes.folderOf('joining')
  if (outputOf(program, ['init', 'full', '--home', home]) === undefined)
    throw new Failure(`"${program} init" failed`)
  copyFileSync(genesis, genesisOf(home))
  const rpcPort = await freePorts(2)
  configure(home, { rpcPort, p2pPort: rpcPort + 1, peers })
  const startedMs = performance.now()
  const pid = processes.start('joining', program, ['start', '--home', home])
  return { startedMs, pid, home, height: () => heightOf(`http://${host}:${rpcPort}`) }
}

async function heightOf(node: string): Promise<number> {
  const { result } = (await jsonFrom(`${node}/status`)) as {
    result: { sync_info: { latest_block_height: string } }
  }
  return Number(result.sync_info.latest_block_height)
}

async function chainOf(node: string): Promise<{ readonly height: number; readonly messages: number }> {
  const height = await heightOf(node)
  let messages = 0
  for (let from = 1; from <= height; from += pageBlocks) {
    const to = Math.min(height, from + pageBlocks - 1)
    const page = (await jsonFrom(`${node}/blockchain?minHeight=${from}&maxHeight=${to}`)) as {
      result: { block_metas: readonly { readonly num_txs: string }[] }
    }
    messages += page.result.block_metas.reduce((sum, { num_txs }) => sum + Number(num_txs), 0)
  }
  return { height, messages }
}

async function isReady(node: string, peers: number): Promise<boolean> {
  const [height, net] = await Promise.all([
    heightOf(node),
    jsonFrom(`${node}/net_info`) as Promise<{ result: { n_peers: string } }>,
  ])
  return height > 0 && Number(net.result.n_peers) === peers
}
