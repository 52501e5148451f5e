// Applies home/root-access.ts to every command, and keeps a home usable by its service where root has worked in it as
// root. Even a command that only reads creates files, because LevelDB replaces several whenever it opens a database.
import { lchownSync, lstatSync, readdirSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { homePaths } from '../home/home-paths.ts'
import { type IdentityUse, quietly, restrictRoot } from '../home/root-access.ts'
import { plainValue, withHomeFolder } from '../home/text.ts'
import { folder } from './command.ts'
import type { Terminal } from './terminal.ts'

/** The commands that differ from the default of `identityUseOf`, by their first word. A node or a signer that root starts
 *  may need a privileged port or a socket in /run. */
const identityUses: Readonly<Record<string, IdentityUse>> = {
  start: 'root',
  signer: 'root',
  restore: 'root',
  move: 'root',
  backup: 'reads',
  validators: 'owner',
}

/** Call before a command, and call the result after it. @throws HomeError */
export function restrictRootFor(command: Command, terminal: Terminal): () => void {
  const group = (command.parent?.parent ? command.parent : command).name()
  const home = homeOf(command, terminal.env)
  // The backup job applies the rule itself, so that it can record a refusal. An installation changes who may read what.
  if (home === undefined || group === 'service') return () => undefined
  const { DISEQ_PASSPHRASE_FILE, DISEQ_ACCOUNTS_FILE } = terminal.env
  const chosenPaths = [
    ...Object.values(command.opts()),
    ...command.args,
    DISEQ_PASSPHRASE_FILE,
    DISEQ_ACCOUNTS_FILE,
  ]
    .flat()
    .filter((value) => typeof value === 'string')
    .filter((value) => value !== home)
    // Commands accept a path in quotes or with a tilde, and a validator's record as PATH=POWER.
    .flatMap((value) => [value, withHomeFolder(plainValue(value)), value.replace(/=\d+$/, '')])
  const use = identityUses[group] ?? identityUseOf(command)
  const release = restrictRoot(
    home,
    use,
    chosenPaths,
    group === 'backup' ? command.processedArgs[0] : undefined,
  )
  // A restore chooses the owner of its files itself.
  if (use !== 'reads' && group !== 'restore') terminal.onExit?.(keepOwner(home))
  return release
}

function homeOf(command: Command, env: Terminal['env']): string | undefined {
  if (command.name() === 'move') return command.processedArgs[0]
  const usesHome = command.options.some(({ long }) => long === '--home' || long === '--node')
  return (
    command.getOptionValue('home') ?? (usesHome ? quietly(() => folder(env.DISEQ_HOME ?? '')) : undefined)
  )
}

/** A command whose `--home` is DISEQ_HOME works on the home. The others only find their node and its token there. */
function identityUseOf({ options }: Command): IdentityUse {
  return options.some(({ envVar }) => envVar === 'DISEQ_HOME') ? 'owner' : 'reads'
}

/** Call before a command. The returned function gives the files that root has created since then to the user who owns
 *  the home's keys. It never throws, because the command itself reports a home that it cannot use. */
export function keepOwner(home: string): () => void {
  const owner = process.geteuid?.() === 0 ? quietly(() => statSync(homePaths(home).keys)) : undefined
  if (owner === undefined || owner.uid === 0) return () => undefined
  const { database } = homePaths(home)
  // The database may be on another disk, with the directory that `check` uses next to it.
  const roots = [`${home}/.`, database, `${database}.check`]
  // File times come from a coarser clock.
  const sinceMs = Date.now() - 100
  const visit = (path: string) =>
    quietly(() => {
      const stats = lstatSync(path)
      const isNew = stats.uid === 0 && isCreatedSince(stats, sinceMs)
      if (isNew) lchownSync(path, owner.uid, owner.gid)
      if (stats.isDirectory() && (isNew || stats.uid === owner.uid || path === roots[0]))
        for (const name of readdirSync(path)) visit(join(path, name))
    })
  return () => roots.forEach(visit)
}

/** A second hard link would make a file elsewhere on the disk look like one of the home's. */
function isCreatedSince(stats: Stats, sinceMs: number): boolean {
  // Some file systems do not record the time of creation.
  return (stats.birthtimeMs || stats.ctimeMs) >= sinceMs && (stats.isDirectory() || stats.nlink === 1)
}
