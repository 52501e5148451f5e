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
  for (let seed = testSeed; seed < testSeed + (isLong ? 400 : 10); seed++) {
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

test('a simulated repeat is not resent to a node that has pruned its first copy', async () => {
  await delivers({
    traffic: growth(100),
    faults: [fault('crash', 1, 15_100, 30_000)],
    application: {
      addresses: ['node1', 'node2'],
      repeatsAreRetries: false,
      hasGenesis: true,
      steps: [send(2_000, 'old'), send(15_000, 'old'), send(16_000, 'new')],
    },
  })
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

/** The only validator is backed up at second 2.5, and restored at second 16, when every node has pruned the blocks since. */
const restoredAlone = {
  chain: { followers: 1, pruningNodes: [0, 1] },
  balancer: { nodes: [0, 1], balancing: 'round-robin' },
  traffic: growth(110),
  losses: [{ node: 0, backupAtMs: 2_500, atMs: 14_000, forMs: 2_000 }],
} as const

test('a simulated sole validator that is restored beside a pruning follower does not fork the chain', async () => {
  for (const temper of ['literal', 'hasty'] as const) {
    const application = { addresses: ['node0'], steps: [send(2_000, 'first')] } as const
    const counts = await delivers({ ...restoredAlone, temper, application })
    assert.deepEqual([counts.restores, counts['state syncs']], [1, 1])
  }
})

test('a simulated resend to a restored sole validator does not double what was final eras ago', async () => {
  const counts = await delivers({
    ...restoredAlone,
    temper: 'careful',
    faults: [fault('crash', 1, 14_000, 24_000)],
    application: {
      addresses: ['node0', 'node1'],
      steps: [send(2_000, 'first'), send(2_800, 'payment', { count: 3 }), send(15_000, 'next')],
    },
  })
  assert.deepEqual([counts.restores, counts['state syncs']], [1, 1])
})

test('a simulated message that a follower takes after a rollback, before its validator is back, is final once', async () => {
  const counts = await delivers({
    chain: { followers: 1, pruningNodes: [0] },
    balancer: { nodes: [0, 1], balancing: 'round-robin' },
    // The new chain prunes the payment's block before it reaches the height of the abandoned one.
    traffic: [...growth(110), { atMs: 40_000, blocks: 100, everyMs: 100 }],
    rollback: { backupAtMs: 2_500, atMs: 15_000, downMs: [4_000, 500] },
    faults: [fault('crash', 1, 52_000, 58_000)],
    application: {
      addresses: ['node1', 'node0'],
      steps: [send(14_000, 'first', { isFinalAwaited: true }), send(17_000, 'payment'), send(53_000, 'next')],
    },
  })
  assert.equal(counts.rollbacks, 1)
})

test('a simulated pruning node that is restored, and knows that it is behind, acknowledges nothing', async () => {
  const counts = await delivers({
    chain: { followers: 1, pruningNodes: [0, 1], retention: [{ node: 1, ms: 3_600_000 }] },
    // The node looks for its next block for six seconds, in which eras pass.
    traffic: [...growth(110), { atMs: 17_000, blocks: 40, everyMs: 100 }],
    losses: [{ node: 1, backupAtMs: 2_500, atMs: 3_000, forMs: 12_000 }],
    application: { addresses: ['node1', 'node0'], steps: [send(2_000, 'first'), send(16_500, 'payment')] },
  })
  assert.deepEqual([counts.restores, counts['state syncs'], counts['reported ids']], [1, 1, 0])
})

test('a simulated pruning node whose clock is fast does not renew what is final elsewhere', async () => {
  const counts = await delivers({
    traffic: growth(110),
    clocks: [{ node: 2, atMs: 0, forMs: Infinity, offsetMs: 600_000 }],
    faults: [fault('silent-partition', 2, 2_000, 15_000)],
    application: { addresses: ['node2', 'node0'], fanout: 2, steps: [send(2_500, 'payment')] },
  })
  assert.equal(counts['state syncs'], 1)
})

test('a simulated wait ends behind a round-robin balancer with a node that is cut off', async () => {
  // The lookups shift the balancer's turns.
  for (const lookups of [0, 1])
    await delivers({
      chain: { followers: 1, pruningNodes: [] },
      balancer: { nodes: [1, 0], balancing: 'round-robin' },
      lastCut: { node: 1, kind: 'partition' },
      application: {
        addresses: ['balancer'],
        steps: Array.from({ length: lookups }, () => ({ atMs: 2_000, kind: 'message', name: 'none' })),
      },
    })
})

test('a simulated wait looks past a cut-off node that it reaches both directly and through a balancer', async () => {
  const counts = await delivers({
    chain: { followers: 1, pruningNodes: [] },
    balancer: { nodes: [1, 0], balancing: 'round-robin' },
    faults: [fault('silent-partition', 1, 1_500, 30_000)],
    application: {
      addresses: ['balancer', 'node1'],
      steps: [send(2_000, 'payment', { isFinalAwaited: true, timeoutMs: 20_000 })],
    },
  })
  assert.equal(counts['failed calls'], 0)
})

test('a simulated client that has never used its balancer tries it again if it leads to the stalled node', async () => {
  const counts = await delivers({
    chain: { followers: 1, pruningNodes: [] },
    balancer: { nodes: [1, 1, 1, 0], balancing: 'round-robin' },
    faults: [fault('silent-partition', 1, 1_500, 40_000)],
    application: {
      addresses: ['node1', 'balancer'],
      steps: [send(2_000, 'payment', { isFinalAwaited: true, timeoutMs: 20_000 })],
    },
  })
  assert.equal(counts['failed calls'], 0)
})

test('a simulated send does not fail when a cut-off node behind a random balancer lacks its final message', async () => {
  for (let seed = testSeed; seed < testSeed + 8; seed++) {
    const counts = await delivers({
      seed,
      chain: { followers: 1, pruningNodes: [] },
      balancer: { nodes: [0, 1], balancing: 'random' },
      faults: [fault('silent-partition', 1, 1_500, 14_000)],
      application: {
        addresses: ['balancer'],
        steps: [2_000, 2_100, 2_200].map((atMs) => send(atMs, `at ${atMs}`, { isFinalAwaited: true })),
      },
    })
    assert.equal(counts['failed calls'], 0, `seed ${seed}`)
  }
})

test('a simulated client with one address resends what a restore has lost, before its next message', async () => {
  const counts = await delivers({
    chain: { pruningNodes: [] },
    faults: [fault('partition', 1, 3_000, 6_000)],
    losses: [{ node: 1, backupAtMs: 2_500, atMs: 4_000, forMs: 2_000 }],
    application: {
      addresses: ['node1'],
      steps: [send(2_000, 'first'), send(3_500, 'lost'), send(5_000, 'next')],
    },
  })
  assert.deepEqual([counts.restores, counts['reported ids']], [1, 0])
})

test('a simulated request that a proxy holds for eras is not sequenced again', async () => {
  await delivers({
    traffic: [{ atMs: 6_000, blocks: 110, everyMs: 100 }],
    faults: [{ kind: 'held-requests', address: 'node2', atMs: 3_000, forMs: 16_000 }],
    application: { addresses: ['node2', 'node1'], steps: [send(2_000, 'first'), send(3_100, 'held')] },
  })
})
