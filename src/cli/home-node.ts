// Commands with `--home` talk to that home's node, unless `--node` or DISEQ_NODE names another.
import { existsSync, readFileSync } from 'node:fs'
import { type Command, Option } from 'commander'
import { Client, ClientError } from '../client/index.ts'
import { formatHostPort, loadConfig } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { peerIdOfHome } from '../home/keys.ts'
import { folder } from './command.ts'
import { Failure } from './errors.ts'
import { demandHome } from './home-folder.ts'

/** The command itself reports a node that is slower. */
const timeoutMs = 3_000

/** Call for a command that has both options. */
export function askNodeOfHome(command: Command): Command {
  return command.hook('preAction', async (called) => {
    const { home } = called.opts<{ readonly home?: string }>()
    if (home === undefined || called.getOptionValueSource('node') !== 'default') return
    const address = addressOfHome(home)
    called.setOptionValue('node', address)
    await demandOwnNode(address, home)
  })
}

/** Adds `--home` to a command that needs a home only to find its node. DISEQ_HOME does not count, because scripts that set
 *  it expect the default address. */
export function addHomeOfNode(command: Command): Command {
  const option = new Option('--home <dir>', 'ask the node of this home').argParser(folder)
  command.addOption(option).hook('preAction', (called) => {
    const { home } = called.opts<{ readonly home?: string }>()
    if (home !== undefined) demandHome(home)
  })
  return askNodeOfHome(command)
}

/** The address at which the node runs, or else that of its config.
 *  @param env by default none: a node's environment is that of its service, not of this shell. */
export function addressOfHome(home: string, env: Readonly<Record<string, string | undefined>> = {}): string {
  const { address } = homePaths(home)
  const told = existsSync(address) ? readFileSync(address, 'utf8').trim() : ''
  const url = URL.canParse(told) ? told : `http://${formatHostPort(loadConfig({ home, env }).http)}`
  return url.replace(/\/\/(0\.0\.0\.0|\[::\]):/, '//127.0.0.1:')
}

/** While a node is stopped, another one may have its port. A home in which no node ever ran, such as one with keys alone,
 *  may ask any node. @throws Failure */
async function demandOwnNode(address: string, home: string): Promise<void> {
  const { database, nodeSeed } = homePaths(home)
  if (!existsSync(database) || !existsSync(nodeSeed)) return
  const status = await new Client({ nodes: [address], timeoutMs, busyTimeoutMs: 0 })
    .status()
    .catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
    })
  if (status !== undefined && status.peerId !== peerIdOfHome(home))
    throw new Failure(
      `${address}: another node than that of ${home} answers there; start that one, or name a node with --node`,
    )
}
