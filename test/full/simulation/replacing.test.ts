// Four validators are replaced one by one by nodes that begin with genesis alone, under 500 messages a second, on the
// simulated network. Virtual time shows each pause that the protocol causes, however busy this machine is.
// test/soak/replacing-validators.test.ts does the same with real nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { passes } from '../../simulation/scripted.ts'

const everyMs = 4_000
const viewTimeoutMs = 1_500
const healMs = 5 * everyMs

test('all validators are replaced under load without a pause longer than a view', async (t) => {
  const submissions = Array.from({ length: healMs / 20 }, (_, at) => ({
    atMs: 20 * at,
    // Clients use nodes that stay for now.
    node: 1 + Math.floor((20 * at) / everyMs) + (at % 3),
    messages: Array.from({ length: 10 }, (_, of) => ({ timestamp: of, data: Buffer.from(`${at}`) })),
  }))
  const plannedChanges = [1, 2, 3, 4].map((first) => ({
    atMs: first * everyMs,
    powers: Array.from({ length: 8 }, (_, node) => (node >= first && node < first + 4 ? 1 : 0)),
  }))
  const finalsMs: number[] = []
  const report = await passes(
    {
      incoming: 4,
      stopsOutgoing: true,
      distance: { kind: 'uniform', minMs: 2, maxMs: 30 },
      settings: { viewTimeoutMs, viewTimeoutMinMs: 400, batchMaxDelayMs: 5, batchMaxBytes: 16_384 },
      submissions,
      plannedChanges,
      healMs,
    },
    {
      onFinal: (_, atMs, { height }) => {
        finalsMs[height] ??= atMs
      },
    },
  )
  const offCount = report.trace.filter((line) => line.includes('is shut down')).length
  assert.deepEqual([report.setChanges, offCount], [4, 4])
  const loaded = finalsMs.filter((atMs) => atMs < healMs)
  const pauses = loaded.slice(1).map((atMs, at) => atMs - (loaded[at] ?? 0))
  t.diagnostic(
    `longest pause of ${loaded.length} blocks with ${report.messages} messages: ${Math.max(...pauses)} ms`,
  )
  assert.ok(Math.max(...pauses) < viewTimeoutMs)
})
