// Real networks on loopback. The nodes share a chain, and their handlers record everything that arrives.
import {
  type Answers,
  type BlocksRequest,
  encodeFinalBlock,
  encodeFrames,
  type FinalBlock,
  type PeerStatus,
} from '../../src/core/codec/index.ts'
import { hasGossip } from '../../src/node/network/gossip/gossip.ts'
import type { KnownPeer, NetworkLogger, VerifiedFrame } from '../../src/node/network/index.ts'
import { Network, type NetworkHandler, type NetworkOptions } from '../../src/node/network/index.ts'
import type { Libp2pNode } from '../../src/node/network/transport/libp2p.ts'
import type { BlockId, Height, PeerId } from '../../src/core/types/index.ts'
import { fixedSets } from '../support/fixed-sets.ts'
import { attachLog } from '../support/wait.ts'
import { aBlockId, type Chain } from '../unit/node/network/signed-frames.ts'

export { encodeFrames }

export class RecordingHandler implements NetworkHandler {
  readonly frames: { frame: VerifiedFrame; from: PeerId; at: number }[] = []
  readonly ahead: Height[] = []
  readonly statuses = new Map<PeerId, PeerStatus>()
  readonly pushed: VerifiedFrame[] = []
  readonly chain: Chain
  final = 0
  blocks: FinalBlock[] = []
  viewReply: readonly Uint8Array[] = []
  batchesReply: readonly Uint8Array[] = []
  blocksSent = 0
  saved: readonly KnownPeer[] = []
  readonly lines: string[] = []
  readonly log: NetworkLogger

  constructor(chain: Chain) {
    this.chain = chain
    const line = (level: string) => (data: object, message: string) =>
      this.lines.push(`${level} ${message} ${JSON.stringify(data)}`)
    this.log = { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') }
  }

  onFrame(frame: VerifiedFrame, from: PeerId): void {
    this.frames.push({ frame, from, at: performance.now() })
  }

  onAhead(height: Height): void {
    this.ahead.push(height)
  }

  heightWindow(): { final: Height } {
    return { final: this.final }
  }

  status(): PeerStatus {
    return {
      genesisHash: this.chain.genesis.hash,
      finalHeight: this.final,
      finalBlockId: aBlockId as BlockId,
      holding: { height: this.final + 1, view: 0, commitments: [], views: [] },
    }
  }

  readonly answers = {
    view: () => this.viewReply,
    batches: () => this.batchesReply,
    sets: () => ({ firstBlock: 1, links: [] }),
    ids: () => [],
    blocks: (request: BlocksRequest) => this.#blocks(request),
  } as Partial<Answers> as Answers

  onPushed(frames: readonly VerifiedFrame[]): void {
    this.pushed.push(...frames)
  }

  async *#blocks({ from, count }: BlocksRequest): AsyncGenerator<Uint8Array> {
    for (const block of this.blocks.slice(from - 1, from - 1 + count)) {
      this.blocksSent += 1
      yield encodeFinalBlock(block)
    }
  }

  onPeerStatus(peer: PeerId, status: PeerStatus): void {
    this.statuses.set(peer, status)
  }

  async loadPeers(): Promise<readonly KnownPeer[]> {
    return this.saved
  }

  async savePeers(peers: readonly KnownPeer[]): Promise<void> {
    this.saved = peers
  }
}

export interface TestNode {
  readonly network: Network
  readonly handler: RecordingHandler
}

/** Makes a node without starting it. */
export function aNode(
  chain: Chain,
  index: number,
  options: Partial<Omit<NetworkOptions, 'genesis' | 'handler'>> & { handler?: RecordingHandler } = {},
): TestNode {
  const {
    handler = new RecordingHandler(chain),
    identitySeed = chain.identitySeeds[index],
    ...others
  } = options
  if (identitySeed === undefined) throw new Error(`no seed ${index}`)
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const settings = { peerExchangeIntervalMs: 2_000, statusIntervalMs: 1_000, ...others.settings }
  const network = new Network({
    genesis: chain.genesis,
    sets: fixedSets(chain.genesis),
    identitySeed,
    listen,
    ...others,
    handler,
    settings,
  })
  attachLog(() => `--- log of node ${index}\n${handler.lines.slice(-25).join('\n')}`)
  return { network, handler }
}

/** Starts nodes one after another. Each knows only the first. */
export async function startedNodes(chain: Chain, count: number, options = {}): Promise<TestNode[]> {
  const nodes: TestNode[] = []
  for (let index = 0; index < count; index++) {
    const node = aNode(chain, index, { ...options, bootstrap: nodes[0]?.network.addresses() ?? [] })
    await node.network.start()
    nodes.push(node)
  }
  return nodes
}

export async function stopAll(nodes: readonly TestNode[]): Promise<void> {
  await Promise.all(nodes.map(({ network }) => network.stop()))
}

/** Whether the messages of an outsider on a topic reach its one peer. It may learn of the subscription before its own
 *  stream is open, and gossip drops messages until then. */
export function canPublish(outsider: Libp2pNode, topic: string): boolean {
  const { pubsub } = outsider.services
  return pubsub.getSubscribers(topic).length > 0 && hasGossip(pubsub, outsider.getConnections())
}

/** Whether every node has greeted every other. */
export function isFullMesh(nodes: readonly TestNode[]): boolean {
  return nodes.every(({ network }) => network.chainPeers().length === nodes.length - 1)
}
