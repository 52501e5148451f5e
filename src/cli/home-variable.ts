// DISEQ_HOME, for commands that need a home only to find its node. It is weaker than `--home`: earlier releases ignored
// it here, so it supplies only what the command would otherwise lack.
import type { Command } from 'commander'
import { Client, ClientError } from '../client/index.ts'
import { defaultNode, folder } from './command.ts'
import { authorizationOf, needsAccount } from './credentials.ts'
import { shellWord } from './format.ts'
import { isHome } from './home-folder.ts'
import { addressOfHome, useTokenOfHome } from './home-node.ts'
import type { Terminal } from './terminal.ts'

const timeoutMs = 3_000

/** Points the command at the node of DISEQ_HOME, unless it names a node or one answers at the default address.
 *  @returns what to call once the command's own credentials are loaded: it adds the home's token if there are none. */
export async function useHomeVariable(command: Command, terminal: Terminal): Promise<() => void> {
  const found = homeIn(terminal.env)
  if (found === undefined) return () => undefined
  const { home, address } = found
  const usual = defaultNode({})
  const isNamed = command.getOptionValueSource('node') === 'cli' || Boolean(terminal.env.DISEQ_NODE)
  if (!isNamed && address !== usual) {
    if (await isNodeAt(usual))
      terminal.note(
        `Note: using the node at ${usual}. For the node of DISEQ_HOME, pass --home ${shellWord(home)} or set DISEQ_NODE=${address}.`,
      )
    else command.setOptionValue('node', address)
  }
  return () => {
    if (!needsAccount(command) && authorizationOf(address) === undefined) useTokenOfHome(home)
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

/** Anything that asks for credentials counts, because a closed node says no more than that. */
function isNodeAt(address: string): Promise<boolean> {
  return new Client({ nodes: [address], timeoutMs, busyTimeoutMs: 0 }).status().then(
    () => true,
    (error: unknown) =>
      error instanceof ClientError &&
      (['busy', 'timeout'].includes(error.code) || error.status === 401 || error.status === 403),
  )
}
