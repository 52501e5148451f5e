// The headers with which a request names its chain and its node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainNode, serverOf } from '../../support/chain-node.ts'
import { chainOf } from '../../support/proven-chain.ts'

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
