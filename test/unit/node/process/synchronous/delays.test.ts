import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Delays } from '../../../../../src/node/process/synchronous/delays.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'

const deltaMs = 1_000

/** Three validators, of which this node is the first. Echoes take as long as the test says. */
function aNetwork() {
  const state = { nowMs: 0, connected: [1, 2] }
  const timers: { atMs: number; action: () => void }[] = []
  const after = (delayMs: number, action: () => void) =>
    void timers.push({ atMs: state.nowMs + delayMs, action })
  const echoMs: Record<string, number | 'refused'> = { p1: 10, p2: 20 }
  const sizes: Record<string, number[]> = { p1: [], p2: [] }
  const delays = new Delays({
    deltaMs,
    clock: {
      elapsedMs: () => state.nowMs,
      schedule: (delayMs, action) => {
        after(delayMs, action)
        return () => {}
      },
    },
    rules: () => ({
      set: { validators: ['anna', 'ben', ''].map((name) => ({ name })) },
      powers: [1, 1, 1],
      thresholds: thresholdsOf([1, 1, 1], 'synchronous'),
    }),
    self: () => 0,
    connected: () => state.connected.map((validator) => ({ validator, peerId: `p${validator}` })),
    echo: (peer, sizeBytes) => {
      sizes[peer]?.push(sizeBytes)
      const ms = echoMs[peer] ?? 0
      if (ms === 'refused') return Promise.reject(new Error('busy'))
      return new Promise((resolve) => after(ms, resolve))
    },
  })
  const run = async (forMs: number) => {
    const untilMs = state.nowMs + forMs
    for (;;) {
      timers.sort((a, b) => a.atMs - b.atMs)
      if (timers[0] === undefined || timers[0].atMs > untilMs) break
      const { atMs, action } = timers.shift()
      state.nowMs = atMs
      action()
      await new Promise((resolve) => setImmediate(resolve))
    }
    state.nowMs = untilMs
  }
  return { delays, state, echoMs, sizes, run }
}

test('the longest round trip of ten minutes counts, and each validator gets a large frame every 20 seconds', async () => {
  const { delays, echoMs, sizes, run } = aNetwork()
  delays.start()
  await run(59_000)
  assert.deepEqual([delays.worstMs(0), delays.worstMs(1), delays.worstMs(2)], [undefined, 10, 20])
  for (const peer of ['p1', 'p2']) assert.equal(sizes[peer]?.filter((size) => size === 65_536).length, 3)
  echoMs.p1 = 300
  await run(1_000)
  echoMs.p1 = 10
  await run(540_000)
  assert.equal(delays.worstMs(1), 300)
  await run(60_000)
  assert.equal(delays.worstMs(1), 10)
  delays.onPause(70)
  delays.onPause(30)
  assert.equal(delays.worstPauseMs, 70)
})

test('warns from half the bound on and reports an error above it, with the names of those that are late', async () => {
  const { delays, echoMs, run } = aNetwork()
  delays.start()
  echoMs.p1 = 2_000
  await run(14_000)
  echoMs.p1 = 500
  await run(6_000)
  assert.deepEqual(delays.warnings(), [], 'a process that has just started is slow')
  echoMs.p1 = 501
  await run(3_000)
  const [near] = delays.warnings()
  assert.equal(near?.code, 'delays-near-bound')
  assert.match(near.reason, /^round trips to ben \(501 ms\) exceeded half/)
  echoMs.p2 = 1_001
  await run(3_000)
  const [above, ...others] = delays.warnings()
  assert.deepEqual(others, [])
  assert.equal(above?.code, 'delays-above-bound')
  assert.match(above.reason, /^round trips to validator 2 \(1001 ms\) exceeded the 1000 ms/)
})

test('reaches who answers within the bound, even by refusing, and nobody who is silent for longer or gone', async () => {
  const { delays, state, echoMs, run } = aNetwork()
  delays.start()
  await run(15_000)
  assert.equal(delays.reachedPower, 3)
  echoMs.p1 = 'refused'
  await run(1_000)
  assert.equal(delays.reachedPower, 3)
  echoMs.p1 = Number.MAX_SAFE_INTEGER
  await run(500)
  assert.equal(delays.reachedPower, 3)
  await run(1_500)
  assert.equal(delays.reachedPower, 2)
  assert.ok(delays.reachesQuorum)
  assert.match(delays.warnings()[0]?.reason ?? '', /ben/)
  state.connected = [1]
  assert.equal(delays.reachedPower, 1)
  assert.ok(!delays.reachesQuorum)
})
