// What `diseq service install` and `uninstall` do, as pure functions from a survey of the server to a list of steps.

import { requireNoFault } from './environment-file.ts'
import { units } from './layout.ts'
import { type BackupOptions, planBackup } from './plan-backup.ts'
import { isEdited, PlanBuilder } from './plan-builder.ts'
import { planMonitoring } from './plan-monitoring.ts'
import { planNode, planSettings, requireReadableAccounts } from './plan-node.ts'
import { repositoryIdOf } from './restic.ts'
import type { Plan, Step } from './steps.ts'
import type { Installed, Server } from './survey.ts'
import { ServiceError } from './system.ts'
import { unitPath } from './unit-syntax.ts'

export interface InstallOptions extends BackupOptions {
  /** False if something else runs the node, such as Compose. */
  readonly hasNode: boolean
  readonly monitorToken?: string | undefined
}

/** A repeated installation restarts the node only if its program or its units have changed. @throws ServiceError */
export function planInstall(server: Server, options: InstallOptions): Plan {
  const { layout, files, home, accountsFile } = server
  const builder = new PlanBuilder(server)
  const isBeside =
    !files.has(layout.unit(units.node)) &&
    [layout.profile, layout.unit(units.backup)].some((path) => files.has(path))
  const hasNode = options.hasNode && !isBeside
  if (options.hasNode && isBeside)
    builder.notes.push(
      'systemd does not run this node. To change that, stop it, and run "diseq service uninstall" first.',
    )
  if (hasNode && server.node === 'elsewhere')
    throw new ServiceError(
      `${home}: its node is running outside systemd; stop it, or leave it there with --no-node`,
    )

  if (hasNode && server.otherDatabase !== undefined)
    throw new ServiceError(
      `the service is running on ${server.otherDatabase}, which is not the database of ${home}; name the right home only as DISEQ_HOME in "systemctl cat diseq", and stop the service if it is to change`,
    )

  for (const name of ['DISEQ_HOME', 'DISEQ_ACCOUNTS_FILE'])
    if (server.variables[name]?.startsWith('%'))
      throw new ServiceError(
        `${name}: the installation does not expand specifiers; write the whole path in the unit's drop-in, and repeat this command`,
      )

  const [dangling] = server.danglingFiles
  if (dangling !== undefined)
    throw new ServiceError(`${dangling}: the symlink's target does not exist; mount its disk`)
  for (const path of [...server.environmentFiles, ...server.backupFiles])
    requireNoFault(path, files.get(path))

  const isChanged = hasNode && planNode(builder)
  planSettings(builder, { hasNode })
  builder.write(
    layout.profile,
    `# Written by "diseq service install".\nexport DISEQ_HOME="\${DISEQ_HOME:-${profilePath(home)}}"\n`,
  )
  const backups = planBackup(builder, options)
  if (!hasNode && backups !== 'none') requireReadableAccounts(server, { hasNode })
  builder.run('systemctl', 'daemon-reload')
  const isStarting = isChanged || server.node !== 'running'
  if (hasNode) {
    builder.run('systemctl', 'enable', units.node, units.clock)
    if (isStarting) builder.run('systemctl', 'restart', units.node)
    builder.steps.push({ kind: 'await-node', home })
  }
  planMonitoring(builder, options.monitorToken)
  if (backups !== 'none') {
    builder.run('systemctl', 'enable', units.timer, units.changes)
    builder.run('systemctl', 'restart', units.timer, units.changes)
  }
  const repositoryId = options.repository && repositoryIdOf({ RESTIC_REPOSITORY: options.repository })
  if (backups === 'untested') builder.steps.push({ kind: 'back-up', home, repositoryId })
  // The settings are compared last, because a difference can fail the command, which would skip any later step.
  if (hasNode) builder.steps.push({ kind: 'compare-settings', home, accountsFile, isJustStarted: isStarting })
  return { steps: builder.steps, notes: builder.notes }
}

/** Rejects the characters that are unsafe in a systemd unit, because they are also unsafe in the profile script. */
function profilePath(home: string): string {
  unitPath(home)
  return home.replace(/[`}]/g, '\\$&')
}

/** Leaves the home, the settings, the backups, the user, and the operator's own drop-ins. */
export function planUninstall({ layout, files, variables }: Installed, shipped: Server['shipped']): Plan {
  const names = [units.changes, units.timer, units.backup, units.node, units.clock].filter((name) =>
    files.has(layout.unit(name)),
  )
  const paths = [
    ...Object.values(units).flatMap((name) => [layout.generated(name), layout.unit(name)]),
    layout.profile,
  ].filter((path) => files.has(path))
  if (paths.length === 0) return { steps: [], notes: ['No service is installed.'] }
  const edited = [units.node, units.backup, units.timer]
    .filter((name) => isEdited(files.get(layout.unit(name)), shipped[`systemd/${name}`]))
    .map(layout.unit)
  const systemctl = (...args: string[]): Step => ({ kind: 'run', command: ['systemctl', ...args] })
  return {
    steps: [
      ...edited.map((path): Step => ({ kind: 'keep', path })),
      ...(names.length === 0 ? [] : [systemctl('disable', '--now', ...names)]),
      ...paths.map((path): Step => ({ kind: 'remove', path })),
      systemctl('daemon-reload'),
    ],
    notes: [
      ...edited.map(
        (path) =>
          `Warning: a new installation will lack your own lines of ${path}. Copy them from the newest ${path}.previous* into a drop-in.`,
      ),
      `The home, ${layout.settings}, the backups, the user and Prometheus stay as they are.`,
      ...((variables.DISEQ_HOME ?? layout.home) === layout.home
        ? []
        : [`To install the same home again, pass --home ${variables.DISEQ_HOME}.`]),
    ],
  }
}
