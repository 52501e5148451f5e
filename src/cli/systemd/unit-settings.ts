// What a unit gives its program, as systemd reports it. Backups hold /etc/diseq but no units, so a setting that only a
// drop-in has would be lost with the server.
import { join } from 'node:path'
import { nodeVariablesIn } from '../../state/home/owner-process.ts'
import { firstFaultIn, variablesIn } from './environment-file.ts'
import { layoutOf, units } from './layout.ts'
import { statsOf, textOf } from './optional-files.ts'
import type { System } from './system.ts'

export interface UnitSettings {
  /** From `Environment=` lines. */
  readonly environment: Readonly<Record<string, string>>
  /** The environment files, other than diseq.env and backup.env. */
  readonly otherFiles: readonly string[]
  /** The command's options, such as `home`, with their values. */
  readonly flags: Readonly<Record<string, string>>
  readonly userName: string | undefined
  /** The unit's file and its drop-ins. */
  readonly paths: readonly string[]
}

/** These describe one server, or cannot be missed. */
const localVariables =
  /^(DISEQ_HOME=|DISEQ_LOG_|DISEQ_KEEP_GUARDS=on$|BACKUP_DIR=|RESTIC_CACHE_DIR=|RESTIC_PASSWORD_FILE=\/etc\/diseq\/)/

/** Whether a variable belongs in diseq.env or backup.env. */
function isSetting(name: string, value: string): boolean {
  return /^(DISEQ|BACKUP|RESTIC)_/.test(name) && !localVariables.test(`${name}=${value}`)
}

/** Splits the value of an `Environment=` line. An assignment may have quotes. */
function assignmentsIn(line: string): { name: string; value: string }[] {
  return (line.match(/(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"'])+/g) ?? []).map((text) => {
    const plain = text.replace(/"((?:[^"\\]|\\.)*)"|'([^']*)'/g, '$1$2').replace(/\\(["\\$`])/g, '$1')
    const [name = '', ...value] = plain.split('=')
    return { name, value: value.join('=') }
  })
}

/** Everything is empty for a unit that systemd has not loaded. */
export async function settingsOfUnit(system: System, unit: string): Promise<UnitSettings> {
  const { nodeVariables, backupVariables } = layoutOf(system.root)
  const properties = 'Environment,EnvironmentFiles,ExecStart,User,FragmentPath,DropInPaths'
  const lines = (await system.run(['systemctl', 'show', `--property=${properties}`, unit])).out.split('\n')
  const valuesOf = (key: string) =>
    lines
      .filter((line) => line.startsWith(`${key}=`))
      .map((line) => line.slice(key.length + 1))
      .filter(Boolean)
  const [, command = ''] = /argv\[\]=(.*?) ; ignore_errors/.exec(valuesOf('ExecStart').join()) ?? []
  return {
    environment: Object.fromEntries(
      valuesOf('Environment')
        .flatMap(assignmentsIn)
        .map(({ name, value }) => [name, value]),
    ),
    otherFiles: valuesOf('EnvironmentFiles')
      .map((text) => join(system.root, text.replace(/ \(ignore_errors=\w+\)$/, '')))
      .filter((path) => ![nodeVariables, backupVariables].includes(path)),
    // The node's flags follow `start`. Earlier ones are those of Node.js or of a wrapper.
    flags: Object.fromEntries(
      (/ start( .*)/.exec(command)?.[1] ?? '')
        .split(' --')
        .slice(1)
        .map((flag) => [flag.replace(/[= ].*/, ''), flag.replace(/^[^= ]*[= ]?/, '')]),
    ),
    userName: valuesOf('User')[0],
    paths: [...valuesOf('FragmentPath'), ...valuesOf('DropInPaths').flatMap((text) => text.split(' '))],
  }
}

/** The variables that the node runs with. `--home` and `--accounts-file` count as theirs. @param file from diseq.env. */
export function variablesOfNode(
  { environment, otherFiles, flags }: UnitSettings,
  file: Readonly<Record<string, string>>,
): Record<string, string> {
  const { home, 'accounts-file': accountsFile } = flags
  return Object.assign(
    { ...environment, ...file },
    ...otherFiles.map((path) => variablesIn(textOf(path))),
    home && { DISEQ_HOME: home },
    accountsFile && { DISEQ_ACCOUNTS_FILE: accountsFile },
  )
}

/** The DISEQ_* variables that this server's service gives its node. */
export async function serviceVariablesOf(system: System): Promise<Record<string, string>> {
  const file = variablesIn(textOf(layoutOf(system.root).nodeVariables))
  return nodeVariablesIn(variablesOfNode(await settingsOfUnit(system, units.node), file))
}

/** As `serviceVariablesOf`, but empty unless the service runs this home. */
export async function serviceVariablesFor(system: System, home: string): Promise<Record<string, string>> {
  const served = statsOf(layoutOf(system.root).nodeVariables) && (await servedHomeOf(system))
  const [own, other] = [statsOf(home), served ? statsOf(served) : undefined]
  return own && own.dev === other?.dev && own.ino === other.ino ? serviceVariablesOf(system) : {}
}

/** The home that this server's service runs or backs up. If a container runs the node, only the job's unit names it. */
export async function servedHomeOf(system: System): Promise<string | undefined> {
  const layout = layoutOf(system.root)
  // An installation that was interrupted may have written a drop-in that systemd has not loaded.
  const [generated] = [units.node, units.backup].flatMap(
    (unit) =>
      /^Environment="?DISEQ_HOME=([^"\n]*)/m
        .exec(textOf(layout.generated(unit)) ?? '')?.[1]
        ?.replaceAll('%%', '%') ?? [],
  )
  const node = await serviceVariablesOf(system)
  return node.DISEQ_HOME ?? (await settingsOfUnit(system, units.backup)).environment.DISEQ_HOME ?? generated
}

/** Names a setting that a backup would lack, and what to do. It never quotes a value, which may be secret.
 *  @param path the settings file that should have it. */
export function unsavedSettingOf(
  unit: string,
  { environment, otherFiles, flags }: UnitSettings,
  path: string,
): string | undefined {
  const saved = variablesIn(textOf(path))
  const names = [environment, ...otherFiles.map((other) => variablesIn(textOf(other)))]
    .flatMap((variables) => Object.entries(variables))
    .filter(([name, value]) => isSetting(name, value) && saved[name] !== value)
    .map(([name]) => name)
  const options = Object.keys(flags)
    .filter((flag) => flag !== 'home')
    .map((flag) => `--${flag}`)
  const unread = otherFiles.filter(
    (other) => textOf(other) === undefined || firstFaultIn(other, textOf(other)),
  )
  const unsaved = [...new Set([...names, ...options, ...unread])]
  return unsaved.length === 0
    ? undefined
    : `a drop-in of ${unit} sets ${unsaved.join(', ')}, which backups do not hold; write such settings as variables in ${path}, and remove them with "systemctl edit ${unit}" ("systemctl cat ${unit}" shows their file)`
}
