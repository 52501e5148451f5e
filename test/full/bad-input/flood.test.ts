// A flood at one validator's ports. The validator refuses and disconnects, and messages accepted by the others become
// final.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Flood, floodHttp, floodP2p } from '../../support/bad-input/flood.ts'
import { finalize } from '../../support/cluster.ts'
import { TestNetwork } from '../../support/processes.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const messages = 6

async function assertOthersUnharmed(
  t: TestContext,
  network: TestNetwork,
  { begin, isRefused }: { begin: () => Flood; isRefused: (counts: ReadonlyMap<string, number>) => boolean },
): Promise<void> {
  const flood = begin()
  defer(t, () => flood.stop())
  await waitFor('the flood is refused', () => isRefused(flood.counts))
  const others = network.nodes.slice(1)
  for (let sent = 0; sent < messages; sent++) await finalize(`${t.name}: ${sent}`, others[sent % 3], others)
  await flood.stop()
  t.diagnostic(`the flood: ${[...flood.counts].map(([what, count]) => `${what} ${count}`).join(', ')}`)
  assert.ok(network.node(0).isRunning)
  await network.finalize(`${t.name}: through the flooded node`, network.node(0))
}

test('the other validators keep finalizing while one is flooded', async (t) => {
  const network = await TestNetwork.running(t, { config: { trustedProxies: ['127.0.0.1'] } })

  await t.test('with HTTP requests, which get 429', (t) =>
    assertOthersUnharmed(t, network, {
      begin: () => floodHttp(network.node(0).url),
      isRefused: (counts) => (counts.get('429') ?? 0) > 1_000,
    }),
  )

  await t.test('with connections and garbage, which are cut off', (t) =>
    assertOthersUnharmed(t, network, {
      begin: () => floodP2p(network.node(0).p2pAddress, network.genesis.chainId),
      isRefused: (counts) =>
        (counts.get('noise cut') ?? 0) > 100 && (counts.get('outsider cut off') ?? 0) > 1,
    }),
  )
})
