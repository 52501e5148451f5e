import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  lastBackupPath,
  readLastBackup,
  runningHere,
  writeLastBackup,
} from '../../../../../src/state/home/backup/last-backup.ts'
import { digestOfHome } from '../../../../../src/state/home/backup/digest.ts'
import { BackupWatch, backupViewOf } from '../../../../../src/node/process/health/backup-watch.ts'
import { tempDir } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'

const [time, hourMs] = [1e12, 3_600_000]

test('a backup is overdue after 36 hours, which count from the set-up until the first one succeeds', () => {
  for (const hasSucceeded of [true, false]) {
    assert.deepEqual(backupViewOf({ time, hasSucceeded }, time + 36 * hourMs), {
      time: hasSucceeded ? time : null,
      ageMs: 36 * hourMs,
      problem: null,
    })
    assert.match(backupViewOf({ time, hasSucceeded }, time + 36 * hourMs + 1).problem ?? '', /for 36 hours/)
  }
})

test('a failed backup is a problem at once, and keeps the age of the last good one', () => {
  assert.deepEqual(backupViewOf({ time, hasSucceeded: true, failure: 'no space' }, time + 5), {
    time,
    ageMs: 5,
    problem: 'the last backup failed: no space',
  })
})

test('a backup that has not finished after three hours is a problem', () => {
  const record = { time, hasSucceeded: true, running: { ...runningHere(), since: time + hourMs } }
  assert.equal(backupViewOf(record, time + 4 * hourMs).problem, null)
  assert.match(backupViewOf(record, time + 4 * hourMs + 1).problem ?? '', /began 3 hours ago, and has not/)
})

test('a job whose process is gone has failed, unless it runs in another PID namespace', {
  skip: process.platform !== 'linux' && 'only Linux has /proc',
}, async (t) => {
  const home = tempDir(t)
  const failureWith = async (change: object) => {
    writeLastBackup(home, { time, hasSucceeded: true, running: { ...runningHere(), ...change } })
    return (await readLastBackup(home))?.failure
  }
  const { pid } = spawnSync('true')
  assert.equal(await failureWith({}), undefined)
  assert.equal(await failureWith({ pid, pidNamespace: 'pid:[1]' }), undefined)
  assert.match((await failureWith({ pid })) ?? '', /was killed/)
})

test('a backup that is dated in the future does not silence the alarm', () => {
  assert.equal(backupViewOf({ time, hasSucceeded: true }, time - hourMs).problem, null)
  assert.match(
    backupViewOf({ time, hasSucceeded: true }, time - hourMs - 1).problem ?? '',
    /ahead of this clock/,
  )
})

test('a node follows the record in its home, and reports a damaged one', async (t) => {
  const home = tempDir(t)
  const watch = new BackupWatch(home, join(home, 'accounts.yaml'))
  writeLastBackup(home, { time, hasSucceeded: true })
  t.after(watch.start())
  await waitFor('the record is read', () => watch.view?.time === time)
  writeFileSync(lastBackupPath(home), '{"time":')
  await waitFor('the damage is reported', () => /damaged/.test(watch.view?.problem ?? ''))
  rmSync(lastBackupPath(home))
  await waitFor('the record is gone', () => watch.view === undefined)
})

test('a node raises the alarm once its accounts have differed from the last backup for five minutes', async (t) => {
  const home = tempDir(t)
  const accounts = join(home, 'accounts.yaml')
  const record = async () =>
    writeLastBackup(home, {
      time: Date.now(),
      hasSucceeded: true,
      digest: await digestOfHome(home, accounts),
    })
  await record()
  writeFileSync(accounts, 'accounts: {}\n')
  const watch = new BackupWatch(home, accounts)
  t.after(watch.start())
  await waitFor('the record is read', () => watch.view)
  assert.equal(watch.view?.problem, null)
  const now = performance.now.bind(performance)
  t.mock.method(performance, 'now', () => now() + 5 * 60_000)
  assert.match(watch.view?.problem ?? '', /have differed from the last backup for 5 min/)
  await record()
  await waitFor('the alarm ends', () => watch.view?.problem === null)
})

test('writing the record follows no symlink that the node has left in its home', (t) => {
  const home = tempDir(t)
  const other = join(home, 'other')
  writeFileSync(other, 'intact')
  for (const suffix of ['', '.new']) symlinkSync(other, lastBackupPath(home) + suffix)
  writeLastBackup(home, { time, hasSucceeded: true })
  assert.equal(readFileSync(other, 'utf8'), 'intact')
})
