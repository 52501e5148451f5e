// Collects what a plan needs to know of the server and the home. It changes nothing.
import { randomBytes } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, realpathSync, type Stats, statSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readAccountsFile } from '../home/accounts-file.ts'
import { type LastBackup, readLastBackup } from '../home/backup/last-backup.ts'
import { accountsPathOf, loadConfig } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { readTextFile } from '../home/text.ts'
import { isMountPoint } from '../storage/whole-file.ts'
import { errorCode } from '../util/errors.ts'
import { type Layout, layoutOf, units } from './layout.ts'
import { findIn, ServiceError, type System, systemdPath } from './system.ts'
import { type Directive, directivesOf, variablesIn, variablesOfUnit } from './unit-syntax.ts'

export interface Account {
  readonly name: string
  /** Undefined if the user does not exist. */
  readonly ids: { readonly uid: number; readonly gid: number } | undefined
  readonly hasGroup: boolean
}

export interface Access {
  readonly path: string
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

/** The database or the signing record, where a symlink takes it out of the home. */
interface Store {
  readonly path: string
  /** What its directory holds under its name, such as `database` and `database.damaged`, except symlinks. */
  readonly own: readonly string[]
  /** Whether that directory holds nothing else. */
  readonly isAlone: boolean
  readonly isMounted: boolean
}

/** What is installed, whatever the home. */
export interface Installed {
  readonly layout: Layout
  /** The text of those files of the layout that exist. */
  readonly files: ReadonlyMap<string, string>
  /** Of the node's unit with its drop-ins, and of its environment file. */
  readonly variables: Readonly<Record<string, string>>
  readonly userName: string | undefined
}

export interface Server extends Installed {
  /** For a server that has no BACKUP_ID yet. */
  readonly newId: string
  /** The package's files, by their paths below `config/`. */
  readonly shipped: Readonly<Record<string, string>>
  readonly user: Account
  readonly program: {
    readonly node: string
    readonly main: string
    /** Holds the package and its dependencies. */
    readonly folder: string
    /** Whether `env diseq` in a unit runs this program with this Node. */
    readonly isOnPath: boolean
  }
  readonly restic: string | undefined
  readonly hasPrometheus: boolean
  readonly home: string
  readonly database: string
  readonly stores: readonly Store[]
  readonly isDatabaseMountPoint: boolean
  /** Whether the usual directory of the backup's copy is on the database's disk. */
  readonly isCopyBesideDatabase: boolean
  readonly hasUsualCopy: boolean
  readonly accountsFile: string
  /** Of the settings directory, the files in it, and the other files that the node reads. */
  readonly access: readonly Access[]
  /** `outdated`: it has run since before its program or its units changed. `elsewhere`: systemd does not run it. */
  readonly node: 'stopped' | 'running' | 'outdated' | 'elsewhere'
  readonly lastBackup: LastBackup | undefined
}

const shippedNames = [
  ...[units.node, units.backup, units.timer].map((name) => `systemd/${name}`),
  ...['prometheus/alerts.yml', 'prometheus/local.yml'],
]
const packageFolder = resolve(fileURLToPath(new URL('../..', import.meta.url)))

export function surveyInstalled(system: System): Installed {
  const layout = layoutOf(system.root)
  const { nodeVariables, backupVariables, password, monitorToken, profile, prometheus } = layout
  const ofUnits = Object.values(units).flatMap((name) => [
    layout.unit(name),
    layout.generated(name),
    layout.adopted(name),
  ])
  const paths = [
    ...ofUnits,
    nodeVariables,
    backupVariables,
    password,
    monitorToken,
    profile,
    ...Object.values(prometheus),
  ]
  const files = new Map(
    paths.flatMap((path) => ifThere(() => [[path, readFileSync(path, 'utf8')] as const]) ?? []),
  )
  const directives = directivesWithDropIns(layout.unit(units.node))
  return {
    layout,
    files,
    variables: { ...variablesOfUnit(directives), ...variablesIn(files.get(nodeVariables)) },
    userName: directives.findLast(({ key }) => key === 'User')?.value,
  }
}

function directivesWithDropIns(unit: string): Directive[] {
  const dropIns = namesIn(`${unit}.d`).filter((name) => name.endsWith('.conf'))
  return [unit, ...dropIns.map((name) => join(`${unit}.d`, name))].flatMap((path) =>
    directivesOf(ifThere(() => readFileSync(path, 'utf8'))),
  )
}

/** @param home an absolute path. @throws HomeError if the node's settings are invalid, or ServiceError. */
export async function survey(system: System, home: string, userName: string): Promise<Server> {
  const installed = surveyInstalled(system)
  const { layout, variables } = installed
  const { database, signingRecord } = homePaths(home)
  const accountsFile = accountsPathOf(home, loadConfig({ home, env: variables }))
  const inSettings = namesIn(layout.settings).map((name) => join(layout.settings, name))
  const program = programHere()
  const user = await accountOf(system, userName)
  requireOwnTarget(join(home, 'database'), database, user)
  requireOwnTarget(join(home, 'signing-record'), signingRecord, user)
  // The node's user can name any file in config.yaml, and the installation would let it read that one.
  if (ifThere(() => readFileSync(accountsFile)) !== undefined)
    readAccountsFile(readTextFile(accountsFile), accountsFile)
  return {
    ...installed,
    newId: randomBytes(8).toString('hex'),
    shipped: Object.fromEntries(
      shippedNames.map((name) => [name, readFileSync(join(packageFolder, 'config', name), 'utf8')]),
    ),
    user,
    program,
    restic: system.find('restic'),
    hasPrometheus: (await accountOf(system, 'prometheus')).ids !== undefined,
    home,
    database,
    stores: [database, signingRecord].filter((path) => !path.startsWith(`${home}/`)).map(storeAt),
    isDatabaseMountPoint: isMountPoint(database),
    isCopyBesideDatabase: diskOf(layout.backupCopy) === diskOf(database),
    hasUsualCopy: namesIn(layout.backupCopy).length > 0,
    accountsFile,
    access: [
      ...new Set([layout.settings, ...inSettings, accountsFile, variables.DISEQ_PASSPHRASE_FILE ?? '']),
    ].flatMap((path) => {
      const { uid, gid = 0, mode = 0 } = statsOf(path) ?? {}
      return uid === undefined ? [] : { path, uid, gid, mode: mode & 0o777 }
    }),
    node: await nodeState(system, home, [
      program.main,
      layout.unit(units.node),
      layout.generated(units.node),
    ]),
    lastBackup: await readLastBackup(home),
  }
}

export async function accountOf(system: System, name: string): Promise<Account> {
  const [user, group] = await Promise.all(
    ['passwd', 'group'].map((table) => system.run(['getent', table, name])),
  )
  const [, , uid, gid] = user?.out.split(':') ?? []
  return {
    name,
    ids: uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) },
    hasGroup: group?.code === 0,
  }
}

