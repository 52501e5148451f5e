// DISEQ_HOME, for commands that need a home only to find its node. Unlike `--home`, it yields to DISEQ_NODE.
import type { Command } from 'commander'
import { folder } from './command.ts'
import { authorizationOf, isSending, needsAccount } from './credentials.ts'
import { UsageError } from './errors.ts'
import { isHome } from './home-folder.ts'
import { addressOfHome, useGenesisOfHome, useNodeOfHome, useTokenOfHome } from './home-node.ts'
import type { Terminal } from './terminal.ts'

/** Points the command at the node of DISEQ_HOME, unless it names a node.
 *  @returns what to call once the command's own credentials are loaded: it adds the home's token if there are none, and
 *  checks that no other node has taken the address. @throws UsageError */
export function useHomeVariable(command: Command, env: Terminal['env']): (() => Promise<void>) | undefined {
  const found = homeIn(env)
  const isNamed = command.getOptionValueSource('node') === 'cli' || Boolean(env.DISEQ_NODE)
  if (found === undefined) {
    // Every login shell of a server has the variable, so others may read from the default node. A write cannot be undone.
    if (isNamed || !isSending(command) || command.getOptionValue('genesis') !== undefined) return undefined
    throw new UsageError(
      `DISEQ_HOME names ${env.DISEQ_HOME}, which is not a home that you can read; correct it, or pass --node`,
    )
  }
  const { home, address } = found
  if (!isNamed) {
    command.setOptionValue('node', address)
    useGenesisOfHome(command, home)
  }
  return async () => {
    if (!needsAccount(command) && authorizationOf(address) === undefined) useTokenOfHome(home)
    if (!isNamed) await useNodeOfHome(command, home)
  }
}

/** Undefined if the variable names no home that this user can read. */
function homeIn(env: Terminal['env']): { readonly home: string; readonly address: string } | undefined {
  try {
    const home = folder(env.DISEQ_HOME ?? '')
    return isHome(home) ? { home, address: addressOfHome(home) } : undefined
  } catch {
    return undefined
  }
}
