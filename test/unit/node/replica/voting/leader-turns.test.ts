import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { LeaderTurns } from '../../../../../src/node/replica/voting/leader-turns.ts'

const usualMs = 20
const self = 3

/** Validator 3's view of four validators, after 32 heights of 20 ms each. */
function network(heights = 32) {
  const powers = [1, 1, 1, 1]
  const voters = { powers, thresholds: thresholdsOf(powers, 'byzantine'), self }
  const demoted = new Set<number>()
  const core = { context: { height: 0, leaders: [0, 1, 2, 3], voters, demoted } }
  const clock = { nowMs: 0, elapsedMs: () => clock.nowMs }
  const turns = new LeaderTurns({ core, clock, debtMaxMs: 1_500 })
  /** One height. A turn that takes longer than its timeout fails, and the next leader is timely. */
  const lead = (leader: number, tookMs = usualMs) => {
    const height = core.context.height + 1
    core.context = {
      height,
      leaders: powers.map((_, at) => (leader + at) % 4),
      voters,
      demoted: new Set(demoted),
    }
    const standing = turns.onViewTimer({ height, view: 0 })
    const timeoutMs = { trusted: 400, 'on-probation': turns.allowedMs, skipped: 0 }[standing]
    const hasFailed = tookMs > timeoutMs
    clock.nowMs += hasFailed ? timeoutMs + usualMs / 3 : tookMs
    if (hasFailed) {
      turns.onViewTimer({ height, view: 1 })
      clock.nowMs += usualMs
    }
    turns.onFinal({ height, view: hasFailed ? 1 : 0 })
    return standing
  }
  const leadOften = (count: number, leader: number, tookMs = usualMs) =>
    Array.from({ length: count }, () => lead(leader, tookMs))
  for (let at = 0; at < heights; at++) lead(at % 4)
  return { turns, demoted, clock, core, lead, leadOften }
}

test('nobody is judged until a few turns have been measured', () => {
  const { turns, lead } = network(3)
  lead(0, 390)
  assert.deepEqual(turns.distrusted, [])
  lead(0, 150)
  assert.deepEqual(turns.distrusted, [{ validator: 0, standing: 'on-probation' }])
})

test('a turn may take twice as long as usual', () => {
  const { turns, leadOften } = network()
  leadOften(4, 0, 40)
  assert.deepEqual([turns.allowedMs, turns.distrusted], [40, []])
})

test('slow turns in a third of the heights do not raise what is allowed', () => {
  const { turns, lead } = network()
  for (let at = 0; at < 99; at++) lead(at % 3 === 0 ? self : 1, at % 3 === 0 ? 390 : usualMs)
  assert.deepEqual([turns.usualMs, turns.allowedMs, turns.latestMs], [20, 40, 20])
})

test('a leader that is often slow is skipped, tried at every fourth height, and back after one timely turn', () => {
  const { turns, leadOften } = network()
  assert.deepEqual(leadOften(5, 0, 50), ['trusted', 'trusted', 'trusted', 'trusted', 'skipped'])
  assert.deepEqual(turns.distrusted, [{ validator: 0, standing: 'skipped' }])
  assert.deepEqual(leadOften(5, 0), ['skipped', 'skipped', 'trusted', 'trusted', 'trusted'])
  assert.deepEqual(turns.distrusted, [])
})

test('a skipped turn is not held against its leader', () => {
  const { turns, leadOften } = network()
  leadOften(4, 0, 50)
  assert.deepEqual(leadOften(3, 0), ['skipped', 'skipped', 'skipped'])
  // Slightly worse than the first leader's four slow turns.
  leadOften(3, 1, 70)
  assert.deepEqual(turns.distrusted, [{ validator: 1, standing: 'skipped' }])
})

