// Networks of real nodes for end-to-end tests. Each node is a process with its own home, free ports and LevelDB, and
// talks libp2p on loopback. Tests wait for conditions with a deadline, never for a fixed time. All nodes end with the
// test.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { NodeConfig } from '../../src/home/config.ts'
import { makeGenesis } from '../../src/home/genesis.ts'
import { makeHome } from '../../src/home/home.ts'
import { type NodeKeys, publicKeysOf, randomKeys, writeKeys } from '../../src/home/keys.ts'
import { validatorRecordOf } from '../../src/home/validator-record.ts'
import type { FaultModel, Genesis } from '../../src/types/index.ts'
import { freePorts } from './free-ports.ts'
import { NodeProcess } from './node-process.ts'

export { NodeProcess, type Reply } from './node-process.ts'

/** A test or a suite. The network ends with it. */
export interface TestScope {
  after(end: () => Promise<void>): void
}

export interface NetworkShape {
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
  /** Nodes whose addresses a node gets; default the first two others. */
  readonly bootstrap?: (index: number) => readonly number[]
}

export class TestNetwork {
  readonly genesis: Genesis
  /** The validators in the order of genesis, then the added nodes. */
  readonly nodes: NodeProcess[] = []
  readonly #folder: string
  readonly #shape: NetworkShape
  #isDiscarded = false

  /** Makes the homes without starting a node. At the end of the test all nodes have to stop cleanly, or the test
   *  fails. */
  static async make(test: TestScope, shape: NetworkShape = {}): Promise<TestNetwork> {
    const powers = shape.powers ?? [1, 1, 1, 1]
    const keys = powers.map(() => randomKeys())
    const base = await freePorts(2 * powers.length)
    const network = new TestNetwork(shape, keys)
    test.after(() => network.#close())
    const addresses = keys.map((own, index) => addressOf(base + 2 * index + 1, own))
    for (const [index, own] of keys.entries()) {
      const others =
        shape.bootstrap?.(index) ??
        powers
          .map((_, at) => at)
          .filter((at) => at !== index)
          .slice(0, 2)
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

  private constructor(shape: NetworkShape, keys: readonly NodeKeys[]) {
    const { powers, faultModel = 'byzantine', deltaMs } = shape
    const records = keys.map((own, index) => {
      const record = validatorRecordOf(own, { name: `node${index}`, power: powers?.[index] ?? 1 })
      return { source: `node${index}`, text: JSON.stringify(record) }
    })
    this.genesis = makeGenesis({
      ...{ chainId: 'e2e', records, faultModel, time: Date.now() },
      ...(deltaMs === undefined ? {} : { deltaMs }),
    })
    this.#folder = mkdtempSync(join(tmpdir(), 'diseq-e2e-'))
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

  /** Starts nodes, by default all. Resolves when they serve HTTP and reach a quorum. */
  async start(indexes: readonly number[] = this.nodes.map((_, index) => index)): Promise<void> {
    await Promise.all(indexes.map((index) => this.node(index).start()))
    await this.until('the nodes that started are ready', async () => {
      for (const index of indexes) {
        const { status } = await this.node(index).get('/health/ready')
        if (status !== 200) return false
      }
      return true
    })
  }

  /** Adds a node that genesis does not name, with new keys and one address to join through. Does not start it. */
  async addFollower(bootstrap: NodeProcess): Promise<NodeProcess> {
    const httpPort = await freePorts(2)
    return this.#addHome(randomKeys(), { httpPort, p2pPort: httpPort + 1, bootstrap: [bootstrap.p2pAddress] })
  }

  /** Resolves when the condition holds. An error, as from a node that does not answer, counts as not yet.
   *  @throws with the last lines of all logs if it does not hold in time. */
  async until(
    what: string,
    holds: () => boolean | Promise<boolean>,
    { timeoutMs = 180_000 } = {},
  ): Promise<void> {
    const deadline = performance.now() + timeoutMs
    let last: unknown
    for (;;) {
      try {
        if (await holds()) return
        last = undefined
      } catch (error) {
        last = error
      }
      if (performance.now() > deadline)
        throw new Error(`not in ${timeoutMs} ms: ${what} (${last ?? 'no'})\n${this.logs()}`)
      await pause(25)
    }
  }

  /** The last lines of all logs. */
  logs(lines = 25): string {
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

  async #close(): Promise<void> {
    if (this.#isDiscarded) return
    this.#isDiscarded = true
    const results = await Promise.allSettled(this.nodes.map((node) => node.stop()))
    const failures = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
    if (failures.length > 0) throw new AggregateError(failures, failures.map(String).join('\n'))
    rmSync(this.#folder, { recursive: true, force: true })
  }
}

function addressOf(p2pPort: number, keys: NodeKeys): string {
  return `/ip4/127.0.0.1/tcp/${p2pPort}/p2p/${publicKeysOf(keys).peerId}`
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms)
  })
}
