// A simulated closed network. It watches every byte that an intruder receives, and every batch that a member admits.
import assert from 'node:assert/strict'
import { goodSignatures } from '../../../src/node/network/frames/verify.ts'
import type { ValidatorSets } from '../../../src/node/replica/index.ts'
import { genesisOf, nodeOfPeerId, peerIdOfNode } from '../../../src/simulation/genesis.ts'
import { SimulatedNode } from '../../../src/simulation/node.ts'
import type { Common } from '../../../src/simulation/process.ts'
import { fakeSchemes, identityOf } from '../../../src/simulation/schemes.ts'
import { Links } from '../../../src/simulation/world/links.ts'
import { NetworkConditions } from '../../../src/simulation/world/network-conditions.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import { Scheduler } from '../../../src/simulation/world/scheduler.ts'
import type { MessageId, PeerId } from '../../../src/core/types/index.ts'
import { errorStack } from '../../../src/util/errors.ts'
import { scripted } from '../../simulation/scripted.ts'
import { closedGuard, intruderGuard, type Surroundings, type TickingGuard } from './guards.ts'

/** Validators take the numbers below the sentry's, in the order in which they join. */
export const [sentry, follower] = [9, 10]
export const founders = [0, 1, 2, 3]
const tickMs = 500

export interface Shape {
  /** Validator 0 is behind a sentry. */
  readonly hasSentry: boolean
  readonly prunes: boolean
}

export class World {
  readonly scheduler = new Scheduler()
  readonly common: Common
  readonly nodes: SimulatedNode[] = []
  readonly shape: Shape
  readonly trace: (text: string) => void
  members = [...founders]
  /** The node at each founder's address, which every node has in its `bootstrap`. */
  readonly hosts = [...founders]
  /** The follower's only peer, and the first peer of a new validator. */
  host = 3
  readonly intruders = new Set<number>()
  readonly denied = new Set<number>()
  /** Pairs of a node and a peer on its allowlist, beyond the sentry and the follower. */
  allowed: (readonly [number, number])[] = []
  isCut: (a: number, b: number) => boolean = () => false
  /** Requests that intruders have sent to members, so that a test can rule out a vacuous run. */
  attempts = 0
  stateSyncs = 0
  resends = 0
  readonly #links: Links
  readonly #blocks = new Map<number, string>()
  readonly #final = new Set<MessageId>()
  /** With the node that has acknowledged each. */
  readonly #promised = new Map<MessageId, { readonly node: SimulatedNode; readonly data: Uint8Array }>()
  /** Messages that a node has logged as dropped by state sync. */
  readonly #dropped = new Set<MessageId>()
  #sentCount = 0
  #violation: string | undefined

