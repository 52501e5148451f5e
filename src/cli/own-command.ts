// How to invoke this program from any directory, for the commands that it suggests. Outside a checkout, `npx diseq`
// would fetch an unrelated package of that name from the registry.
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { shellWord } from './format.ts'
import type { Terminal } from './terminal.ts'

/** `diseq` for a global install, otherwise `npx diseq` in the directory where it is installed. */
export function ownCommand(file = fileURLToPath(import.meta.url), isThere = existsSync): string {
  const root = dirname(dirname(dirname(file)))
  const isDependency = /[\\/]node_modules$/.test(dirname(root))
  const project = isDependency ? dirname(dirname(root)) : root
  if (!isThere(join(project, 'package.json'))) return 'diseq'
  return `cd ${shellWord(project)} && npx diseq`
}

/** A command to paste, with a directory as its last argument. Users of npx have no `diseq` in their PATH, and after the
 *  `cd` the directory needs an absolute path. */
export function commandFor(words: string, folder: string, env: Terminal['env']): string {
  const own = env.npm_command === 'exec' ? ownCommand() : 'diseq'
  return `${own} ${words} ${shellWord(own === 'diseq' ? folder : resolve(folder))}`
}
