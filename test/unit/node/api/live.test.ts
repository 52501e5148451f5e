import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LiveClients } from '../../../../src/node/api/stream/live.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'

function aFeed(t) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const state = { view: '{"height":1}', nowMs: 0 }
  const live = new LiveClients({
    view: () => state.view,
    maxClients: 2,
    heartbeatMs: 15_000,
    now: () => state.nowMs,
  })
  const follow = () => {
    const client = { text: '', flushed: [], isEnded: false }
    const sink = {
      write: (bytes, flushed) => {
        client.text += Buffer.from(bytes).toString()
        client.flushed.push(flushed)
      },
      end: () => {
        client.isEnded = true
      },
      destroy: () => undefined,
    }
    return Object.assign(client, { forget: live.add(sink), take: () => client.flushed.shift()?.() })
  }
  const pass = (ms) => {
    state.nowMs += ms
    t.mock.timers.tick(ms)
  }
  return { live, state, follow, pass }
}

test('a client is notified at once, and again only after a change', (t) => {
  const { state, follow, pass } = aFeed(t)
  const client = follow()
  assert.equal(client.text, 'event: live\ndata: {"height":1}\n\n')
  client.take()
  client.text = ''
  pass(1_000)
  assert.equal(client.text, '')
  state.view = '{"height":2}'
  pass(200)
  assert.equal(client.text, 'event: live\ndata: {"height":2}\n\n')
})

test('a slow client misses views in between and is given the newest', (t) => {
  const { state, follow, pass } = aFeed(t)
  const client = follow()
  for (const height of [2, 3, 4]) {
    state.view = `{"height":${height}}`
    pass(200)
  }
  assert.equal(client.flushed.length, 1)
  client.take()
  pass(200)
  assert.match(client.text, /"height":1\}\n\nevent: live\ndata: \{"height":4\}\n\n$/)
})

test('a client hears that the node is there when nothing changes', (t) => {
  const { follow, pass } = aFeed(t)
  const client = follow()
  client.take()
  client.text = ''
  pass(14_900)
  assert.equal(client.text, '')
  pass(200)
  assert.equal(client.text, ':\n\n')
})

test('there is room for so many clients, and again when one has gone', (t) => {
  const { live, follow } = aFeed(t)
  const first = follow()
  assert.equal(live.hasRoom(), true)
  follow()
  assert.equal(live.hasRoom(), false)
  first.forget()
  assert.equal(live.hasRoom(), true)
  live.stop()
  assert.equal(live.count, 0)
})

test('shows blocks at a glance, with the phases of those that the node saw being made', async (t) => {
  const node = new FakeNode()
  for (let height = 1; height <= 3; height += 1) node.finalise()
  const { get } = callsTo(t, {}, node)
  const { heights } = (await get('/v1/heights?from=2&limit=5')).json()
  assert.deepEqual(
    heights.map(({ height, phases, voted }) => [height, phases?.collect, voted]),
    [
      [2, undefined, [0, 1, 3]],
      [3, 1.5, [0, 1, 3]],
    ],
  )
  assert.equal((await get('/v1/heights')).json().heights.length, 3)
  assert.equal((await get('/v1/heights?from=-1')).statusCode, 400)
})

test('shows why a block has its order: commitments as signed, and batches', async (t) => {
  const node = new FakeNode()
  await node.submitMessages([{ data: Uint8Array.of(1), timestamp: 0 }], { address: '192.0.2.1' })
  const { block } = node.finalise()
  const { get } = callsTo(t, {}, node)
  const order = (await get('/v1/blocks/1/order')).json()
  assert.equal(order.id, block.id)
  assert.equal(order.commitments[0].bytes, Buffer.from(block.commitments[0].bytes).toString('base64'))
  assert.equal(order.batches[0].messageCount, 1)
  assert.equal((await get('/v1/blocks/2/order')).statusCode, 404)
  assert.equal((await get('/v1/blocks/0/order')).statusCode, 400)
})
