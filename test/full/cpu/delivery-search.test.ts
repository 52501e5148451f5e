// Exactly-once delivery across eras, pruning and state sync (docs/internals/reliability.md#the-delivery-search).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generateDelivery } from '../../support/client-simulation/delivery/generate.ts'
import { runDelivery } from '../../support/client-simulation/delivery/run.ts'
import type { Step, Traffic } from '../../support/client-simulation/delivery/scenario.ts'
import { delivers } from '../../support/client-simulation/delivery/scripted.ts'
import type { Fault, NodeFault } from '../../support/client-simulation/scenario.ts'
import { isLong } from '../../support/extent.ts'
import { testSeed } from '../../support/seed.ts'

function send(atMs: number, name: string, how: Partial<Step> = {}): Step {
  return { atMs, kind: 'send', name, ...how }
}

function fault(kind: NodeFault, node: number, atMs: number, untilMs: number): Fault {
  return { kind, node, atMs, forMs: untilMs - atMs }
}

/** This many blocks, from second 3 to second 13. After 100, state sync skips the first ones. */
function growth(blocks: number): Traffic[] {
  return [{ atMs: 3_000, blocks, everyMs: 10_000 / blocks }]
}

test('random faults neither double a message, nor lose it, nor make a verdict contradict the chain', async () => {
  for (let seed = testSeed; seed < testSeed + (isLong ? 100 : 4); seed++) {
    const { violation } = await runDelivery(generateDelivery(seed))
    assert.equal(
      violation,
      undefined,
      `${violation?.text}\nnpm run simulate:delivery -- --seed ${seed} --trace`,
    )
  }
})

test('a seed repeats a delivery run event by event', async () => {
  const traces: [string[], string[]] = [[], []]
  for (const trace of traces)
    await runDelivery(generateDelivery(testSeed), { onTrace: (line) => trace.push(line) })
  assert.ok(traces[0].length > 10)
  assert.deepEqual(traces[0], traces[1])
})

test('a simulated failover to a new pruning node does not double what was final eras ago', async () => {
  const counts = await delivers({
    traffic: growth(100),
    faults: [
      fault('crash', 2, 0, 14_000),
      fault('partition', 2, 14_000, 17_000),
      fault('crash', 1, 14_000, 30_000),
    ],
    application: { addresses: ['node1', 'node2'], steps: [send(2_000, 'old'), send(15_000, 'new')] },
  })
  assert.equal(counts['state syncs'], 1)
})

test('a simulated request that has waited for eras at a frozen pruning node is not sequenced again', async () => {
  const counts = await delivers({
    traffic: [{ atMs: 6_000, blocks: 104, everyMs: 100 }],
    faults: [fault('freeze', 2, 3_000, 20_000)],
    application: { addresses: ['node2', 'node1'], steps: [send(2_000, 'first'), send(3_100, 'queued')] },
  })
  assert.equal(counts['state syncs'], 1)
})

test('a simulated retry after two eras is a duplicate at an archive', async () => {
  const steps = [2_000, 14_000].flatMap((atMs) => [
    send(atMs, 'one'),
    send(atMs, 'group', { count: 2, isGroup: true }),
  ])
  await delivers({ traffic: growth(32), application: { addresses: ['node1'], steps } })
})

test('a simulated retry of a final message is not called expired', async () => {
  const steps = [send(2_000, 'brief', { lifeBlocks: 4 }), send(14_000, 'brief')]
  await delivers({ traffic: growth(8), application: { addresses: ['node1'], steps } })
})

test('a simulated node that lags by an era does not end the send of a valid message', async () => {
  const counts = await delivers({
    traffic: growth(20),
    faults: [fault('partition', 1, 2_000, 20_000)],
    application: { addresses: ['node1', 'node0'], steps: [send(14_000, 'valid', { lifeBlocks: 8 })] },
  })
  assert.equal(counts['acknowledged messages'], 2)
})

test('a simulated resend to a node that lags by an era does not drop a message in silence', async () => {
  await delivers({
    chain: { pruningNodes: [] },
    traffic: growth(20),
    faults: [
      fault('partition', 2, 2_000, 20_000),
      fault('partition', 1, 13_500, 20_000),
      fault('lost-disk', 1, 15_000, 30_000),
    ],
    application: {
      addresses: ['node1', 'node2'],
      steps: [send(14_000, 'held', { lifeBlocks: 8 }), send(16_000, 'next')],
    },
  })
})

test('a simulated send ends although only one node behind a load balancer knows that its message has expired', async () => {
  // The other call shifts the balancer's turns.
  for (const others of [[], [{ atMs: 21_000, kind: 'message', name: 'first' } as const]])
    await delivers({
      chain: { pruningNodes: [] },
      traffic: growth(8),
      faults: [fault('silent-partition', 1, 2_500, 20_000), fault('silent-partition', 2, 2_500, 20_000)],
      application: {
        addresses: ['balancer'],
        steps: [
          send(2_000, 'first'),
          send(2_600, 'brief', { lifeBlocks: 2, isFinalAwaited: true }),
          ...others,
        ],
      },
    })
})
