// What `diseq service install` and `uninstall` do, as pure functions from a survey of the server to a list of steps.
import { Draft } from './draft.ts'
import { units } from './layout.ts'
import { pathsOfStores } from './owners.ts'
import { type BackupWish, planBackup } from './plan-backup.ts'
import { planMonitoring } from './plan-monitoring.ts'
import { planNode, planSettings } from './plan-node.ts'
import type { Plan, Step } from './steps.ts'
import type { Installed, Server } from './survey.ts'
import { ServiceError } from './system.ts'
import { unitPath } from './unit-syntax.ts'

export interface Wish extends BackupWish {
  /** False if something else runs the node, such as Compose. */
  readonly hasNode: boolean
  readonly monitorToken?: string | undefined
}

/** A repeated installation restarts the node only if its program or its units have changed. @throws ServiceError */
export function planInstall(server: Server, wish: Wish): Plan {
  const { layout, files, home } = server
  const draft = new Draft(server)
  const isBeside =
    !files.has(layout.unit(units.node)) &&
    [layout.profile, layout.unit(units.backup)].some((path) => files.has(path))
  const hasNode = wish.hasNode && !isBeside
  if (wish.hasNode && isBeside)
    draft.notes.push(
      'systemd does not run this node. To change that, stop it, and run "diseq service uninstall" first.',
    )
  if (hasNode && server.node === 'elsewhere')
    throw new ServiceError(
      `${home}: its node is running outside systemd; stop it, or leave it there with --no-node`,
    )

  const isChanged = hasNode && planNode(draft)
  planSettings(draft, { hasNode })
  draft.write(
    layout.profile,
    `# Written by "diseq service install".\nexport DISEQ_HOME="\${DISEQ_HOME:-${profilePath(home)}}"\n`,
  )
  const backups = planBackup(draft, wish)
  draft.run('systemctl', 'daemon-reload')
  if (hasNode) {
    draft.run('systemctl', 'enable', units.node, units.clock)
    if (isChanged || server.node !== 'running') {
      const paths = pathsOfStores(server.stores)
      if (paths.length > 0) draft.steps.push({ kind: 'give-stores', home, userName: server.user.name, paths })
      draft.run('systemctl', 'restart', units.node)
      draft.steps.push({ kind: 'await-node', home })
    }
  }
  planMonitoring(draft, wish.monitorToken)
  if (backups !== 'none') {
    draft.run('systemctl', 'enable', units.timer, units.changes)
    draft.run('systemctl', 'restart', units.timer, units.changes)
  }
  if (backups === 'untested') draft.steps.push({ kind: 'back-up' })
  return { steps: draft.steps, notes: draft.notes }
}

/** What a unit refuses, the shell would misread too. */
function profilePath(home: string): string {
  unitPath(home)
  return home.replace(/[`}]/g, '\\$&')
}

/** Leaves the home, the settings, the backups, the user, and the operator's own drop-ins. */
export function planUninstall({ layout, files }: Installed): Plan {
  const names = [units.changes, units.timer, units.backup, units.node, units.clock].filter((name) =>
    files.has(layout.unit(name)),
  )
  const paths = [
    ...Object.values(units).flatMap((name) => [layout.generated(name), layout.unit(name)]),
    layout.profile,
  ].filter((path) => files.has(path))
  if (paths.length === 0) return { steps: [], notes: ['No service is installed.'] }
  const systemctl = (...args: string[]): Step => ({ kind: 'run', command: ['systemctl', ...args] })
  return {
    steps: [
      ...(names.length === 0 ? [] : [systemctl('disable', '--now', ...names)]),
      ...paths.map((path): Step => ({ kind: 'remove', path })),
      systemctl('daemon-reload'),
    ],
    notes: [`The home, ${layout.settings}, the backups, the user and Prometheus stay as they are.`],
  }
}
