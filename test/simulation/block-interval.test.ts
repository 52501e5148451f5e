// What `blockIntervalMs` promises and costs (protocol K3 Rest), with a node's other defaults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Submission } from '../../src/simulation/index.ts'
import { all, load, measure, startMs } from './pace.ts'
import { type Script, sent, traffic } from './scripted.ts'

const distant: Script = { distance: { kind: 'uniform', minMs: 60, maxMs: 80 } }

for (const [intervalsMs, perSecond, faultModel] of [
  [all(200), 20, 'byzantine'],
  [all(200), 100, 'byzantine'],
  [[200, 200, 200], 20, 'crash'],
] as const)
  test(`an interval of 200 ms makes at most 5 blocks/s of ${perSecond} messages/s (${faultModel})`, async () => {
    const run = await measure([...intervalsMs], load(perSecond, 4), { faultModel })
    assert.ok(run.everyMs >= 200 && run.everyMs < 230, `a block every ${run.everyMs} ms`)
    assert.ok(run.p50Ms < 200 && run.maxMs < 320, `p50 ${run.p50Ms} ms, at most ${run.maxMs} ms`)
    assert.deepEqual([run.failedViews, run.requests], [0, []])
  })

test('the first message after a pause does not wait for the block interval', async () => {
  const submissions = traffic(6, 600, [0, 1, 2]).map(({ atMs, node }) => sent(startMs + atMs, node))
  const { maxMs } = await measure(all(500), submissions)
  assert.ok(maxMs < 50, `${maxMs} ms`)
})

test('a message right after a block waits for the block interval, and no longer', async () => {
  const { maxMs } = await measure(all(200), [sent(startMs, 0), sent(startMs + 40, 0)])
  assert.ok(maxMs > 160 && maxMs < 210, `${maxMs} ms`)
})

test('a message that a sole validator logs during a rest is in the next block', async () => {
  const submissions = load(100, 2).map(({ atMs }) => sent(atMs, 0))
  const { maxMs } = await measure([200], submissions)
  assert.ok(maxMs < 225, `${maxMs} ms`)
})

for (const [intervalMs, delayMs] of [
  [50, 1],
  [60, 8],
])
  test(`a batch is in the block that it has waited for: ${intervalMs} ms, ${delayMs} ms apart`, async () => {
    const script = {
      distance: { kind: 'uniform', minMs: delayMs, maxMs: 1.1 * delayMs },
      hardware: { syncMs: 0.5 },
    }
    const { maxMs, everyMs } = await measure(all(intervalMs), load(100, intervalMs / 50), script)
    // The worst case just misses a batch, waits for the next, and then for that batch's way and block.
    assert.ok(maxMs < everyMs + 7 * delayMs + 20, `at most ${maxMs} ms, with a block every ${everyMs} ms`)
  })

const large = (node: number): Submission => ({
  atMs: startMs + 100,
  node,
  messages: [0, 1].map((timestamp) => ({ timestamp, data: new Uint8Array(800).fill(node) })),
})
const fullBlocks: Record<string, Script> = {
  bytes: { limits: { maxMessageBytes: 1_024, maxBatchBytes: 2_048, maxBlockBytes: 8_192 } },
  batches: { limits: { maxBlockBatches: 3 } },
  "a small pool's room": { settings: { poolMaxBatches: 16, batchMaxBytes: 256 } },
}
for (const [limit, script] of Object.entries(fullBlocks))
  test(`a block that is full does not wait for the block interval: ${limit}`, async () => {
    const { maxMs } = await measure(all(500), [sent(startMs, 0), ...[0, 1, 2].map(large)], script)
    assert.ok(maxMs < 200, `${maxMs} ms`)
  })

test('with a block interval, a message on a LAN is overtaken only by those sent within 60 ms', async () => {
  await measure(all(500), load(150, 2), { overtakingMaxMs: 60 })
})

test('with a block interval, a message that a follower accepted is overtaken within 130 ms at most', async () => {
  const submissions = load(150, 2).map(({ atMs, node }) => sent(atMs, 2 * node))
  await measure(all(500), submissions, { observers: 1, overtakingMaxMs: 130 })
})

test('one validator without a block interval neither speeds up the others nor makes them repair', async () => {
  const { everyMs, failedViews, requests } = await measure([500, 500, 500, 0], load(20, 6))
  assert.ok(everyMs >= 500, `a block every ${everyMs} ms`)
  assert.equal(failedViews, 0)
  assert.deepEqual(
    requests.filter(({ from, kind }) => from !== 3 || kind !== 'view request'),
    [],
  )
})

test('the block interval holds while a validator is offline', async () => {
  const faults = [{ kind: 'gone', atMs: 0, node: 3 }] as const
  const { everyMs } = await measure(all(200), load(20, 24), { faults })
  assert.ok(everyMs >= 200 && everyMs < 230, `a block every ${everyMs} ms`)
})

const mixed: [intervalsMs: number[], seconds: number, name: string, script?: Script][] = [
  [[0, 0, 0, 200], 6, 'LAN'],
  [[0, 0, 500, 500], 6, 'LAN'],
  [[100, 100, 200, 200], 12, 'LAN'],
  [[0, 200, 200], 6, 'crash model', { faultModel: 'crash' }],
  [[0, 0, 0, 200], 20, 'regions', distant],
  [[200, 200, 200, 300], 25, 'regions', distant],
]
for (const [intervalsMs, seconds, name, script] of mixed)
  test(`with mixed block intervals, every validator is in most blocks: ${intervalsMs}, ${name}`, async () => {
    const { missed, everyMs } = await measure(
      intervalsMs,
      load(name === 'regions' ? 10 : 20, seconds),
      script,
    )
    assert.ok(Math.max(...missed) < 0.5, `missed ${missed}`)
    assert.ok(everyMs >= Math.min(...intervalsMs), `a block every ${everyMs} ms`)
  })

for (const [validators, faultModel] of [
  [4, 'byzantine'],
  [3, 'crash'],
] as const)
  test(`validators that leaders leave out in turn do not undercut the block interval (${faultModel})`, async () => {
    const script = { faultModel, settings: { proposalGraceMs: 0 } }
    const { everyMs } = await measure(Array(validators).fill(200), load(10, 20), script)
    assert.ok(everyMs >= 200, `a block every ${everyMs} ms`)
  })