function programHere(): Server['program'] {
  const here = fileURLToPath(import.meta.url)
  const main = join(dirname(here), '..', 'cli', `main${extname(here)}`)
  const isFound = (name: string, path: string) =>
    ifThere(() => realpathSync(findIn(systemdPath, name) ?? '/')) === path
  const node = realpathSync(process.execPath)
  const folder = packageFolder.replace(/(?<=\/node_modules)\/.*/, '')
  return { node, main, folder, isOnPath: isFound('diseq', main) && isFound('node', node) }
}

/** The installation gives a symlink's target to the node's user, so that user must not choose it. @throws ServiceError */
function requireOwnTarget(link: string, target: string, { name, ids }: Account): void {
  if (ids === undefined || link === target || ifThere(() => lstatSync(link))?.uid !== ids.uid) return
  // A missing database gets advice of its own.
  const stats = statsOf(target) ?? (basename(link) === 'database' ? undefined : statsOf(dirname(target)))
  if (stats === undefined || stats.uid === ids.uid) return
  throw new ServiceError(
    `${link}: the user ${name} owns this symlink, but not its target, ${target}; if that target is right, run "chown -h root" on the symlink, and repeat this command`,
  )
}

function storeAt(path: string): Store {
  const names = namesIn(dirname(path)).filter((name) => name !== 'lost+found')
  const own = names.filter((name) => `${name}.`.replace(/^\./, '').startsWith(`${basename(path)}.`))
  return {
    path,
    own: own
      .map((name) => join(dirname(path), name))
      .filter((each) => ifThere(() => lstatSync(each))?.isSymbolicLink() === false),
    isAlone: own.length === names.length && !isMountPoint(path),
    isMounted: statsOf(path) !== undefined,
  }
}

async function nodeState(system: System, home: string, files: readonly string[]): Promise<Server['node']> {
  const { processId, database } = homePaths(home)
  const startedMs = statsOf(processId)?.mtimeMs
  const { out } = await system.run(['systemctl', 'show', '--property=MainPID', '--value', units.node])
  if (Number(out) > 0)
    return files.some((path) => (statsOf(path)?.ctimeMs ?? 0) > (startedMs ?? Infinity))
      ? 'outdated'
      : 'running'
  // The process id of a node in a container means nothing here, and a killed node leaves its file.
  const lock = statsOf(join(database, 'LOCK'))
  const locks = ifThere(() => readFileSync('/proc/locks', 'utf8')) ?? ''
  return startedMs !== undefined && lock !== undefined && locks.includes(`:${lock.ino} `)
    ? 'elsewhere'
    : 'stopped'
}

/** Of a path that need not exist yet. */
function diskOf(path: string): number {
  return statsOf(path)?.dev ?? diskOf(dirname(path))
}

function namesIn(directory: string): string[] {
  return ifThere(() => readdirSync(directory).sort()) ?? []
}

function statsOf(path: string): Stats | undefined {
  return ifThere(() => statSync(path))
}

/** A dry run needs no root, and takes what it may not read for missing. */
function ifThere<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(errorCode(error) ?? '')) return undefined
    throw error
  }
}
