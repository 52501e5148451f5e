// The command line that runs this program from any folder, for the commands that it prints. `npx diseq` outside the folder of
// a checkout would fetch a stranger's package of that name from the registry.
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { shellWord } from './format.ts'
import type { Terminal } from './terminal.ts'

/** `diseq` for a program that was installed globally, else `npx diseq` in the folder that has it. */
export function ownCommand(file = fileURLToPath(import.meta.url), isThere = existsSync): string {
  const root = dirname(dirname(dirname(file)))
  const isDependency = /[\\/]node_modules$/.test(dirname(root))
  const project = isDependency ? dirname(dirname(root)) : root
  if (!isThere(join(project, 'package.json'))) return 'diseq'
  return `cd ${shellWord(project)} && npx diseq`
}

/** A line to paste: a command with a folder as its last word. Who came through npx has no `diseq` in the path, and after
 *  the `cd` the folder needs its whole path. */
export function commandFor(words: string, folder: string, env: Terminal['env']): string {
  const own = env.npm_command === 'exec' ? ownCommand() : 'diseq'
  return `${own} ${words} ${shellWord(own === 'diseq' ? folder : resolve(folder))}`
}
