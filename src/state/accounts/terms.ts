// The content of accounts.yaml, and what it allows.
import type { PeerId } from '../../core/types/index.ts'
import type { Owner } from './owners.ts'

export interface Terms {
  /** Refills evenly over the day. 0: no writes. Absent: unlimited. */
  readonly bytesPerDay?: number
  /** Unused quota that may accumulate. */
  readonly burstBytes?: number
  /** Names that the account may write to; a final `*` matches any rest. Absent: all, and messages without one. */
  readonly namespaces?: readonly string[]
  /** `own`: its `namespaces`. Absent: none. */
  readonly read?: 'none' | 'own' | 'all'
  /** Whether it may read metrics, alarms and peers, which `read: all` includes. */
  readonly monitor?: 'on' | 'off'
}

export interface AccountEntry extends Terms {
  /** The account works only while this operator is a validator. */
  readonly owner?: Owner
  /** SHA-256 of each token, in hex. */
  readonly tokens?: readonly string[]
  readonly peers?: readonly PeerId[]
}

/** Clients or peers without an entry are not restricted. */
export interface AccountsFile {
  readonly anonymousClients?: Terms
  /** No namespaces: any client of an honest follower could make it sign a batch that no validator admits. */
  readonly anonymousPeers?: Pick<Terms, 'bytesPerDay' | 'burstBytes'>
  readonly accounts?: Readonly<Record<string, AccountEntry>>
}

/** What a request requires: a right to write somewhere, or to see the chain without any messages, the node's health, the
 *  messages of some namespaces, those of all namespaces with a prefix, or everything. */
export type Need =
  | 'write'
  | 'chain'
  | 'monitoring'
  | { readonly namespace: string | undefined }
  | { readonly prefix: string }
  | 'all'

export function covers({ namespaces }: Terms, namespace: string | undefined): boolean {
  if (namespaces === undefined || namespace === undefined) return namespaces === undefined
  return namespaces.some((name) => name === namespace || coversPrefix(name, namespace))
}

function coversPrefix(pattern: string, prefix: string): boolean {
  return pattern.endsWith('*') && prefix.startsWith(pattern.slice(0, -1))
}

export function grants(terms: Terms, need: Need): boolean {
  const { read = 'none', namespaces } = terms
  const mayWrite = terms.bytesPerDay !== 0 && namespaces?.length !== 0
  if (need === 'write') return mayWrite
  if (need === 'chain') return mayWrite || read !== 'none' || terms.monitor === 'on'
  if (need === 'monitoring') return read === 'all' || terms.monitor === 'on'
  if (read !== 'own' || need === 'all' || namespaces === undefined) return read === 'all'
  if ('prefix' in need) return namespaces.some((name) => coversPrefix(name, need.prefix))
  return covers(terms, need.namespace)
}

/** Whether some messages are readable only with an account. */
export function restrictsReading({ anonymousClients = { read: 'all' } }: AccountsFile): boolean {
  return !grants(anonymousClients, 'all')
}

/** The names of the anonymous entries that grant any right. */
export function anonymousGrants(file: AccountsFile | undefined): string[] {
  if (file === undefined) return []
  const { anonymousClients = { read: 'all' }, anonymousPeers = {} } = file
  return Object.entries({ anonymousClients, anonymousPeers }).flatMap(([name, terms]) =>
    grants(terms, 'chain') ? name : [],
  )
}

export function withoutAnonymous(file: AccountsFile, names: readonly string[]): AccountsFile {
  return { ...file, ...Object.fromEntries(names.map((name) => [name, { bytesPerDay: 0 }])) }
}

/** The namespaces on an account's bill. Undefined if it has some, may not write and reads everything, because it may be a
 *  suspended customer's, or an auditor's that wants everybody's. */
export function billedPatterns(terms: Terms): readonly string[] | undefined {
  if (terms.read !== 'all' || grants(terms, 'write')) return terms.namespaces ?? ['*']
  return terms.namespaces?.length ? undefined : ['*']
}

/** The ways around a file's restrictions that this node leaves open, each with its remedy. */
export function loopholesOf(
  { anonymousClients = { read: 'all' }, anonymousPeers = {}, accounts = {} }: AccountsFile,
  node: { readonly isPermissioned: boolean; readonly isTrusted: (peer: PeerId) => boolean },
): string[] {
  const entries = Object.values(accounts)
  const owned = entries.flatMap(({ namespaces = [] }) => namespaces)
  const peers = entries.flatMap((entry) => entry.peers ?? [])
  const isPublic = anonymousClients.read === 'all'
  const loopholes = {
    'any peer can read everything (remove permissioned: off)': !isPublic && !node.isPermissioned,
    'clients without a token can read everything (restrict anonymousClients)':
      isPublic && entries.some(({ read }) => read === 'own'),
    "clients without a token can write to accounts' namespaces (restrict anonymousClients)":
      grants(anonymousClients, 'write') && owned.some((name) => covers(anonymousClients, name)),
    'peers can write to any namespace (set bytesPerDay of anonymousPeers to 0)':
      owned.length > 0 && anonymousPeers.bytesPerDay !== 0 && (!node.isPermissioned || peers.length > 0),
    "an account's peer is a validator or on the allowlist, so it has no limits": peers.some(node.isTrusted),
  }
  return Object.entries(loopholes).flatMap(([text, isOpen]) => (isOpen ? text : []))
}
