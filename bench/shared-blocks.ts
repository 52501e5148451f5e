// Measures whether one namespace's flood delays another: `node bench/shared-blocks.ts [messages a second …]`. One
// namespace sends that many messages of 8 kB, and another four small ones a second, on a simulated network of four.
// Times are the simulation's, so the load of the machine changes nothing. Blocks take some 400 messages a second here.
import assert from 'node:assert/strict'
import { defaultLimits } from '../src/core/codec/index.ts'
import { run, type Scenario } from '../src/simulation/index.ts'

const nodes = 4
const floodMs = 2_600
const busyData = new Uint8Array(8_000)

/** @param busyPerSecond messages of the busy namespace, over all nodes. */
function generateScenario(busyPerSecond: number): Scenario {
  const submissions: Scenario['submissions'][number][] = []
  const everyMs = 20
  const each = (busyPerSecond * everyMs) / 1_000 / nodes
  let timestamp = 0
  for (let atMs = 0; atMs < floodMs; atMs += everyMs) {
    for (let node = 0; node < nodes; node += 1) {
      const messageOf = () => ({ namespace: 'busy', data: busyData, timestamp: timestamp++ })
      // One call for each message: a rejected list would hide how many messages fit.
      for (let at = 0; at < each; at += 1) submissions.push({ atMs, node, messages: [messageOf()] })
    }
    if (atMs % 260 !== 0) continue
    const message = { namespace: 'quiet', data: Buffer.from(`${atMs}`), timestamp: 0 }
    submissions.push({ atMs, node: (atMs / 260) % nodes, messages: [message] })
  }
  return {
    seed: 1,
    powers: [1, 1, 1, 1],
    faultModel: 'byzantine',
    limits: { ...defaultLimits, maxMessageBytes: 10_000, maxBatchBytes: 16_500, maxBlockBytes: 132_000 },
    settings: {
      viewTimeoutMs: 1_500,
      viewTimeoutCapMs: 30_000,
      viewTimeoutMinMs: 400,
      finalizeTimeoutMs: 1_000,
      proposalGraceMs: 20,
      emptyBlockIntervalMs: 0,
      statusIntervalMs: 2_000,
      poolMaxBytes: 256 * 1024 * 1024,
      poolMaxBatches: 20_000,
      batchMaxDelayMs: 5,
      batchMaxBytes: 16_500,
      backlogMaxMs: 4_000,
    },
    hasRealCrypto: false,
    distance: { kind: 'uniform', minMs: 1, maxMs: 5 },
    clockOffsetsMs: [0, 0, 0, 0],
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    byzantine: [],
    faults: [],
    submissions,
    healMs: floodMs,
    settleMs: 60_000,
  }
}

/** Times from submission to the final block of the quiet namespace's messages, ascending, and the rate of the other. */
async function timesUnder(busyPerSecond: number) {
  const quietMs: number[] = []
  let busyCount = 0
  const report = await run(generateScenario(busyPerSecond), {
    onFinal: (node, atMs, { final }) => {
      if (node !== 0) return
      for (const { namespace, data } of final.batches.flatMap(({ messages }) => messages)) {
        if (namespace === 'quiet') quietMs.push(Math.round(atMs - Number(Buffer.from(data).toString())))
        else if (atMs < floodMs) busyCount += 1
      }
    },
  })
  assert.equal(report.violation, undefined)
  return { quietMs: quietMs.sort((a, b) => a - b), busyPerSecond: (busyCount * 1_000) / floodMs }
}

const rates = process.argv.slice(2).map(Number)
for (const rate of rates.length === 0 ? [0, 4_000] : rates) {
  const { quietMs, busyPerSecond } = await timesUnder(rate)
  const median = quietMs[Math.floor(quietMs.length / 2)]
  console.log(
    `${rate} messages/s sent, ${Math.round(busyPerSecond)} in blocks; the other namespace waits ${median} ms (median), ${quietMs.at(-1)} ms at most`,
  )
}
