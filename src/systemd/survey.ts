// Collects what a plan needs to know of the server and the home. It changes nothing.
import { randomBytes } from 'node:crypto'
import { readFileSync, realpathSync } from 'node:fs'
import { dirname, extname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readAccountsFile } from '../home/accounts-file.ts'
import { type LastBackup, readLastBackup } from '../home/backup/last-backup.ts'
import { accountsPathOf, loadConfig } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { canRedirect, identityOf, quietly } from '../home/root-access.ts'
import { isThere, readFile, readTextFile } from '../home/text.ts'
import { asOwner, currentRestriction, type Identity, type IsMounted } from '../storage/identity.ts'
import { isMountPoint } from '../storage/whole-file.ts'
import { variablesIn } from './environment-file.ts'
import { type Layout, layoutOf, subdirectoriesTo, units } from './layout.ts'
import { ifThere, isSymlink, namesIn, statsOf } from './optional-files.ts'
import {
  type Account,
  accountOf,
  asHomeOwner,
  type OtherUse,
  otherUseOf,
  type Store,
  storesOf,
} from './owners.ts'
import { mainProcessOf, otherDatabaseOf } from './running-node.ts'
import { findIn, type System, systemdPath } from './system.ts'
import { sourcesOf, type UnitSources } from './unit-sources.ts'
import {
  type Directive,
  directivesOf,
  listOf,
  unitWord,
  variablesOfFlags,
  variablesOfUnit,
} from './unit-syntax.ts'

