// Refuses access settings that are unsafe or unclear. A node makes these checks before it opens its database, so the previous
// release can still run the home. They only read files, so a command can make them while that release is running.
import { statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type AccountsFile, restrictsReading, splitEntry } from '../accounts/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import type { Validator } from '../../core/types/index.ts'
import { accountsOfHome } from './accounts-file.ts'
import { checkpointIn } from './checkpoint.ts'
import { closesAccounts, effectiveAccounts, isClosedNode } from './closed.ts'
import { accountsPathOf, type NodeConfig, type Settings, sourceOf } from './config.ts'
import { readGenesisFile } from './genesis.ts'
import { permissioningOf } from './guard-rules.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { requirePrivateKeys } from './privacy.ts'
import { quietly } from '../../util/quietly.ts'
import { isThere, readTextFile } from './text.ts'

const misnamedConfig = 'config.yml'
const accessOptions = ['closed', 'permissioned', 'requireAccounts', 'accountsFile', 'denylist'] as const

const anonymousLines = {
  anonymousClients: {
    refusing: '{ bytesPerDay: 0, read: none }',
    admitting: '{ bytesPerDay: unlimited, read: all }',
  },
  anonymousPeers: { refusing: '{ bytesPerDay: 0 }', admitting: '{}' },
}

/** @throws HomeError if the home's node must not start with its keys, its settings or its accounts. */
export async function checkAccessSettings(home: string, settings: Settings): Promise<void> {
  const { config } = settings
  requirePrivateKeys(home)
  const file = accountsOfHome(home, settings)
  const [path, paths] = [accountsPathOf(home, config), homePaths(home)]
  for (const unread of unreadFiles(home, config)) {
    if (unread.endsWith(misnamedConfig)) requireNoUnreadGuards(unread, paths.config, settings)
    else if (file === undefined) throw unreadFile(unread, path)
  }
  if (file === undefined) return
  requireAnonymousEntries(file, path, config)
  requireLatestFile(home, path)
  // A node that has run refuses only the entries, so that neither an edit nor an adopted guard stops a validator.
  if (isClosedNode(config) && !(isThere(paths.database) && isThere(paths.upgraded)))
    await requireOwners(home, file, settings)
  // Releases up to 0.9.0 admitted every peer to such a node. Dropping its sentries or followers unasked could halt the chain.
  const isImplied =
    permissioningOf(settings) === 'by-accounts' && restrictsReading(effectiveAccounts(file, config))
  if (isFromEarlierRelease(home) && isImplied)
    throw new HomeError(
      'wrong-config',
      `${path} restricts reading, but this node has admitted every peer so far, and a peer receives every block; in ${paths.config}, set "permissioned: on" and put the peers that must stay on the allowlist, or set "permissioned: off"`,
    )
}

/** The paths of the home's files that look like settings, but that its node does not read. */
export function unreadFiles(home: string, config: NodeConfig): string[] {
  return [misnamedConfig, 'accounts.yml', 'accounts.yaml']
    .map((name) => join(home, name))
    .filter((path) => resolve(path) !== resolve(accountsPathOf(home, config)) && isThere(path))
}

/** `diseq init` writes a config.yaml, so having one does not show that the operator's settings are in it. @throws HomeError */
function requireNoUnreadGuards(unread: string, path: string, settings: Settings): void {
  const isOnlyThere = (key: (typeof accessOptions)[number]) =>
    !(key in settings.chosen) && new RegExp(`^[^#\\n]*\\b${key}\\b`, 'm').test(readTextFile(unread))
  if (!isThere(path) || accessOptions.some(isOnlyThere)) throw unreadFile(unread, path)
}

function unreadFile(unread: string, path: string): HomeError {
  return new HomeError(
    'wrong-config',
    `${unread}: a node does not read this file, and would start without its restrictions; move its content to ${path}, or delete it`,
  )
}

/** Whether a release up to 0.9.0 has run the home, or the one that it was restored from, and no later release has. */
export function isFromEarlierRelease(home: string): boolean {
  const { database, heldAccess, upgraded } = homePaths(home)
  return (isThere(database) || isThere(heldAccess)) && !isThere(upgraded)
}

