import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BlockId } from '../../../../src/core/types/index.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'

test('who attests a block, in hex; 404, 503 and 400 for others', async (t) => {
  const node = new FakeNode()
  const bytes = (size: number, fill: number) => new Uint8Array(size).fill(fill)
  const word = { validator: 2, address: bytes(20, 1), card: bytes(64, 2), signature: bytes(64, 3), power: 5 }
  const id = 'ab'.repeat(32) as BlockId
  node.attestationsOf.set(1, {
    id,
    header: bytes(3, 4),
    threshold: 7,
    attestations: [word],
    declined: [0],
    silent: [1],
  })
  node.attestationsOf.set(2, 'busy')
  const { get } = callsTo(t, {}, node)
  const found = await get('/v1/attestations/1')
  assert.equal(found.statusCode, 200)
  assert.deepEqual(found.json(), {
    height: 1,
    id,
    header: 'BAQE',
    threshold: 7,
    declined: [0],
    silent: [1],
    attestations: [
      {
        validator: 2,
        address: '01'.repeat(20),
        power: 5,
        card: '02'.repeat(64),
        signature: '03'.repeat(64),
      },
    ],
  })
  const busy = await get('/v1/attestations/2')
  assert.deepEqual([busy.statusCode, busy.headers['retry-after']], [503, '1'])
  assert.equal((await get('/v1/attestations/3')).statusCode, 404)
  for (const wrong of ['0', '-1', 'latest'])
    assert.equal((await get(`/v1/attestations/${wrong}`)).statusCode, 400)
})

test('a range has a namespace and heights in order; a node without validators says so', async (t) => {
  const node = new FakeNode()
  const { get } = callsTo(t, {}, node)
  assert.equal((await get('/v1/attestations?namespace=a&from=2&to=2')).statusCode, 404)
  for (const wrong of [
    'from=1',
    'namespace=a',
    'namespace=a&from=0',
    'namespace=a&from=2&to=1',
    `namespace=${'%C3%A4'.repeat(33)}&from=1`,
  ])
    assert.equal((await get(`/v1/attestations?${wrong}`)).statusCode, 400, wrong)
  node.rangeAttestations = async () => 'no-validator'
  node.attesters = async () => 'no-validator'
  for (const path of ['/v1/attestations?namespace=a&from=1', '/v1/attesters']) {
    const reply = await get(path)
    assert.deepEqual([reply.statusCode, reply.json().code], [503, 'no-validator'])
  }
})

test('lists come in pages that end with a whole height', async (t) => {
  const node = new FakeNode()
  const heights = [...Array.from({ length: 32 }, (_, at) => at + 1), 32, 40]
  const lists = heights.map((height) => ({ height, threshold: 1, attesters: [], attestations: [] }))
  node.attesters = async () => ({ cards: [], lists, newest: undefined })
  const { get } = callsTo(t, {}, node)
  for (const [query, count, hasMore] of [
    ['', 33, true],
    ['?after=32', 1, false],
    ['?after=40', 0, false],
  ]) {
    const page = (await get(`/v1/attesters${query}`)).json()
    assert.deepEqual([page.changes.length, page.hasMore], [count, hasMore])
  }
})
