import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { PauseWatch, untilAccepted } from '../../../../src/node/status/pause-watch.ts'
import { Standing } from '../../../../src/node/status/standing.ts'

/** A node at height 1,000, with eras of 400 blocks. `claims` has the heights of the online validators from 0 on. */
function standingOf({
  claims = [],
  best = 1_000,
  validator,
  count = 4,
  eraBlocks = 400,
  usesStateSync = true,
  pauses = {},
}) {
  const set = { eraBlocks }
  const thresholds = { powerTotal: count, quorum: Math.floor((2 * count) / 3) + 1 }
  return new Standing({
    replica: {
      sets: { newest: { set, thresholds, powers: Array(count).fill(1) } },
      head: { state: { set, height: 1_000 } },
      bestKnownHeight: best,
      claimedHeights: new Map(claims.entries()),
      validator,
      mempool: { pinnedHasMessage: (id) => id === 'own' },
    },
    heard: () => [...claims.keys()],
    readiness: () => (best > 1_001 ? { isReady: false, code: 'catching-up' } : { isReady: true }),
    usesStateSync,
    pauses,
  })
}

const current = { claims: [1_000, 1_000] }
const behind = { claims: [1_050, 1_050], best: 1_050 }

test('a node is near the tip only if no quorum can have moved on without a validator that it hears', () => {
  for (const [node, isNear] of [
    [{}, false],
    [{ claims: [1_000] }, false],
    [{ claims: [1_000], validator: 3 }, true],
    [{ claims: [1_000, 1_100] }, true],
    [{ claims: [1_000, 1_101] }, false],
    [{ claims: [1_000, 1_000, 9e9] }, true],
    [{ ...current, best: 1_101 }, false],
    [{ count: 1, validator: 0 }, true],
    [{ count: 3, validator: 0 }, false],
  ])
    assert.equal(standingOf(node).isNearTip, isNear, JSON.stringify(node))
})

test('a node that may be behind reports no state that would cause an unsafe resend', () => {
  const states = { final: 'final', own: 'pending', heard: 'pending', unknown: 'unknown' }
  const withheldBy = (node) =>
    Object.keys(states).filter((id) => !standingOf(node).vouchesFor([id], [{ state: states[id] }]))
  assert.deepEqual(withheldBy(current), [])
  assert.deepEqual(withheldBy(behind), ['unknown'])
  assert.deepEqual(withheldBy({ ...behind, usesStateSync: false }), ['unknown'])
  assert.deepEqual(withheldBy({ ...behind, usesStateSync: false, eraBlocks: 0 }), [])
  assert.deepEqual(withheldBy({}), ['heard', 'unknown'])
  assert.deepEqual(withheldBy({ usesStateSync: false }), [])
})

test('a refusal that later blocks may overturn sends the client to another node', () => {
  for (const [node, code, expiresAt, wanted] of [
    [{}, 'expired', 9_000, 'no-validator'],
    [{}, 'expired', 1_000, 'expired'],
    [current, 'expired', 1_401, 'expired'],
    [{ ...current, best: 1_001 }, 'expired', 1_401, 'no-validator'],
    [{ ...current, best: 1_001 }, 'expired', 1_402, 'expired'],
    [behind, 'expired', 9_000, 'no-validator'],
    [behind, 'too-large', undefined, 'no-validator'],
    [behind, 'reserved-namespace-invalid', undefined, 'no-validator'],
    [behind, 'invalid-namespace', undefined, 'invalid-namespace'],
    [current, 'too-large', undefined, 'too-large'],
  ]) {
    const refusal = { kind: 'refused', code, index: 1, reason: '' }
    assert.equal(standingOf(node).qualify([{}, { expiresAt }], refusal).code, wanted, `${code} ${expiresAt}`)
  }
})

test('a pruning node refuses the requests that have waited out a pause of its process', async () => {
  let nowMs = 0
  const pauses = new PauseWatch(() => nowMs)
  const [pruning, archive] = [true, false].map((usesStateSync) =>
    standingOf({ ...current, pauses, usesStateSync }),
  )
  for (const [passedMs, isRefused] of [
    [5_000, false],
    [5_001, true],
    [1_999, true],
    [1, false],
    [-1e6, false],
  ]) {
    await turn()
    nowMs += passedMs
    assert.deepEqual(
      [pruning.refusal !== undefined, pruning.isNearTip, archive.refusal],
      [isRefused, !isRefused, undefined],
    )
  }
})

test('a pause is over only when the queued connections have been accepted, however long that takes', async (t) => {
  let nowMs = 0
  const pauses = new PauseWatch(() => nowMs, untilAccepted)
  const verdicts = []
  const server = createServer((socket) => {
    nowMs += verdicts.length === 0 ? 60_000 : 1_000
    verdicts.push(pauses.hasJustResumed)
    socket.destroy()
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  await Promise.all(
    Array.from({ length: 20 }, () => once(connect(server.address().port, '127.0.0.1'), 'close')),
  )
  assert.deepEqual(verdicts, Array(20).fill(true))
  for (; pauses.hasJustResumed; nowMs += 1_000) await turn()
})

test('for acknowledgements, a node stays near the tip for a second after it loses its peers', () => {
  const claims = [1_000, 1_000]
  const standing = standingOf({ claims })
  assert.equal(standing.wasNearTip(0), true)
  claims.length = 0
  assert.deepEqual([standing.wasNearTip(999), standing.wasNearTip(1_000)], [true, false])
})
