// A network of the node simulator's replicas, and the log that it finalizes.
import type { ApiPorts } from '../../../src/node/api/index.ts'
import { defaultLimits, setOfGenesis } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { goodSignatures } from '../../../src/node/network/frames/verify.ts'
import { type Trust, trustedSet, withSets } from '../../../src/proofs/trust.ts'
import type { FinalEvent, ValidatorSets } from '../../../src/node/replica/index.ts'
import { genesisOf, peerIdOfNode } from '../../../src/simulation/genesis.ts'
import { SimulatedNode } from '../../../src/simulation/node.ts'
import type { Common } from '../../../src/simulation/process.ts'
import { fakeSchemes, identityOf } from '../../../src/simulation/schemes.ts'
import { SetChanges } from '../../../src/simulation/set-changes.ts'
import { Links } from '../../../src/simulation/world/links.ts'
import { NetworkConditions } from '../../../src/simulation/world/network-conditions.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import type { Genesis } from '../../../src/core/types/index.ts'
import { errorStack } from '../../../src/util/errors.ts'
import type { Context } from './history.ts'
import type { ChainPlan } from './scenario.ts'

/** A final message. Its text names it. */
export interface Entry {
  readonly text: string
  readonly namespace: string | undefined
  readonly height: number
  readonly index: number
}

/** A node has replaced its database, and may have dropped pending messages. */
interface Reset {
  readonly node: number
  readonly cause: 'state sync' | 'lost disk' | 'restore'
  readonly atMs: number
}

const settings = {
  viewTimeoutMs: 600,
  viewTimeoutMinMs: 400,
  viewTimeoutCapMs: 2_000,
  finalizeTimeoutMs: 400,
  proposalGraceMs: 20,
  emptyBlockIntervalMs: 0,
  statusIntervalMs: 5_000,
  poolMaxBytes: 64 * 1024 * 1024,
  poolMaxBatches: 2_000,
  batchMaxBytes: 256 * 1024,
  backlogMaxMs: 4_000,
}

export class Chain {
  readonly genesis: Genesis
  /** 0 without eras. */
  readonly eraBlocks: number
  readonly trust: Trust
  readonly nodes: SimulatedNode[] = []
  readonly links: Links
  readonly conditions: NetworkConditions
  readonly log: Entry[] = []
  /** The messages of the blocks that a rollback has abandoned, and the time of that rollback. */
  abandoned = { entries: [] as Entry[], atMs: -Infinity }
  /** The texts of all messages that a node may have stored. */
  readonly stored = new Set<string>()
  readonly resets: Reset[] = []
  /** Lets a check watch what the API asks of a node. */
  watch: (ports: ApiPorts, node: SimulatedNode) => ApiPorts = (ports) => ports
  /** Called when a node's process has started or died. */
  onChange: (node: number) => void = () => undefined
  readonly #context: Context
  readonly #blockIds = new Map<number, string>()
  /** Nodes on whose home an operator is working. */
  readonly #held = new Set<SimulatedNode>()
  readonly #setChanges: SetChanges
  #height = 0
  /** By node, the last block on its disk. */
  readonly #tips = new Map<number, number>()
  /** As known to the first node that had the last block. */
  #sets: ValidatorSets | undefined

