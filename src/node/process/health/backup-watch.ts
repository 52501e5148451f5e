// Follows the record of the home's scheduled backups, for the status, a metric and an alarm.
import type { BackupView } from '../../api/index.ts'
import { digestOfHome } from '../../../state/home/backup/digest.ts'
import { type LastBackup, readLastBackup } from '../../../state/home/backup/last-backup.ts'
import { durationOf } from '../../../util/duration-text.ts'

const pollMs = 1_000
/** The age at which the last backup is overdue. Daily backups start up to 28 hours apart, and may take hours. */
const overdueMs = 36 * 3_600_000
/** A backup that runs longer than this is reported. Only the first backup of a large chain should need that long. */
const hungMs = 3 * 3_600_000
const clockSlackMs = 3_600_000
/** How long keys or settings may differ from the last backup's while no job runs. A timer compares them every minute. */
const unsavedMs = 5 * 60_000

export class BackupWatch {
  readonly #home: string
  readonly #accountsFile: string
  #record: LastBackup | undefined
  /** Since when, on the monotonic clock, the home has differed from the last backup while no job was running. */
  #differsSinceMs: number | undefined

  constructor(home: string, accountsFile: string) {
    this.#home = home
    this.#accountsFile = accountsFile
  }

  /** Starts polling, and returns the function that stops it. Reads never overlap, so they cannot pile up on a stalled disk. */
  start(): () => void {
    let timer: NodeJS.Timeout | undefined
    let isStopped = false
    const poll = async () => {
      const record = await readLastBackup(this.#home)
      const isCompared = record?.digest !== undefined && record.running === undefined
      const differs = isCompared && record.digest !== (await digestOfHome(this.#home, this.#accountsFile))
      const isSameBackup = record?.time === this.#record?.time
      const sinceMs = isSameBackup ? this.#differsSinceMs : undefined
      this.#differsSinceMs = differs ? (sinceMs ?? performance.now()) : undefined
      this.#record = record
      if (!isStopped) timer = setTimeout(() => void poll(), pollMs).unref()
    }
    void poll()
    return () => {
      isStopped = true
      clearTimeout(timer)
    }
  }

  /** Undefined if the home has no scheduled backups. */
  get view(): BackupView | undefined {
    const differsForMs = this.#differsSinceMs === undefined ? 0 : performance.now() - this.#differsSinceMs
    return this.#record && backupViewOf(this.#record, Date.now(), differsForMs)
  }
}

export function backupViewOf(record: LastBackup, nowMs: number, differsForMs = 0): BackupView {
  const ageMs = nowMs - record.time
  return {
    time: record.hasSucceeded ? record.time : null,
    ageMs: Math.max(0, ageMs),
    problem: problemOf(record, nowMs, differsForMs) ?? null,
    ...(record.note !== undefined && { note: record.note }),
  }
}

function problemOf(
  { time, failure, running }: LastBackup,
  nowMs: number,
  differsForMs: number,
): string | undefined {
  const [ageMs, runningMs] = [nowMs - time, nowMs - (running?.since ?? nowMs)]
  if (runningMs > hungMs) return `a backup began ${durationOf(runningMs)} ago, and has not finished`
  if (failure !== undefined) return `the last backup failed: ${failure}`
  if (differsForMs > unsavedMs)
    return `the keys, accounts or settings have differed from the last backup for ${durationOf(differsForMs)}`
  if (ageMs > overdueMs) return `no backup has reached the repository for ${durationOf(ageMs)}`
  // A date in the future is a problem too, or one run with a wrong clock would silence the alarm until that date.
  if (ageMs < -clockSlackMs) return `the last backup is dated ${durationOf(-ageMs)} ahead of this clock`
  return undefined
}
