// Writes the lines of the units that depend on this server, and moves settings out of the drop-ins of earlier releases.
import { realpathSync } from 'node:fs'
import { dirname, extname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { variablesIn, withVariable } from './environment-file.ts'
import type { Installer } from './installer.ts'
import { isHidden } from './layout.ts'
import { ifThere, textOf } from './optional-files.ts'
import { findIn, ServiceError, systemdPath } from './system.ts'
import { assignmentsIn, isSetting, settingsOfUnit } from './unit-settings.ts'

const here = fileURLToPath(import.meta.url)

/** This program, which the units must run. */
export const program = {
  node: realpathSync(process.execPath),
  main: join(dirname(here), '..', `main${extname(here)}`),
  /** Holds the package and its dependencies. */
  folder: resolve(here, '../../../..').replace(/(?<=\/node_modules)\/.*/, ''),
}

/** Quotes a path or an assignment for a unit. @throws ServiceError */
export function unitWord(word: string): string {
  if (/[\p{Cc}"'\\$:]/u.test(word))
    throw new ServiceError(
      `${word}: a service cannot use a path with quotes, "\\", "$" or ":"; choose another`,
    )
  const escaped = word.replaceAll('%', '%%')
  return word.includes(' ') ? `"${escaped}"` : escaped
}

/** Replaces the shipped `ExecStart=`, unless `env diseq` runs this program with this Node. */
export function execLines(args: string): string[] {
  const { node, main } = program
  const isFound = (name: string, path: string) =>
    !isHidden(path) && ifThere(() => realpathSync(findIn(systemdPath, name) ?? '/')) === path
  if (isFound('diseq', main) && isFound('node', node)) return []
  return ['ExecStart=', `ExecStart=${unitWord(node)} ${unitWord(main)} ${args}`]
}

/** Moves the variables of a unit's `20-adopted.conf` to its settings file, which backups hold. The other lines stay. */
export async function moveAdoptedVariables(installer: Installer, unit: string, path: string): Promise<void> {
  const adopted = installer.layout.adopted(unit)
  const before = textOf(adopted)
  if (before === undefined) return
  // A later drop-in may override a value, and the settings file overrides them all.
  const { environment } = await settingsOfUnit(installer.system, unit)
  let file = textOf(path) ?? ''
  const after = before.replace(/^Environment=(.+)\n/gm, (line, text: string) => {
    const [moved, kept] = [true, false].map((wanted) =>
      assignmentsIn(text).filter(
        ({ name, value }) => (name in environment && isSetting(name, value)) === wanted,
      ),
    )
    if (!moved?.length) return line
    for (const { name } of moved)
      file = withVariable(file, name, variablesIn(file)[name] ?? environment[name] ?? '')
    return kept?.length ? `Environment=${kept.map((each) => each.text).join(' ')}\n` : ''
  })
  if (after === before) return
  await installer.write(path, file, { isSecret: true })
  await installer.keep(adopted)
  await installer.write(adopted, after)
  installer.notes.push(`The variables of ${adopted} are now in ${path}, which backups hold.`)
}
