// Networks of real nodes for end-to-end tests. Each node is a process with its own home, free ports and LevelDB, and
// talks libp2p on loopback. Tests wait for conditions with a deadline, never for a fixed time. All nodes end with the
// test.
import { join } from 'node:path'
import type { NodeConfig } from '../../src/state/home/config.ts'
import { makeGenesis } from '../../src/state/home/genesis.ts'
import { makeHome } from '../../src/state/home/home.ts'
import { type NodeKeys, publicKeysOf, randomKeys, writeKeys } from '../../src/state/home/keys.ts'
import { validatorRecordOf } from '../../src/state/home/validator-record.ts'
import type { FaultModel, Genesis } from '../../src/core/types/index.ts'
import { finalize, type FinalMessage, waitForMesh } from './cluster.ts'
import { freePorts } from './free-ports.ts'
import { NodeProcess } from './node-process.ts'
import { defer, tempDir, type TestScope } from './scope.ts'
import { attachLog } from './wait.ts'

export { NodeProcess, type Reply } from './node-process.ts'

export interface NetworkShape {
  /** By default that of a new network. */
  readonly protocol?: number
  readonly eraBlocks?: number
  readonly chainId?: string
  /** Power of each validator; default four of power 1. */
  readonly powers?: readonly number[]
  readonly faultModel?: FaultModel
  /** D of the synchronous model. */
  readonly deltaMs?: number
  /** Variables for a node, besides those of all. */
  readonly environment?: (index: number) => NodeJS.ProcessEnv
  /** Options of every node. */
  readonly config?: Partial<NodeConfig>
  readonly logLevel?: string
  /** Nodes whose addresses a node gets; default all others, which saves waiting for peer exchange. */
  readonly bootstrap?: (index: number) => readonly number[]
}

export class TestNetwork {
  readonly genesis: Genesis
  /** The validators in the order of genesis, then the added nodes. */
  readonly nodes: NodeProcess[] = []
  readonly #folder: string
  readonly #shape: NetworkShape

  /** Makes the homes without starting a node. At the end of the test all nodes have to stop cleanly, or the test
   *  fails. */
  static async make(test: TestScope, shape: NetworkShape = {}): Promise<TestNetwork> {
    const powers = shape.powers ?? [1, 1, 1, 1]
    const keys = powers.map(() => randomKeys())
    const base = await freePorts(2 * powers.length)
    const network = new TestNetwork(shape, keys, tempDir(test))
    defer(test, () => network.#stopAll())
    attachLog(() => network.#logs(), test)
    const addresses = keys.map((own, index) => addressOf(base + 2 * index + 1, own))
    for (const [index, own] of keys.entries()) {
      const others = shape.bootstrap?.(index) ?? [...powers.keys()].filter((at) => at !== index)
      network.#addHome(own, {
        httpPort: base + 2 * index,
        p2pPort: base + 2 * index + 1,
        bootstrap: others.flatMap((other) => addresses[other] ?? []),
      })
    }
    return network
  }

  /** As `make`, and starts all nodes. */
  static async running(test: TestScope, shape: NetworkShape = {}): Promise<TestNetwork> {
    const network = await TestNetwork.make(test, shape)
    await network.start()
    return network
  }

  private constructor(shape: NetworkShape, keys: readonly NodeKeys[], folder: string) {
    const { powers, faultModel = 'byzantine', deltaMs, protocol, eraBlocks = 0, chainId = 'e2e' } = shape
    const records = keys.map((own, index) => {
      const record = validatorRecordOf(own, { name: `node${index}`, power: powers?.[index] ?? 1 })
      return { source: `node${index}`, text: JSON.stringify(record) }
    })
    this.genesis = makeGenesis({
      ...{ chainId, eraBlocks, records, faultModel, time: Date.now() },
      ...(deltaMs === undefined ? {} : { deltaMs }),
      ...(protocol === undefined ? {} : { protocol }),
    })
    this.#folder = folder
    this.#shape = shape
  }

  node(index: number): NodeProcess {
    const node = this.nodes[index]
    if (node === undefined) throw new RangeError(`no node ${index}`)
    return node
  }

  /** The running nodes. */
  get running(): NodeProcess[] {
    return this.nodes.filter(({ isRunning }) => isRunning)
  }

  /** Starts nodes, by default all. Resolves when they are ready, sign, and are connected to all running validators. */
  async start(indexes: readonly number[] = this.nodes.map((_, index) => index)): Promise<void> {
    const started = indexes.map((index) => this.node(index))
    await Promise.all(started.map((node) => node.start()))
    await waitForMesh(started, this.running)
  }

  /** Submits a message, by default at the first running node. Resolves when every running node has its block. */
  finalize(message: string | Uint8Array, at = this.running[0]): Promise<FinalMessage> {
    return finalize(message, at, this.running)
  }

  /** Adds a node that genesis does not name, with new keys and one address to join through. Does not start it. */
  async addFollower(bootstrap: NodeProcess): Promise<NodeProcess> {
    const httpPort = await freePorts(2)
    return this.#addHome(randomKeys(), { httpPort, p2pPort: httpPort + 1, bootstrap: [bootstrap.p2pAddress] })
  }

  /** The last lines of all logs. */
  #logs(lines = 25): string {
    return this.nodes.map((node) => `--- log of ${node.name} (${node.home})\n${node.tail(lines)}`).join('\n')
  }

  #addHome(
    keys: NodeKeys,
    place: { httpPort: number; p2pPort: number; bootstrap: readonly string[] },
  ): NodeProcess {
    const name = `node${this.nodes.length}`
    const home = join(this.#folder, name)
    const { httpPort, p2pPort, bootstrap } = place
    writeKeys(home, keys)
    makeHome({
      home,
      genesis: this.genesis,
      config: {
        http: { host: '127.0.0.1', port: httpPort },
        p2p: [`/ip4/127.0.0.1/tcp/${p2pPort}`],
        bootstrap: [...bootstrap],
        // Tests both settings on every machine.
        trieThread: this.nodes.length % 2 === 0 ? 'never' : 'always',
        ...this.#shape.config,
      },
    })
    const { logLevel = 'info' } = this.#shape
    const environment = this.#shape.environment?.(this.nodes.length) ?? {}
    const p2pAddress = addressOf(p2pPort, keys)
    const node = new NodeProcess({ name, home, httpPort, p2pAddress, logLevel, environment })
    this.nodes.push(node)
    return node
  }

  async #stopAll(): Promise<void> {
    const results = await Promise.allSettled(this.nodes.map((node) => node.stop()))
    const failures = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
    if (failures.length > 0) throw new AggregateError(failures, failures.map(String).join('\n'))
  }
}

function addressOf(p2pPort: number, keys: NodeKeys): string {
  return `/ip4/127.0.0.1/tcp/${p2pPort}/p2p/${publicKeysOf(keys).peerId}`
}
