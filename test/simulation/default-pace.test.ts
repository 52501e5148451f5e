// The pace of validators that have no `blockIntervalMs` (protocol K3 Rest), compared with that of an explicit 0.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { all, load, measure, startMs } from './pace.ts'

const fastDisks = { hardware: { syncMs: 0.5 } }
const nearby = { kind: 'uniform', minMs: 0.2, maxMs: 0.6 }

test('a busy chain makes a block every 30 ms, with one batch per validator', async () => {
  const run = await measure(all(null), load(500, 1), fastDisks)
  assert.ok(run.everyMs >= 30 && run.everyMs < 40, `a block every ${run.everyMs} ms`)
  assert.ok(run.batchesPerBlock <= 3, `${run.batchesPerBlock} batches of three validators`)
  assert.ok(run.maxMs < run.everyMs + 25, `at most ${run.maxMs} ms`)
  assert.deepEqual([run.failedViews, run.requests], [0, []])
})

test('a validator that all clients use sets the pace, and is in almost every block', async () => {
  const submissions = load(400, 1).map((each) => ({ ...each, node: 0 }))
  const { everyMs, missed } = await measure(all(null), submissions, { ...fastDisks, distance: nearby })
  assert.ok(everyMs > 22 && everyMs < 40, `a block every ${everyMs} ms`)
  assert.ok((missed[0] ?? 1) < 0.15, `missed ${missed}`)
})

test('an explicit interval of 0 makes no rest', async () => {
  const { everyMs } = await measure(all(0), load(500, 0.5), fastDisks)
  assert.ok(everyMs < 15, `a block every ${everyMs} ms`)
})

test('the default pace costs 20 messages/s less than a tenth of their latency', async () => {
  const [paced, unpaced] = [await measure(all(null), load(20, 4)), await measure(all(0), load(20, 4))]
  assert.ok(paced.p50Ms < 1.1 * unpaced.p50Ms, `${paced.p50Ms} ms against ${unpaced.p50Ms} ms`)
})

for (const validators of [1, 4])
  for (const length of [1, 10])
    test(`the default pace does not slow a lone loop: ${validators} validators, lists of ${length}`, async () => {
      // Each list is sent after the previous one is final, but long before a rest would end.
      const submissions = Array.from({ length: 20 }, (_, at) => ({
        atMs: startMs + 20 * at,
        node: 0,
        messages: Array.from({ length }, (_, index) => ({ timestamp: at, data: Uint8Array.of(index) })),
      }))
      const script = { ...fastDisks, distance: nearby }
      const { maxMs } = await measure(Array(validators).fill(null), submissions, script)
      assert.ok(maxMs < 15, `${maxMs} ms`)
    })

for (const resting of [1, 2, 3])
  test(`a network in which only ${resting} of four validators rest loses no time`, async () => {
    const intervalsMs = all(0).fill(null, 0, resting)
    const { maxMs, missed, failedViews } = await measure(intervalsMs, load(300, 1), fastDisks)
    assert.ok(maxMs < 65, `at most ${maxMs} ms`)
    assert.ok(Math.max(...missed) < 0.5, `missed ${missed}`)
    assert.equal(failedViews, 0)
  })

for (const [name, fault] of Object.entries({
  offline: { kind: 'gone', atMs: 0, node: 3 },
  slow: { kind: 'slow-link', atMs: 0, node: 3, delayMs: 60, forMs: 60_000 },
}))
  test(`the default pace adds less than a rest to latency while a validator is ${name}`, async () => {
    const script = { ...fastDisks, faults: [fault] }
    const paced = await measure(all(null), load(150, 5), script)
    const unpaced = await measure(all(0), load(150, 5), script)
    assert.ok(paced.p50Ms < unpaced.p50Ms + 30, `${paced.p50Ms} ms against ${unpaced.p50Ms} ms`)
  })
