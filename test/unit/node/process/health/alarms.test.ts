import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { alarmsOf, remedies } from '../../../../../src/node/process/health/alarms.ts'
import { Disk, Disks } from '../../../../../src/node/process/health/disk-forecast.ts'

const well = {
  readiness: { isReady: true },
  signing: { isSigning: true, code: 'signing', reason: 'signing' },
  warnings: [],
  caught: [],
  uptimeMs: 86_400_000,
  memory: { usedBytes: 90, limitBytes: 100 },
  pool: { sizeBytes: 10, maxBytes: 100, clientUsage: 0.8 },
  waitingMs: 120_000,
  awaited: 'a proposal from anna in view 2',
  disk: { freeBytes: 1e12, daysLeft: null },
}
const namesOf = (change) => alarmsOf({ ...well, ...change }).map(({ name }) => name)

test('the remedies are those of the manual', () => {
  const guide = readFileSync(new URL('../../../../../docs/run/monitoring.md', import.meta.url), 'utf8')
    // Links of the page are names of pages and headings elsewhere.
    .replace(/\[([^\]]+)\]\(([\w-]+\.md)#[^)]+\)/g, '"$1" in docs/run/$2')
  for (const [name, remedy] of Object.entries(remedies)) {
    const row = guide.split('\n').find((line) => line.startsWith(`| ${name} |`))
    assert.equal(row?.split(' | ').at(-1)?.replace(/ \|$/, ''), remedy, name)
  }
})

test('Prometheus knows every alarm of the page', () => {
  const rules = readFileSync(new URL('../../../../../config/prometheus/alerts.yml', import.meta.url), 'utf8')
  assert.deepEqual(
    Object.keys(remedies).filter((name) => !rules.includes(`alert: ${name}\n`)),
    [],
  )
})

test('a node that is well has no alarm, and each fault raises its own', () => {
  assert.deepEqual(namesOf({}), [])
  assert.deepEqual(namesOf({ waitingMs: 120_001 }), ['DiseqChainStalled'])
  assert.deepEqual(namesOf({ backupProblem: 'the last backup failed' }), ['DiseqBackupFailed'])
  assert.match(
    alarmsOf({ ...well, waitingMs: 120_001 })[0]?.problem ?? '',
    /; waiting for a proposal from anna/,
  )
  assert.deepEqual(namesOf({ readiness: { isReady: false, code: 'catching-up' } }), ['DiseqNodeBehind'])
  assert.deepEqual(namesOf({ readiness: { isReady: false, code: 'no-quorum' } }), ['DiseqNoQuorum'])
  const stalled = { readiness: { isReady: false, code: 'disk-stalled' }, waitingMs: 120_001 }
  assert.deepEqual(namesOf(stalled), ['DiseqDiskStalled'])
  const slow = [{ name: 'anna', proposalMs: 1_540, voteMs: null, turns: 5, missedTurns: 4 }]
  assert.equal(
    alarmsOf({ ...well, slow })[0]?.problem,
    'anna is slow: proposal delay 1.5 s, vote delay unknown, missed turns 4 of 5',
  )
  const silent = (code) => namesOf({ signing: { isSigning: false, code, reason: '' } })
  assert.deepEqual(silent('record-missing'), ['DiseqNotSigning'])
  assert.deepEqual(silent('used-elsewhere'), ['DiseqKeyUsedElsewhere'])
  assert.deepEqual(silent('follows'), [])
  assert.deepEqual(silent('awaits-others'), ['DiseqNotSigning'])
  const alone = (code) =>
    namesOf({
      readiness: { isReady: false, code: 'no-quorum' },
      signing: { isSigning: false, code, reason: '' },
    })
  assert.deepEqual(alone('awaits-others'), ['DiseqNoQuorum'])
  assert.deepEqual(alone('record-missing'), ['DiseqNoQuorum', 'DiseqNotSigning'])
  assert.deepEqual(namesOf({ warnings: [{ code: 'clock-ahead', reason: '' }] }), ['DiseqClockOff'])
  assert.deepEqual(namesOf({ memory: { usedBytes: 91, limitBytes: 100 } }), ['DiseqMemoryNearlyFull'])
  assert.deepEqual(namesOf({ caught: ['anna'] }), ['DiseqValidatorCaught'])
  for (const full of [{ sizeBytes: 81 }, { clientUsage: 0.81 }])
    assert.deepEqual(namesOf({ pool: { ...well.pool, ...full } }), ['DiseqPoolNearlyFull'])
  assert.deepEqual(namesOf({ disk: { freeBytes: 1e12, daysLeft: 2.9 } }), ['DiseqDiskNearlyFull'])
  assert.deepEqual(namesOf({ disk: { freeBytes: 1e9, daysLeft: null } }), ['DiseqDiskNearlyFull'])
  assert.deepEqual(namesOf({ unrepaired: ['block 7'] }), ['DiseqStorageDamaged'])
})

test('watches the disks of the database and of the home, and reports the one that fills up', async () => {
  const state = { home: 5_000, database: 90_000, nowMs: 0 }
  const now = () => state.nowMs
  const disks = [new Disk(async () => state.home, now), new Disk(async () => state.database, now)]
  const sample = () => Promise.all(disks.map((disk) => disk.sample()))
  await sample()
  Object.assign(state, { database: 80_000, nowMs: 86_400_000 })
  await sample()
  assert.deepEqual(new Disks(disks).forecast, { freeBytes: 5_000, daysLeft: 8 })
  assert.deepEqual(new Disks(disks).firstToFill, {
    freeBytes: 80_000,
    growthBytesPerDay: 10_000,
    daysLeft: 8,
  })
  Object.assign(state, { database: 1_000, nowMs: 2 * 86_400_000 })
  await sample()
  assert.equal(new Disks(disks).forecast.freeBytes, 1_000)
})

test('forecasts how many days the disk lasts, after watching it for ten minutes', async () => {
  const state = { freeBytes: 1_000, nowMs: 0 }
  const disk = new Disk(
    async () => state.freeBytes,
    () => state.nowMs,
  )
  await disk.sample()
  Object.assign(state, { freeBytes: 990, nowMs: 599_999 })
  await disk.sample()
  assert.equal(disk.forecast.daysLeft, null)
  Object.assign(state, { freeBytes: 900, nowMs: 86_400_000 })
  await disk.sample()
  assert.deepEqual(disk.forecast, { freeBytes: 900, growthBytesPerDay: 100, daysLeft: 9 })
  state.freeBytes = 2_000
  await disk.sample()
  assert.equal(disk.forecast.daysLeft, null)
})

test('the disk alarm names the forecast if that raised it', () => {
  const problemOf = (disk) => alarmsOf({ ...well, disk })[0]?.problem ?? ''
  assert.match(
    problemOf({ freeBytes: 60 * 2 ** 30, daysLeft: 1.5 }),
    /full within 38 hours \(61440 MiB free\)/,
  )
  assert.match(problemOf({ freeBytes: 2 ** 30, daysLeft: 1.5 }), /^only 1024 MiB free/)
})

/** The first minute of a day at which the disk alarm is raised, on a disk that starts with 100 GB free. */
async function firstAlarmMinute(usedBytesAt: (minute: number) => number): Promise<number | undefined> {
  let minute = 0
  const uptimeMs = () => minute * 60_000
  const disk = new Disk(async () => 100e9 - usedBytesAt(minute), uptimeMs)
  for (; minute <= 24 * 60; minute++) {
    await disk.sample()
    if (namesOf({ disk: disk.forecast, uptimeMs: uptimeMs() }).length > 0) return minute
  }
  return undefined
}

test('a burst of writes after a start raises no disk alarm, but steady growth does', async () => {
  assert.equal(await firstAlarmMinute((minute) => 0.3e9 * Math.min(minute, 15)), undefined)
  for (const minutesToFill of [60, 600, 3 * 24 * 60]) {
    const raised = await firstAlarmMinute((minute) => (100e9 * minute) / minutesToFill)
    assert.ok(raised !== undefined && raised <= Math.max(10, minutesToFill / 10), `minute ${raised}`)
  }
})

test('a validator whose blocks no peer has is told to find them, not to wait', () => {
  const alarms = alarmsOf({
    ...well,
    readiness: { isReady: false, code: 'catching-up', reason: 'it has 7 of 9 blocks' },
    signing: { isSigning: false, code: 'blocks-missing', reason: 'it signed up to block 9' },
    waitingMs: 120_001,
  })
  assert.ok(alarms.length > 0)
  for (const { remedy } of alarms) assert.match(remedy, /^start a node that has the chain, or see/)
})
