// Applies home/root-access.ts to every command.
import { statSync } from 'node:fs'
import type { ModuleHooks } from 'node:module'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import { type BaseIdentity, quietly, restrictRoot } from '../home/root-access.ts'
import { holdFile, plainValue, withHomeFolder } from '../home/text.ts'
import { asIdentity, currentRestriction, dropRoot, reachable } from '../storage/identity.ts'
import { folder, hasDefaultNode } from './command.ts'
import type { Terminal } from './terminal.ts'

/** The commands that differ from the default of `baseIdentityOf`, by their first word. */
const baseIdentities: Readonly<Record<string, BaseIdentity>> = {
  backup: 'root',
  restore: 'root',
  move: 'root',
  validators: 'owner',
}

/** These take input from the network, so they must have no way back to root. */
const servers = ['start', 'signer']

/** Call before a command, and call the result after it. */
export async function restrictRootFor(command: Command, terminal: Terminal): Promise<() => void> {
  const group = (command.parent?.parent ? command.parent : command).name()
  const home = homeOf(command, terminal.env)
  // The backup job and the restore apply the rule themselves. An installation changes who may read what.
  if (home === undefined || group === 'service') return () => undefined
  const { DISEQ_PASSPHRASE_FILE, DISEQ_ACCOUNTS_FILE, DISEQ_SIGNER } = terminal.env
  const chosenPaths = [...pathsIn(command), DISEQ_PASSPHRASE_FILE, DISEQ_ACCOUNTS_FILE, DISEQ_SIGNER]
    .flat()
    .filter((value) => typeof value === 'string')
    .filter((value) => value !== home)
    // Commands accept a path in quotes or with a tilde, and a validator's record as PATH=POWER.
    .flatMap((value) => [value, withHomeFolder(plainValue(value)), value.replace(/=\d+$/, '')])
  const base = baseIdentities[group] ?? baseIdentityOf(command)
  const release = restrictRoot(home, base, chosenPaths)
  const root = currentRestriction()?.root
  if (root === undefined || base === 'root') return release
  const hooks = canReadProgram() ? undefined : await asIdentity(root, () => loadLateModules(group))
  if (command.getOptionValue('home') === home)
    command.setOptionValueWithSource('home', reachable(home), command.getOptionValueSource('home'))
  if (servers.includes(group) && terminal.ownsProcess) {
    // Only root may be able to read it, and a node needs it again whenever it reopens its home.
    if (DISEQ_PASSPHRASE_FILE) quietly(() => holdFile(withHomeFolder(DISEQ_PASSPHRASE_FILE)))
    dropRoot()
  }
  return () => {
    hooks?.deregister()
    release()
  }
}

/** False where root works as a home's owner, and DISEQ is installed below /root. */
export function canReadProgram(): boolean {
  return quietly(() => statSync(fileURLToPath(import.meta.url))) !== undefined
}

/** Loads what a command would otherwise read from the program's files after it has become the owner. */
async function loadLateModules(group: string): Promise<ModuleHooks> {
  await Promise.all([
    import('./home-node.ts'),
    import('./home-variable.ts'),
    import('./unready-notes.ts'),
    import('../tls/index.ts'),
    import('../check/check.ts'),
    import('../check/inspect.ts'),
    import('../node/accounts/stored-access.ts'),
  ])
  if (servers.includes(group)) await (await import('../node/preload.ts')).preloadServers()
  // Bun lacks this export, so a static import would stop every command there.
  const { registerHooks } = await import('node:module')
  // Node.js looks for the file of an import even if it has loaded that module already.
  return registerHooks({
    resolve: (specifier, context, next) =>
      /^\.\.?\/.*\.[jt]s$/.test(specifier) && context.parentURL !== undefined
        ? { url: new URL(specifier, context.parentURL).href, shortCircuit: true }
        : next(specifier, context),
  })
}

/** The values that a command's help shows as paths. Any other, such as an account's name, gives no rights to a file. */
function pathsIn(command: Command): unknown[] {
  const isPath = (placeholder: string) => /[<[](files?|dir|path|record|request|proof|to)\b/.test(placeholder)
  return [
    ...command.options
      .filter(({ flags }) => isPath(flags))
      .map((each) => command.opts()[each.attributeName()]),
    ...command.processedArgs.filter((_, at) => isPath(`<${command.registeredArguments[at]?.name()}`)),
  ]
}

function homeOf(command: Command, env: Terminal['env']): string | undefined {
  if (command.name() === 'move') return command.processedArgs[0]
  const usesHome = hasDefaultNode(command) || command.options.some(({ long }) => long === '--home')
  return (
    command.getOptionValue('home') ?? (usesHome ? quietly(() => folder(env.DISEQ_HOME ?? '')) : undefined)
  )
}

/** A command whose `--home` is DISEQ_HOME works on the home. The others only find their node and its token there. */
function baseIdentityOf({ options }: Command): BaseIdentity {
  return options.some(({ envVar }) => envVar === 'DISEQ_HOME') ? 'owner' : 'root'
}
