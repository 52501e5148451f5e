// The part of an installation that runs the node: its user, the owners of its files, its units, and its start.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { homePaths } from '../../state/home/home-paths.ts'
import { isMountPoint } from '../../state/storage/whole-file.ts'
import { errorCode } from '../../util/errors.ts'
import { execLines, program, unitWord } from './drop-ins.ts'
import type { Installer } from './installer.ts'
import { isHidden, serviceUser, units } from './layout.ts'
import { ifThere, statsOf } from './optional-files.ts'
import { type NodeHome, withOwnerOf } from './owner-tasks.ts'
import {
  chownCommand,
  createUser,
  inputsOf,
  requireOwnDirectory,
  requireReachable,
  shareFiles,
  storesOf,
  userOf,
} from './ownership.ts'
import { reportingWait, ServiceError, type System } from './system.ts'
import { servedHomeOf, type UnitSettings } from './unit-settings.ts'

/** After this time it is enough that the node has its database open, because a migration can take longer. */
const startTimeoutMs = 60_000
const pollMs = 200
const systemdVersionMin = 247

/** A repeated installation restarts the node only if its program or its units have changed.
 *  @param prepare is called before the first change. @throws ServiceError or HomeError */
export async function installNode(
  installer: Installer,
  node: NodeHome,
  unit: UnitSettings,
  prepare: () => Promise<void>,
): Promise<void> {
  const { system, layout, notes } = installer
  const { home, env } = node
  const { database, processId } = homePaths(home)
  await requireCredentials(system)
  const isRunning = await isServiceRunning(system)
  if (!isRunning && isDatabaseOpen(home))
    throw new ServiceError(
      `${home}: its node is running outside systemd; stop it, or leave it there with --no-node`,
    )
  const [loaded] = unit.paths
  if (loaded !== undefined && statsOf(loaded) && !statsOf(layout.unit(units.node)))
    throw new ServiceError(
      `${loaded}: the installed unit would hide this one; move it to ${layout.unit(units.node)}, and repeat this command`,
    )
  installer.requireUnedited(units.node)
  const user = await userOf(system, unit.userName ?? serviceUser)
  requireReachable(installer, home, user)
  const accountsFileOf = () => withOwnerOf(home, (runTask) => runTask('accountsFileOf', node))
  // Root may have left a private config.yaml, which the owner can read once it has been given the home.
  const named = await accountsFileOf().catch((error: unknown) => {
    if (errorCode(error) !== 'EACCES') throw error
  })
  await requireOwnDirectory(installer, home, user, [named ?? '', env.DISEQ_PASSPHRASE_FILE ?? ''])
  const stores = storesOf(installer, home, user)
  let inputs = named === undefined ? [] : inputsOf(installer, node, named, user)
  if (isMountPoint(database))
    notes.push(
      `Warning: ${database} is a mount point, so it cannot be repaired or restored; see docs/run/backup.md.`,
    )

  await prepare()
  await createUser(installer, user, home)
  // The home comes last, because the owners of its symlinks show a repeated installation who has chosen the stores.
  await installer.run(...chownCommand([...stores.flatMap(({ given }) => given), home], `${user.name}:`))
  const [tooOpen, chmod] = [
    ['-perm', '/077', '-execdir'],
    ['chmod', 'go=', '{}', '+'],
  ]
  await installer.run('find', home, '-maxdepth', '0', ...tooOpen, ...chmod)
  // `chmod` runs as the node's user, who can replace a key by a symlink to another user's file at any moment.
  const ownKeys = [join(home, 'keys'), '-user', user.name, '!', '-type', 'l']
  await installer.run('find', '-H', ...ownKeys, ...tooOpen, 'runuser', '-u', user.name, '--', ...chmod)
  if (named === undefined && !installer.isDryRun)
    inputs = inputsOf(installer, node, await accountsFileOf(), user)
  await shareFiles(installer, inputs, await userOf(system, user.name))

  const isChanged = await installer.writeUnit(
    units.node,
    dropInOf(
      installer,
      home,
      stores.map(({ path }) => path),
      inputs,
    ),
  )
  await installer.writeUnit(units.clock)
  await installer.run('systemctl', 'daemon-reload')
  await requireServed(installer, home)
  await installer.run('systemctl', 'enable', units.node, units.clock)
  const startedMs = statsOf(processId)?.mtimeMs ?? Infinity
  const isOutdated = [program.main, layout.unit(units.node), layout.generated(units.node)].some(
    (path) => (statsOf(path)?.ctimeMs ?? 0) > startedMs,
  )
  if (!isRunning || isChanged || isOutdated) return restart(installer, node, isRunning)
  const options = (await withOwnerOf(home, (runTask) => runTask('unappliedOptions', node))) ?? []
  if (options.length > 0)
    notes.push(
      `A restart is due: the node runs with other settings than its files give for ${options.join(', ')}. Run "systemctl restart diseq".`,
    )
}

