// The headers with which a request names its chain and its node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainNode, serverOf } from '../../../support/chain-node.ts'
import { chainOf } from '../../../support/proven-chain.ts'

test('a node stores no message that names another chain, and says which chain it is on', async () => {
  const node = new ChainNode(await chainOf([]))
  const own = node.chain.trust.genesis.hash
  const { app } = serverOf(node)
  const post = (hash: string) =>
    app.inject({
      method: 'POST',
      url: '/v1/messages',
      headers: { 'diseq-genesis-hash': hash },
      payload: { data: 'AA==' },
    })
  const refusal = await post('ab'.repeat(32))
  assert.deepEqual(
    [refusal.statusCode, refusal.json().code, refusal.headers['diseq-genesis-hash'], node.waiting.length],
    [409, 'other-chain', own, 0],
  )
  for (const hash of [own, own.toUpperCase()]) assert.equal((await post(hash)).statusCode, 202)
})

test('a node refuses a request that names its instance from before a restart', async () => {
  const node = new ChainNode(await chainOf([]))
  const [before, after] = [serverOf(node).app, serverOf(node).app]
  const { headers } = await before.inject('/v1/status')
  const [id, instance] = [headers['diseq-node'], headers['diseq-instance']]
  const statusAt = async (app, name) =>
    (
      await app.inject({
        method: 'POST',
        url: '/v1/messages',
        headers: { 'diseq-node': name },
        payload: { data: 'AA==' },
      })
    ).statusCode
  assert.equal(await statusAt(before, `${id}/${instance}`), 202)
  assert.equal(await statusAt(after, `${id}/${instance}`), 412)
  assert.equal(await statusAt(after, id), 202)
})

test('a node marks the response to a request that it has had before', async () => {
  const { app } = serverOf(new ChainNode(await chainOf([])))
  const marked: string[] = []
  for (const id of ['a/1', 'b/1', 'a/2', 'a/2', 'a/1', 'b/2', 'invalid', 'invalid']) {
    const request = { url: '/v1/messages', headers: { 'diseq-request': id }, payload: { data: 'AA==' } }
    const { statusCode, headers } = await app.inject({ method: 'POST', ...request })
    assert.equal(statusCode, 202)
    if (headers['diseq-repeated'] === 'true') marked.push(id)
  }
  assert.deepEqual(marked, ['a/2', 'a/1'])
})
