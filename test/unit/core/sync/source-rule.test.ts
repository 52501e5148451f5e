// How downloads choose their source. Peers are 100 ms away, and time is virtual.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Race, Sources } from '../../../../src/core/sync/index.ts'
import { isLong } from '../../../support/extent.ts'
import { type Manner, VirtualPeers } from '../../../support/virtual-peers.ts'
import { batchFetching, blockSync, type Download, repair, stateSync } from './downloads.ts'

/** 10 Mbit/s. */
const rate = 1_250
const healthy: Manner = { bytesPerMs: () => rate }
const times = (count: number, manner: Manner): Manner[] => Array(count).fill(manner)

/** By the size of the whole download. */
const slowManners: Record<string, (totalBytes: number) => Manner> = {
  'is silent': () => ({ bytesPerMs: () => 1e-6 }),
  trickles: () => ({ bytesPerMs: () => rate / 100 }),
  'has a tenth of the rate': () => ({ bytesPerMs: () => rate / 10 }),
  'starts fast and then trickles': (total) => ({
    bytesPerMs: (sent) => (sent < total / 5 ? 2 * rate : rate / 100),
  }),
  'slows down near the end': (total) => ({
    bytesPerMs: (sent) => (sent < 0.7 * total ? 2 * rate : rate / 5),
  }),
  'answers promptly with one item': () => ({ bytesPerMs: () => 10 * rate, itemsMax: 1 }),
}

async function run(download: Download, ...world: ConstructorParameters<typeof VirtualPeers>) {
  const peers = new VirtualPeers(...world)
  const tookMs = await peers.timeOf(download(peers))
  return { tookMs, bytes: peers.carriedBytes, requests: peers.asked.length }
}

function atMost(factor: number, actual: number, base: number, what: string): void {
  assert.ok(actual <= factor * base, `${what}: ${(actual / base).toFixed(2)} times as much`)
}

/** @param slowestLinkFactor the bound on the bytes that a link of 500 kbit/s carries. */
async function checkAgainstSlowPeers(t: TestContext, download: Download, slowestLinkFactor = 1.35) {
  const [alone, three] = [await run(download, [healthy]), await run(download, times(3, healthy))]
  atMost(1.3, three.bytes, alone.bytes, 'bytes from healthy peers')
  for (const [does, mannerOf] of Object.entries(slowManners))
    await t.test(`one that ${does} at most doubles its time`, async () => {
      const slow = mannerOf(alone.bytes)
      atMost(2, (await run(download, [slow, healthy])).tookMs, alone.tookMs, 'beside one other')
      for (const at of isLong ? [0, 1, 2, 3] : [1]) {
        const { tookMs } = await run(download, times(3, healthy).toSpliced(at, 0, slow))
        atMost(2, tookMs, three.tookMs, `at position ${at}`)
      }
    })
  await t.test('three that are asked first cost it at most five seconds', async () => {
    for (const [does, mannerOf] of Object.entries(slowManners)) {
      const { tookMs } = await run(download, [...times(3, mannerOf(alone.bytes)), ...times(3, healthy)])
      assert.ok(tookMs - three.tookMs <= 5_000, `each ${does}: ${tookMs - three.tookMs} ms more`)
    }
  })
  await t.test('a link that is slow for all peers carries few duplicates', async () => {
    for (const linkBytesPerMs of [rate / 2, rate / 20])
      for (const count of [3, 12]) {
        const { bytes } = await run(download, times(count, healthy), { linkBytesPerMs })
        atMost(
          linkBytesPerMs < 100 ? slowestLinkFactor : 1.35,
          bytes,
          alone.bytes,
          `${count} peers at ${linkBytesPerMs} kB/s`,
        )
      }
  })
}

test('state sync is not held up by slow peers', async (t) =>
  checkAgainstSlowPeers(t, await stateSync({ eraBlocks: 100, messageCount: 100 })))

test('block sync is not held up by slow peers', (t) =>
  checkAgainstSlowPeers(t, blockSync({ blockCount: 600, blockBytes: 4_000 })))

test('repair is not held up by slow peers', async (t) => checkAgainstSlowPeers(t, await repair(1_800_000)))

