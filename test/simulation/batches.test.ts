// Batches and latency under load, in virtual time: no machine is too slow for them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { passes, type Script, sent } from './scripted.ts'

const wayMs = 10
/** By then every validator has asked the others what it signed before (protocol D6). */
const startMs = 2_000

/** Four validators, and a message at one after another every `everyMs`. */
function loadOf(everyMs: number, count: number): Script {
  const submissions = Array.from({ length: count }, (_, at) => ({
    atMs: startMs + at * everyMs,
    node: at % 4,
    messages: [{ data: new Uint8Array(200), timestamp: at }],
  }))
  return {
    settings: { viewTimeoutMs: 1_500, finalizeTimeoutMs: 1_000, batchMaxDelayMs: 5, batchMaxBytes: 262_144 },
    hasImmediateTries: true,
    distance: { kind: 'uniform', minMs: wayMs, maxMs: 1.1 * wayMs },
    submissions,
    healMs: startMs + everyMs * count,
  }
}

/** Batches of a block, and the mean time until a message is final at the last node. */
async function measured(scenario: Script): Promise<{ perBlock: number; latencyMs: number }> {
  let [blocks, batches] = [0, 0]
  const latenciesMs: number[] = []
  await passes(scenario, {
    onFinal: (node, atMs, { final, messages }) => {
      if (node !== 3) return
      blocks += 1
      batches += final.batches.length
      for (const { message } of messages)
        latenciesMs.push(atMs - (scenario.submissions?.[message.timestamp]?.atMs ?? 0))
    },
  })
  const latencyMs = latenciesMs.reduce((sum, ms) => sum + ms, 0) / latenciesMs.length
  return { perBlock: batches / blocks, latencyMs }
}

test('under load each validator makes one batch a block, and messages wait for two blocks at most', async () => {
  const load = loadOf(5, 200)
  const { perBlock, latencyMs } = await measured({
    ...load,
    settings: { ...load.settings, blockIntervalMs: 0 },
  })
  assert.ok(perBlock <= 4, `${perBlock} batches of four validators`)
  assert.ok(latencyMs < 9.5 * wayMs, `${latencyMs} ms`)
})

test('a message alone waits for nothing but the four ways of a block, its batch and its disks', async () => {
  const { perBlock, latencyMs } = await measured(loadOf(331, 8))
  assert.equal(perBlock, 1)
  assert.ok(latencyMs < 7 * wayMs, `${latencyMs} ms`)
})

test('a lone message makes one block, and no empty one follows', async () => {
  const { heights, messages } = await passes({ submissions: [sent(startMs, 0)] })
  assert.deepEqual([heights, messages], [1, 1])
})
