// Request protocols internal to the network layer (protocol §4): peer exchange, delegations and latency probes. All
// others are defined in core/codec/request-kinds.ts.
import {
  decodeDelegation,
  type NodeDelegation,
  smallFrameMaxBytes,
  delegationBytes,
} from '../../../core/codec/index.ts'
import type { Genesis, PeerId } from '../../../core/types/index.ts'
import { NetworkError } from '../errors.ts'
import { decodePeerList, encodePeerList, peerListMaxBytes } from '../peers/peer-list.ts'
import type { KnownPeer } from '../ports.ts'
import type { RequestProtocol, Requests } from './requests.ts'

export interface ProtocolsOptions {
  readonly genesis: Pick<Genesis, 'deltaMs'>
  readonly requests: Requests
  /** Called with a peer's delegation. Returns whether its signature is valid, as far as this node can tell. */
  readonly onDelegation: (peer: PeerId, delegation: NodeDelegation) => boolean
  /** The peers to return in a peer exchange response. */
  readonly knownPeers: (asker: PeerId) => readonly KnownPeer[]
}

const peersProtocol: RequestProtocol = {
  name: 'peers',
  requestMaxBytes: 0,
  recordMaxBytes: peerListMaxBytes,
  timeoutMs: 5_000,
  inboundPerPeer: 2,
  inboundMax: 64,
}
const delegationProtocol: RequestProtocol = {
  name: 'voucher',
  requestMaxBytes: delegationBytes,
  recordMaxBytes: 0,
  timeoutMs: 5_000,
  inboundPerPeer: 1,
  inboundMax: 64,
}

export class Protocols {
  readonly #options: ProtocolsOptions
  readonly #echo: RequestProtocol

  constructor(options: ProtocolsOptions) {
    this.#options = options
    this.#echo = {
      name: 'echo',
      requestMaxBytes: smallFrameMaxBytes,
      recordMaxBytes: 0,
      // Longer than the delay bound, so that a late response is measured too.
      timeoutMs: Math.max(5_000, 4 * (options.genesis.deltaMs ?? 0)),
      inboundPerPeer: 2,
      inboundMax: 512,
    }
  }

  /** Registers the handlers for these protocols. */
  async serve(): Promise<void> {
    const { requests, knownPeers, genesis } = this.#options
    await requests.serve(peersProtocol, (_, from) => [encodePeerList(knownPeers(from))])
    await requests.serve(delegationProtocol, (bytes, from) => this.#answerDelegation(bytes, from))
    // Only the synchronous model needs to measure delays.
    if (genesis.deltaMs !== undefined) await requests.serve(this.#echo, () => answerEcho())
  }

  /** Resolves when a peer has acknowledged a small frame of this size. @throws NetworkError */
  async requestEcho(peer: PeerId, sizeBytes: number): Promise<void> {
    await this.#askOnce(this.#echo, peer, new Uint8Array(sizeBytes))
  }

  /** Sends this node's delegation to a peer. @throws NetworkError */
  async sendDelegation(peer: PeerId, delegation: Uint8Array): Promise<void> {
    await this.#askOnce(delegationProtocol, peer, delegation)
  }

  /** Fetches a peer's list of known peers, which is untrusted. @throws NetworkError */
  async requestPeers(peer: PeerId): Promise<KnownPeer[]> {
    const decoded = decodePeerList(await this.#askOnce(peersProtocol, peer, new Uint8Array(0)))
    if (!decoded.ok) throw this.#options.requests.badReply(peersProtocol, peer, decoded.reason)
    return decoded.value
  }

  /** Returns the only record of a reply. */
  async #askOnce(protocol: RequestProtocol, peer: PeerId, body: Uint8Array): Promise<Uint8Array> {
    const { requests } = this.#options
    let reply: Uint8Array | undefined
    for await (const record of requests.ask(protocol, peer, body)) {
      if (reply !== undefined) throw requests.badReply(protocol, peer, 'more than one record')
      reply = record
    }
    if (reply === undefined) throw new NetworkError({ code: 'broken', peer })
    return reply
  }

  #answerDelegation(bytes: Uint8Array, from: PeerId): Uint8Array[] | undefined {
    const decoded = decodeDelegation(bytes)
    if (!decoded.ok || !this.#options.onDelegation(from, decoded.value)) return undefined
    return [new Uint8Array(0)]
  }
}

/** Responds after one event loop turn, in which the node processes earlier input. */
async function* answerEcho(): AsyncGenerator<Uint8Array> {
  await new Promise<void>((resolve) => setImmediate(resolve))
  yield new Uint8Array(0)
}
