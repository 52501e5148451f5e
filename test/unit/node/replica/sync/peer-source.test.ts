import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PeerSource, SourceEnded } from '../../../../../src/node/replica/sync/peer-source.ts'
import { VirtualPeers } from '../../../../support/virtual-peers.ts'

const quiet = () => undefined

/** Peers that answer a request for links after these times. */
function aSource(replyMs: Record<string, number>, validators: readonly string[] = [], options = {}) {
  const world = new VirtualPeers([])
  const source = new PeerSource({
    transport: {
      peers: () =>
        Object.keys(replyMs).map((peerId) => ({ peerId, validator: validators.includes(peerId) ? 0 : null })),
      roundTripMs: () => 100,
      ask: (peer) => world.sleep(replyMs[peer]).then(() => ({ links: [] })),
      reportPeer: assert.fail,
    },
    clock: world.clock,
    log: { debug: quiet, error: assert.fail },
    ...options,
  })
  const heard: string[] = []
  const attempt = async (peer, line) => {
    await line.ask(peer, 'sets', 0)
    heard.push(peer)
    // As for a write.
    await world.sleep(50)
    return peer
  }
  return { world, source, heard, attempt }
}

test('no attempt runs beside another, or after the result', async () => {
  const { world, source, heard, attempt } = aSource({ slow: 270, quick: 100 })
  assert.equal(await world.timeOf(source.ask('links', attempt)), 150 + 100 + 50)
  await world.timeOf(world.sleep(10_000))
  assert.deepEqual(heard, ['quick'])
})

test('validators are asked before peers that anyone can create', async () => {
  const { world, source, heard, attempt } = aSource({ anyone: 100, validator: 100 }, ['validator'])
  await world.timeOf(source.ask('links', attempt))
  assert.deepEqual(heard, ['validator'])
})

test('asking all peers waits three round trips for a slow one', async () => {
  const { world, source, heard, attempt } = aSource({ slow: 9_000, a: 100, b: 200 })
  assert.equal(await world.timeOf(source.askAll('links', attempt)), 300)
  await world.timeOf(world.sleep(10_000))
  assert.deepEqual(heard, ['a', 'b'])
})

test('a stop does not wait for a slow peer', async () => {
  const { world, source, attempt } = aSource({ slow: 9_000 })
  world.clock.schedule(10, () => source.stop())
  assert.equal(await world.timeOf(assert.rejects(source.ask('links', attempt), SourceEnded)), 10)
})

test('a download that no peer serves ends as soon as it is outdated', async () => {
  let rounds = 0
  const { world, source } = aSource({ pruned: 100 }, [], { isOutdated: () => rounds === 2 })
  const asking = source.ask('ids', async () => void rounds++)
  await world.timeOf(assert.rejects(asking, SourceEnded))
  assert.equal(rounds, 2)
})
