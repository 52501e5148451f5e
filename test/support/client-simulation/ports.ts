// The API's ports for a simulated replica: the node's own views, over stand-ins for libp2p and the machine.
import { Accounts } from '../../../src/state/accounts/index.ts'
import type { ApiPorts } from '../../../src/node/api/index.ts'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { type ApiViewOptions, apiView } from '../../../src/node/process/api/api-view.ts'
import { LagWatch } from '../../../src/node/process/health/sync-status.ts'
import { ProofMaker } from '../../../src/node/process/proofs/proof-maker.ts'
import { Attendance } from '../../../src/node/process/health/attendance.ts'
import { HeightLog } from '../../../src/node/process/health/height-log.ts'
import { LostBlocks } from '../../../src/node/process/health/lost-blocks.ts'
import { Presence } from '../../../src/node/process/health/presence.ts'
import { Stranding } from '../../../src/node/process/health/stranding.ts'
import type { ChainReplica } from '../../../src/node/replica/index.ts'
import type { Transport } from '../../../src/node/replica/ports.ts'
import type { SimulatedNode } from '../../../src/simulation/node.ts'
import { identityOf } from '../../../src/simulation/schemes.ts'
import { NamespaceIndex } from '../../../src/state/storage/index.ts'
import type { PeerId } from '../../../src/core/types/index.ts'
import { assert } from '../../../src/util/assert.ts'
import { MemoryStore } from '../memory-store.ts'
import type { Chain } from './chain.ts'
import { watchPeers } from './peers.ts'

/** @param peerId the one that the node shows to clients. */
export function portsOf(chain: Chain, node: SimulatedNode, peerId: PeerId): ApiPorts {
  const { genesis } = chain
  const { replica, store, signing } = node
  assert(replica !== undefined && store !== undefined, 'the node has started')
  const namespaces = new NamespaceIndex(new MemoryStore(), store)
  const index = async () => {
    while (node.replica === replica && (await namespaces.step()));
  }
  let indexing = index()
  const { nodeKey, real } = identityOf(node.number)
  const receiptSigner = { node: nodeKey, sign: real.node.sign }
  const proofs = new ProofMaker({ store, trie: replica.trie, sha256, receiptSigner, clock: node })
  replica.onFinal((event) => {
    proofs.blocks.noteFinal(event)
    namespaces.add(event.height, event.messages)
    indexing = indexing.then(index)
  })
  const peers = watchPeers(chain, node, replica)
  const elapsedMs = () => performance.now()
  const lost = new LostBlocks({ replica, old: undefined, signing, elapsedMs })
  const stranding = watchStranding(chain, node, replica, lost)
  const sources = {
    genesis,
    genesisText: genesisToJson(genesis),
    replica,
    signing,
    store,
    namespaces,
    proofs,
    poolMaxBytes: 64 * 1024 * 1024,
    network: {
      peerId,
      peers,
      permissions: () => undefined,
      refusers: () => [],
      access: { isDenied: () => false, denials: { names: [], missed: [] } },
    },
    statusOf: (peer: PeerId) => replica.statusOf(peer),
    presence: new Presence({
      connected: () =>
        new Set(peers().flatMap(({ validator, isSilent }) => (isSilent ? [] : (validator ?? [])))),
      isValidator: () => replica.validator !== undefined,
      finalHeight: () => store.tip.height,
      claimedHeights: () => replica.claimedHeights,
      memberCount: () => replica.sets.members.size,
      elapsedMs,
    }),
    lost,
    stranding,
    writeWatch: { refusalOf: () => undefined },
    stall: { unlessStalled: (submit: () => unknown) => submit() },
    // The host charges its own accounts, which outlast the node's process.
    accounts: new Accounts(),
    elapsedMs,
    lag: new LagWatch(elapsedMs),
    heights: new HeightLog(),
    attendance: new Attendance(),
    delays: { figures: () => new Map() },
    disk: { forecast: {} },
    unrepaired: () => [],
    warnings: () => [],
    membership: () => undefined,
    usesStateSync: node.history.keepsEras,
    version: '0.0.0',
    startedAt: Date.now(),
  } as unknown as ApiViewOptions
  const view = apiView(sources)
  return {
    ...view,
    submitMessages: async (messages, context) => {
      const texts = messages.map(({ data }) => Buffer.from(data).toString())
      const fresh = texts.filter((text) => !chain.stored.has(text))
      // The node may crash after its write, and never return.
      for (const text of fresh) chain.stored.add(text)
      const submission = await view.submitMessages(messages, context)
      if (submission.kind === 'refused' && !submission.stored?.length)
        for (const text of fresh) chain.stored.delete(text)
      return submission
    },
  }
}

/** Runs until the replica's process dies. Peers respond at once, unless their link is cut. */
function watchStranding(
  chain: Chain,
  node: SimulatedNode,
  replica: ChainReplica,
  lost: LostBlocks,
): Stranding {
  const ask = async (peer: PeerId, _: 'sets', after: number) => {
    const other = chain.nodes.find(({ peerId }) => peerId === peer)
    if (other?.replica === undefined || chain.conditions.isCut(other.number, node.number))
      throw new Error('no response')
    return other.replica.answers.sets(after)
  }
  const stranding = new Stranding({
    replica,
    lost,
    transport: { peers: () => chain.links.peersOf(node), ask } as Pick<Transport<'sets'>, 'peers' | 'ask'>,
    history: node.history.keepsEras ? 'eras' : 'all',
    clock: { elapsedMs: () => performance.now() },
    log: { warn: () => undefined },
  })
  const timer = setInterval(
    () => (node.replica === replica ? stranding.check() : clearInterval(timer)),
    3_000,
  )
  return stranding
}
