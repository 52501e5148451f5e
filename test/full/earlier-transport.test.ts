// The transport of this checkout against that of earlier releases, whichever side dials.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { encodeFrame } from '../../src/codec/index.ts'
import { Network } from '../../src/network/index.ts'
import { RecordingHandler } from '../e2e/network-nodes.ts'
import { fixedSets } from '../support/fixed-sets.ts'
import { testWithReleases } from '../support/programs/earlier-release.ts'
import { aRelay } from '../support/relay.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/network/signed-frames.ts'

const chain = aChain({ count: 2 })

/** A validator. Only one without a bootstrap address listens. */
async function start(t: TestContext, Release: typeof Network, bootstrap: readonly string[]) {
  const index = bootstrap.length
  const handler = new RecordingHandler(chain)
  const network = new Release({
    genesis: chain.genesis,
    sets: fixedSets(chain.genesis),
    identitySeed: chain.identitySeeds[index] ?? assert.fail(),
    listen: index === 0 ? ['/ip4/127.0.0.1/tcp/0'] : [],
    bootstrap,
    handler,
    settings: { statusIntervalMs: 1_000 },
  })
  defer(t, () => network.stop())
  await network.start()
  return { index, network, handler }
}

async function exchange(t: TestContext, Listener: typeof Network, Dialler: typeof Network): Promise<void> {
  const listener = await start(t, Listener, [])
  const relay = await aRelay(t, listener.network.addresses()[0] ?? '')
  const dialler = await start(t, Dialler, [relay.address])
  await waitFor('a vote connection would be open by now', () => {
    const { requests_in_status = 0, requests_out_status = 0 } = listener.network.counters()
    return requests_in_status + requests_out_status >= 5
  })
  for (const [from, to] of [
    [listener, dialler],
    [dialler, listener],
  ] as const) {
    const batchOf = (at: number) => chain.batch({ author: from.index, sizeBytes: 200_000 + at })
    const vote = chain.vote({ kind: 'nullify', height: 1, view: 0 }, from.index)
    from.network.publish({ kind: 'batch', batch: batchOf(0) })
    from.network.publish({ kind: 'vote', vote })
    await waitFor('the batch and the vote arrive', () => to.handler.frames.length === 2)
    // Large enough to go by reference between two new validators.
    const commitments = [chain.commitment({ validator: from.index, entryCount: 300 })]
    const proposal = chain.proposal({ block: chain.block({ leader: from.index, commitments }) })
    from.network.publish({ kind: 'pool-commitment', commitment: commitments[0] })
    from.network.publish({ kind: 'proposal', proposal })
    await waitFor('the proposal arrives', () => to.handler.frames.length === 4)
    // More than a new stream's window.
    const pushed = [1, 2, 3].map((at) => encodeFrame({ kind: 'batch', batch: batchOf(at) }))
    await from.network.ask(to.network.peerId, 'batches', { wanted: [], pushed })
    assert.equal(to.handler.pushed.length, 3)
  }
  assert.equal(relay.connections.length, 1)
  for (const { network } of [listener, dialler])
    assert.deepEqual(
      Object.keys(network.counters()).filter((name) => /failed|invalid|rejected|renewed/.test(name)),
      [],
    )
}

testWithReleases(
  'an old and a new validator exchange frames and requests on one connection',
  async (t, release) => {
    const { Network: Earlier } = await import(join(release, 'src', 'network', 'index.ts'))
    await Promise.all([exchange(t, Earlier, Network), exchange(t, Network, Earlier)])
  },
  // Later releases open a vote connection.
  { to: '0.3.0' },
)