  constructor(plan: ChainPlan, context: Context) {
    const { seed, validators, faultModel = 'crash', rules, batchMaxDelayMs, latencyMs } = plan
    const powers = Array<number>(validators).fill(1)
    const limits = defaultLimits
    this.#context = context
    this.genesis = genesisOf({ seed, powers, faultModel, limits, genesisRules: rules })
    // No genesis file may have eras this short, so there is none to parse.
    const verifier = { genesis: this.genesis, sha256, verifySignature: fakeSchemes.verifySignature }
    this.trust = withSets(verifier, [trustedSet(this.genesis, 1, setOfGenesis(this.genesis))])
    const distance = { kind: 'uniform', minMs: latencyMs / 2, maxMs: latencyMs } as const
    this.conditions = new NetworkConditions({ seed, distance })
    this.links = new Links({
      nodes: this.nodes,
      groups: undefined,
      holdsCommitments: false,
      omitsCertificates: false,
      conditions: this.conditions,
      scheduler: context.clock,
      trace: () => undefined,
      onCarried: () => undefined,
    })
    const common: Common = {
      genesis: this.genesis,
      settings: { ...settings, batchMaxDelayMs },
      schemes: fakeSchemes,
      delegations: [],
      good: goodSignatures(),
      hasImmediateTries: true,
      scheduler: context.clock,
    }
    for (let number = 0; number < validators + plan.followers; number++) {
      const node = this.#createNode(number, common, seed)
      node.history.keepsEras = plan.pruningNodes.includes(number)
      node.history.retentionMs = plan.retention?.find((each) => each.node === number)?.ms
      this.nodes.push(node)
    }
    const { requestedEraBlocks: eraBlocks, setChanges = [] } = plan
    this.eraBlocks = eraBlocks ?? rules?.eraBlocks ?? 0
    this.#setChanges = new SetChanges({
      common,
      plans: [...(eraBlocks === undefined ? [] : [{ atMs: 500, powers, eraBlocks }]), ...setChanges],
      nodes: this.nodes,
      isGone: () => false,
      isLeftBroken: cannotJoin,
      trace: (text) => context.trace(this.genesis.chainId, text),
    })
    this.#setChanges.start()
  }

  /** The last block that is final at any node. */
  get height(): number {
    return this.#height
  }

  get isChangingSet(): boolean {
    return !this.#setChanges.isDone
  }

  /** The running node with the most blocks. */
  get best(): SimulatedNode | undefined {
    const heightOf = ({ replica }: SimulatedNode) => replica?.head.state.height ?? -1
    return this.nodes.toSorted((a, b) => heightOf(b) - heightOf(a)).find(({ replica }) => replica)
  }

  /** Whether a node is a validator at one of the next heights. */
  isMember({ peerId }: SimulatedNode): boolean {
    return this.#sets?.members.has(peerId) ?? this.genesis.validators.some((each) => each.peerId === peerId)
  }

  /** Whether another node, running or not, has the last block. */
  canSpare({ number }: SimulatedNode): boolean {
    return [...this.#tips].some(([other, tip]) => other !== number && tip === this.#height)
  }

  /** Another user sends a message, which causes a block. */
  grow(): void {
    void this.best?.submit([{ data: Buffer.from('-'), timestamp: Math.round(this.#context.clock.nowMs) }])
  }

  /** Starts a node, unless an operator is working on its home and will start it afterwards. */
  start(node: SimulatedNode): void {
    if (!this.#held.has(node)) node.start()
  }

  /** Stops a node, changes its home, and starts it. Does nothing while another change is under way. */
  async restart(node: SimulatedNode, change: () => unknown): Promise<void> {
    if (this.#held.has(node)) return
    this.#held.add(node)
    node.crash({ losesPower: false })
    await change()
    this.#held.delete(node)
    node.start()
  }

  /** Whether an operator is working on any node's home. */
  get isBeingRepaired(): boolean {
    return this.#held.size > 0
  }

  /** Abandons the blocks above a height. Call it while all nodes are down.
   *  @returns the nodes that may have one of those blocks. */
  rollBack(height: number): SimulatedNode[] {
    const kept = this.log.filter((entry) => entry.height <= height)
    this.abandoned = { entries: this.log.splice(kept.length), atMs: this.#context.clock.nowMs }
    for (const each of this.#blockIds.keys()) if (each > height) this.#blockIds.delete(each)
    this.#height = height
    // A node may have written one more block than it has announced.
    return this.nodes.filter(({ number }) => (this.#tips.get(number) ?? 0) >= height)
  }

  noteReset(node: number, cause: Reset['cause']): void {
    this.#tips.delete(node)
    this.resets.push({ node, cause, atMs: this.#context.clock.nowMs })
    this.#context.trace(`node${node}`, `has a new database: ${cause}`)
  }

  #createNode(number: number, common: Common, seed: number): SimulatedNode {
    const ignore = () => undefined
    const node: SimulatedNode = new SimulatedNode({
      number,
      validator: number,
      peerId: peerIdOfNode(number),
      identity: identityOf(number),
      common,
      random: Random.stream(seed, `node ${number}`),
      pageRandom: Random.stream(seed, `pages ${number}`),
      trieRandom: Random.stream(seed, `trie ${number}`),
      events: {
        onBroadcast: (frame) => this.links.broadcast(node, frame),
        peers: () => this.links.peersOf(node),
        carry: (request) => this.links.carry(node, request),
        reportedHeight: () => this.#height,
        onFinal: (event) => this.#onFinal(number, event),
        onStarted: () => this.onChange(number),
        onCrashed: () => this.onChange(number),
        onFatal: (error) => this.#context.violate('node', errorStack(error)),
        onJoined: () => this.noteReset(number, 'state sync'),
        onSeen: ignore,
        onStep: ignore,
        onBlamed: ignore,
        onDiscarded: ignore,
        onLog: (level, text) => this.#context.trace(`node${number}`, `logs ${level}: ${text}`),
      },
    })
    return node
  }

  #onFinal(node: number, { height, final, messages }: FinalEvent): void {
    if ((this.#blockIds.get(height) ?? final.block.id) !== final.block.id)
      this.#context.violate('fork', `node${node} has finalized a second block ${height}`)
    this.#blockIds.set(height, final.block.id)
    this.#tips.set(node, height)
    if (height <= this.#height) return
    this.#sets = this.nodes[node]?.replica?.sets ?? this.#sets
    this.#height = height
    const entries = messages.map(({ message: { data, namespace } }, index) => ({
      text: namespace?.startsWith('diseq/') ? namespace : Buffer.from(data).toString(),
      namespace,
      height,
      index,
    }))
    this.log.push(...entries)
    this.#context.trace(this.genesis.chainId, `block ${height}: ${entries.map(({ text }) => text).join(' ')}`)
  }
}

/** Whether a follower's signing record keeps it from confirming a change request (protocol S11), which is then abandoned. */
function cannotJoin({ replica, signing }: SimulatedNode): boolean {
  if (replica === undefined || signing === undefined || replica.validator !== undefined) return false
  return signing.gap !== undefined || signing.firstHeight > replica.head.state.height + 3
}
