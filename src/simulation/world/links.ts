// The links between a run's nodes. They carry frames, requests and responses as bytes, subject to the simulated
// bandwidth, latency and loss and to Byzantine tampering at either end. Nodes have no other way to communicate.
import {
  commitmentDelayMs,
  encodeFrame,
  type Frame,
  frameKindOf,
  type RequestName,
} from '../../codec/index.ts'
import { sha256Hex } from '../../crypto/native/index.ts'
import { defaultSettings, isUrgent, type ReferenceLinks } from '../../network/inbound.ts'
import type { ConnectedPeer } from '../../replica/ports.ts'
import type { PeerId } from '../../types/index.ts'
import type { SimulatedNode } from '../node.ts'
import type { Scheduler } from './scheduler.ts'
import type { NetworkConditions } from './network-conditions.ts'
import { piecesOf } from './reply-pieces.ts'
import type { CarriedRequest } from './wire.ts'

/** A reference counts as a `proposal`, and the other records of its stream as `reference repair`. */
export type CarriedKind =
  | Frame['kind']
  | 'garbage'
  | 'reference repair'
  | `${RequestName} ${'request' | 'reply'}`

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
  /** Fully connected groups of nodes; undefined for a full mesh. */
  readonly groups: readonly (readonly number[])[] | undefined
  readonly holdsCommitments: boolean
  readonly omitsCertificates: boolean
  readonly conditions: NetworkConditions
  readonly scheduler: Scheduler
  readonly trace: (text: string) => void
  /** Called when a node sends bytes to another. */
  readonly onCarried: (from: number, to: number, sizeBytes: number, kind: CarriedKind) => void
}

/** The TTL of gossipsub's seen cache, during which it neither publishes nor forwards a message again. */
const seenMs = 60_000

export class Links {
  readonly #options: LinksOptions
  /** When each process first gossiped each frame. */
  readonly #gossiped = new WeakMap<object, Map<string, number>>()
  /** Each node's pool commitments that wait for its next frame. */
  readonly #held = new Map<SimulatedNode, (() => void)[]>()

  constructor(options: LinksOptions) {
    this.#options = options
  }

  /** Sends a frame to all peers. A Byzantine node may send each a different one. */
  broadcast(from: SimulatedNode, frame: Frame): void {
    const bytes = from.isByzantine ? undefined : encodeFrame(frame)
    const isRepeated =
      bytes !== undefined && this.#options.groups !== undefined && !this.#isNewGossip(from, bytes)
    const leader = this.#onlyAwaitedBy(from, frame)
    const isOmitted =
      this.#options.omitsCertificates && this.#options.groups === undefined && !isUrgent(frame)
    if (!isOmitted) this.#release(from)
    const references = bytes === undefined ? undefined : referencesOf(from, frame)
    for (const to of this.#options.nodes) {
      if (!this.#areLinked(from, to) || (from.isValidator && to.isValidator ? isOmitted : isRepeated))
        continue
      if (bytes === undefined) this.#deliverTampered(from, to, frame)
      else if (leader !== undefined && leader !== to.validator)
        this.#hold(from, () => this.#deliver(from, to, bytes))
      else this.#deliverOwn(from, to, bytes, references)
    }
  }

  /** A node's `references` streams. There are none outside a full mesh, where gossip needs full proposals. */
  referenceLinksOf(from: SimulatedNode): Omit<ReferenceLinks, 'roundTripMs'> {
    const { nodes, groups } = this.#options
    const isMember = (node: SimulatedNode, peer: PeerId) => node.replica?.sets.members.has(peer) === true
    const peers = () => {
      if (groups !== undefined) return []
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
    const { nodes, conditions } = this.#options
    const peers = new Map<PeerId, ConnectedPeer>()
    for (const other of nodes) {
      if (!this.#areLinked(node, other) || other.replica === undefined) continue
      if (conditions.isCut(node.number, other.number) && conditions.isCut(other.number, node.number)) continue
      peers.set(other.peerId, { peerId: other.peerId, validator: other.validator })
    }
    return [...peers.values()]
  }

  /** The numbers of all nodes that it can ever connect to. */
  othersOf(node: SimulatedNode): number[] {
    return this.#options.nodes.filter((other) => this.#areLinked(node, other)).map(({ number }) => number)
  }

  /** The leader, if the frame is a commitment that the others get later, as in network/gossip/outgoing.ts. */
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
    return this.#options.groups?.some((group) => group.includes(a.number) && group.includes(b.number)) ?? true
  }

  /** Records that a node gossips a frame. @returns false if its process did so recently. */
  #isNewGossip({ replica }: SimulatedNode, bytes: Uint8Array): boolean {
    if (replica === undefined) return true
    const gossiped = this.#gossiped.get(replica) ?? new Map<string, number>()
    this.#gossiped.set(replica, gossiped)
    const [id, { nowMs }] = [sha256Hex(bytes), this.#options.scheduler]
    if (nowMs - (gossiped.get(id) ?? Number.NEGATIVE_INFINITY) < seenMs) return false
    gossiped.set(id, nowMs)
    return true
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

  /** @param isForwarded the sender is relaying another node's frame. Validators send their own over direct streams. */
  #deliver(from: SimulatedNode, to: SimulatedNode, bytes: Uint8Array, isForwarded = false): void {
    const isDirect = !isForwarded && from.isValidator && to.isValidator
    const receive = () => {
      if (to.receive(bytes, { from: from.peerId, isDirect })) this.#forward(from, to, bytes)
    }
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
    onCarried(from.number, to.number, sizeBytes, kind)
    // There is no connection to a node that is down, so it takes no bandwidth.
    from.hardware.send(`${connection} to ${to.number}`, to.isUp ? sizeBytes : 0, () => {
      for (const delayMs of delaysMs) scheduler.after(delayMs + to.lagMs + slowLinkMs(from, to), onArrived)
      onSent?.()
    })
  }

  /** In a full mesh nothing is relayed: each frame gets one chance, and requests repair the losses. */
  #forward(from: SimulatedNode, node: SimulatedNode, bytes: Uint8Array): void {
    const { nodes, groups } = this.#options
    if (groups === undefined || !this.#isNewGossip(node, bytes)) return
    for (const to of nodes) if (to !== from && this.#areLinked(node, to)) this.#deliver(node, to, bytes, true)
  }
}

type ReferencesByPeer = ReadonlyMap<PeerId, Uint8Array> | undefined

function referencesOf(from: SimulatedNode, frame: Frame): ReferencesByPeer {
  return frame.kind === 'proposal' ? from.references?.recordsOf(frame.proposal) : undefined
}

function slowLinkMs(a: SimulatedNode, b: SimulatedNode): number {
  return a.hardware.slowMs['slow-link'] + b.hardware.slowMs['slow-link']
}
