// The exact network cost of one block for one validator. The frames are scripted and sent without yielding to timers,
// so the counts are the same on every machine. bench/block-cost.ts measures whole nodes under load.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Frame } from '../../src/core/codec/index.ts'
import type { HeightWindow } from '../../src/node/network/ports.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/node/network/signed-frames.ts'
import { startedNodes, stopAll, type TestNode } from './network-nodes.ts'

const chain = aChain()
const leader = 1
const block = chain.block({ leader })
const voteOf = (validator: number, kind: 'notarize' | 'finalize'): Frame => ({
  kind: 'vote',
  vote: chain.vote({ kind, height: 1, view: 0, blockId: block.id }, validator),
})
const countOf = ({ network }: TestNode, name: string) => network.counters()[name] ?? 0

/** Four validators with all direct streams open. The first one knows the leader and uses this `isSurplus`. */
async function aMesh(t: TestContext, isSurplus: HeightWindow['isSurplus'] = () => false) {
  const nodes = (await startedNodes(chain, 4)) as [TestNode, TestNode, TestNode, TestNode]
  defer(t, () => stopAll(nodes))
  // Votes of a past height show which streams are open, and cost their receivers no signature check.
  for (const [index, node] of nodes.entries())
    await waitFor(`node ${index} has its direct streams`, () => {
      const before = countOf(node, 'direct_out')
      node.network.publish({ kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 0, view: 0 }, index) })
      return countOf(node, 'direct_out') === before + 3
    })
  await waitFor('gossip is idle', () => nodes.every((node) => countOf(node, 'gossip_queued_bytes') === 0))
  nodes[0].handler.heightWindow = () => ({ final: 0, leaderOf: () => leader, isSurplus })
  return nodes
}

test('a validator sends seven packets for a block, and nothing by gossip', async (t) => {
  const [node] = await aMesh(t)
  const packetsFor = async (frame: Frame, withinMs = 0) => {
    const before = countOf(node, 'direct_packets_out')
    node.network.publish(frame, withinMs)
    assert.equal(countOf(node, 'gossip_queued_bytes'), 0)
    // Packets leave in a microtask.
    await Promise.resolve()
    return countOf(node, 'direct_packets_out') - before
  }
  const commitment: Frame = { kind: 'pool-commitment', commitment: chain.commitment() }
  const certificate = chain.certificate({ kind: 'notarize', height: 1, view: 0, blockId: block.id })
  assert.equal(await packetsFor({ kind: 'batch', batch: chain.batch() }, 20), 0, 'a batch waits for a vote')
  assert.equal(await packetsFor(commitment), 1, 'only the leader gets the commitment at once')
  assert.equal(await packetsFor(voteOf(0, 'notarize')), 3)
  assert.equal(await packetsFor({ kind: 'certificate', certificate }), 0, 'each validator builds its own')
  assert.equal(await packetsFor(voteOf(0, 'finalize')), 3)
})

test('a validator verifies each signature once, and neither its own nor a vote after the quorum', async (t) => {
  const nodes = await aMesh(t, ({ validator }) => validator === 3)
  const [node] = nodes
  let view = 0
  const checksFor = async (from: number, frame: Frame) => {
    const before = countOf(node, 'signatures_verified')
    // A stream keeps its order, so the frame has been handled once a later vote has arrived.
    const marker = chain.vote({ kind: 'nullify', height: 1, view: ++view }, 2)
    for (const each of [frame, { kind: 'vote', vote: marker } as const]) nodes[from]?.network.publish(each)
    await waitFor('the frame has arrived', () =>
      node.handler.frames.some(({ frame }) => frame.kind === 'vote' && frame.vote.view === view),
    )
    return countOf(node, 'signatures_verified') - before - 1
  }
  const commitmentOf = (validator: number): Frame => ({
    kind: 'pool-commitment',
    commitment: block.commitments[validator] ?? assert.fail(),
  })
  node.network.publish(commitmentOf(0))
  assert.equal(await checksFor(1, commitmentOf(1)), 1)
  assert.equal(await checksFor(2, commitmentOf(2)), 1)
  const proposal = chain.proposal({ block })
  assert.equal(await checksFor(leader, { kind: 'proposal', proposal }), 1, 'its commitments are known')
  for (const kind of ['notarize', 'finalize'] as const) {
    assert.equal(await checksFor(1, voteOf(1, kind)), 1)
    assert.equal(await checksFor(2, voteOf(2, kind)), 1)
    assert.equal(await checksFor(3, voteOf(3, kind)), 0, 'the quorum is complete')
  }
})
