// Proposals by reference among real replicas, compared with full proposals in the same scenario.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MakeBehaviour } from '../../src/simulation/behaviour.ts'
import { behaviourFactories } from '../../src/simulation/byzantine/index.ts'
import { passes, type Script, traffic } from './scripted.ts'

const hopMs = 50
const never = Number.MAX_SAFE_INTEGER

async function measure(referenceThresholdBytes: number, script: Script) {
  const finalsMs: number[] = []
  const sent = { proposalBytes: 0, repairs: 0, laterViews: 0 }
  const { heights } = await passes(
    {
      distance: { kind: 'uniform', minMs: hopMs, maxMs: hopMs },
      ...{
        referenceThresholdBytes,
        hasImmediateTries: true,
        holdsCommitments: true,
        omitsCertificates: true,
      },
      healMs: script.submissions?.at(-1)?.atMs,
      ...script,
    },
    {
      onFinal(node, atMs, { final }) {
        if (node !== 1) return
        finalsMs.push(atMs)
        if (final.finalization.view > 0) sent.laterViews += 1
      },
      onCarried(_from, _to, sizeBytes, kind) {
        if (kind === 'proposal') sent.proposalBytes += sizeBytes
        if (kind === 'reference repair') sent.repairs += 1
      },
    },
  )
  return { ...sent, finalsMs, heights }
}

test('a proposal by reference takes no more hops than a full one on an idle chain', async () => {
  const script = { submissions: traffic(6, 1_000, [0, 1, 2, 3]) }
  const [full, named] = [await measure(never, script), await measure(0, script)]
  assert.equal(named.heights, full.heights)
  for (const [at, ms] of named.finalsMs.entries()) assert.ok(ms < full.finalsMs[at] + hopMs / 5, `${ms} ms`)
  assert.equal(named.repairs, 0)
  assert.ok(named.proposalBytes < 0.7 * full.proposalBytes)
})

test('a proposal by reference takes no more hops than a full one on a busy chain', async () => {
  const script = { submissions: traffic(100, 30, [0, 1, 2, 3]) }
  const [full, named] = [await measure(never, script), await measure(0, script)]
  assert.ok(named.finalsMs[15] < full.finalsMs[15] + hopMs, `${named.finalsMs[15]} ms`)
  assert.equal(named.repairs, 0)
})

test('a validator whose commitments never reach one voter causes few requests', async () => {
  const { repairs, heights } = await measure(0, {
    submissions: traffic(200, 60, [0, 1, 2]),
    faults: [{ kind: 'one-way-cut', atMs: 0, from: [3], to: [1], forMs: 12_000 }],
  })
  // Each of three leaders is asked once in 17 of its turns. That takes two records, or six with a retry.
  assert.ok(heights > 30 && repairs > 0 && repairs <= 3 * (2 + 6), `${repairs} records in ${heights} blocks`)
})

test('a validator that equivocates on commitments spoils no view', async () => {
  const { repairs, heights, laterViews } = await measure(0, {
    submissions: traffic(100, 60, [0, 1, 2]),
    byzantine: [{ node: 3, lies: ['double-commitments'] }],
  })
  assert.ok(repairs > 0 && repairs < 2 * heights, `${repairs} records in ${heights} blocks`)
  assert.equal(laterViews, 0)
})

/** Its commitments reach validator 3 late, and it never votes, so that every block needs that validator. */
const straggler: MakeBehaviour = ({ after, sendFrame }) => ({
  onSend(frame, to) {
    if (frame.kind === 'vote' || frame.kind === 'certificate') return []
    if (frame.kind !== 'pool-commitment' || to !== 3) return [frame]
    after(9, () => sendFrame(to, frame))
    return []
  },
})

test('a validator gains little by sending its commitments just before a voter would request them', async (t) => {
  Object.assign(behaviourFactories, { straggler })
  const script: Script = {
    submissions: traffic(120, 3, [1, 2, 3]).map((each) => ({ ...each, atMs: 1_000 + each.atMs })),
    distance: { kind: 'uniform', minMs: 0.4, maxMs: 0.4 },
    hardware: { syncMs: 0.5 },
    // At the default pace, the rest between blocks would hide the delay.
    settings: { viewTimeoutMinMs: 200, blockIntervalMs: 0 },
    byzantine: [{ node: 0, lies: ['straggler'] }],
  }
  const [full, named] = [await measure(never, script), await measure(0, script)]
  t.diagnostic(`${named.heights} instead of ${full.heights} blocks`)
  assert.ok(named.heights > 0.8 * full.heights, `${named.heights} instead of ${full.heights} blocks`)
})
