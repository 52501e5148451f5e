// Commands with `--home` talk to that home's node, unless `--node` names another.
import { existsSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { type Command, Option } from 'commander'
import { Client, ClientError } from '../client/index.ts'
import { formatHostPort, loadConfig } from '../state/home/config.ts'
import { homePaths } from '../state/home/home-paths.ts'
import { peerIdOfHome } from '../state/home/keys.ts'
import { readTextFile } from '../state/home/text.ts'
import { folder } from './command.ts'
import { authorizationOf, isSending, needsAccount, takeTokenOfHome } from './credentials.ts'
import { Failure } from './errors.ts'
import { requireHome } from './home-folder.ts'

/** A slower node is reported by the command itself. */
const timeoutMs = 3_000

/** For commands with both `--home` and `--node`. They need the home for its keys, so DISEQ_NODE may point to any
 *  node. */
export function askNodeOfHome(command: Command): Command {
  return command.hook('preAction', async (called) => {
    const { home } = called.opts<{ readonly home?: string }>()
    if (home === undefined) return
    useTokenOfHome(home)
    if (called.getOptionValueSource('node') === 'default') await useNodeOfHome(called, home)
  })
}

/** Adds `--home` to a command that needs a home only to find its node. The flag overrides DISEQ_NODE, unless that is
 *  another address of the same node. For DISEQ_HOME, see home-variable.ts. */
export function addHomeOfNode(command: Command): Command {
  const option = new Option(
    '--home <dir>',
    'use the node that runs in this home (default: DISEQ_HOME)',
  ).argParser(folder)
  return command.addOption(option).hook('preAction', async (called) => {
    const { home, node } = called.opts<{ readonly home?: string; readonly node: string | string[] }>()
    if (home === undefined) return
    requireHome(home)
    if (!needsAccount(called) || authorizationOf(addressOfHome(home)) === undefined) useTokenOfHome(home)
    const source = called.getOptionValueSource('node')
    if (source === 'cli' || (source === 'env' && (await isNodeOf(home, String(node))) === true)) return
    await useNodeOfHome(called, home)
  })
}

/** Call before the credentials are loaded, so that an account's token goes to the node of `--home`. */
export function defaultToNodeOfHome(command: Command, home: string): void {
  requireHome(home)
  if (command.getOptionValue('node') === undefined) command.setOptionValue('node', addressOfHome(home))
  useGenesisOfHome(command, home)
}

/** Messages then go only to the home's network, and their finality is verified. */
export function useGenesisOfHome(command: Command, home: string): void {
  if (isSending(command) && command.getOptionValue('genesis') === undefined)
    command.setOptionValue('genesis', homePaths(home).genesis)
}

/** The running node's address, or else the address in its config.
 *  @param env empty by default, because a node runs with its service's environment, not this shell's. */
export function addressOfHome(home: string, env: Readonly<Record<string, string | undefined>> = {}): string {
  const { address } = homePaths(home)
  const recorded = existsSync(address) ? readTextFile(address).trim() : ''
  const url = URL.canParse(recorded) ? recorded : `http://${formatHostPort(loadConfig({ home, env }).http)}`
  return url.replace('//0.0.0.0:', '//127.0.0.1:').replace('//[::]:', () => `//${dualStackLoopback()}:`)
}

/** A server on `[::]` accepts both families, but a machine may have only one of the loopback addresses. */
function dualStackLoopback(): string {
  try {
    const own = Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address))
    return own.includes('::1') && !own.includes('127.0.0.1') ? '[::1]' : '127.0.0.1'
  } catch {
    // A sandbox may forbid listing the interfaces.
    return '127.0.0.1'
  }
}

/** The token goes only to the address that the running node has recorded. */
export function useTokenOfHome(home: string): void {
  if (existsSync(homePaths(home).token)) takeTokenOfHome(home, addressOfHome(home))
}

/** Also checks the node's identity, because another node may have taken the port of a stopped one. @throws Failure */
export async function useNodeOfHome(command: Command, home: string): Promise<void> {
  const address = addressOfHome(home)
  command.setOptionValue('node', address)
  if ((await isNodeOf(home, address)) === false)
    throw new Failure(
      `${address}: the node at this address does not belong to ${home}; start that node, or choose one with --node`,
    )
}

/** Undefined if no node responds, or if no node has ever run in this home (one with only keys, say). */
async function isNodeOf(home: string, address: string): Promise<boolean | undefined> {
  const { database, nodeSeed } = homePaths(home)
  if (!existsSync(database) || !existsSync(nodeSeed)) return undefined
  const status = await new Client({ nodes: [address], timeoutMs, busyTimeoutMs: 0 })
    .status()
    .catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
    })
  return status === undefined ? undefined : status.peerId === peerIdOfHome(home)
}
