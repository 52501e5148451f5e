// DISEQ's validators, each behind a sentry of its own. Only the links between sentries pass through `portTo`.

import { freePorts } from '../../src/cli/commands/bench/bench-network.ts'
import { nodeArguments, nodeEnvironment } from '../../src/cli/node-process.ts'
import type { NodeConfig } from '../../src/state/home/config.ts'
import { makeGenesis } from '../../src/state/home/genesis.ts'
import { makeHome } from '../../src/state/home/home.ts'
import { type NodeKeys, publicKeysOf, randomKeys, writeKeys } from '../../src/state/home/keys.ts'
import { validatorRecordOf } from '../../src/state/home/validator-record.ts'
import type { PortTo } from './contender.ts'
import { jsonFrom, type PeerProcesses } from './peer-processes.ts'

const host = '127.0.0.1'
/** HTTP and p2p for both nodes, and the sentry's port for its validator. */
const portsPerSite = 5

/** Starts the validators, then their sentries. @returns the validators' HTTP addresses, once all nodes are connected. */
export async function startBehindSentries(
  processes: PeerProcesses,
  options: {
    readonly validators: number
    /** The program's entry point. */
    readonly main: string
    readonly env: NodeJS.ProcessEnv
    readonly portTo: PortTo
    readonly launcherOf: (validator: number) => readonly string[]
  },
): Promise<string[]> {
  const { validators, main, portTo, launcherOf } = options
  const basePort = await freePorts(portsPerSite * validators)
  const sites = Array.from({ length: validators }, (_, index) => {
    const port = basePort + portsPerSite * index
    const validator = { keys: randomKeys(), httpPort: port, p2pPort: port + 1 }
    const sentry = { keys: randomKeys(), httpPort: port + 2, p2pPort: port + 3, innerPort: port + 4 }
    return { validator, sentry }
  })
  const records = sites.map(({ validator }, index) => {
    const name = `node${index}`
    return { source: name, text: JSON.stringify(validatorRecordOf(validator.keys, { name, power: 1 })) }
  })
  const genesis = makeGenesis({ chainId: 'bench', records, faultModel: 'byzantine', time: Date.now() })
  const outer = await Promise.all(
    sites.map(async ({ sentry }) => addressOf(await portTo(sentry.p2pPort), sentry.keys)),
  )

  const start = (
    name: string,
    { keys, httpPort }: { readonly keys: NodeKeys; readonly httpPort: number },
    config: Partial<NodeConfig>,
    launcher: readonly string[] = [],
  ) => {
    const home = processes.folderOf(name)
    writeKeys(home, keys)
    // With peer exchange, sentries would learn each other's own ports, and bypass the delay.
    makeHome({ home, genesis, config: { http: { host, port: httpPort }, pex: 'off', ...config } })
    const [command = '', ...args] = [...launcher, process.execPath, ...nodeArguments(home, [], main)]
    processes.start(name, command, args, nodeEnvironment(options.env))
  }
  for (const [index, { validator, sentry }] of sites.entries()) {
    const config = {
      p2p: [addressOf(validator.p2pPort)],
      persistentPeers: [addressOf(sentry.innerPort, sentry.keys)],
    }
    start(`node${index}`, validator, config, launcherOf(index))
  }
  for (const [index, { validator, sentry }] of sites.entries())
    start(`sentry${index}`, sentry, {
      p2p: [addressOf(sentry.p2pPort), addressOf(sentry.innerPort)],
      privatePeerIds: [publicKeysOf(validator.keys).peerId],
      persistentPeers: outer.filter((_, other) => other !== index),
    })

  await processes.untilReady(async () => {
    const checks = sites.flatMap(({ validator, sentry }) => [
      isReady(validator.httpPort, 1),
      isReady(sentry.httpPort, validators),
    ])
    return (await Promise.all(checks)).every(Boolean)
  })
  return sites.map(({ validator }) => `http://${host}:${validator.httpPort}`)
}

function addressOf(port: number, keys?: NodeKeys): string {
  return `/ip4/${host}/tcp/${port}${keys === undefined ? '' : `/p2p/${publicKeysOf(keys).peerId}`}`
}

async function isReady(httpPort: number, peers: number): Promise<boolean> {
  const status = (await jsonFrom(`http://${host}:${httpPort}/v1/status`)) as {
    isReady: boolean
    peerCount: number
  }
  return status.isReady && status.peerCount === peers
}
