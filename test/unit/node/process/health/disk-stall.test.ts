import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskStall } from '../../../../../src/node/process/health/disk-stall.ts'
import { BudgetTestClock } from '../../network/budget-clock.ts'

function aDisk() {
  const clock = new BudgetTestClock()
  const stall = new DiskStall({ elapsedMs: clock.now, schedule: clock.after })
  return {
    clock,
    stall,
    database: stall.tracker('the database'),
    record: stall.tracker('the signing record'),
  }
}

const accepted = { kind: 'accepted', ids: [] }

test('a disk has stalled while its oldest write is three seconds old', () => {
  const { clock, stall, database, record } = aDisk()
  const end = record()
  clock.advance(2_999)
  database()()
  assert.equal(stall.reason, undefined)
  clock.advance(1)
  assert.equal(
    stall.reason,
    'its disk has stalled: a write to the signing record has been in progress for 3 s',
  )
  end()
  assert.equal(stall.reason, undefined)
})

test('overlapping slow writes, or a pause of the process, are no stall', () => {
  const { clock, stall, database } = aDisk()
  let end = database()
  for (let count = 0; count < 5; count++) {
    clock.advance(1_400)
    assert.equal(stall.reason, undefined)
    const next = database()
    end()
    end = next
  }
  clock.ms += 60_000
  clock.advance(0)
  assert.equal(stall.reason, undefined)
})

test('a stall ends the submissions that wait, and no new one starts until it is over', async () => {
  const { clock, stall, database } = aDisk()
  const end = database()
  const waiting = stall.unlessStalled(() => new Promise(() => {}))
  clock.advance(3_000)
  const later = stall.unlessStalled(() => assert.fail('it was submitted'))
  for (const refusal of [await Promise.race([waiting, new Promise(setImmediate)]), await later])
    assert.deepEqual([refusal?.code, refusal?.reasonCode], ['no-validator', 'disk-stalled'])
  end()
  assert.equal(await stall.unlessStalled(async () => accepted), accepted)
})
