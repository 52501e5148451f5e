// What makes a network closed (docs/run/permissioned.md). Its chain id says so, because released nodes and verifiers refuse a
// genesis file with another field. The genesis hash covers the id, so a node knows before it meets a peer, and no peer can
// convince it otherwise.
import type { AccountsFile } from '../accounts/index.ts'
import { isJson, originalJson } from '../../util/json.ts'
import type { NodeConfig } from './options.ts'
import { isThere, readTextFile } from './text.ts'

/** With two hyphens, like the `xn--` of domain names, so that no name that people choose has it by accident. */
export const closedSuffix = '--closed'

export function isClosedChain(chainId: string): boolean {
  return chainId.endsWith(closedSuffix)
}

/** False for a missing or invalid genesis file, with which no node starts. @throws the errors of `readTextFile` */
export function isClosedGenesis(path: string): boolean {
  const text = isThere(path) ? originalJson(readTextFile(path)) : ''
  const chainId: unknown = isJson(text) ? JSON.parse(text)?.chainId : undefined
  return typeof chainId === 'string' && isClosedChain(chainId)
}

/** Whether the node refuses anonymous writes, whatever its accounts file says. */
export function closesAccounts({ closed, requireAccounts }: NodeConfig): boolean {
  return closed === 'on' && requireAccounts === 'on'
}

/** Whether the node has both guards. It then admits only confirmed validators, and only entries with an owner. */
export function isClosedNode(config: NodeConfig): boolean {
  return config.permissioned === 'on' && closesAccounts(config)
}

/** The accounts as a node applies them. A closed one lets anonymous clients read only if the file says so. */
export function effectiveAccounts(file: AccountsFile, config: NodeConfig): AccountsFile {
  if (!closesAccounts(config)) return file
  const anonymousClients = { ...file.anonymousClients, bytesPerDay: 0 }
  return { ...file, anonymousClients, anonymousPeers: { bytesPerDay: 0 } }
}
