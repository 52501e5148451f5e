// The API's ports for a simulated replica. They are the node's own, except for the status, which on a real node needs
// libp2p and the operator's views.
import type { ApiPorts } from '../../../src/api/index.ts'
import { genesisToJson } from '../../../src/codec/index.ts'
import { sha256 } from '../../../src/crypto/native/index.ts'
import { type ApiViewOptions, apiView } from '../../../src/node/status/api-view.ts'
import { LagWatch } from '../../../src/node/status/lag-watch.ts'
import { ProofMaker } from '../../../src/node/status/proof-maker.ts'
import { readinessOf } from '../../../src/node/status/readiness.ts'
import type { SimulatedNode } from '../../../src/simulation/node.ts'
import { identityOf } from '../../../src/simulation/schemes.ts'
import { NamespaceIndex } from '../../../src/storage/index.ts'
import type { PeerId } from '../../../src/types/index.ts'
import { assert } from '../../../src/util/assert.ts'
import { FakeNode } from '../api-node.ts'
import { MemoryStore } from '../memory-store.ts'
import type { Chain } from './chain.ts'

/** @param peerId the one that the node shows to clients. */
export function portsOf(chain: Chain, node: SimulatedNode, peerId: PeerId): ApiPorts {
  const { genesis } = chain
  const { replica, store } = node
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
  const peers = () => chain.links.peersOf(node).map((peer) => ({ ...peer, greeted: true }))
  const sources = {
    genesis,
    genesisText: genesisToJson(genesis),
    replica,
    validator: replica.validator,
    store,
    namespaces,
    proofs,
    poolMaxBytes: 64 * 1024 * 1024,
    network: { peers },
    presence: { relayed: () => [], stuckAt: () => undefined },
    lost: { reason: () => undefined },
    lag: new LagWatch(() => performance.now()),
  } as unknown as ApiViewOptions & { readonly validator: number | undefined }
  const view = apiView(sources)
  const sample = new FakeNode().status()
  return {
    ...view,
    readiness: () => readinessOf(sources),
    status: () => {
      const { height, blockId, time, stateRoot } = replica.head.state
      const { eraBlocks, protocol: rules } = replica.sets.next.set
      return {
        ...sample,
        ...{ chainId: genesis.chainId, genesisHash: genesis.hash, peerId, rules, eraBlocks },
        ...{ validator: replica.validator ?? null, firstHeight: store.firstHeight, height: height + 1 },
        ...{ finalHeight: height, finalBlockId: blockId, finalBlockTime: time, stateRoot },
      }
    },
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
