// One address that leads to several nodes in turn.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client, isPruned } from '../../../src/client/index.ts'
import { consume } from '../../../src/client/consumer/index.ts'
import { FakeNode } from '../../support/api-node.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { chainOf } from '../../support/proven-chain.ts'

const chain = await chainOf([['log'], ['log'], ['log']])

/** Gives each node an id of its own. `pick` chooses the node of each request, by default in turn. */
function balancerOf(nodes: readonly FakeNode[], pick = (count: number) => count) {
  for (const [at, node] of nodes.entries()) {
    const status = { ...node.status(), peerId: `node${at}` }
    node.status = () => status
  }
  const own = fetchOf(Object.fromEntries(nodes.map((node, at) => [`http://node${at}`, node])))
  const log: string[] = []
  const fetch = async (url, init) => {
    const at = pick(log.length) % nodes.length
    const response = await own(url.replace('//all', `//node${at}`), init)
    log.push(`${at} ${new URL(url).pathname} ${response.status}`)
    return response
  }
  return { log, options: { nodes: ['http://all'], fetch, sleep: async () => {} } }
}

/** A node that reports this state for every message. */
function reporting(state: string): FakeNode {
  return Object.assign(new FakeNode(), {
    messageStates: async (ids) => ids.map(() => ({ state, height: 1, index: 0 })),
  })
}

test('a writer stays with the node of a balancer that has answered its handshake', async () => {
  const { log, options } = balancerOf([new FakeNode(), new FakeNode()])
  const client = new Client(options)
  for (const text of ['one', 'two', 'three']) await client.send(aMessage(text))
  assert.deepEqual(
    log.map((line) => line.replace(' /v1/messages', '')),
    ['0 /v1/status 200', '1 412', '0 202', '1 412', '0 202', '1 412', '0 202'],
  )
})

test('a wait outlasts the nodes of a balancer that do not know the message yet, and ends if none does', async () => {
  const id = 'ab'.repeat(32)
  const late = balancerOf([reporting('unknown'), reporting('unknown'), reporting('final')], (count) =>
    count < 20 ? count % 2 : 2,
  )
  assert.equal((await new Client(late.options).wait(id)).state, 'final')
  const single = balancerOf([reporting('unknown')])
  await assert.rejects(new Client(single.options).wait(id), /not found/)
  assert.equal(single.log.length, 4)
})

test('readers find the node of a balancer that has not pruned, however rarely it has its turn', async () => {
  const pruned = () => Object.assign(new ChainNode(chain), { first: 3 })
  const nodes = () => [pruned(), pruned(), new ChainNode(chain)]
  const proof = await new Client(balancerOf(nodes()).options).namespaceProof('log', { from: 1 })
  assert.equal(proof.blocks.length, 3)
  const { options } = balancerOf(nodes(), (count) => (count < 40 ? count % 2 : 2))
  const items = await Array.fromAsync(consume({ ...options, trust: chain.trust, namespace: 'log', to: 3 }))
  assert.equal(items.length, 4)
})

test('a single node is asked again for a pruned block only until it is known to be single', async () => {
  const { log, options } = balancerOf([Object.assign(new ChainNode(chain), { first: 3 })])
  const client = new Client(options)
  for (const count of [4, 5]) {
    await assert.rejects(client.namespaceProof('log', { from: 1 }), isPruned)
    assert.equal(log.length, count)
  }
})