/** An older systemd ignores `LoadCredential=`, so the node could not check its settings file. @throws ServiceError */
async function requireCredentials(system: System): Promise<void> {
  const { out } = await system.run(['systemctl', 'show', '--property=Version', '--value'])
  const version = Number(/\d+/.exec(out)?.[0])
  if (version < systemdVersionMin)
    throw new ServiceError(
      `the node's unit needs systemd ${systemdVersionMin}, but this server has ${version}; upgrade its system, or run the node in a container and add --no-node`,
    )
}

function dropInOf(
  { layout }: Installer,
  home: string,
  stores: readonly string[],
  inputs: readonly string[],
): string[] {
  const writable = [...new Set([home, ...stores.map(dirname)])]
  // systemd follows symlinks at each start, and the node could put one on the way to a path below a writable one.
  const isTopmost = (path: string) => !writable.some((above) => path.startsWith(`${above}/`))
  const written = writable.filter(isTopmost)
  const read = [program.node, program.folder, ...inputs.map(dirname)].filter(isHidden).filter(isTopmost)
  const list = (key: string, paths: readonly string[]) =>
    paths.length === 0 ? [] : [`${key}=${paths.map(unitWord).join(' ')}`]
  return [
    '[Unit]',
    ...list('RequiresMountsFor', [home, ...stores, layout.settings, ...inputs]),
    '',
    '[Service]',
    `Environment=${unitWord(`DISEQ_HOME=${home}`)}`,
    ...(home === layout.home ? [] : ['StateDirectory=']),
    ...list(
      'ReadWritePaths',
      written.filter((path) => !isHidden(path)),
    ),
    // Unlike the shipped `ProtectHome=yes`, `tmpfs` lets the bind mounts below expose single directories.
    ...(read.length > 0 || written.some(isHidden) ? ['ProtectHome=tmpfs'] : []),
    ...list('BindPaths', written.filter(isHidden)),
    ...list('BindReadOnlyPaths', read),
    ...execLines('start'),
  ]
}

/** An old copy of a home would sign its heights again. @throws ServiceError */
async function requireServed({ system, isDryRun }: Installer, home: string): Promise<void> {
  const served = isDryRun ? home : ((await servedHomeOf(system)) ?? home)
  const [own, other] = [statsOf(home), statsOf(served)]
  if (own?.ino !== other?.ino || own?.dev !== other?.dev)
    throw new ServiceError(
      `the service would run ${served}, not ${home}; remove that home from "systemctl cat diseq" and from its environment files, and repeat this command`,
    )
}

/** Waits until the node has written its process id file. `systemctl restart` is no evidence, because it reports success
 *  as soon as the program has been executed. @throws ServiceError or HomeError */
async function restart(installer: Installer, node: NodeHome, isRunning: boolean): Promise<void> {
  const { home } = node
  // An upgrade must not stop a node whose access settings the new release refuses.
  if (isRunning && !installer.isDryRun)
    await withOwnerOf(home, (runTask) => runTask('checkAccessSettings', node))
  const writtenMs = () => statsOf(homePaths(home).processId)?.mtimeMs
  const earlierMs = writtenMs()
  await installer.run('systemctl', 'restart', units.node)
  const awaitNode = async () => {
    for (
      const deadline = performance.now() + startTimeoutMs;
      performance.now() < deadline;
      await pause(pollMs)
    ) {
      if (!(await isServiceRunning(installer.system)))
        throw await installer.failureOf(units.node, 'the node did not start')
      if ((writtenMs() ?? earlierMs) !== earlierMs) return
    }
    if (isDatabaseOpen(home)) return
    await installer.run('systemctl', 'disable', '--now', units.node)
    throw new ServiceError(
      `the service was stopped and disabled, because it has not opened the database of ${home} within a minute; look for another home in "systemctl cat diseq" (see "journalctl -u diseq")`,
    )
  }
  await installer.step('wait until the node runs', () =>
    reportingWait(awaitNode(), () => 'the node (see "journalctl -u diseq")', installer.note),
  )
}

async function isServiceRunning(system: System): Promise<boolean> {
  return (
    Number((await system.run(['systemctl', 'show', '--property=MainPID', '--value', units.node])).out) > 0
  )
}

/** Asks the kernel for the database's lock. The process id file is no evidence: the id of a node in a container means nothing
 *  here, and a killed node leaves the file behind. */
function isDatabaseOpen(home: string): boolean {
  const lock = statsOf(join(homePaths(home).database, 'LOCK'))
  return (
    lock !== undefined && (ifThere(() => readFileSync('/proc/locks', 'utf8')) ?? '').includes(`:${lock.ino} `)
  )
}
