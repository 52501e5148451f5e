// When a validator that lacks a direct stream to another one falls back to gossip.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/network/signed-frames.ts'
import { aNode, startedNodes, stopAll } from './network-nodes.ts'

test('an offline validator causes no gossip; one behind a relay does, and so does a missing quorum', async (t) => {
  const chain = aChain()
  const nodes = await startedNodes(chain, 3, { hasPex: false })
  defer(t, () => stopAll(nodes))
  const [first, relay, third] = nodes
  assert.ok(first && relay && third)
  let view = 0
  /** Publishes a vote, and returns the number of its direct copies and whether it was gossiped too. */
  const route = () => {
    const before = first.network.counters()
    first.network.publish({ kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 1, view: view++ }, 0) })
    const after = first.network.counters()
    const grown = (name: string) => (after[name] ?? 0) - (before[name] ?? 0)
    return { direct: grown('direct_out'), isGossiped: grown('gossip_queued_bytes') > 0 }
  }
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
