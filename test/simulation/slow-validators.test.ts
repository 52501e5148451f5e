// Protocol V10 with a node's default settings. test/full/simulation/slow-validators.test.ts has every kind of slowness.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig } from '../../src/state/home/config.ts'
import { type Fault, measureLatency, slowdownMax, startingCases } from '../../src/simulation/index.ts'
import { testSeed } from '../support/seed.ts'
import { passes, type Script, traffic } from './scripted.ts'

const settings = defaultConfig()
const everybody = [0, 1, 2, 3]

/** The height, leader and view of each block that node 3 finalizes. */
async function blocksOf(script: Script) {
  const blocks: { atMs: number; height: number; leader: number; view: number }[] = []
  await passes(
    { settings, hasImmediateTries: true, ...script },
    {
      onFinal(node, atMs, { final }) {
        const { height, leader } = final.block.header
        if (node === 3) blocks.push({ atMs, height, leader, view: final.finalization.view })
      },
    },
  )
  return blocks
}

test('a leader that proposes just in time costs little more than an offline one', async () => {
  const setup = {
    seed: testSeed,
    settings,
    validators: 4,
    network: 'city',
    load: 'busy',
    blocks: 60,
  } as const
  const offline = await measureLatency(setup, { kind: 'offline' })
  const slow = await measureLatency(setup, startingCases(testSeed)['late-proposer'])
  assert.ok(slow.p50Ms <= slowdownMax.p50 * offline.p50Ms, `p50 ${slow.p50Ms}, offline ${offline.p50Ms}`)
  assert.ok(slow.p99Ms <= slowdownMax.p99 * offline.p99Ms, `p99 ${slow.p99Ms}, offline ${offline.p99Ms}`)
})

test('latency is measured even if slow blocks make the warm-up outlast the planned traffic', async () => {
  const unpaced = { ...settings, blockIntervalMs: 0 }
  const setup = {
    seed: 1,
    settings: unpaced,
    validators: 4,
    network: 'lan',
    load: 'busy',
    blocks: 10,
  } as const
  const { p50Ms } = await measureLatency({ ...setup, warmUpBlocks: 250 }, startingCases(1).framer)
  assert.ok(p50Ms > 15 && p50Ms < 30, `${p50Ms} ms`)
})

test('a run with far fewer blocks than planned is reported as slow', async () => {
  const fixed = { ...settings, viewTimeoutMinMs: settings.viewTimeoutMs }
  const setup = { seed: 1, settings: fixed, validators: 4, network: 'lan', load: 'busy' } as const
  const { p50Ms } = await measureLatency(
    { ...setup, warmUpBlocks: 10, blocks: 150 },
    startingCases(1)['late-proposer'],
  )
  assert.ok(p50Ms > 200, `${p50Ms} ms`)
})

test('a leader whose link was slow leads again once it is fast', async () => {
  const blocks = await blocksOf({
    faults: [{ kind: 'slow-link', node: 0, delayMs: 60, atMs: 1_000, forMs: 5_000 }],
    submissions: traffic(200, 100, [1, 2, 3]),
    healMs: 21_000,
  })
  const last = blocks.slice(-40)
  assert.ok(last.some(({ leader }) => leader === 0))
  assert.ok(last.filter(({ view }) => view > 0).length <= 4, JSON.stringify(last))
})

test('after all links become slower than the configured timeouts, blocks soon need one view again', async () => {
  const blocks = await blocksOf({
    faults: everybody.map(
      (node): Fault => ({ kind: 'slow-link', node, delayMs: 500, atMs: 4_000, forMs: 296_000 }),
    ),
    submissions: [...traffic(38, 100, everybody), ...traffic(100, 3_000, everybody).slice(2)],
    healMs: 300_000,
  })
  const last = blocks.filter(({ atMs }) => atMs > 200_000)
  assert.ok(last.length > 20 && last.every(({ view }) => view === 0), JSON.stringify(last))
})

test('after one block that takes every validator very long, all of them lead as before', async () => {
  const blocks = await blocksOf({
    faults: everybody.map(
      (node): Fault => ({ kind: 'slow-disk', node, delayMs: 300, atMs: 3_000, forMs: 1_500 }),
    ),
    submissions: traffic(200, 100, everybody),
    healMs: 20_500,
  })
  const last = blocks.filter(({ atMs }) => atMs > 6_000)
  // A skipped leader gets its chance only at a height divisible by 4, and the seed decides when it leads one.
  const firstTurns = everybody.map((node) => last.findIndex(({ leader }) => leader === node))
  const recoveredAt = Math.max(...firstTurns)
  assert.ok(!firstTurns.includes(-1) && last.length - recoveredAt >= 20, JSON.stringify(last))
  const unexpected = last.filter(({ height, view }, at) => view > 0 && (height % 4 === 0 || at > recoveredAt))
  assert.deepEqual(unexpected, [])
})
