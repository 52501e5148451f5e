// 300 followers that all know one bootstrap address. The validator is a real node. The others are stand-ins in this
// process: real networks without a chain, which relay gossip but cannot repair a lost frame.
// Their one thread needs most of a core. With much less, their requests time out and they reconnect without end.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { MessageState } from '../../src/client/index.ts'
import { messageIdOf } from '../../src/core/codec/index.ts'
import { createSigner, sha256 } from '../../src/core/crypto/native/index.ts'
import type { PeerId } from '../../src/core/types/index.ts'
import { aNode, stopAll, type TestNode } from '../e2e/network-nodes.ts'
import { TestNetwork } from '../support/processes.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { Chain } from '../unit/node/network/signed-frames.ts'

const followerCount = 300
const startedTogether = 20
const gossipRoundMs = 2_000
/** One thread runs all stand-ins, so they keep few peers and rarely speak. */
const settings = {
  wantedPeers: 3,
  statusIntervalMs: 600_000,
  pingIntervalMs: 600_000,
  peerExchangeIntervalMs: 600_000,
}

const seedOf = (index: number) => sha256(new TextEncoder().encode(`node ${index}`))

/** The nodes that have a path to `root`, nearest first. */
function byDistance(root: PeerId, nodes: readonly TestNode[]): TestNode[] {
  const reached = new Map<PeerId, TestNode[]>([[root, []]])
  const peers = new Map(nodes.map((node) => [node, new Set(node.network.chainPeers())]))
  for (const peer of reached.keys())
    for (const node of nodes) if (peers.get(node)?.has(peer)) reached.set(node.network.peerId, [node])
  return [...reached.values()].flat()
}

test('300 followers join through one bootstrap peer, and a message of the most remote one becomes final', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const validator = network.node(0)
  const validatorId = network.genesis.validators[0]?.peerId ?? assert.fail()
  const chain = new Chain(network.genesis, [], [], [])
  const nodes: TestNode[] = []
  defer(t, () => stopAll(nodes))
  const start = async (bootstrap: readonly string[]) => {
    const identitySeed = seedOf(nodes.length)
    const node = aNode(chain, nodes.length, { settings, identitySeed, bootstrap })
    nodes.push(node)
    await node.network.start()
    return node
  }
  const entry = await start([validator.p2pAddress])
  const isHub = (peer: PeerId) => peer === validatorId || peer === entry.network.peerId
  while (nodes.length <= followerCount) {
    const group = await Promise.all(
      Array.from({ length: startedTogether }, () => start(entry.network.addresses())),
    )
    await waitFor(`${nodes.length - 1} followers have a peer that is not full`, () =>
      group.every(({ network }) => !network.chainPeers().every(isHub)),
    )
  }
  await waitFor(
    'the validator and the bootstrap peer have both turned followers away',
    () =>
      validator.log.some((line) => line.includes('maxPeers is reached')) &&
      (entry.network.counters().disconnected_full ?? 0) > 0,
  )
  const remote = await waitFor('every follower has a path to the validator', () => {
    const joined = byDistance(validatorId, nodes)
    return joined.length === nodes.length && joined.at(-1)
  })
  assert.ok(!remote.network.chainPeers().includes(validatorId))

  const batch = chain.batch({ author: createSigner(seedOf(nodes.indexOf(remote))) })
  const id = messageIdOf(batch.messages[0] ?? assert.fail(), sha256)
  remote.network.publish({ kind: 'batch', batch })
  await waitFor(
    'the message, published once, is final',
    async () => (await validator.json<MessageState>(`/v1/messages/${id}`)).state === 'final',
  )

  // Gossip may lose a frame, which a real follower would request. Here the validator sends another instead.
  const hasValidatorBatch = ({ handler }: TestNode) =>
    handler.frames.some(({ frame }) => frame.kind === 'batch' && frame.batch.author !== batch.author)
  let sent = 0
  await waitFor("the validator's gossip reaches every follower", async () => {
    await network.finalize(`message ${sent++}`)
    await pause(gossipRoundMs)
    return nodes.every(hasValidatorBatch)
  })
})
