// The cost of a chain without messages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { passes, sent } from './scripted.ts'

test('an idle chain makes no blocks, and a validator sends less than 1 KB/s', async (t) => {
  const [fromMs, toMs] = [5_000, 65_000]
  const finalsMs: number[] = []
  let sentBytes = 0
  let isIdle = false
  // The two messages mark the interval on the simulator's clock.
  await passes(
    { submissions: [sent(fromMs, 0), sent(toMs, 1)], healMs: toMs + 1_000 },
    {
      onAccepted: () => {
        isIdle = false
      },
      onFinal: (_, atMs) => {
        finalsMs.push(atMs)
        isIdle = atMs < toMs && finalsMs.length >= 4
      },
      onCarried: (from, _, sizeBytes) => {
        if (isIdle && from === 0) sentBytes += sizeBytes
      },
    },
  )
  assert.equal(finalsMs.filter((atMs) => atMs < toMs).length, 4, 'one block on each node')
  const bytesPerSecond = (1_000 * sentBytes) / (toMs - fromMs)
  t.diagnostic(`${bytesPerSecond} bytes/s`)
  assert.ok(bytesPerSecond > 0 && bytesPerSecond < 1_000, `${bytesPerSecond} bytes/s`)
})
