// The steps of a plan: what each one does, in words and for real.
import { randomBytes } from 'node:crypto'
import { chmodSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { lastBackupPath, writeLastBackup } from '../home/backup/last-backup.ts'
import { homePaths } from '../home/home-paths.ts'
import { exists, freeName, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { units } from './layout.ts'
import { accountOf, chownCommand, pathsOfStores, storesOf } from './owners.ts'
import { ensureRepository, withoutPassword } from './restic.ts'
import { outputOf, ServiceError, type System, type Variables } from './system.ts'

export type Step =
  | { readonly kind: 'run'; readonly command: readonly string[] }
  | { readonly kind: 'directory'; readonly path: string; readonly mode: number }
  /** Only its owner may read a secret, and no plan shows its text. */
  | { readonly kind: 'write'; readonly path: string; readonly text: string; readonly isSecret?: true }
  /** Keeps a copy of a file that a later step replaces. */
  | { readonly kind: 'keep'; readonly path: string }
  | { readonly kind: 'remove'; readonly path: string }
  | { readonly kind: 'password'; readonly path: string }
  /** Creates the restic repository that these variables name, or checks that its password is right. */
  | { readonly kind: 'repository'; readonly variables: Variables }
  /** Stops the node, and gives its user the stores outside the home. `paths` are those that the survey has found. */
  | {
      readonly kind: 'give-stores'
      readonly home: string
      readonly userName: string
      readonly paths: readonly string[]
    }
  | { readonly kind: 'await-node'; readonly home: string }
  | { readonly kind: 'expect-backups'; readonly home: string }
  | { readonly kind: 'back-up' }

export interface Plan {
  readonly steps: readonly Step[]
  /** What the operator must know or do. */
  readonly notes: readonly string[]
}

/** A migration of the database can take longer, which is no failure. */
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
      return `generate the password ${step.path}`
    case 'repository':
      return `open or create the repository ${withoutPassword(step.variables.RESTIC_REPOSITORY ?? '')}`
    case 'give-stores':
      return `stop the node, and give ${step.paths.map(quote).join(' ')} to the user ${step.userName}`
    case 'await-node':
      return 'wait until the node runs'
    case 'expect-backups':
      return `write ${lastBackupPath(step.home)}`
    case 'back-up':
      return `back up now: systemctl restart ${units.backup}`
  }
}

/** Every step can be repeated. @throws ServiceError or the system error. */
export async function takeStep(step: Step, system: System): Promise<void> {
  switch (step.kind) {
    case 'run':
      return void outputOf(await system.run(step.command), `"${step.command.join(' ')}"`)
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
      return replaceFileSync(step.path, `${randomBytes(24).toString('base64')}\n`, {
        mode: 0o600,
        isNew: true,
      })
    case 'repository':
      return ensureRepository(system, step.variables)
    case 'give-stores':
      return giveStores(step.home, step.userName, system)
    case 'await-node':
      return awaitNode(step.home, system)
    case 'expect-backups':
      return writeLastBackup(step.home, { time: Date.now(), hasSucceeded: false })
    case 'back-up':
      // The earlier steps may have set off a job, which has the variables and the password of that moment.
      if ((await system.run(['systemctl', 'restart', units.backup])).code !== 0)
        throw await failureOf(units.backup, 'the backup failed', system)
  }
}

function write(path: string, content: string | Uint8Array, mode: number): void {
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

/** The survey saw the symlinks while the node could still change them. */
async function giveStores(home: string, userName: string, system: System): Promise<void> {
  await takeStep({ kind: 'run', command: ['systemctl', 'stop', units.node] }, system)
  const paths = pathsOfStores(storesOf(home, await accountOf(system, userName)))
  const command = chownCommand([...paths, home], homePaths(home).database, userName)
  await takeStep({ kind: 'run', command }, system)
}

/** systemd reports success as soon as the program has been executed. */
async function awaitNode(home: string, system: System): Promise<void> {
  const { processId } = homePaths(home)
  for (
    const deadline = performance.now() + startTimeoutMs;
    performance.now() < deadline;
    await pause(pollMs)
  ) {
    const { out } = await system.run(['systemctl', 'show', '--property=MainPID', '--value', units.node])
    if (Number(out) === 0) throw await failureOf(units.node, 'the node did not start', system)
    if (exists(processId) && Number(readFileSync(processId, 'utf8')) === Number(out)) return
  }
}

/** With the last error that the unit's program has printed. */
async function failureOf(unit: string, what: string, system: System): Promise<ServiceError> {
  await system.run(['journalctl', '--sync'])
  const { out } = await system.run(['journalctl', '--unit', unit, '--lines', '12', '--output', 'cat'])
  const cause = out.split('\n').findLast((line) => line.startsWith('diseq: '))
  const colon = cause === undefined ? '' : cause.slice('diseq'.length)
  return new ServiceError(`${what}${colon} (see "journalctl -u ${unit}")`)
}
