// Answers about blocks that a node has pruned (`history: eras`).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'

async function aNode(): Promise<FakeNode> {
  const node = new FakeNode()
  for (let height = 1; height <= 6; height += 1) {
    await node.submitMessages([{ data: Uint8Array.of(height), timestamp: height }], { address: '192.0.2.1' })
    node.finalise()
  }
  node.first = 4
  return node
}

test('410 with the first height that there is, for everything that is older', async (t) => {
  const { get } = callsTo(t, {}, await aNode())
  for (const path of [
    '/v1/blocks/3',
    '/v1/blocks/3/order',
    '/v1/blocks?from=3',
    '/v1/headers?from=1',
    '/v1/namespaces/a/blocks/3',
    '/v1/namespaces/a/blocks?from=3',
    '/v1/span-proofs?namespace=a&from=3',
    '/v1/selection-proofs?namespace=a*&from=3',
    '/v1/stream?from=3',
    '/v1/stream?from=0&namespace=a',
    `/v1/messages/${'ab'.repeat(32)}?height=3`,
    `/v1/messages/${'ab'.repeat(32)}/proof?height=3`,
  ]) {
    const reply = await get(path)
    assert.equal(reply.statusCode, 410, path)
    const { code, firstHeight, detail } = reply.json()
    assert.deepEqual([code, firstHeight], ['pruned', 4], path)
    assert.match(detail, /This node only has blocks from height 4;/)
  }
  const original = await get('/get/block/3')
  assert.deepEqual(
    [original.statusCode, original.headers['content-type']],
    [410, 'text/plain; charset=utf-8'],
  )
})

test('proofs of a namespace may start later than the blocks', async (t) => {
  const node = await aNode()
  node.firstNamespaceHeight = async () => 6
  const { get } = callsTo(t, {}, node)
  for (const path of ['/v1/span-proofs?namespace=a&from=3', '/v1/namespace-proofs?namespace=a&from=5'])
    assert.equal((await get(path)).json().firstHeight, 6, path)
})

test('the others as ever, and genesis', async (t) => {
  const { get } = callsTo(t, {}, await aNode())
  for (const path of [
    '/v1/blocks/0',
    '/v1/blocks/4',
    '/v1/blocks/latest',
    '/v1/blocks?from=4',
    '/v1/blocks/4/order',
  ])
    assert.equal((await get(path)).statusCode, 200, path)
  const page = (await get('/v1/blocks')).json()
  assert.deepEqual(
    page.blocks.map(({ height }: { height: number }) => height),
    [4, 5, 6],
  )
  assert.equal((await get('/v1/status')).json().firstHeight, 4)
  assert.equal((await get('/v1/blocks/7')).statusCode, 404)
})

test('of an unknown message it says since when it would know', async (t) => {
  const node = await aNode()
  const { get } = callsTo(t, {}, node)
  const path = `/v1/messages/${'ab'.repeat(32)}`
  assert.match((await get(path)).json().detail, /was found on this node, whose first block is 4/)
  assert.match(
    (await get(`${path}/proof`)).json().detail,
    /No final message with this id was found on this node, whose first block is 4/,
  )
  node.first = 1
  assert.match((await get(path)).json().detail, /No message with this id was found on this node\.$/)
})
