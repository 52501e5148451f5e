// Networks of the synchronous fault model, in which fewer than half of the validators may be down or lie.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertOneSequence, idOf, isSettled, sequenceOf } from '../support/chains.ts'
import { isLong } from '../support/extent.ts'
import type { NodeProcess } from '../support/node-process.ts'
import { TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

/** Long, because several processes share a core here: all waits are multiples of it. */
const deltaMs = 2_000
const byzantine = new URL('../support/bad-input/lying-process.ts', import.meta.url).href

type Lie = 'contradicts' | 'withholds'

/** @param lies by validator. */
async function aNetwork(t: TestContext, count: number, lies: Readonly<Record<number, Lie>> = {}) {
  const network = await TestNetwork.running(t, {
    powers: Array.from({ length: count }, () => 1),
    faultModel: 'synchronous',
    deltaMs,
    environment: (index) =>
      lies[index] === undefined ? {} : { NODE_OPTIONS: `--import=${byzantine}`, TEST_LIE: lies[index] },
  })
  return { network, honest: network.nodes.filter((_, index) => lies[index] === undefined) }
}

let messagesSent = 0

/** Sends messages through each honest node in turn, each when all honest nodes have the one before. Returns their ids. */
async function sendInTurn(nodes: readonly NodeProcess[], count: number) {
  const ids: string[] = []
  for (let at = 0; at < count; at += 1) {
    const text = `message ${messagesSent++}`
    const id = idOf(Buffer.from(text))
    const [node] = nodes.slice(at % nodes.length)
    const reply = await node?.post('/v1/messages', {
      data: Buffer.from(text).toString('base64'),
      timestamp: 0,
    })
    assert.equal(reply?.status, 202, reply?.text)
    ids.push(id)
    await waitFor(`all have message ${at}`, async () => {
      const states = await Promise.all(nodes.map((each) => each.get(`/v1/messages/${id}`)))
      return states.every(({ text: state }) => /"(pending|final)"/.test(state))
    })
  }
  return ids
}

async function assertAllInOrder(nodes: readonly NodeProcess[], ids: readonly string[]) {
  await waitFor('every message is final everywhere', () => isSettled(nodes, 1), { timeoutMs: 400_000 })
  const blocks = await assertOneSequence(nodes, ids)
  const sent = new Set(ids)
  const sequence = sequenceOf(blocks).filter((id) => sent.has(id))
  assert.deepEqual(sequence, ids)
  return blocks
}

test('three validators, one killed: the others go on, and it catches up', async (t) => {
  const { network, honest } = await aNetwork(t, 3)
  await waitFor('delays are measured', async () => {
    const { synchrony } = await honest[0].json('/v1/status')
    return synchrony.deltaMs === deltaMs && synchrony.reachedPower === 3 && synchrony.longestDelayMs > 0
  })
  const before = await sendInTurn(honest, 3)
  await assertAllInOrder(honest, before)
  await network.node(2).kill()
  const rest = honest.slice(0, 2)
  const without = await sendInTurn(rest, 2)
  await assertAllInOrder(rest, [...before, ...without])
  await network.start([2])
  await assertAllInOrder(honest, [...before, ...without])
})

test('three validators, one contradicts itself: the others go on and convict it', async (t) => {
  const { honest } = await aNetwork(t, 3, { 1: 'contradicts' })
  const ids = await sendInTurn(honest, 4)
  await assertAllInOrder(honest, ids)
  await waitFor('there is evidence', async () => {
    const { evidence } = await honest[0].json('/v1/evidence')
    return evidence.some(({ validator }) => validator === 1)
  })
})

if (isLong)
  test('five validators, one contradicts itself and one withholds its votes: every message is in, in order', async (t) => {
    const { honest } = await aNetwork(t, 5, { 1: 'contradicts', 3: 'withholds' })
    const ids = await sendInTurn(honest, 6)
    const blocks = await assertAllInOrder(honest, ids)
    for (const { finalization } of blocks)
      assert.ok(!finalization.signatures.some(({ validator }) => validator === 3))
  })
