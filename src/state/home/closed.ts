// What makes a network closed (docs/run/permissioned.md): a suffix of its chain id. A separate field in the genesis
// file would not work, because released nodes and verifiers refuse unknown fields. The genesis hash covers the chain
// id, so a node knows that its network is closed before it meets any peer, and no peer can convince it otherwise.
import type { AccountsFile } from '../accounts/index.ts'
import { isJson, originalJson } from '../../util/json.ts'
import type { NodeConfig } from './options.ts'
import { isThere, readTextFile } from './text.ts'

/** The suffix has two hyphens, like the `xn--` prefix of domain names, so that no chain id ends in it by accident. */
export const closedSuffix = '--closed'

export function isClosedChain(chainId: string): boolean {
  return chainId.endsWith(closedSuffix)
}

/** Whether a genesis file describes a closed network. False if the file is missing or invalid, which is safe because
 *  no node starts then. @throws the errors of `readTextFile` */
export function isClosedGenesis(path: string): boolean {
  const text = isThere(path) ? originalJson(readTextFile(path)) : ''
  const chainId: unknown = isJson(text) ? JSON.parse(text)?.chainId : undefined
  return typeof chainId === 'string' && isClosedChain(chainId)
}

/** Whether the node refuses anonymous writes, whatever its accounts file says. */
export function refusesAnonymousWrites({ closed, requireAccounts }: NodeConfig): boolean {
  return closed === 'on' && requireAccounts === 'on'
}

/** Whether the node is closed: it is permissioned, and refuses anonymous writes. It then exchanges messages only with
 *  confirmed validators, and with listed peers and accounts that have an owner. */
export function isClosedNode(config: NodeConfig): boolean {
  return config.permissioned === 'on' && refusesAnonymousWrites(config)
}

/** The accounts as the node applies them. A closed node forbids anonymous writes whatever the file says, and allows
 *  anonymous reads only if the file grants them. */
export function effectiveAccounts(file: AccountsFile, config: NodeConfig): AccountsFile {
  if (!refusesAnonymousWrites(config)) return file
  const anonymousClients = { ...file.anonymousClients, bytesPerDay: 0 }
  return { ...file, anonymousClients, anonymousPeers: { bytesPerDay: 0 } }
}
