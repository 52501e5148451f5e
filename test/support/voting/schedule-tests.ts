// Registers a test of random schedules. `npm test` runs some of them, `npm run test:long` ten times as many.
// To repeat one schedule: SCHEDULE=17 node --test test/protocol/random-schedules.test.ts
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runSchedule, type ScheduleResult } from './schedules.ts'

const wanted = process.env.SCHEDULE

export function testSchedules(count: number): void {
  const seeds = wanted === undefined ? Array.from({ length: count }, (_, seed) => seed) : [Number(wanted)]
  test('agreement, single signatures and liveness hold in random schedules', (context) => {
    const results = seeds.map(run)
    const sum = (of: (result: ScheduleResult) => number) =>
      results.reduce((total, result) => total + of(result), 0)
    const heights = sum(({ heightsFinal }) => heightsFinal)
    const crashes = sum(({ crashCount }) => crashCount)
    const viewHighest = Math.max(...results.map((result) => result.viewHighest))
    context.diagnostic(
      `${count} schedules, ${heights} heights, ${crashes} crashes, views up to ${viewHighest}`,
    )
    if (wanted !== undefined) return
    // Notices schedules that no longer test anything.
    assert.ok(heights > 2.2 * count, `${heights} heights`)
    assert.ok(crashes > count, `${crashes} crashes`)
    assert.ok(viewHighest > 20, `views up to ${viewHighest}`)
  })
}

function run(seed: number): ScheduleResult {
  try {
    return runSchedule(seed)
  } catch (error) {
    throw new Error(`SCHEDULE=${seed}: ${(error as Error).message}`, { cause: error })
  }
}
