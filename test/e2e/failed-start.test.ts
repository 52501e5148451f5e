// Tests a node whose disk fails, or that finds a broken invariant, during its start; and a node with a part that never
// stops.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeTestnet } from '../../src/state/home/testnet.ts'
import { ChainReplica } from '../../src/node/replica/replica.ts'
import { freePorts } from '../support/free-ports.ts'
import { aLocalNetwork, startLocalNode } from '../support/local-network.ts'
import { diseq } from '../support/operators.ts'
import { tempDir } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

for (const [moment, failAfterStart] of [
  ['while its replica starts', false],
  ['while its network starts', true],
] as const) {
  test(`a node that fails ${moment} says so, and leaves nothing running`, async (t) => {
    const folder = tempDir(t)
    const baseHttpPort = await freePorts(2)
    const baseP2pPort = baseHttpPort + 1
    const testnet = makeTestnet(
      join(folder, 'net'),
      { chain: 'test', faultModel: 'byzantine', validators: 1, baseHttpPort, baseP2pPort },
      Date.now(),
    )
    const [{ home, http }] = testnet.nodes as [(typeof testnet.nodes)[number]]
    const failure = new Error('the disk is gone')
    const { open } = ChainReplica
    t.mock.method(ChainReplica, 'open', async (options: Parameters<typeof open>[0]) => {
      const replica = await open.call(ChainReplica, options)
      const start = replica.start.bind(replica)
      replica.start = async () => {
        if (failAfterStart) await start()
        options.onFatal(failure)
        // Like a read that never returns.
        if (!failAfterStart) await new Promise(() => {})
      }
      return replica
    })
    await assert.rejects(startLocalNode(t, home), failure)
    await assert.rejects(fetch(`http://${http.host}:${http.port}/v1/status`))
  })
}

test('a part that never stops does not keep a node from ending', async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  const held = Promise.withResolvers<void>()
  const { stop } = ChainReplica.prototype
  t.mock.method(ChainReplica.prototype, 'stop', async function hang(this: ChainReplica) {
    await held.promise
    await stop.call(this)
  })
  const node = network.running(0)
  await node.stop()
  assert.equal(await node.stopped, undefined)
  held.resolve()
  // The other parts stop only now, and have to leave the home before it is removed.
  const home = network.testnet.nodes[0]?.home ?? ''
  await waitFor('the home is unlocked', async () => (await diseq(['inspect', '--home', home])).code === 0)
})
