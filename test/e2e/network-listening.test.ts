import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { test } from 'node:test'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/node/network/signed-frames.ts'
import { aNode } from './network-nodes.ts'

test('a node that cannot list its interfaces still listens on all of them, and names the remedy', async (t) => {
  const mocked = t.mock.method(os, 'networkInterfaces', () => {
    throw new Error('uv_interface_addresses returned Unknown system error 97')
  })
  syncBuiltinESMExports()
  const chain = aChain({ count: 2 })
  const anna = aNode(chain, 0, { listen: ['/ip4/0.0.0.0/tcp/0', '/ip6/::/tcp/0'] })
  const nodes = [anna]
  try {
    await anna.network.start()
    const [address = ''] = anna.network.addresses()
    assert.match(address, /^\/ip4\/127\.0\.0\.1\/tcp\/[1-9]/)
    assert.equal(anna.handler.lines.filter((line) => /^warn .*AF_NETLINK.*announce/.test(line)).length, 1)
    const ben = aNode(chain, 1, { bootstrap: [address] })
    nodes.push(ben)
    await ben.network.start()
    await waitFor('they are connected', () => anna.network.peers().length === 1)
  } finally {
    for (const { network } of nodes) await network.stop()
    mocked.mock.restore()
    syncBuiltinESMExports()
  }
})
