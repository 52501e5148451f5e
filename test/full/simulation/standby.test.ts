// A validator with two nodes and one signer, on the simulated network. Its vote is needed for every block. The node that is
// served first crashes again and again, also in the middle of a write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crash, passes, sent, traffic } from '../../simulation/scripted.ts'

const moments = ['now', 'before-write', 'after-write'] as const
const everyMs = 6_000
const standby = 4

test('the other node takes over within seconds, and nothing is signed twice', async (t) => {
  const crashes = Array.from({ length: 6 }, (_, at) =>
    crash(at % 2 === 0 ? 0 : standby, (at + 1) * everyMs, everyMs / 2, {
      moment: moments[at % 3] ?? 'now',
      skip: at % 4,
      losesPower: at > 2,
    }),
  )
  const healMs = (crashes.length + 1) * everyMs
  const finals: { atMs: number; height: number }[] = []
  await passes(
    {
      observers: 1,
      standbys: [{ node: standby, validator: 0 }],
      faults: [{ kind: 'gone', node: 3, atMs: 1 }, ...crashes],
      submissions: traffic(healMs / 100, 100, [1, 2]),
      healMs,
    },
    {
      onFinal: (node, atMs, { height }) => {
        if (node === 1) finals.push({ atMs, height })
      },
    },
  )
  const tookMs = crashes.map(({ atMs }) => {
    const before = finals.findLast((final) => final.atMs <= atMs)?.height ?? 0
    // One more block may have had all its votes.
    const next = finals.find(({ height }) => height >= before + 2)
    return Math.round((next?.atMs ?? Number.POSITIVE_INFINITY) - atMs)
  })
  t.diagnostic(`took over in ms: ${tookMs.join(' ')}`)
  assert.ok(Math.max(...tookMs) < 5_000)
})

test('two nodes that make the same block give it out with its signature only', () =>
  passes({
    // The first one is a quorum by itself, so a block may be final before its other node has the signature.
    powers: [7, 1, 1],
    observers: 1,
    standbys: [{ node: 3, validator: 0 }],
    distance: { kind: 'uniform', minMs: 0.1, maxMs: 20 },
    submissions: traffic(300, 25, [1, 2, 3]),
  }))

test('a signer that has found its record stale signs nothing for a lagging standby after its restart', async () => {
  const { trace } = await passes({
    powers: [1],
    observers: 1,
    standbys: [{ node: 1, validator: 0 }],
    operators: { mayDecide: true },
    faults: [
      crash(1, 1_000, 7_000),
      { kind: 'stale-signer', node: 0, atMs: 4_000, agoMs: 2_500, isResumed: false, forMs: 100 },
      crash(0, 7_000, 5_000),
      { kind: 'signer-crash', node: 0, atMs: 7_000, moment: 'now', skip: 0, forMs: 100 },
    ],
    submissions: [...traffic(10, 300, [0]), sent(10_000, 1)],
    healMs: 15_000,
  })
  assert.match(trace.join('\n'), /diseq signing resume/)
})
