// 300 followers that all know one bootstrap address. They are real networks without a chain, in this process.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '../../src/crypto/native/index.ts'
import { aNode, stopAll, type TestNode } from '../e2e/network-nodes.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/network/signed-frames.ts'

const followerCount = 300
const startedTogether = 20
const chain = aChain({ count: 1 })
/** One thread runs all nodes, so they keep few peers and rarely speak. */
const settings = {
  wantedPeers: 3,
  statusIntervalMs: 600_000,
  pingIntervalMs: 600_000,
  peerExchangeIntervalMs: 600_000,
}

test('300 followers join through one bootstrap peer, and the last one reaches the validator', async (t) => {
  const nodes: TestNode[] = []
  defer(t, () => stopAll(nodes))
  const start = async (options: Parameters<typeof aNode>[2]) => {
    const node = aNode(chain, nodes.length, { settings, ...options })
    nodes.push(node)
    await node.network.start()
    return node
  }
  const aSeed = () => sha256(new TextEncoder().encode(`node ${nodes.length}`))
  const validator = await start({})
  const entry = await start({ identitySeed: aSeed(), bootstrap: validator.network.addresses() })
  const hubs = [validator, entry].map(({ network }) => network.peerId)
  const followers: TestNode[] = []
  while (followers.length < followerCount) {
    const bootstrap = entry.network.addresses()
    const group = await Promise.all(
      Array.from({ length: startedTogether }, () => start({ identitySeed: aSeed(), bootstrap })),
    )
    followers.push(...group)
    await waitFor(`${followers.length} followers have a peer that is not full`, () =>
      group.every(({ network }) => network.chainPeers().some((peer) => !hubs.includes(peer))),
    )
  }
  await waitFor('the validator and the bootstrap peer have both turned followers away', () =>
    [validator, entry].every(({ network }) => (network.counters().disconnected_full ?? 0) > 0),
  )

  const last = followers.findLast(({ network }) => network.chainPeers().every((peer) => !hubs.includes(peer)))
  assert.ok(last !== undefined)
  // Gossip may lose a frame, which real nodes would request. Here the sender publishes another.
  let sent = 0
  const reaches = (from: TestNode, to: readonly TestNode[]) => async () => {
    from.network.publish({ kind: 'batch', batch: chain.batch({ text: `${from.network.peerId} ${sent++}` }) })
    await new Promise((resolve) => setTimeout(resolve, 2_000))
    const isOfSender = ({ frame }: TestNode['handler']['frames'][number]) =>
      frame.kind === 'batch' && Buffer.from(frame.batch.bytes).includes(from.network.peerId)
    return to.every(({ handler }) => handler.frames.some(isOfSender))
  }
  await waitFor('a batch of the validator reaches every follower', reaches(validator, followers))
  await waitFor('a batch of a remote follower reaches the validator', reaches(last, [validator]))
})
