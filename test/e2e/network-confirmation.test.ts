// Closed nodes and unconfirmed validators on real connections (protocol C7).
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { encodeFrame } from '../../src/core/codec/index.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/node/network/signed-frames.ts'
import { aNode, type TestNode } from './network-nodes.ts'

const chain = aChain({ count: 4 })
const closed = { isPermissioned: true, isClosed: true, hasPex: false }
let sentCount = 0
const aBatch = () => ({ kind: 'batch', batch: chain.batch({ text: `order ${sentCount++}` }) }) as const

async function start(t: TestContext, node: TestNode): Promise<TestNode> {
  await node.network.start()
  defer(t, () => node.network.stop())
  return node
}

const untilReaches = (from: TestNode, to: TestNode) =>
  waitFor('a batch arrives', () => {
    from.network.publish(aBatch())
    return to.handler.frames.length > 0
  })

test('a closed node exchanges no messages with a validator until a quorum confirms it', async (t) => {
  const ben = aNode(chain, 1, closed)
  const answered: string[] = []
  const ranges = ['blocks', 'headers', 'ids'] as const
  for (const name of [...ranges, 'batches']) ben.handler.answers[name] = () => answered.push(name) && []
  const bootstrap = (await start(t, ben)).network.addresses()
  const dan = await start(t, aNode(chain, 3, { bootstrap, hasPex: false }))
  await waitFor('batches are refused, and gossip has had time to open', () => {
    for (const { network } of [ben, dan]) network.publish(aBatch())
    return ben.network.counters().ignored_unconfirmed && dan.network.counters().heartbeats_in
  })
  const exchange = async () => {
    const request = { wanted: [], pushed: [encodeFrame(aBatch())] }
    await ben.network.ask(dan.network.peerId, 'batches', request)
    await dan.network.ask(ben.network.peerId, 'batches', request)
    for (const name of ranges)
      await Array.fromAsync(await dan.network.ask(ben.network.peerId, name, { from: 1, count: 1 }))
    return [ben.handler.pushed.length, dan.handler.pushed.length, answered.length]
  }
  assert.deepEqual(await exchange(), [0, 0, 0])
  assert.deepEqual([ben.handler.frames, dan.handler.frames], [[], []])
  assert.deepEqual(ben.network.permissions()?.unconfirmed, [dan.network.peerId])

  const anna = aNode(chain, 0, { ...closed, bootstrap })
  anna.handler.final = 1_000
  await start(t, anna)
  await Promise.all([untilReaches(ben, dan), untilReaches(dan, ben)])
  assert.deepEqual(await exchange(), [1, 1, 4])
})

test('closed validators in a line confirm each other by heartbeats', async (t) => {
  const anna = await start(t, aNode(chain, 0, closed))
  const ben = await start(t, aNode(chain, 1, { ...closed, bootstrap: anna.network.addresses() }))
  const cleo = await start(t, aNode(chain, 2, { ...closed, bootstrap: ben.network.addresses() }))
  await Promise.all([untilReaches(anna, cleo), untilReaches(cleo, anna)])
})
