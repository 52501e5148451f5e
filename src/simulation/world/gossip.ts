// A model of gossipsub, for runs that have a topology. Where it differs from the real one it delivers less: frames are
// not bundled, so a frame that is published again is always a duplicate; the mesh is as small as gossipsub allows; a
// message is announced once; and validators do not notify followers of final blocks.
import { type Frame, frameKindOf } from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import { OnlineValidators } from '../../node/network/inbound.ts'
import { isQuorum, powerOf } from '../../core/quorum/index.ts'
import type { ChainReplica } from '../../node/replica/index.ts'
import type { PeerId } from '../../core/types/index.ts'
import type { SimulatedNode } from '../node.ts'
import { Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'

interface GossipMessage {
  readonly id: string
  readonly kind: Frame['kind'] | 'garbage' | 'heartbeat'
  readonly bytes: Uint8Array
  readonly isForFollowers: boolean
  /** Passes the message to a node. @returns whether the node forwards it. */
  readonly admit: (node: SimulatedNode, from: SimulatedNode) => boolean
}

interface GossipOptions {
  readonly seed: number
  readonly scheduler: Scheduler
  readonly connectedTo: (node: SimulatedNode) => readonly SimulatedNode[]
  readonly linkCountOf: (node: SimulatedNode) => number
  readonly isCut: (from: SimulatedNode, to: SimulatedNode) => boolean
  readonly carry: (
    from: SimulatedNode,
    to: SimulatedNode,
    message: GossipMessage,
    onArrived: () => void,
  ) => void
}

/** What one process knows. A restart clears it. */
interface Router {
  /** When it first saw each message. */
  readonly seenMs: Map<string, number>
  /** When each validator's last heartbeat arrived. */
  readonly heardMs: Map<PeerId, number>
  readonly online: OnlineValidators
  readonly random: Random
  /** Its preference for each peer as a member of its mesh. */
  readonly ranks: Map<SimulatedNode, number>
}

/** As in node/network/gossip/gossip-options.ts: `Dlo`, `Dhi`, `Dlazy`, gossipsub's own heartbeat, and `seenTTL`. */
const [meshMin, meshMax, announcedMax, announceAfterMs, seenForMs] = [4, 12, 6, 1_000, 60_000]
/** As in node/network/gossip/heartbeats.ts, with up to 20 validators. */
const heartbeat = { intervalMs: 2_000, ageMaxMs: 60_000, offlineAfterMs: 8_000, bytes: new Uint8Array(112) }

export class Gossip {
  readonly #options: GossipOptions
  readonly #routers = new WeakMap<ChainReplica, Router>()

  constructor(options: GossipOptions) {
    this.#options = options
  }

  /** Call when a process has started. */
  start(node: SimulatedNode): void {
    const { replica } = node
    if (replica === undefined) return
    const beat = () => {
      if (node.replica !== replica) return
      if (node.isValidator) this.#flood(node, this.#heartbeatOf(node, replica))
      this.#options.scheduler.after(heartbeat.intervalMs + node.lagMs, beat)
    }
    beat()
  }

  /** Gossips a node's own frame. As in node/network/gossip/outgoing.ts, a node whose direct streams reach every validator
   *  that it considers online gossips only batches, and only to followers. */
  publish(from: SimulatedNode, frame: Frame, bytes: Uint8Array): void {
    const isCovered = this.#isCovered(from)
    if (!isCovered || frame.kind === 'batch') this.#flood(from, messageOf(bytes, isCovered))
  }

  /** Gossips any bytes to one node, even if they were sent before. */
  send(from: SimulatedNode, to: SimulatedNode, bytes: Uint8Array): void {
    this.#send(from, to, messageOf(bytes, false))
  }

  /** Call with each new verified frame. */
  noteFrame(node: SimulatedNode, frame: Frame, from: PeerId): void {
    this.#routerOf(node)?.online.noteFrame(frame, from)
  }

  #isCovered(node: SimulatedNode): boolean {
    const router = this.#routerOf(node)
    if (router === undefined || node.replica?.synchrony !== undefined) return false
    return this.#directValidatorsOf(node).length >= router.online.count()
  }

  #directValidatorsOf(node: SimulatedNode): number[] {
    const peers = new Set(this.#options.connectedTo(node).map(({ peerId }) => peerId))
    return [...peers].flatMap((peer) => node.replica?.sets.members.get(peer) ?? [])
  }

  #heartbeatOf(author: SimulatedNode, replica: ChainReplica): GossipMessage {
    const { scheduler } = this.#options
    const [{ peerId }, time] = [author, author.nowMs()]
    const { finalHeight } = author.behaviours.statusOf(replica.answers.status())
    const admit = (node: SimulatedNode) => {
      if (!node.replica?.sets.members.has(peerId) || Math.abs(node.nowMs() - time) > heartbeat.ageMaxMs)
        return false
      this.#routerOf(node)?.heardMs.set(peerId, scheduler.nowMs)
      node.guard?.onHeartbeat(peerId, finalHeight, time)
      node.replica.onHeartbeat(peerId, finalHeight)
      return true
    }
    const id = `heartbeat of ${author.number} at ${scheduler.nowMs}`
    return { id, kind: 'heartbeat', bytes: heartbeat.bytes, isForFollowers: false, admit }
  }

  /** The first hop reaches every subscribed peer. */
  #flood(from: SimulatedNode, message: GossipMessage): void {
    if (!this.#see(from, message)) return
    for (const to of this.#subscribersOf(from, message)) this.#send(from, to, message)
  }

  /** A message counts as seen whatever its verdict, so one that came too early is not taken from another peer later. */
  #send(from: SimulatedNode, to: SimulatedNode, message: GossipMessage): void {
    this.#options.carry(from, to, message, () => {
      if (!to.hasBanned(from.peerId) && this.#see(to, message) && message.admit(to, from))
        this.#forward(to, from, message)
    })
  }

  /** Sends a message to the mesh, and later to some other peers that lack it (IHAVE and IWANT). */
  #forward(node: SimulatedNode, source: SimulatedNode, message: GossipMessage): void {
    const { scheduler, linkCountOf, isCut } = this.#options
    const router = this.#routerOf(node)
    if (router === undefined) return
    const peers = this.#subscribersOf(node, message)
    for (const peer of peers) if (!router.ranks.has(peer)) router.ranks.set(peer, router.random.next())
    peers.sort((a, b) => (router.ranks.get(a) ?? 0) - (router.ranks.get(b) ?? 0))
    // A peer with few links grafts all of them.
    const mesh = peers.filter((peer, at) => at < meshMin || linkCountOf(peer) <= meshMin).slice(0, meshMax)
    const isServed = (to: SimulatedNode) => to !== source && node.behaviours.forwards(message.kind, to.number)
    for (const to of mesh) if (isServed(to)) this.#send(node, to, message)
    const others = peers.filter((peer) => !mesh.includes(peer))
    if (others.length === 0) return
    scheduler.after(announceAfterMs, () => {
      if (this.#routerOf(node) !== router) return
      for (const to of router.random.shuffle(others).slice(0, announcedMax))
        if (!this.#hasSeen(to, message) && !isCut(to, node) && isServed(to)) this.#send(node, to, message)
    })
  }

  #subscribersOf(node: SimulatedNode, { isForFollowers }: GossipMessage): SimulatedNode[] {
    return this.#options.connectedTo(node).filter((peer) => !isForFollowers || !peer.isValidator)
  }

  /** @returns false if the process has seen the message lately, or is down. */
  #see(node: SimulatedNode, message: GossipMessage): boolean {
    const router = this.#routerOf(node)
    if (router === undefined || this.#hasSeen(node, message)) return false
    router.seenMs.set(message.id, this.#options.scheduler.nowMs)
    return true
  }

  #hasSeen(node: SimulatedNode, { id }: GossipMessage): boolean {
    return this.#isWithin(seenForMs, this.#routerOf(node)?.seenMs.get(id))
  }

  #isWithin(durationMs: number, sinceMs: number | undefined): boolean {
    return sinceMs !== undefined && this.#options.scheduler.nowMs - sinceMs < durationMs
  }

  #routerOf(node: SimulatedNode): Router | undefined {
    const { replica } = node
    if (replica === undefined) return undefined
    const router = this.#routers.get(replica) ?? this.#createRouter(node, replica)
    this.#routers.set(replica, router)
    return router
  }

  #createRouter(node: SimulatedNode, replica: ChainReplica): Router {
    const { seed, scheduler, connectedTo } = this.#options
    const { sets } = replica
    const heardMs = new Map<PeerId, number>()
    const online = new OnlineValidators({
      self: node.peerId,
      sets,
      handler: replica,
      isHeard: (peer) =>
        this.#isWithin(heartbeat.offlineAfterMs, heardMs.get(peer)) ||
        connectedTo(node).some(({ peerId }) => peerId === peer),
      reachesQuorum: () => {
        const self = sets.members.get(node.peerId)
        if (self === undefined) return false
        const { thresholds, powers } = sets.newest
        return isQuorum(thresholds, powerOf(powers, new Set([self, ...this.#directValidatorsOf(node)])))
      },
      isSynchronous: false,
    })
    const random = Random.stream(seed, `mesh of ${node.number} at ${scheduler.nowMs}`)
    return { seenMs: new Map(), heardMs, online, random, ranks: new Map() }
  }
}

function messageOf(bytes: Uint8Array, isForFollowers: boolean): GossipMessage {
  return {
    id: `${isForFollowers ? 'followers' : 'all'} ${sha256Hex(bytes)}`,
    kind: frameKindOf(bytes) ?? 'garbage',
    bytes,
    isForFollowers,
    admit: (node, from) => node.receive(bytes, { from: from.peerId, isDirect: false }),
  }
}