/** The peer ids in the three lists that admit peers. */
export function listedPeersOf({
  allowlist = [],
  persistentPeers = [],
  privatePeerIds = [],
}: Partial<NodeConfig>): string[] {
  const entries = [...allowlist, ...persistentPeers, ...privatePeerIds]
  return [...new Set(entries.map((entry) => splitEntry(entry.slice(entry.lastIndexOf('/') + 1)).peer))]
}

/** @throws HomeError with the steps that give an owner to each entry that a closed node would refuse. */
async function requireOwners(
  home: string,
  { accounts = {} }: AccountsFile,
  settings: Settings,
): Promise<void> {
  const { config } = settings
  const validators = await latestValidators(home)
  const owned = config.allowlist.filter((entry) => splitEntry(entry).owner !== undefined)
  const exempt = [...owned, ...config.denylist, ...validators.map(({ peerId }) => peerId)]
  // `access allow` edits config.yaml, which a variable or a flag overrides.
  const source = sourceOf(settings, 'allowlist') ?? 'config.yaml'
  const stepFor = (peer: string) =>
    source === 'config.yaml'
      ? `run "diseq access allow ${peer} --of OWNER"`
      : `write ${peer}@OWNER-ID or ${peer}@self in ${source}`
  const steps = [
    ...listedPeersOf(config)
      .filter((peer) => exempt.every((entry) => splitEntry(entry).peer !== peer))
      .map(stepFor),
    ...Object.entries(accounts).flatMap(([name, { owner }]) =>
      owner ? [] : `run "diseq accounts set ${name} --of OWNER"`,
    ),
  ]
  if (steps.length > 0)
    throw new HomeError(
      'wrong-config',
      `${home}: on a closed node every listed peer and account needs an owner, which is a validator's name or self; remove these entries, or ${steps.join(', ')}`,
    )
}

/** Those with voting power in the newest set that the home has. */
async function latestValidators(home: string): Promise<readonly Validator[]> {
  const paths = homePaths(home)
  // Loads the storage code only when it is needed.
  const { readStoredSets } = await import('../storage/index.ts')
  // A new home has no database, and a damaged one must not keep the node from starting its repair.
  const stored = await readStoredSets(paths.database).catch(() => undefined)
  const sets = [stored?.stored.at(-1), checkpointIn(paths)].flatMap((each) => each?.set ?? [])
  const { validators } = sets.sort((a, b) => b.number - a.number)[0] ?? readGenesisFile(paths.genesis)
  return validators.filter(({ power }) => power > 0)
}

/** Until a node starts with another accounts file, `diseq accounts` edits the previous one. A revocation there must not be lost.
 *  @throws HomeError */
function requireLatestFile(home: string, path: string): void {
  const { hadAccounts } = homePaths(home)
  if (!isThere(hadAccounts)) return
  const previous = accountsPathOf(home, { accountsFile: readTextFile(hadAccounts) })
  const isNewer = () =>
    statSync(previous).mtimeMs > statSync(path).mtimeMs && readTextFile(previous) !== readTextFile(path)
  // The previous file may be gone, or out of this process's reach.
  if (quietly(isNewer))
    throw new HomeError(
      'wrong-config',
      `${previous}, the node's previous accounts file, was changed later than ${path}; copy it there, or delete it`,
    )
}

/** An absent entry admits everybody, which only the author of a file with just the other one can have meant. On a closed node
 *  it admits nobody. @param config undefined for a file without a home. @throws HomeError with the lines to add. */
export function requireAnonymousEntries(
  file: AccountsFile,
  path: string,
  config: NodeConfig | undefined,
): void {
  const absent = Object.entries(anonymousLines).filter(([name]) => !(name in file))
  const isOnlyAnonymous = absent.length === 1 && Object.keys(file.accounts ?? {}).length === 0
  if (absent.length === 0 || isOnlyAnonymous || (config && closesAccounts(config))) return
  const linesOf = (kind: 'refusing' | 'admitting') =>
    absent.map(([name, terms]) => `"${name}: ${terms[kind]}"`).join(' and ')
  throw new HomeError(
    'wrong-config',
    `${path} does not say what those without an account may do; to refuse them, add ${linesOf('refusing')}, or to admit them without limits, add ${linesOf('admitting')}`,
  )
}

/** Records that the home needs no upgrade step, so that restricting reading later is not taken for an earlier release's
 *  setting. @throws the system error */
export function markUpgraded(home: string): void {
  const { upgraded } = homePaths(home)
  if (!isThere(upgraded)) replaceFileSync(upgraded, '')
}