test('only time ends a probation, whether its turns are timely or not', () => {
  for (const tookMs of [usualMs, 390]) {
    const { clock, lead } = network()
    lead(0, 230)
    const sinceMs = clock.nowMs
    const standings = []
    while (standings.at(-1) !== 'trusted' && standings.length < 2_000) {
      for (const leader of [1, 2]) lead(leader)
      clock.nowMs += 150
      standings.push(lead(0, tookMs))
      lead(3)
    }
    const lastedMs = clock.nowMs - sinceMs
    assert.ok(lastedMs > 110_000 && lastedMs < 150_000, `${lastedMs} ms`)
  }
})

test('an idle chain forgives nobody', () => {
  const { clock, lead } = network()
  lead(0, 150)
  clock.nowMs += 3_600_000
  lead(1)
  assert.equal(lead(0), 'on-probation')
})

test('no more power is distrusted than may be faulty, the worst first', () => {
  const { turns, lead } = network()
  lead(0, 200)
  lead(1, 390)
  lead(2, 300)
  assert.deepEqual(turns.distrusted, [{ validator: 1, standing: 'skipped' }])
})

test('a validator never shortens its own turn, or the second turn of a leader at one height', () => {
  const own = network()
  assert.deepEqual(new Set(own.leadOften(6, self, 390)), new Set(['trusted']))
  assert.deepEqual(own.turns.distrusted, [])
  const { turns, core, lead } = network()
  lead(0, 150)
  const height = ++core.context.height
  assert.deepEqual(
    [0, 4].map((view) => turns.onViewTimer({ height, view })),
    ['on-probation', 'trusted'],
  )
})

test('a view that starts while the finalization of the last one is under way blames nobody', () => {
  const { turns, core, clock } = network()
  for (let at = 0; at < 8; at++) {
    const height = ++core.context.height
    for (const view of [0, 1]) {
      turns.onViewTimer({ height, view })
      clock.nowMs += usualMs / 2
    }
    turns.onFinal({ height, view: 0 })
  }
  assert.deepEqual([turns.distrusted, turns.usualMs], [[], usualMs])
})

test('where every leader is slow at times, it takes more slow turns to be skipped', () => {
  const { turns, lead, leadOften } = network()
  for (const leader of [1, 2, 3]) lead(leader, 50)
  leadOften(2, 1)
  leadOften(3, 0, 50)
  assert.deepEqual(turns.distrusted, [])
  lead(0, 50)
  assert.deepEqual(turns.distrusted, [{ validator: 0, standing: 'skipped' }])
})

test('one turn is enough to skip a leader that seems to be offline, in place of a slow one', () => {
  const { turns, lead, leadOften } = network()
  leadOften(3, 1, 50)
  lead(0, Number.POSITIVE_INFINITY)
  assert.deepEqual(turns.distrusted, [{ validator: 0, standing: 'skipped' }])
})

test("the first turn counts from the validator's own commitment, up to 50 ms before the timer starts", () => {
  const usualAfter = (earlierMs: number) => {
    const { turns, core, clock, lead } = network(0)
    for (let at = 0; at < 4; at++) {
      turns.onCommitment(core.context.height + 1)
      clock.nowMs += earlierMs
      lead(at)
    }
    return turns.usualMs
  }
  assert.deepEqual([10, 500].map(usualAfter), [usualMs + 10, usualMs + 50])
})

test('when all turns become slower, nobody is distrusted after a few heights', () => {
  const { turns, lead } = network()
  for (let at = 0; at < 8; at++) lead(at % 4, 300)
  assert.deepEqual([turns.distrusted, turns.usualMs], [[], 300])
})

test('a validator that stays demoted uses up the power that may be distrusted', () => {
  const { turns, demoted, lead, leadOften } = network()
  lead(0, 150)
  demoted.add(2)
  leadOften(3, 1)
  assert.deepEqual(turns.distrusted, [{ validator: 0, standing: 'on-probation' }])
  lead(1)
  assert.deepEqual(turns.distrusted, [])
})

test('a leader that returns from a demotion keeps its standing', () => {
  const { demoted, lead, leadOften } = network()
  lead(0, 150)
  demoted.add(0)
  leadOften(4, 1)
  demoted.delete(0)
  assert.equal(lead(0, 390), 'on-probation')
})