export interface Access {
  readonly path: string
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

/** What is installed, whatever the home. */
export interface Installed {
  readonly layout: Layout
  /** The text of those files of the layout that exist. */
  readonly files: ReadonlyMap<string, string>
  /** The paths of the node's environment files, whose texts are in `files`. */
  readonly environmentFiles: readonly string[]
  /** Likewise for the backup job, in the order in which they apply. */
  readonly backupFiles: readonly string[]
  /** The environment variables that the node's unit, its drop-ins and its environment files set. The command's
   *  `--home` and `--accounts-file` override theirs. */
  readonly variables: Readonly<Record<string, string>>
  readonly userName: string | undefined
}

export interface Server extends Installed {
  /** A random BACKUP_ID, which is used if the server has none yet. */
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
  /** Whether other users cannot read Prometheus's environment file, which may hold credentials. */
  readonly arePrometheusFlagsSecret: boolean
  readonly prometheusPackage: {
    /** The MD5 hash of prometheus.yml as the distribution ships it. Undefined if Prometheus is not from its package. */
    readonly configMd5: string | undefined
    /** The text of its unit and drop-ins. */
    readonly unit: string
  }
  readonly home: string
  readonly otherUse: OtherUse
  /** The content of the repository's password file. */
  readonly password: Uint8Array | undefined
  readonly database: string
  readonly stores: readonly Store[]
  readonly isDatabaseMountPoint: boolean
  /** Whether the usual directory of the backup's copy is on the database's disk. */
  readonly isCopyBesideDatabase: boolean
  readonly hasUsualCopy: boolean
  readonly accountsFile: string
  /** `forbidden`: the home's owner may have chosen that file, but cannot read it. */
  readonly accountsState: 'valid' | 'missing' | 'forbidden'
  /** Whether the backup job would be denied access to the accounts file, with the rights as they are now. */
  readonly isAccountsFileDenied: boolean
  /** The symlinks in the settings directory, and in its subdirectories that lead to the node's files. */
  readonly linkedSettings: readonly string[]
  /** The environment files, or their directory, that are symlinks to nothing. systemd would start a unit without them. */
  readonly danglingFiles: readonly string[]
  /** The real path of diseq.env or its directory, if that is on another file system than /etc. */
  readonly variablesOnVolume: string | undefined
  /** By the name of each unit that the package ships. */
  readonly unitSources: ReadonlyMap<string, UnitSources>
  /** The owners and modes of the settings directory, its files, and the node's accounts and passphrase files. The last two
   *  are left out unless root has chosen them, or the node's user could make the installation grant it any file. */
  readonly access: readonly Access[]
  /** `outdated`: it has run since before its program or its units changed. `elsewhere`: systemd does not run it. */
  readonly node: 'stopped' | 'running' | 'outdated' | 'elsewhere'
  /** The database of another home, if the service's node is running on that. */
  readonly otherDatabase: string | undefined
  readonly lastBackup: LastBackup | undefined
}

const shippedUnits = [units.node, units.backup, units.timer]
const shippedNames = [
  ...shippedUnits.map((name) => `systemd/${name}`),
  ...['prometheus/alerts.yml', 'prometheus/local.yml'],
]
/** Stands in for the node's user until that exists. */
const nobody = { uid: 65_534, gid: 65_534 }
const packageFolder = resolve(fileURLToPath(new URL('../..', import.meta.url)))

export function shippedFiles(): Server['shipped'] {
  return Object.fromEntries(
    shippedNames.map((name) => [name, readFileSync(join(packageFolder, 'config', name), 'utf8')]),
  )
}

export function surveyInstalled(system: Pick<System, 'root'>): Installed {
  const layout = layoutOf(system.root)
  const { nodeVariables, backupVariables, password, monitorToken, profile, prometheus } = layout
  const ofUnits = Object.values(units).flatMap((name) => [
    layout.unit(name),
    layout.generated(name),
    layout.adopted(name),
  ])
  const directives = directivesWithDropIns(layout.unit(units.node))
  const filesOf = (lines: readonly Directive[]) =>
    listOf(lines, 'EnvironmentFile').map((path) => join(system.root, path.replace(/^-/, '')))
  const named = filesOf(directives)
  const backupFiles = [
    nodeVariables,
    backupVariables,
    ...filesOf(directivesWithDropIns(layout.unit(units.backup))),
  ]
  // Drop-ins may exist without the unit, which the installation will write.
  const inEffect = statsOf(layout.unit(units.node))?.isFile() ? named : [nodeVariables, ...named]
  // The unit that the installation writes reads diseq.env, even if the present one does not.
  const environmentFiles = [...new Set([nodeVariables, ...named])]
  const paths = [
    ...ofUnits,
    ...environmentFiles,
    ...backupFiles,
    password,
    monitorToken,
    profile,
    ...Object.values(prometheus),
  ]
  const files = new Map(
    paths.flatMap((path) => ifThere(() => [[path, readFileSync(path, 'utf8')] as const]) ?? []),
  )
  const ofFiles = inEffect.map((path) => variablesIn(files.get(path)))
  return {
    layout,
    files,
    environmentFiles,
    backupFiles,
    variables: Object.assign(variablesOfUnit(directives), ...ofFiles, variablesOfFlags(directives)),
    userName: directives.findLast(({ key }) => key === 'User')?.value,
  }
}

/** The home that this server's service runs or backs up. If a container runs the node, only the job's variables name it. */
export function servedHomeOf({ layout, files, variables, backupFiles }: Installed): string | undefined {
  const ofUnit = variablesOfUnit(directivesWithDropIns(layout.unit(units.backup)))
  const ofFiles = backupFiles.map((path) => variablesIn(files.get(path)))
  return variables.DISEQ_HOME ?? Object.assign(ofUnit, ...ofFiles).DISEQ_HOME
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
  const { database } = homePaths(home)
  const program = programHere()
  const user = await accountOf(system, userName)
  const ids = user.ids === undefined ? nobody : { ...user.ids, name: userName }
  const { accountsFile, lastBackup, owner } = await asHomeOwner(home, [], async () => ({
    accountsFile: accountsPathOf(home, loadConfig({ home, env: variables })),
    lastBackup: await asOwner(home, readLastBackup),
    // Who may have changed the home. Before a container's home goes to the service, that is the container's user.
    owner: currentRestriction()?.owner ?? identityOf(ids) ?? { ...ids, groups: [] },
  }))
  const isNamed = isNamedByRoot(accountsFile, home, owner, installed)
  const inputs = [isNamed ? accountsFile : '', variables.DISEQ_PASSPHRASE_FILE ?? ''].filter(
    (path) => !canRedirect(path, owner),
  )
  const folders = new Set([layout.settings, ...inputs.flatMap((path) => subdirectoriesTo(path, layout))])
  const inSettings = [...folders].flatMap((folder) => namesIn(folder).map((name) => join(folder, name)))
  const accounts = await asHomeOwner(home, isNamed ? [accountsFile] : [], () =>
    ifThere(() => readTextFile(accountsFile)),
  )
  if (accounts !== undefined) readAccountsFile(accounts, accountsFile)
  return {
    ...installed,
    newId: randomBytes(8).toString('hex'),
    shipped: shippedFiles(),
    user,
    program,
    restic: system.find('restic'),
    hasPrometheus: (await accountOf(system, 'prometheus')).ids !== undefined,
    arePrometheusFlagsSecret: ((statsOf(layout.prometheus.flags)?.mode ?? 0o644) & 0o004) === 0,
    prometheusPackage: await prometheusPackageOf(system),
    home,
    otherUse: await otherUseOf(system, home, user, [accountsFile, variables.DISEQ_PASSPHRASE_FILE ?? '']),
    password: ifThere(() => readFileSync(layout.password)),
    database,
    stores: storesOf(home, owner),
    isDatabaseMountPoint: isMountPoint(database),
    isCopyBesideDatabase: diskOf(layout.backupCopy) === diskOf(database),
    hasUsualCopy: namesIn(layout.backupCopy).length > 0,
    accountsFile,
    accountsState: accounts !== undefined ? 'valid' : statsOf(accountsFile) ? 'forbidden' : 'missing',
    isAccountsFileDenied: await asHomeOwner(
      home,
      [variables.DISEQ_ACCOUNTS_FILE ?? ''],
      () => quietly(() => isThere(accountsFile) && readFile(accountsFile)) === undefined,
      mountsFor(system, home),
    ),
    danglingFiles: [layout.settings, ...installed.environmentFiles, ...installed.backupFiles].filter(
      (path) => isSymlink(path) && statsOf(path) === undefined,
    ),
    variablesOnVolume: [layout.nodeVariables, layout.settings]
      .flatMap((path) => ifThere(() => realpathSync(path)) ?? [])
      .find(
        (path) => diskOf(statsOf(path)?.isFile() ? dirname(path) : path) !== diskOf(dirname(layout.settings)),
      ),
    unitSources: new Map(
      await Promise.all(
        shippedUnits.map(
          async (name) =>
            [name, await sourcesOf(system, layout, join(packageFolder, 'config/systemd', name))] as const,
        ),
      ),
    ),
    linkedSettings: inSettings.filter(isSymlink),
    access: [...new Set([layout.settings, ...inSettings, ...inputs])].flatMap((path) => {
      const { uid, gid = 0, mode = 0 } = statsOf(path) ?? {}
      return uid === undefined ? [] : { path, uid, gid, mode: mode & 0o777 }
    }),
    node: await nodeState(system, home, [
      program.main,
      layout.unit(units.node),
      layout.generated(units.node),
    ]),
    otherDatabase: otherDatabaseOf(system, await mainProcessOf(system), home),
    lastBackup,
  }
}

function isBound(directory: string, { layout, files }: Installed): boolean {
  const bound = listOf(directivesOf(files.get(layout.generated(units.node))), 'BindReadOnlyPaths')
  return ` ${bound.join(' ')} `.includes(` ${unitWord(directory)} `)
}

/** The directories that the installed sandbox mounts for this home's node. Only root can write the unit that names them. */
export function mountsFor(system: Pick<System, 'root'>, home: string): IsMounted {
  const installed = quietly(() => surveyInstalled(system))
  const isServed = quietly(() => realpathSync(installed?.variables.DISEQ_HOME || '/') === realpathSync(home))
  return (directory) => installed !== undefined && isServed === true && isBound(directory, installed)
}

/** Whether root has chosen the accounts file: in its variables, in a home that is still its own, or by putting it into a
 *  directory that the service may read. /etc/diseq holds secrets too, so there the name must fit. */
function isNamedByRoot(path: string, home: string, owner: Identity, installed: Installed): boolean {
  const { layout, variables } = installed
  const isShared = resolve(path).startsWith(`${layout.settings}/`)
    ? /\.(ya?ml|json)$/.test(path)
    : isBound(dirname(path), installed)
  const { config } = homePaths(home)
  const isRootsHome = !canRedirect(config, owner) && statsOf(config)?.uid !== owner.uid
  return Boolean(variables.DISEQ_ACCOUNTS_FILE) || isShared || isRootsHome
}

async function prometheusPackageOf(system: System): Promise<Server['prometheusPackage']> {
  const status = await system.run(['dpkg-query', '--status', 'prometheus'])
  const unit = await system.run(['systemctl', 'cat', 'prometheus.service'])
  return { configMd5: /^ \/etc\/prometheus\/prometheus.yml (\w+)/m.exec(status.out)?.[1], unit: unit.out }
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

async function nodeState(system: System, home: string, files: readonly string[]): Promise<Server['node']> {
  const { processId, database } = homePaths(home)
  const startedMs = statsOf(processId)?.mtimeMs
  if ((await mainProcessOf(system)) > 0)
    return files.some((path) => (statsOf(path)?.ctimeMs ?? 0) > (startedMs ?? Infinity))
      ? 'outdated'
      : 'running'
  // A node outside systemd is detected by its lock on the database. The process id file is no evidence: the id of a
  // node in a container means nothing here, and a killed node leaves the file behind.
  const lock = statsOf(join(database, 'LOCK'))
  const locks = ifThere(() => readFileSync('/proc/locks', 'utf8')) ?? ''
  return startedMs !== undefined && lock !== undefined && locks.includes(`:${lock.ino} `)
    ? 'elsewhere'
    : 'stopped'
}

/** Returns the device that holds a path, or that would hold it once it is created. */
function diskOf(path: string): number {
  return statsOf(path)?.dev ?? diskOf(dirname(path))
}
