// A devnet in a temporary directory and on free ports, whose nodes can be stopped and started one by one.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import { Client, ClientError } from '../../../client/index.ts'
import { type Flags, formatHostPort, loadConfig } from '../../../state/home/config.ts'
import { homePaths } from '../../../state/home/home.ts'
import {
  defaultTestnetOptions,
  makeTestnet,
  type TestnetNode,
  type TestnetOptions,
} from '../../../state/home/testnet.ts'
import type { Description, Request } from '../../../client/testing/ports.ts'
import { assert } from '../../../util/assert.ts'
import { environmentOf, sharedKeys } from '../../config-flags.ts'
import { takeTokenOfHome } from '../../credentials.ts'
import { Failure, UsageError } from '../../errors.ts'
import { addNetworkFlags, networkOptionsOf } from '../../network-options.ts'
import { ChildNodes } from './child-nodes.ts'
import { reservePorts, reservedPortsMax } from './free-ports.ts'

type Creation = Extract<Request, { kind: 'create' }>

/** Each node has three ports. */
const validatorsMax = Math.floor(reservedPortsMax / 3)
const readyTimeoutMs = 180_000
const pollMs = 50

export class TemporaryNetwork {
  /** Each node's last warning or error, which explains its exit. */
  readonly #lastProblems = new Map<TestnetNode, string>()
  readonly #children = new ChildNodes({
    onProblem: (node, line) => this.#lastProblems.set(node, line),
    onEnd: (node, how) => this.#lastProblems.set(node, this.#lastProblems.get(node) ?? how),
  })
  #directory: string | undefined
  #nodes: readonly TestnetNode[] = []
  #environment: NodeJS.ProcessEnv = {}
  #isRemoved = false

  /** Resolves once all nodes are ready. @throws UsageError, HomeError or Failure. */
  async create({ network, config }: Creation): Promise<void> {
    const wanted = { ...defaultTestnetOptions, validators: 1, ...parseOptions(network) }
    const { validators } = wanted
    if (validators > validatorsMax)
      throw new UsageError(`validators: a temporary network has at most ${validatorsMax}, got ${validators}`)
    const flags = sharedFlagsOf(config)
    const base = await reservePorts(3 * validators, '127.0.0.1')
    this.#requireKept()
    this.#directory = mkdtempSync(join(tmpdir(), 'diseq-network-'))
    const home = join(this.#directory, 'network')
    loadConfig({ home, flags, env: {} })
    const { nodes } = makeTestnet(
      home,
      { ...wanted, baseHttpPort: base, baseP2pPort: base + validators },
      Date.now(),
    )
    this.#nodes = nodes.map((node, at) => ({
      ...node,
      flags: { blobApi: `127.0.0.1:${base + 2 * validators + at}` },
    }))
    this.#environment = { ...process.env, ...environmentOf(flags) }
    await this.#start(this.#nodes)
  }

  async stopNode(index: number): Promise<void> {
    await this.#children.stopNode(this.#nodeAt(index))
  }

  async startNode(index: number): Promise<void> {
    const node = this.#nodeAt(index)
    if (!this.#children.nodes.includes(node)) await this.#start([node])
  }

  describe(): Description {
    const [directory, nodes] = [this.#directory, this.#nodes]
    assert(directory !== undefined && nodes[0] !== undefined, 'the network has not been created')
    return {
      nodes: nodes.map(urlOf),
      blobApis: nodes.map(({ flags }) => `http://${flags?.blobApi}`),
      genesisFile: homePaths(nodes[0].home).genesis,
      directory,
      homes: nodes.map(({ home }) => home),
      processIds: nodes.map((node) => this.#children.processIdOf(node) ?? null),
    }
  }

  /** The data is about to be deleted, so the nodes need no orderly shutdown. */
  async remove(): Promise<void> {
    this.#isRemoved = true
    this.#children.kill()
    await this.#children.stop()
    if (this.#directory !== undefined) rmSync(this.#directory, { recursive: true, force: true })
  }

  async #start(nodes: readonly TestnetNode[]): Promise<void> {
    this.#requireKept()
    this.#lastProblems.clear()
    this.#children.start(nodes, this.#environment)
    const deadline = performance.now() + readyTimeoutMs
    for (const node of nodes)
      for (; ; await pause(pollMs)) {
        const gone = nodes.find((each) => !this.#children.nodes.includes(each))
        if (gone !== undefined)
          throw new Failure(`${gone.name} did not start: ${this.#lastProblems.get(gone)}`)
        const obstacle = await this.#obstacleOf(node)
        if (obstacle === undefined) break
        if (performance.now() > deadline)
          throw new Failure(`${node.name} is not ready after ${readyTimeoutMs / 1000} s: ${obstacle}`)
      }
  }

  /** Readiness alone means only a quorum, whereas a test may stop any one node next. */
  async #obstacleOf(node: TestnetNode): Promise<string | undefined> {
    const { count, haveStarted } = this.#children
    if (!haveStarted) return 'a node is still starting'
    takeTokenOfHome(node.home, urlOf(node))
    try {
      const client = new Client({ nodes: [urlOf(node)], busyTimeoutMs: 0, timeoutMs: 5_000 })
      const { peerCount, reason, signing } = await client.status()
      if (peerCount < count - 1) return `it has ${peerCount} of ${count - 1} peers`
      // While other nodes are stopped, it may rightly wait for them.
      if (count < this.#nodes.length) return undefined
      return reason ?? (signing?.isSigning === true ? undefined : signing?.reason)
    } catch (error) {
      if (error instanceof ClientError) return error.message
      throw error
    }
  }

  #nodeAt(index: number): TestnetNode {
    const node = Number.isInteger(index) ? this.#nodes[index] : undefined
    if (node === undefined)
      throw new UsageError(`expected the index of a node, from 0 to ${this.#nodes.length - 1}, got ${index}`)
    return node
  }

  #requireKept(): void {
    if (this.#isRemoved) throw new Failure('the network has been stopped')
  }
}

function urlOf({ http }: TestnetNode): string {
  return `http://${formatHostPort(http)}`
}

/** Validates the options as `devnet` does its flags. @throws UsageError */
function parseOptions(network: Creation['network']): Partial<TestnetOptions> {
  const command = new Command()
    .configureOutput({ outputError: () => undefined })
    .exitOverride(({ message }) => {
      throw new UsageError(message.replace(/^error: /, ''))
    })
  addNetworkFlags(command)
  const flags = command.options.flatMap((option) => {
    const value = network[option.attributeName()]
    return value === undefined ? [] : `${option.long}=${value}`
  })
  return networkOptionsOf(command.parse(flags, { from: 'user' }).opts())
}

/** @throws UsageError for an option that is unknown, or that the network sets for each node. */
function sharedFlagsOf(config: Creation['config']): Flags {
  const other = Object.keys(config).find((name) => !sharedKeys.some((key) => key === name))
  if (other !== undefined)
    throw new UsageError(`config: "${other}" is not an option that all nodes can share`)
  return config
}
