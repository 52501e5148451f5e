// `diseq service install` and `uninstall`. The node comes first, so that no refusal about backups or monitoring keeps it down.
import { toError } from '../../util/errors.ts'
import { withOwnerOf } from './owner-tasks.ts'
import { nodeVariablesIn } from '../../state/home/owner-process.ts'
import { unitWord } from './drop-ins.ts'
import { readVariables } from './environment-file.ts'
import { type BackupOptions, installBackups } from './install-backup.ts'
import { installMonitoring } from './install-monitoring.ts'
import { installNode } from './install-node.ts'
import type { Installer } from './installer.ts'
import { units } from './layout.ts'
import { isSymlink, statsOf, textOf } from './optional-files.ts'
import { createSettingsDirectory } from './ownership.ts'
import { ServiceError } from './system.ts'
import { servedHomeOf, settingsOfUnit, unsavedSettingOf, variablesOfNode } from './unit-settings.ts'

interface Options extends BackupOptions {
  /** A real path. */
  readonly home: string
  /** False if something else runs the node, such as Compose. */
  readonly hasNode: boolean
  readonly readMonitorToken?: (() => string) | undefined
}

/** @returns the errors of the parts after the node, each of which is tried. @throws ServiceError or HomeError */
export async function installService(installer: Installer, options: Options): Promise<Error[]> {
  const { system, layout, notes } = installer
  const { home } = options
  const isBeside =
    !statsOf(layout.unit(units.node)) &&
    [layout.profile, layout.unit(units.backup)].some((path) => statsOf(path))
  if (options.hasNode && isBeside)
    notes.push(
      'systemd does not run this node. To change that, stop it, and run "diseq service uninstall" first.',
    )
  // The characters that a unit cannot hold are unsafe in the profile script too.
  unitWord(home)
  const hasSettings = isSettingsFileExpected(installer)
  const unit = await settingsOfUnit(system, units.node)
  const node = {
    home,
    env: nodeVariablesIn(variablesOfNode(unit, hasSettings ? readVariables(layout.nodeVariables) : {})),
  }
  const prepare = async () => {
    await createSettingsDirectory(installer)
    if (!hasSettings)
      await installer.write(
        layout.nodeVariables,
        "# The node's options, as DISEQ_* variables. It does not start without this file.\n",
        { isSecret: true },
      )
  }
  await (options.hasNode && !isBeside ? installNode(installer, node, unit, prepare) : prepare())
  await installer.write(
    layout.profile,
    `# Written by "diseq service install".\nexport DISEQ_HOME="\${DISEQ_HOME:-${home.replace(/[`}]/g, '\\$&')}}"\n`,
  )

  const errors: Error[] = []
  const collect = (error: unknown) => void errors.push(toError(error))
  await installMonitoring(installer, options.readMonitorToken).catch(collect)
  await withOwnerOf(home, (runTask) => installBackups(installer, node, runTask, options)).catch(collect)
  if (errors.length === 0 && !installer.isDryRun) await requireSavedSettings(installer).catch(collect)
  return errors
}

/** False before the first installation that requires diseq.env. After it, a missing file was lost. */
function isSettingsFileExpected({ layout }: Installer): boolean {
  const isRequired =
    textOf(layout.unit(units.node))?.includes('LoadCredential=diseq.env') ||
    statsOf(layout.unit(units.changes))
  return (
    Boolean(isRequired || statsOf(layout.nodeVariables)) ||
    [layout.nodeVariables, layout.settings].some((path) => isSymlink(path) && !statsOf(path))
  )
}

async function requireSavedSettings({ system, layout }: Installer): Promise<void> {
  for (const [unit, path] of [
    [units.node, layout.nodeVariables],
    [units.backup, layout.backupVariables],
  ] as const) {
    const unsaved = unsavedSettingOf(unit, await settingsOfUnit(system, unit), path)
    if (unsaved !== undefined) throw new ServiceError(unsaved)
  }
}

/** Leaves the home, the settings, the backups, the user, Prometheus, and the operator's own drop-ins. */
export async function uninstallService(installer: Installer): Promise<void> {
  const { system, layout, notes } = installer
  // The triggers stop before what they start.
  const names = Object.values(units).reverse()
  const paths = [...names.flatMap((name) => [layout.generated(name), layout.unit(name)]), layout.profile]
  if (!paths.some((path) => statsOf(path))) return void notes.push('No service is installed.')
  const home = (await servedHomeOf(system)) ?? layout.home
  for (const path of [units.node, units.backup, units.timer]
    .filter((name) => installer.isEdited(name))
    .map(layout.unit)) {
    await installer.keep(path)
    notes.push(
      `Warning: a new installation will lack your own lines of ${path}. Copy them from the newest ${path}.previous* into a drop-in.`,
    )
  }
  const installed = names.filter((name) => statsOf(layout.unit(name)))
  if (installed.length > 0) await installer.run('systemctl', 'disable', '--now', ...installed)
  for (const path of paths) await installer.remove(path)
  await installer.run('systemctl', 'daemon-reload')
  notes.push(`The home, ${layout.settings}, the backups, the user and Prometheus stay as they are.`)
  if (home !== layout.home) notes.push(`To install the same home again, pass --home ${home}.`)
}
