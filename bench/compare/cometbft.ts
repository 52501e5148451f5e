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

export function findCometbft(program: string, validators: number, coreEach = false): Found {
  const version = outputOf(program, ['version'])
  if (version === undefined)
    return { absent: `cometbft: cannot run "${program}" (choose another with --cometbft PATH)` }
  return {
    contender: {
      name: 'cometbft',
      description: `CometBFT ${version}, kvstore in its process, ${validators} validators, tuned (no commit time-out, no empty blocks, no recheck, no index, transactions gossiped to three peers, p2p rates raised, packets sent within 10 ms, gossip sleep ${gossipSleepMs(validators)} ms)`,
      start: (portTo, fault) => startNetwork(program, validators, { portTo, fault, coreEach }),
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
  /** `id@host:port` of all other nodes. */
  readonly peers: readonly string[]
}): TomlChanges {
  // As for DISEQ, the timeout grows with the number of validators that share the cores.
  const share = Math.max(1, (node.peers.length + 1) / 4)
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
      peer_gossip_sleep_duration: `"${gossipSleepMs(node.peers.length + 1)}ms"`,
      timeout_propose: `"${Math.round(3_000 * share)}ms"`,
    },
    tx_index: { indexer: '"null"' },
  }
}

async function startNetwork(
  program: string,
  validators: number,
  {
    portTo,
    fault,
    coreEach,
  }: { readonly portTo: PortTo; readonly fault: Fault | undefined; readonly coreEach: boolean },
): Promise<RunningContender> {
  const processes = new PeerProcesses('cometbft')
  try {
    const basePort = await freePorts(2 * validators)
    const { homes, peers } = await makeHomes(program, processes.folder, { validators, basePort, portTo })
    for (const [index, home] of homes.entries()) {
      const launcher = [...(coreEach ? onOwnCore(index) : []), ...launcherOf(fault, index)]
      const [command = program, ...args] = [...launcher, program, 'start', '--home', home]
      processes.start(`node${index}`, command, args)
    }
    const nodes = homes.map((_, index) => `http://${host}:${basePort + index}`)
    await processes.untilReady(async () =>
      (await Promise.all(nodes.map((node) => isReady(node, validators)))).every(Boolean),
    )
    const healthy = applyFault(fault, { nodes, processes: processes.measured })
    const target = new CometbftTarget({ ...healthy, reader: nodes.at(-1) ?? '' })
    const syncing: Syncing = {
      chain: () => chainOf(healthy.nodes[0] ?? ''),
      join: () => startJoining({ program, processes, peers, genesis: genesisOf(homes[0] ?? '') }),
    }
    return { target, syncing, stop: () => processes.stop() }
  } catch (error) {
    await processes.stop()
    throw error
  }
}

async function makeHomes(
  program: string,
  folder: string,
  { validators, basePort, portTo }: { validators: number; basePort: number; portTo: PortTo },
): Promise<{ readonly homes: readonly string[]; readonly peers: readonly string[] }> {
  const made = outputOf(program, [
    'testnet',
    '--v',
    String(validators),
    '--o',
    folder,
    '--populate-persistent-peers=false',
  ])
  if (made === undefined) throw new Failure(`"${program} testnet" failed`)
  const homes = Array.from({ length: validators }, (_, index) => join(folder, `node${index}`))
  const ports = await Promise.all(homes.map((_, index) => portTo(basePort + validators + index)))
  const peers = homes.map((home, index) => {
    const id = outputOf(program, ['show-node-id', '--home', home])
    return `${id}@${host}:${ports[index]}`
  })
  for (const [index, home] of homes.entries()) {
    configure(home, {
      rpcPort: basePort + index,
      p2pPort: basePort + validators + index,
      peers: peers.filter((_, other) => other !== index),
    })
  }
  return { homes, peers }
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
  return { startedMs, pid, height: () => heightOf(`http://${host}:${rpcPort}`) }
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

async function isReady(node: string, validators: number): Promise<boolean> {
  const [height, net] = await Promise.all([
    heightOf(node),
    jsonFrom(`${node}/net_info`) as Promise<{ result: { n_peers: string } }>,
  ])
  return height > 0 && Number(net.result.n_peers) === validators - 1
}
