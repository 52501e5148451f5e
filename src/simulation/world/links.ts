// The links between a run's nodes. They carry frames, requests and responses as bytes, subject to the simulated
// bandwidth, latency and loss and to Byzantine tampering at either end. Nodes have no other way to communicate.
import {
  commitmentDelayMs,
  encodeFrame,
  type Frame,
  frameKindOf,
  type RequestName,
} from '../../core/codec/index.ts'
import { defaultSettings, isUrgent, type ReferenceLinks } from '../../node/network/inbound.ts'
import type { ConnectedPeer } from '../../node/replica/ports.ts'
import type { PeerId } from '../../core/types/index.ts'
import type { SimulatedNode } from '../node.ts'
import { Gossip } from './gossip.ts'
import type { NetworkConditions } from './network-conditions.ts'
import { piecesOf } from './reply-pieces.ts'
import type { Scheduler } from './scheduler.ts'
import type { CarriedRequest } from './wire.ts'

/** A reference counts as a `proposal`, and the other records of its stream as `reference repair`. */
export type CarriedKind =
  Frame['kind'] | 'garbage' | 'heartbeat' | 'reference repair' | `${RequestName} ${'request' | 'reply'}`

interface Transmission {
  readonly kind: CarriedKind
  readonly sizeBytes: number
  /** Validators have a second connection for their direct frames, except large batches (vote-connections.ts). */
  readonly connection: 'main' | 'votes'
  /** The latency of each copy that arrives. */
  readonly delaysMs: readonly number[]
  /** Called when the bytes have left the sender. */
  readonly onSent?: () => void
}

interface LinksOptions {
  /** All nodes, including those added later. */
  readonly nodes: readonly SimulatedNode[]
  /** Fully connected groups of nodes; undefined for a full mesh without gossip, in which each frame gets one chance
   *  and requests repair the losses. */
  readonly groups: readonly (readonly number[])[] | undefined
  readonly holdsCommitments: boolean
  readonly omitsCertificates: boolean
  readonly conditions: NetworkConditions
  readonly scheduler: Scheduler
  readonly trace: (text: string) => void
  /** Called when a node sends bytes to another. */
  readonly onCarried: (from: number, to: number, sizeBytes: number, kind: CarriedKind) => void
}

export class Links {
  readonly #options: LinksOptions
  /** Undefined without a topology. */
  readonly gossip: Gossip | undefined
  readonly #linked = new Map<number, Set<number>>()
  /** Each node's pool commitments that wait for its next frame. */
  readonly #held = new Map<SimulatedNode, (() => void)[]>()

