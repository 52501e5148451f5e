// Situations that random runs rarely reach, in which a validator or a message must not be left out.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crash, passes, sent, traffic } from './scripted.ts'

test('a distant validator that was offline for more than 16 blocks leads again (K3, L2)', async () => {
  const [distant, backMs] = [2, 6_000]
  const leaders = { before: [] as number[], after: [] as number[] }
  await passes(
    {
      distance: { kind: 'uniform', minMs: 20, maxMs: 22 },
      settings: { viewTimeoutMs: 200 },
      // Its ordinary pool commitments always arrive after those of a quorum.
      faults: [
        crash(distant, 0, backMs),
        { kind: 'slow-node', node: distant, lagMs: 8, atMs: backMs, forMs: 6_000 },
      ],
      submissions: traffic(118, 100, [3, 0, 1]),
      healMs: 12_000,
    },
    {
      onFinal: (node, atMs, { final }) => {
        if (node === 0) leaders[atMs > backMs ? 'after' : 'before'].push(final.block.header.leader)
      },
    },
  )
  assert.ok(leaders.before.length > 16, `it missed only ${leaders.before.length} blocks`)
  assert.ok(leaders.after.includes(distant), `leaders: ${leaders.after}`)
})

test('the only validator stays until its successor, which is cut off, has its last block (S12)', async () => {
  const { setChanges, trace } = await passes({
    powers: [1],
    incoming: 1,
    stopsOutgoing: true,
    plannedChanges: [{ atMs: 3_000, powers: [0, 1] }],
    faults: [{ kind: 'partition', groups: [[], [1]], atMs: 2_900, forMs: 4_000 }],
    submissions: [sent(500, 0), sent(7_500, 1)],
    settleMs: 30_000,
  })
  assert.equal(setChanges, 1)
  assert.match(trace.join('\n'), /node 0 has left the validator set and is shut down/)
})

test('an honest message becomes final while a Byzantine validator lists only its own flood (K2)', () =>
  passes({
    distance: { kind: 'uniform', minMs: 100, maxMs: 120 },
    byzantine: [{ node: 3, lies: ['line-filler'] }],
    limits: { maxCommitmentEntries: 2, maxBlockBatches: 1 },
    settings: { viewTimeoutMs: 1_500, proposalGraceMs: 200, batchMaxBytes: 512, poolMaxBatches: 200 },
    submissions: [sent(1_900, 0)],
    healMs: 2_000,
    settleMs: 30_000,
  }))
