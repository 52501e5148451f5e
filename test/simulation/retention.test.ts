// A follower with a retention period, beside one validator. An era lasts 3.3 s.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crash, passes, type Script, traffic } from './scripted.ts'

async function follow(script: Script, ms = 3_600_000) {
  const { trace } = await passes({
    powers: [1],
    observers: 1,
    genesisRules: { protocol: 4, eraBlocks: 66 },
    eraNodes: [1],
    retention: [{ node: 1, ms }],
    submissions: traffic(290, 50, [0]),
    healMs: 17_000,
    mayBeVacuous: true,
    ...script,
  })
  // The simulator makes more blocks long after the traffic.
  const pruned = trace
    .filter((line) => Number.parseFloat(line) < 15_000)
    .flatMap((line) => /node 1 info: pruned old eras\D*(\d+)/.exec(line)?.[1] ?? [])
  const joins = trace.flatMap((line) => /state sync: joining\D*(\d+)/.exec(line)?.[1] ?? [])
  return { joins: joins.map(Number), pruned: pruned.map(Number) }
}

const outage = crash(1, 2_000, 13_000)

test('a node prunes only the eras before its period, although its clock jumps ahead', async () => {
  const faults = [{ kind: 'clock-jump', node: 1, atMs: 1_000, byMs: 1e10 }] as const
  assert.deepEqual(await follow({ faults }, 6_500), { joins: [], pruned: [3, 69] })
})

test('a node keeps its retained blocks after an outage of several eras', async () => {
  assert.deepEqual(await follow({ faults: [outage] }), { joins: [], pruned: [] })
})

test('a node keeps its retained blocks through a repair, although its peer has pruned them', async () => {
  const faults = [{ kind: 'damaged-database', node: 1, atMs: 15_000, lost: 0, forMs: 300 }] as const
  // It rebuilds from its own oldest era.
  assert.deepEqual(await follow({ faults, eraNodes: [0, 1] }, 10_000), { joins: [66], pruned: [3] })
})

test('a node with a period uses state sync if it is new, or if its next block is gone', async () => {
  assert.equal((await follow({ faults: [crash(1, 0, 15_000)] })).joins.length, 1)
  assert.equal((await follow({ faults: [outage], eraNodes: [0, 1] })).joins.length, 1)
})