  constructor(options: LinksOptions) {
    const { groups, conditions, scheduler } = options
    this.#options = options
    if (groups === undefined) return
    for (const group of groups)
      for (const node of group) this.#linked.set(node, new Set([...(this.#linked.get(node) ?? []), ...group]))
    this.gossip = new Gossip({
      seed: conditions.seed,
      scheduler,
      connectedTo: (node) => this.#connectedTo(node).filter(({ peerId }) => !node.hasBanned(peerId)),
      linkCountOf: ({ number }) => (this.#linked.get(number)?.size ?? 1) - 1,
      isCut: (from, to) => conditions.isCut(from.number, to.number),
      carry: (from, to, { kind, bytes }, onArrived) => {
        if (kind !== 'heartbeat' && conditions.losesGossip) return
        const delaysMs = conditions.drawDelays(from.number, to.number, kind, bytes)
        const transmission = { kind, sizeBytes: bytes.length, connection: 'main', delaysMs } as const
        this.#transmit(from, to, transmission, () => to.hardware.process(onArrived))
      },
    })
  }

  /** Sends a frame to all peers. A Byzantine node may send each a different one. */
  broadcast(from: SimulatedNode, frame: Frame): void {
    const bytes = from.isByzantine ? undefined : encodeFrame(frame)
    const leader = this.#onlyAwaitedBy(from, frame)
    const isOmitted = this.#options.omitsCertificates && !isUrgent(frame)
    if (!isOmitted) this.#release(from)
    const references = bytes === undefined ? undefined : referencesOf(from, frame)
    for (const to of this.#options.nodes) {
      if (!this.#areLinked(from, to)) continue
      const isDirect = this.#isDirect(from, to)
      if (isDirect ? isOmitted : this.gossip !== undefined && bytes !== undefined) continue
      if (bytes === undefined) this.#deliverTampered(from, to, frame)
      else if (leader !== undefined && leader !== to.validator)
        this.#hold(from, () => this.#deliver(from, to, bytes))
      else this.#deliverOwn(from, to, bytes, references)
    }
    if (bytes !== undefined) this.gossip?.publish(from, frame, bytes)
  }

  /** A node's `references` streams. */
  referenceLinksOf(from: SimulatedNode): Omit<ReferenceLinks, 'roundTripMs'> {
    const { nodes } = this.#options
    const isMember = (node: SimulatedNode, peer: PeerId) => node.replica?.sets.members.has(peer) === true
    const peers = () => {
      const accepting = new Set(nodes.filter((to) => isMember(to, from.peerId)).map(({ peerId }) => peerId))
      const connected = this.peersOf(from).map(({ peerId }) => peerId)
      return connected.filter((peer) => accepting.has(peer) && isMember(from, peer))
    }
    const send = (peer: PeerId, record: Uint8Array) => {
      for (const to of nodes)
        if (to.peerId === peer) this.#deliverRecord(from, to, record, 'reference repair')
    }
    return { peers, send }
  }

  /** Gossips arbitrary bytes, not necessarily a valid frame, to one node. */
  send(from: SimulatedNode, to: number, bytes: Uint8Array): void {
    const target = this.#options.nodes[to]
    if (target !== undefined) this.#deliver(from, target, bytes)
  }

  /** Delivers a request and its response. If either is lost, no response arrives. */
  carry(from: SimulatedNode, request: CarriedRequest): void {
    const { peer, name, body } = request
    const { nodes, conditions, trace } = this.#options
    if (!from.behaviours.asks(name)) return
    // For a validator with a twin, each peer reaches one of the two.
    const candidates = nodes.filter(
      (node) => node.peerId === peer && node.isUp && this.#areLinked(from, node),
    )
    const to = candidates[from.number % Math.max(1, candidates.length)]
    if (to === undefined) return
    const respond = () => {
      to.answer(name, body, from.peerId).then(
        (records) => records && this.#reply(to, from, request, records),
        // The responding process failed, so no response arrives.
        (error: unknown) => trace(`node ${to.number} did not respond: ${String(error)}`),
      )
    }
    const kind = `${name} request` as const
    const delaysMs = conditions.drawDelays(from.number, to.number, kind).slice(0, 1)
    this.#transmit(from, to, { kind, sizeBytes: body.length, connection: 'main', delaysMs }, respond)
  }

  /** Sends a reply piece by piece, each when the previous one has left, until the requester stops reading. */
  #reply(
    from: SimulatedNode,
    to: SimulatedNode,
    request: CarriedRequest,
    records: readonly Uint8Array[],
  ): void {
    const { conditions, scheduler } = this.#options
    const kind = `${request.name} reply` as const
    const delaysMs = conditions.drawDelays(from.number, to.number, kind).slice(0, 1)
    const pace = from.behaviours.paceOf(request.name, to.number)
    const pieces = piecesOf(records, pace)
    let arrivedCount = 0
    // A stream keeps its order even if the link's delay changes.
    const onArrived = () => {
      const piece = pieces[arrivedCount++]
      if (piece !== undefined) request.onPiece(piece)
    }
    const send = (at: number): void => {
      const piece = pieces[at]
      if (piece === undefined || !from.isUp) return
      if (!request.isWanted()) {
        pace?.onCancelled?.()
        return
      }
      const transmission = { kind, sizeBytes: piece.sizeBytes, connection: 'main', delaysMs } as const
      this.#transmit(from, to, { ...transmission, onSent: () => sendAfterPause(at + 1) }, onArrived)
    }
    const sendAfterPause = (at: number): void => {
      if (pace === undefined) send(at)
      else scheduler.after(pace.spreadMs / pieces.length, () => send(at))
    }
    sendAfterPause(0)
  }

  /** Peers to which a node is connected. */
  peersOf(node: SimulatedNode): ConnectedPeer[] {
    const peers = new Map<PeerId, ConnectedPeer>()
    for (const { peerId, validator } of this.#connectedTo(node)) peers.set(peerId, { peerId, validator })
    return [...peers.values()]
  }

  #connectedTo(node: SimulatedNode): SimulatedNode[] {
    const { nodes, conditions } = this.#options
    return nodes.filter(
      (other) =>
        this.#areLinked(node, other) &&
        other.replica !== undefined &&
        !conditions.isDisconnected(node.number, other.number),
    )
  }

  /** The numbers of all nodes that it can ever connect to. */
  othersOf(node: SimulatedNode): number[] {
    return this.#options.nodes.filter((other) => this.#areLinked(node, other)).map(({ number }) => number)
  }

  /** The leader, if the frame is a commitment that the others get later, as in node/network/gossip/outgoing.ts. */
  #onlyAwaitedBy({ replica, references }: SimulatedNode, frame: Frame): number | undefined {
    if (!this.#options.holdsCommitments || frame.kind !== 'pool-commitment' || !replica) return undefined
    if (references?.isLarge(frame.commitment)) return undefined
    const { final, leaderOf, isFirstLeaderDistrusted } = replica.heightWindow()
    return frame.commitment.height === final + 1 && !isFirstLeaderDistrusted?.() ? leaderOf?.(0) : undefined
  }

  #hold(from: SimulatedNode, deliver: () => void): void {
    const held = this.#held.get(from) ?? []
    this.#held.set(from, held)
    if (held.push(deliver) > 1) return
    this.#options.scheduler.after(commitmentDelayMs, () => {
      if (this.#held.get(from) === held) this.#release(from)
    })
  }

  #release(from: SimulatedNode): void {
    for (const deliver of this.#held.get(from) ?? []) deliver()
    this.#held.delete(from)
  }

  #areLinked(a: SimulatedNode, b: SimulatedNode): boolean {
    if (a.peerId === b.peerId) return false
    if (a.guard?.allows(b.peerId) === false || b.guard?.allows(a.peerId) === false) return false
    return this.gossip === undefined || this.#linked.get(a.number)?.has(b.number) === true
  }

  /** Whether frames take a direct stream, from which the receiver does not forward them. */
  #isDirect(from: SimulatedNode, to: SimulatedNode): boolean {
    if (this.gossip === undefined) return from.isValidator && to.isValidator
    return from.replica?.sets.members.has(to.peerId) === true
  }

  #deliverTampered(from: SimulatedNode, to: SimulatedNode, frame: Frame): void {
    for (const each of from.behaviours.framesFor(to.number, frame))
      this.#deliverOwn(from, to, encodeFrame(each), referencesOf(from, each))
  }

  /** Sends a frame, or the reference that replaces it for this peer. */
  #deliverOwn(from: SimulatedNode, to: SimulatedNode, bytes: Uint8Array, references: ReferencesByPeer): void {
    const reference = references?.get(to.peerId)
    if (reference === undefined) this.#deliver(from, to, bytes)
    else this.#deliverRecord(from, to, reference, 'proposal')
  }

  #deliverRecord(from: SimulatedNode, to: SimulatedNode, record: Uint8Array, kind: CarriedKind): void {
    const delaysMs = this.#options.conditions.drawDelays(from.number, to.number, kind)
    this.#transmit(from, to, { kind, sizeBytes: record.length, connection: 'votes', delaysMs }, () =>
      to.hardware.process(() => to.references?.receive(record, from.peerId)),
    )
  }

  #deliver(from: SimulatedNode, to: SimulatedNode, bytes: Uint8Array): void {
    const isDirect = this.#isDirect(from, to)
    if (!isDirect && this.gossip !== undefined) {
      this.gossip.send(from, to, bytes)
      return
    }
    const receive = () => void to.receive(bytes, { from: from.peerId, isDirect })
    const [kind, sizeBytes] = [frameKindOf(bytes) ?? 'garbage', bytes.length] as const
    const isLargeBatch = kind === 'batch' && sizeBytes > defaultSettings.directBatchBytesMax
    const connection = isDirect && !isLargeBatch ? 'votes' : 'main'
    const delaysMs = this.#options.conditions.drawDelays(from.number, to.number, kind, bytes)
    this.#transmit(from, to, { kind, sizeBytes, connection, delaysMs }, () => to.hardware.process(receive))
  }

  /** All bytes take this path: through the sender's uplink, and then over the distance. */
  #transmit(from: SimulatedNode, to: SimulatedNode, transmission: Transmission, onArrived: () => void): void {
    const { scheduler, onCarried } = this.#options
    const { kind, sizeBytes, connection, delaysMs, onSent } = transmission
    if (kind === 'batch' && from.guard?.access.withholdsFrom(to.peerId)) return
    onCarried(from.number, to.number, sizeBytes, kind)
    // There is no connection to a node that is down, so it takes no bandwidth.
    from.hardware.send(`${connection} to ${to.number}`, to.isUp ? sizeBytes : 0, () => {
      for (const delayMs of delaysMs) scheduler.after(delayMs + to.lagMs + slowLinkMs(from, to), onArrived)
      onSent?.()
    })
  }
}

type ReferencesByPeer = ReadonlyMap<PeerId, Uint8Array> | undefined

function referencesOf(from: SimulatedNode, frame: Frame): ReferencesByPeer {
  return frame.kind === 'proposal' ? from.references?.recordsOf(frame.proposal) : undefined
}

function slowLinkMs(a: SimulatedNode, b: SimulatedNode): number {
  return a.hardware.slowMs['slow-link'] + b.hardware.slowMs['slow-link']
}
