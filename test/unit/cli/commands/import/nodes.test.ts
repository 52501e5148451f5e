// Which nodes an import believes that a row was never sent.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Nodes } from '../../../../../src/cli/commands/import/nodes.ts'
import { ChainNode, fetchOf } from '../../../../support/chain-node.ts'
import { provenChain } from '../../../../support/proven-chain.ts'

const row = { data: Buffer.from('a'), timestamp: 1 }
const current = { firstHeight: 5, finalHeight: 9, isReady: true }

/** Asks a pruning node about the blocks up to 9. @param first how the node's first status differs from the later ones. */
async function lookUp(t: TestContext, first: object): Promise<boolean> {
  const node = new ChainNode(await provenChain({ validatorCount: 1 }))
  const served = fetchOf({ 'http://a': node })
  let statusCount = 0
  t.mock.method(globalThis, 'fetch', async (url, init) => {
    const reply = await served(url, init)
    if (!String(url).endsWith('/v1/status')) return reply
    // The row shows up only for a second look.
    if (++statusCount === 2) await node.submitMessages([row], { address: '' })
    const status = { ...(await reply.json()), ...current, ...(statusCount === 1 && first) }
    return Response.json(status, { headers: reply.headers })
  })
  const options = { namespace: undefined, sender: undefined, onOverQuota: assert.fail }
  const nodes = new Nodes({ nodes: ['http://a'], trust: node.chain.trust, ...options })
  return nodes.knowsAny([row], 9)
}

test('an import waits for a node that may lack the latest blocks', async (t) => {
  assert.equal(await lookUp(t, {}), false)
  assert.equal(await lookUp(t, { isReady: false, isAtTip: true }), false)
  assert.equal(await lookUp(t, { isReady: false, reasonCode: 'no-validators' }), true)
  assert.equal(await lookUp(t, { finalHeight: 8 }), true)
})
