// The steps of a plan: what each one does, in words and for real.
import { randomBytes } from 'node:crypto'
import { chmodSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { lastBackupPath, readLastBackup, writeLastBackup } from '../home/backup/last-backup.ts'
import { homePaths } from '../home/home-paths.ts'
import { unappliedOptions } from '../home/running-settings.ts'
import { readTextFile } from '../home/text.ts'
import { asOwner } from '../storage/identity.ts'
import { exists, freeName, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { units } from './layout.ts'
import { ifThere, statsOf } from './optional-files.ts'
import { asHomeOwner } from './owners.ts'
import { type Password, Repository, withoutPassword } from './restic.ts'
import { hasDatabaseOpen, isOfService, mainProcessOf, otherDatabaseOf } from './running-node.ts'
import { surveyInstalled } from './survey.ts'
import { outputOf, reportingWait, ServiceError, type System, type Variables } from './system.ts'

export type Step =
  | { readonly kind: 'run'; readonly command: readonly string[] }
  | { readonly kind: 'directory'; readonly path: string; readonly mode: number }
  /** Only its owner may read a secret, and no plan shows its text. */
  | { readonly kind: 'write'; readonly path: string; readonly text: string; readonly isSecret?: true }
  /** Keeps a copy of a file that a later step replaces. */
  | { readonly kind: 'keep'; readonly path: string }
  | { readonly kind: 'remove'; readonly path: string }
  /** Writes the repository's password file. Without `bytes`, it generates a random password. */
  | { readonly kind: 'password'; readonly path: string; readonly bytes?: Uint8Array }
  /** Checks the password of the restic repository that these variables name. With `mayCreate`, creates a missing one. */
  | {
      readonly kind: 'repository'
      readonly variables: Variables
      readonly password: Password | undefined
      readonly mayCreate: boolean
    }
  | { readonly kind: 'await-node'; readonly home: string }
  | {
      readonly kind: 'compare-settings'
      readonly home: string
      readonly accountsFile: string
      readonly isJustStarted: boolean
    }
  | { readonly kind: 'expect-backups'; readonly home: string; readonly checkedPart: number }
  /** Has a `repositoryId` if the command names the repository. */
  | { readonly kind: 'back-up'; readonly home: string; readonly repositoryId: string | undefined }

export interface Plan {
  readonly steps: readonly Step[]
  /** What the operator must know or do. */
  readonly notes: readonly string[]
}

type Note = (text: string) => void

/** How long to wait for the node to start. After this time it is enough that it has the database open, because a
 *  migration can take longer. */
const startTimeoutMs = 60_000
const pollMs = 200

export function describeStep(step: Step, quote: (word: string) => string): string {
  switch (step.kind) {
    case 'run':
      return `run ${step.command.map(quote).join(' ')}`
    case 'directory':
      return `create the directory ${step.path} with mode ${step.mode.toString(8)}`
    case 'write':
      return `write ${step.path}`
    case 'keep':
      return `keep a copy of ${step.path} as ${step.path}.previous`
    case 'remove':
      return `remove ${step.path}`
    case 'password':
      return `${step.bytes ? 'write' : 'generate the password'} ${step.path}`
    case 'repository':
      return `${step.mayCreate ? 'open or create' : 'open'} the repository ${withoutPassword(step.variables.RESTIC_REPOSITORY ?? '')}`
    case 'await-node':
      return 'wait until the node runs'
    case 'compare-settings':
      return "compare the running node's settings with its files"
    case 'expect-backups':
      return `write ${lastBackupPath(step.home)}`
    case 'back-up':
      return `back up now: systemctl restart ${units.backup}`
  }
}

/** Every step can be repeated. @param note reports long waits and warnings. @throws ServiceError or the system error. */
export async function takeStep(step: Step, system: System, note: Note): Promise<void> {
  switch (step.kind) {
    case 'run':
      return run(step.command, system, note)
    case 'directory':
      makeFolderSync(step.path)
      return chmodSync(step.path, step.mode)
    case 'write':
      return write(step.path, step.text, step.isSecret ? 0o600 : 0o644)
    case 'keep':
      return write(freeName(`${step.path}.previous`), readFileSync(step.path), 0o600)
    case 'remove':
      return remove(step.path)
    case 'password':
      if (step.bytes) return write(step.path, step.bytes, 0o600)
      return replaceFileSync(step.path, `${randomBytes(24).toString('base64')}\n`, {
        mode: 0o600,
        isNew: true,
      })
    case 'repository':
      return openRepository(step, system, note)
    case 'await-node':
      return reportingWait(awaitNode(step.home, system, note), () => `the node (${logOf(units.node)})`, note)
    case 'compare-settings':
      return compareSettings(step, system, note)
    case 'expect-backups':
      return writeLastBackup(step.home, {
        time: Date.now(),
        hasSucceeded: false,
        checkedPart: step.checkedPart,
      })
    case 'back-up':
      return backUp(step, system, note)
  }
}

async function openRepository(
  step: Extract<Step, { kind: 'repository' }>,
  system: System,
  note: Note,
): Promise<void> {
  const repository = new Repository({ ...step, system, note })
  if (!step.mayCreate) return repository.open()
  if (await repository.openOrCreate())
    note(
      `Created a new, empty repository at ${withoutPassword(step.variables.RESTIC_REPOSITORY ?? '')}. If it should have existed, or be on a share, check that its disk is mounted.`,
    )
}

/** The job's exit code is no evidence, because a drop-in can give it another home or repository. @throws ServiceError */
async function backUp(
  { home, repositoryId }: Extract<Step, { kind: 'back-up' }>,
  system: System,
  note: Note,
): Promise<void> {
  const startedMs = Date.now()
  // `restart`, not `start`: the earlier steps may have triggered a backup that is still running with outdated
  // variables or an outdated password.
  const job = system.run(['systemctl', 'restart', units.backup])
  if ((await reportingWait(job, () => `the backup (${logOf(units.backup)})`, note)).code !== 0)
    throw await failureOf(units.backup, 'the backup failed', system)
  const last = await asHomeOwner(home, [], () => asOwner(home, readLastBackup))
  if (last?.hasSucceeded !== true || last.time < startedMs)
    throw new ServiceError(
      `the job has recorded no backup of ${home}; look for another DISEQ_HOME or command in "systemctl cat diseq-backup" and in its environment files`,
    )
  if (repositoryId !== undefined && last.repositoryId !== repositoryId)
    throw new ServiceError(
      'the backup went to another repository; remove the other RESTIC_REPOSITORY from "systemctl cat diseq-backup" or its environment files, and repeat this command',
    )
}

async function run(command: readonly string[], system: System, note: Note): Promise<void> {
  const name = `"${command.join(' ')}"`
  outputOf(await reportingWait(system.run(command), () => name, note), name)
}

function write(path: string, content: string | Uint8Array, mode: number): void {
  // A masked unit is a symlink to /dev/null, whose mode must not change.
  if (statsOf(path)?.isFile() === false)
    throw new ServiceError(
      `${path}: not a regular file; if it is a masked unit, run "systemctl unmask" on it`,
    )
  makeFolderSync(dirname(path), 0o755)
  replaceFileSync(path, content, { mode })
  // Root's umask must not hide a file from the service that reads it.
  chmodSync(path, mode)
}

function remove(path: string): void {
  rmSync(path, { force: true })
  const folder = dirname(path)
  if (folder.endsWith('.service.d') && exists(folder) && readdirSync(folder).length === 0) rmdirSync(folder)
}

/** Waits until the node has written its process id file. `systemctl restart` is no evidence, because it reports success
 *  as soon as the program has been executed. */
async function awaitNode(home: string, system: System, note: Note): Promise<void> {
  const { processId } = homePaths(home)
  for (
    const deadline = performance.now() + startTimeoutMs;
    performance.now() < deadline;
    await pause(pollMs)
  ) {
    const main = await mainProcessOf(system)
    if (main === 0) throw await failureOf(units.node, 'the node did not start', system)
    const other = otherDatabaseOf(system, main, home)
    if (other !== undefined) {
      // An old copy of a home would sign its heights again, also after a reboot.
      await run(['systemctl', 'disable', '--now', units.node], system, note)
      throw new ServiceError(
        `the node was stopped and disabled, because it opened ${other} instead of the database of ${home}; look for another home in "systemctl cat diseq" and in its environment files`,
      )
    }
    const written = await asHomeOwner(home, [], () => ifThere(() => readTextFile(processId)))
    if (isOfService(system, main, Number(written))) return
  }
  if (!hasDatabaseOpen(system, await mainProcessOf(system), home))
    throw new ServiceError(
      `the service has not opened the database of ${home} within a minute; if "systemctl cat diseq" or its environment files name another home, run "systemctl disable --now diseq" and correct that (${logOf(units.node)})`,
    )
}

/** Compares the running node's settings with those that its files give, to detect a unit that systemd reads differently
 *  from this program. @throws ServiceError */
async function compareSettings(
  { home, accountsFile, isJustStarted }: Extract<Step, { kind: 'compare-settings' }>,
  system: System,
  note: Note,
): Promise<void> {
  const { variables } = surveyInstalled(system)
  const options = await asHomeOwner(home, [accountsFile], () => unappliedOptions(home, variables))
  if (options === undefined)
    return note("The node's settings were not compared, because it is still starting.")
  if (options.length === 0) return
  const difference = `the node runs with other settings than its files give for ${options.join(', ')}`
  if (!isJustStarted) return note(`A restart is due: ${difference}. Run "systemctl restart diseq".`)
  throw new ServiceError(
    `${difference}; look for a line that systemd ignores or overrides in "systemctl cat diseq", and restart the node`,
  )
}

function logOf(unit: string): string {
  return `see "journalctl -u ${unit}"`
}

/** Returns an error that quotes the last error of the unit's program. */
async function failureOf(unit: string, what: string, system: System): Promise<ServiceError> {
  await system.run(['journalctl', '--sync'])
  const { out } = await system.run(['journalctl', '--unit', unit, '--lines', '12', '--output', 'cat'])
  const cause = out.split('\n').findLast((line) => line.startsWith('diseq: '))
  const colon = cause === undefined ? '' : cause.slice('diseq'.length)
  return new ServiceError(`${what}${colon} (${logOf(unit)})`)
}