// No reply time is known at first, so the first fetch on a very slow link asks several peers.
test('batch fetching is not held up by slow peers', (t) =>
  checkAgainstSlowPeers(t, batchFetching({ blockCount: 6, batchCount: 32, batchBytes: 16_384 }), 1.9))

/** Pads each reply for a little longer than the last, and then sends it at once. */
function creeping(): Manner {
  let paddingMs = 100
  return { bytesPerMs: () => 100 * rate, paddingMs: () => (paddingMs = 1.2 * paddingMs) }
}

test('peers that pad their replies and answer ever later cannot stretch the wait for a batch', async () => {
  const download = batchFetching({ blockCount: 40, batchCount: 1, batchBytes: 300 })
  const { tookMs } = await run(download, [healthy])
  for (const count of [1, 5]) {
    const slow = await run(download, [...Array.from({ length: count }, creeping), healthy], {})
    atMost(count === 1 ? 1.1 : 2, slow.tookMs, tookMs, `${count} of them`)
  }
})

test('a peer that pads its replies and answers ever later cannot stretch the wait for a repair', async () => {
  const download = await repair(8_000, 40)
  const { tookMs } = await run(download, [healthy])
  atMost(1.5, (await run(download, [creeping(), healthy])).tookMs, tookMs, 'time')
})

test('a source that stalls is hedged although trials are paused', async () => {
  const world = new VirtualPeers([healthy, healthy])
  const sources = new Sources({ clock: world.clock, roundTripMs: () => world.roundTripMs })
  const hedged = Promise.withResolvers<void>()
  const peers = [...world.manners.keys()]
  const race = new Race(sources, {
    candidates: () => peers,
    async request(transfer) {
      if (transfer.peer !== peers[0]) hedged.resolve()
      for (let sentMs = 0; sentMs < 500; sentMs += 10)
        await world.sleep(10).then(() => transfer.onBytes(10_000))
      await world.sleep(60_000)
    },
  })
  sources.pauseTrials(60_000)
  race.advance()
  const tookMs = await world.timeOf(hedged.promise)
  assert.ok(tookMs > 500 && tookMs <= 500 + 2 * world.roundTripMs, `${tookMs} ms`)
})

test('a source that always finishes just after the hedge is given no more time', async () => {
  const world = new VirtualPeers([healthy, healthy])
  const sources = new Sources({ clock: world.clock, roundTripMs: () => world.roundTripMs })
  const peers = [...world.manners.keys()]
  for (let round = 0; round < 5; round++) {
    const [hedged, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const race: Race = new Race(sources, {
      candidates: () => peers,
      async request(transfer) {
        if (transfer.peer !== peers[0]) hedged.resolve()
        await hedged.promise
        await world.sleep(transfer.peer === peers[0] ? 40 : world.roundTripMs)
        transfer.onRecord(100_000)
        race.end(transfer)
        done.resolve()
      },
    })
    race.advance()
    atMost(2, await world.timeOf(done.promise), world.roundTripMs, `round ${round}`)
  }
})

test('block sync gets 256 small blocks per request, so distance does not halve its rate', async () => {
  const download = blockSync({ blockCount: 2_112, blockBytes: 1_200, applyMs: 1 })
  const fast = [{ bytesPerMs: () => 10 * rate }]
  const near = await run(download, fast, { roundTripMs: 0 })
  const far = await run(download, fast, { roundTripMs: 200 })
  assert.deepEqual([far.requests, far.bytes], [2 + 8, 2_112 * 1_200])
  atMost(1.5, far.tookMs, near.tookMs, 'time')
})

test('a small batch is requested once, however distant the peers are', async () => {
  for (const roundTripMs of [1, 100, 600]) {
    const download = batchFetching({ blockCount: 20, batchCount: 1, batchBytes: 300 })
    const { requests, bytes } = await run(download, times(3, healthy), { roundTripMs })
    assert.deepEqual([requests, bytes], [20, 20 * 300])
    const { tookMs } = await run(download, [{ bytesPerMs: () => 1e-6 }, healthy], { roundTripMs })
    const lostMs = tookMs - 20 * (roundTripMs + 300 / rate)
    assert.equal(Math.round(lostMs), Math.max(50, 1.5 * roundTripMs), 'a silent peer is waited for once')
  }
})
