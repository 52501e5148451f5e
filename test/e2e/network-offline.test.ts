// When a validator that lacks a direct stream to another one falls back to gossip.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain, seedOf } from '../unit/node/network/signed-frames.ts'
import { aNode, startedNodes, stopAll, type TestNode } from './network-nodes.ts'

const chain = aChain()
let view = 0

/** Publishes a vote, and returns the number of its direct copies and whether it was gossiped too. */
function routeOfVote({ network, handler }: TestNode) {
  const before = network.counters()
  const vote = chain.vote({ kind: 'nullify', height: handler.final + 1, view: view++ }, 0)
  network.publish({ kind: 'vote', vote })
  const after = network.counters()
  const grown = (name: string) => (after[name] ?? 0) - (before[name] ?? 0)
  return { direct: grown('direct_out'), isGossiped: grown('gossip_queued_bytes') > 0 }
}

test('an offline validator causes no gossip; one behind a relay does, and so does a missing quorum', async (t) => {
  const nodes = await startedNodes(chain, 3, { hasPex: false })
  defer(t, () => stopAll(nodes))
  const [first, relay, third] = nodes
  assert.ok(first && relay && third)
  const route = () => routeOfVote(first)
  await waitFor('both direct streams are open', () => route().direct === 2)
  assert.deepEqual(route(), { direct: 2, isGossiped: false })

  await third.network.stop()
  await waitFor('one stream is gone', () => route().direct === 1)
  assert.deepEqual(route(), { direct: 1, isGossiped: true })

  nodes[2] = aNode(chain, 2, { hasPex: false, bootstrap: first.network.addresses() })
  await nodes[2].network.start()
  await waitFor('a quorum is connected again', () => !route().isGossiped)
  const hidden = aNode(chain, 3, { hasPex: false, bootstrap: relay.network.addresses() })
  nodes.push(hidden)
  await hidden.network.start()
  await waitFor('a vote reaches the hidden validator through the relay', () => {
    assert.equal(route().direct, 2)
    return hidden.handler.frames.length > 0
  })
})

test('a standby behind a relay gets gossip, although its heartbeats do not count', async (t) => {
  const nodes = await startedNodes(chain, 3, { hasPex: false })
  defer(t, () => stopAll(nodes))
  const [first, relay] = nodes
  assert.ok(first && relay)
  await waitFor('a quorum is connected', () => !routeOfVote(first).isGossiped)
  const bootstrap = relay.network.addresses()
  const standby = aNode(chain, 3, { hasPex: false, bootstrap, identitySeed: seedOf(3, 99) })
  nodes.push(standby)
  await standby.network.start()
  await waitFor('a vote reaches the standby through the relay', () => {
    for (const { handler } of nodes) handler.final += 1
    const commitment = chain.commitment({ validator: 3, height: first.handler.final + 1 })
    standby.network.publish({ kind: 'pool-commitment', commitment })
    return routeOfVote(first).isGossiped && standby.handler.frames.length > 0
  })
})
