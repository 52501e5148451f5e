// Starts a backup when the keys, accounts or settings differ from the last one's. A timer asks every minute, so a change that
// a running job has missed is noticed after it.
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { replaceFileSync } from '../../state/storage/whole-file.ts'
import { withOwnerOf } from './owner-tasks.ts'
import { isJson } from '../../util/json.ts'
import { units } from './layout.ts'
import { textOf } from './optional-files.ts'
import { readSettingFiles, type SettingFiles } from './saved-settings.ts'
import { outputOf, type System } from './system.ts'
import { settingsOfUnit } from './unit-settings.ts'

/** What the last job has stored, or has tried to. The node must not see it, because its digest covers the password. */
export interface Attempt {
  readonly time: number
  readonly isStored: boolean
  readonly home: string
  readonly accountsFile: string
  readonly settings: string | undefined
  readonly homeDigest: string
  readonly settingsDigest: string
}

const attemptName = 'last-attempt.json'
/** How long the timer waits before it repeats a failed backup of the same files. */
const retryMs = 15 * 60_000

/** @param state the job's state directory. */
export function writeAttempt(state: string, attempt: Attempt): void {
  replaceFileSync(join(state, attemptName), `${JSON.stringify(attempt)}\n`, { mode: 0o600 })
}

/** It covers the units' variables too, so that the job soon reports one that a drop-in has added. */
export async function digestOfSettings(system: System, files: SettingFiles): Promise<string> {
  const hash = createHash('sha256')
  for (const [name, file] of files) hash.update(`${name}\0${file?.bytes.length}\0`).update(file?.bytes ?? '')
  for (const unit of [units.node, units.backup])
    hash.update(JSON.stringify(await settingsOfUnit(system, unit)))
  return hash.digest('hex')
}

/** @param state the job's state directory. @throws ServiceError */
export async function startBackupIfDue(system: System, state: string): Promise<void> {
  // The job reports whatever has kept the files from being compared.
  if (await isDue(system, state).catch(() => true))
    outputOf(await system.run(['systemctl', 'start', '--no-block', units.backup]), 'systemctl start')
}

async function isDue(system: System, state: string): Promise<boolean> {
  const text = textOf(join(state, attemptName)) ?? ''
  if (!isJson(text)) return true
  const { time, isStored, home, accountsFile, settings, homeDigest, settingsDigest }: Attempt =
    JSON.parse(text)
  return (
    (!isStored && Math.abs(Date.now() - time) > retryMs) ||
    settingsDigest !==
      (await digestOfSettings(system, settings === undefined ? new Map() : readSettingFiles(settings))) ||
    homeDigest !== (await withOwnerOf(home, (runTask) => runTask('digestOfHome', home, accountsFile)))
  )
}