  constructor(seed: number, shape: Shape, print?: (line: string) => void) {
    const { scheduler, nodes } = this
    const scenario = scripted({ seed, genesisRules: { protocol: 4, eraBlocks: shape.prunes ? 12 : 1_000 } })
    this.shape = shape
    this.trace = (text) => print?.(`${scheduler.nowMs.toFixed().padStart(7)} ${text}`)
    this.common = {
      scheduler,
      genesis: genesisOf(scenario),
      settings: scenario.settings,
      schemes: fakeSchemes,
      good: goodSignatures(),
      delegations: [],
      hasImmediateTries: true,
      requestTimeoutMs: 5_000,
      guardOf: (number, sets) => this.#guardOf(this.node(number), sets),
    }
    for (let number = 0; number <= follower; number++) nodes.push(this.#createNode(seed, number))
    this.#links = new Links({
      nodes,
      scheduler,
      groups: [[...nodes.keys()]],
      holdsCommitments: false,
      omitsCertificates: true,
      conditions: new NetworkConditions({ seed, distance: { kind: 'uniform', minMs: 2, maxMs: 40 } }),
      trace: this.trace,
      onCarried: () => {},
    })
    this.#tick()
  }

  /** The honest nodes that are running. */
  get running(): SimulatedNode[] {
    return this.nodes.filter(({ isUp, number }) => isUp && !this.intruders.has(number))
  }

  node(number: number): SimulatedNode {
    return this.nodes[number] ?? assert.fail(`no node ${number}`)
  }

  isHidden(node: number): boolean {
    return this.shape.hasSentry && node === 0
  }

  /** Advances every wall clock, which is much faster than simulating an idle network for that long. */
  skip(ms: number): void {
    for (const node of this.nodes) node.clockOffsetMs += ms
  }

  /** @throws at the first violation. */
  async run(ms: number, isDone = () => false): Promise<void> {
    await this.scheduler.runUntil(this.scheduler.nowMs + ms, () => this.#violation !== undefined || isDone())
    if (this.#violation !== undefined) assert.fail(this.#violation)
  }

  async until(what: string, isDone: () => boolean, withinMs = 100_000): Promise<void> {
    for (let ms = 0; ms < withinMs && !isDone(); ms += 100) await this.run(100)
    const heights = this.running.map(({ number, replica }) => `${number}:${replica?.head.state.height}`)
    if (!isDone()) assert.fail(`liveness: waiting until ${what}, at heights ${heights.join(' ')}`)
  }

  send(node: SimulatedNode): void {
    if (node.replica !== undefined) this.#submit(node, Buffer.from(`secret ${this.#sentCount++}`))
  }

  /** Sends a message through each node, and waits until they have the chain with all that they have acknowledged. */
  async settle(nodes = this.running): Promise<void> {
    await this.until('the nodes have started', () => nodes.every(({ replica }) => replica))
    for (const node of nodes) this.send(node)
    await this.run(100)
    for (const { number } of nodes)
      await this.until(`the messages of node ${number} are final`, () =>
        [...this.#promised].every(([id, { node }]) => node.number !== number || this.#final.has(id)),
      )
    await this.catchUp(nodes)
  }

  catchUp(nodes: readonly SimulatedNode[]): Promise<void> {
    const tip = Math.max(...this.#blocks.keys())
    return this.until(`all have block ${tip}`, () =>
      nodes.every(({ replica }) => (replica?.head.state.height ?? 0) >= tip),
    )
  }

  violate(text: string): void {
    this.trace(`VIOLATION: ${text}`)
    this.#violation ??= text
  }

  #submit(node: SimulatedNode, data: Uint8Array): void {
    void node.submit([{ timestamp: 0, data }]).then((result) => {
      if (result.kind === 'refused') return
      for (const id of result.ids) {
        this.#promised.set(id, { node, data })
        if (this.#dropped.delete(id)) this.resends += 1
      }
    })
  }

  /** As docs/run/pruning.md requires of clients. A message that is lost in any other way fails the run. */
  #resendDropped(): void {
    for (const [id, { node, data }] of this.#promised)
      if (this.#dropped.has(id) && !this.#final.has(id) && this.running.includes(node) && node.replica)
        this.#submit(node, data)
  }

  /** When its host is gone, the follower's operator restarts it with another's address. */
  #rehost(): void {
    const able = this.members.filter((each) => this.node(each).isUp && !this.isHidden(each))
    if (able.length === 0 || able.includes(this.host)) return
    this.host = Math.max(...able)
    const node = this.node(follower)
    if (!node.isUp) return
    node.crash({ losesPower: false })
    node.start()
  }

  #tick(): void {
    this.#rehost()
    this.#resendDropped()
    for (const { guard, replica } of this.nodes) if (replica) (guard as TickingGuard).tick()
    this.scheduler.after(tickMs, () => this.#tick())
  }

  #reaches(a: number, b: number): boolean {
    const [low, high] = a < b ? [a, b] : [b, a]
    if (this.isHidden(low)) return high === sentry
    if (this.intruders.has(a) || this.intruders.has(b)) return true
    return !this.isCut(a, b) && (high !== follower || low === this.host)
  }

  #guardOf(node: SimulatedNode, sets: ValidatorSets): TickingGuard {
    const { number } = node
    const fixed = { [sentry]: [0], [follower]: [] }[number] ?? [sentry, follower]
    const around: Surroundings = {
      now: () => this.scheduler.nowMs,
      reaches: (peer) => this.#reaches(number, nodeOfPeerId(peer)),
      connected: () => this.#links.peersOf(node).map(({ peerId }) => this.node(nodeOfPeerId(peerId))),
      policy: () => ({
        allowlist: [...fixed, ...this.allowed.flatMap(([at, peer]) => (at === number ? peer : []))].map(
          peerIdOfNode,
        ),
        denylist: [...this.denied].map(peerIdOfNode),
      }),
      bootstrap: () => [
        ...founders.map((each) => ({ address: String(each), peer: peerIdOfNode(each) })),
        ...(founders.includes(number) || number === sentry ? [] : [{ address: 'host' }]),
      ],
      peerAt: (address) => {
        const other = this.node(this.hosts[Number(address)] ?? this.host)
        return other !== node && other.isUp && this.#reaches(number, other.number) ? other.peerId : undefined
      },
    }
    return this.intruders.has(number) ? intruderGuard(node, around) : closedGuard(node, sets, around)
  }

  #createNode(seed: number, number: number): SimulatedNode {
    const isIntruder = () => this.intruders.has(number)
    const isMember = (peer: PeerId) => !this.intruders.has(nodeOfPeerId(peer))
    const inspect = (bytes: Uint8Array, from: PeerId) => {
      if (isIntruder() && isMember(from) && Buffer.from(bytes).includes('secret'))
        this.violate(`access: former validator ${number} read a message at node ${nodeOfPeerId(from)}`)
    }
    const ignore = () => {}
    const node: SimulatedNode = new WatchedNode(inspect, {
      number,
      validator: number,
      peerId: peerIdOfNode(number),
      identity: identityOf(number),
      common: this.common,
      random: Random.stream(seed, `node ${number}`),
      pageRandom: Random.stream(seed, `pages ${number}`),
      trieRandom: Random.stream(seed, `trie ${number}`),
      events: {
        ...{ onStep: ignore, onDiscarded: ignore, onCrashed: ignore },
        onBroadcast: (frame) => this.#links.broadcast(node, frame),
        peers: () => this.#links.peersOf(node),
        carry: (request) => {
          if (isIntruder() && isMember(request.peer)) this.attempts += 1
          const onPiece: typeof request.onPiece = (piece) => {
            for (const record of piece.records) inspect(record, request.peer)
            request.onPiece(piece)
          }
          this.#links.carry(node, { ...request, onPiece })
        },
        onSeen: (frame) => {
          if (!isIntruder() && frame.kind === 'batch' && Buffer.from(frame.batch.bytes).includes('intrusion'))
            this.violate(`access: a former validator wrote through node ${number}`)
        },
        onAccepted: (frame, from) => this.#links.gossip?.noteFrame(node, frame, from),
        onBlamed: (peer, reason) => {
          if (!isIntruder() && isMember(peer))
            this.violate(`node ${number} penalizes an honest peer: ${reason}`)
        },
        reportedHeight: () => Math.max(0, ...this.#blocks.keys()),
        onFinal: ({ height, final: { block }, messageIds }) => {
          if (isIntruder()) return
          this.trace(`node ${number} finalizes ${height}`)
          if ((this.#blocks.get(height) ?? block.id) !== block.id)
            this.violate(`agreement: two blocks ${height}`)
          this.#blocks.set(height, block.id)
          for (const id of messageIds) this.#final.add(id)
        },
        onStarted: () => this.#links.gossip?.start(node),
        onJoined: () => {
          this.stateSyncs += 1
        },
        onFatal: (error) => isIntruder() || this.violate(`node ${number} stopped: ${errorStack(error)}`),
        onLog: (level, text, fields) => {
          this.trace(`node ${number} ${level}: ${text}`)
          if (text.startsWith('dropped acknowledged messages'))
            for (const id of (fields as { ids: MessageId[] }).ids) this.#dropped.add(id)
        },
      },
    })
    node.history.keepsEras = this.shape.prunes
    node.clockOffsetMs = Random.stream(seed, `clock ${number}`).between(0, 2_000)
    return node
  }
}

/** Shows the frames and requests that arrive, whether or not it admits them. */
class WatchedNode extends SimulatedNode {
  readonly #inspect: (bytes: Uint8Array, from: PeerId) => void

  constructor(
    inspect: (bytes: Uint8Array, from: PeerId) => void,
    options: ConstructorParameters<typeof SimulatedNode>[0],
  ) {
    super(options)
    this.#inspect = inspect
  }

  override receive(...[bytes, how]: Parameters<SimulatedNode['receive']>): boolean {
    this.#inspect(bytes, how.from)
    return super.receive(bytes, how)
  }

  override answer(
    ...[name, body, from]: Parameters<SimulatedNode['answer']>
  ): ReturnType<SimulatedNode['answer']> {
    this.#inspect(body, from)
    return super.answer(name, body, from)
  }
}
