// Writes the lines of the units that depend on this server.
import { realpathSync } from 'node:fs'
import { dirname, extname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isHidden } from './layout.ts'
import { ifThere } from './optional-files.ts'
import { findIn, ServiceError, systemdPath } from './system.ts'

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
