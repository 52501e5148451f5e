// A network of real nodes in this process, with real disks, sockets and HTTP on free ports. All of it ends with the
// test.
import { join } from 'node:path'
import { pino } from 'pino'
import { Client } from '../../src/client/index.ts'
import { loadSettings } from '../../src/state/home/config.ts'
import { makeTestnet, type Testnet } from '../../src/state/home/testnet.ts'
import { type RunningNode, startNode } from '../../src/node/process/node.ts'
import { finalize, type FinalMessage, waitForMesh } from './cluster.ts'
import { freePorts } from './free-ports.ts'
import { NodeHttp } from './node-http.ts'
import { defer, tempDir, type TestScope } from './scope.ts'
import { attachLog } from './wait.ts'

export interface LocalNetwork {
  readonly testnet: Testnet
  readonly folder: string
  /** Addresses of the HTTP APIs. */
  readonly addresses: readonly string[]
  readonly client: Client
  /** Starts a stopped node. `flags`: as on the command line. */
  start(index: number, flags?: Record<string, string>): Promise<RunningNode>
  stop(index: number): Promise<void>
  running(index: number): RunningNode
  /** Submits a message, by default at the first running node. Resolves when every running node has its block. */
  finalize(message: string | Uint8Array, at?: number): Promise<FinalMessage>
}

/** Starts all nodes and waits until they are fully connected and sign. */
export async function aLocalNetwork(
  test: TestScope,
  { validators = 4, flags: allFlags = {} }: { validators?: number; flags?: Record<string, string> } = {},
): Promise<LocalNetwork> {
  const folder = tempDir(test)
  const base = await freePorts(2 * validators)
  const ports = { baseHttpPort: base, baseP2pPort: base + validators }
  const options = { chain: 'test', faultModel: 'byzantine', validators, ...ports } as const
  const testnet = makeTestnet(join(folder, 'net'), options, Date.now())
  const nodes = new Map<number, RunningNode>()
  const addresses = testnet.nodes.map(({ http }) => `http://${http.host}:${http.port}`)
  const apis = addresses.map((address, index) => new NodeHttp(`node${index}`, address))
  const runningApis = () => apis.filter((_, index) => nodes.has(index))
  const start = async (index: number, flags: Record<string, string> = {}): Promise<RunningNode> => {
    const node = await startLocalNode(test, testnet.nodes[index]?.home ?? '', { ...allFlags, ...flags })
    nodes.set(index, node)
    return node
  }
  await Promise.all(testnet.nodes.map((_, index) => start(index)))
  await waitForMesh(apis, apis)
  return {
    testnet,
    folder,
    addresses,
    client: new Client({ nodes: addresses }),
    start,
    stop: async (index) => {
      await nodes.get(index)?.stop()
      nodes.delete(index)
    },
    finalize: (message, at) =>
      finalize(message, at === undefined ? runningApis()[0] : apis[at], runningApis()),
    running: (index) => {
      const node = nodes.get(index)
      if (node === undefined) throw new Error(`node ${index} does not run`)
      return node
    },
  }
}

/** Starts the node of a home in this process. It stops when the test ends, and its log is attached to timeouts.
 *  @param flags as on the command line. */
export async function startLocalNode(
  scope: TestScope,
  home: string,
  flags: Record<string, string> = {},
): Promise<RunningNode> {
  const settings = loadSettings({ home, flags, env: {} })
  const lines: string[] = []
  const log = pino(
    { level: settings.config.logLevel, base: null },
    { write: (line: string) => lines.push(line) },
  )
  attachLog(() => `--- log of ${home}\n${lines.slice(-25).join('')}`, scope)
  const node = await startNode({ home, settings, log })
  defer(scope, () => node.stop())
  return node
}
