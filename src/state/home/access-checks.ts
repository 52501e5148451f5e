// Refuses access settings that are unsafe or ambiguous. A node runs these checks before it opens its database, so if
// one fails after an upgrade, the operator can still go back to the previous release. The checks only read files, so a
// command can also run them while the node is running.
import { statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type AccountsFile, restrictsReading, splitEntry } from '../accounts/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import type { Validator } from '../../core/types/index.ts'
import { accountsOfHome } from './accounts-file.ts'
import { checkpointIn } from './checkpoint.ts'
import { refusesAnonymousWrites, effectiveAccounts, isClosedNode } from './closed.ts'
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
  // Entries without an owner stop only a closed node's first start. Later, the node starts and just refuses those
  // entries, so that a config edit or a guard adopted from peers cannot take a validator offline.
  if (isClosedNode(config) && !(isThere(paths.database) && isThere(paths.upgraded)))
    await requireOwners(home, file, settings)
  // Accounts that restrict reading make a node permissioned, which they did not up to release 0.9.0. The operator of
  // such a home must choose explicitly, because silently dropping its sentries or followers could halt the chain.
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

/** Refuses a misnamed `config.yml` if there is no config.yaml, or if it has access options that are set nowhere else.
 *  The mere presence of config.yaml is not enough, because `diseq init` always writes one. @throws HomeError */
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

/** Whether the home, or the one that it was restored from, was last run by release 0.9.0 or earlier. */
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

/** A closed node refuses listed peers and accounts that have no owner. @throws HomeError with the command that fixes
 *  each. */
async function requireOwners(
  home: string,
  { accounts = {} }: AccountsFile,
  settings: Settings,
): Promise<void> {
  const { config } = settings
  const validators = await latestValidators(home)
  const owned = config.allowlist.filter((entry) => splitEntry(entry).owner !== undefined)
  const exempt = [...owned, ...config.denylist, ...validators.map(({ peerId }) => peerId)]
  // Suggest `diseq access allow` only if the allowlist comes from config.yaml. That command edits the file, so it would
  // have no effect if a variable or flag overrides the list.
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

/** The validators with voting power in the newest set that the home knows: from its database, checkpoint or genesis
 *  file. */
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

/** Refuses to switch to another accounts file if the previous one was edited more recently. Until the node starts with
 *  the new path, `diseq accounts` still edits the previous file, so a revocation made there would be lost. @throws
 *  HomeError */
function requireLatestFile(home: string, path: string): void {
  const { hadAccounts } = homePaths(home)
  if (!isThere(hadAccounts)) return
  const previous = accountsPathOf(home, { accountsFile: readTextFile(hadAccounts) })
  const isNewer = () =>
    statSync(previous).mtimeMs > statSync(path).mtimeMs && readTextFile(previous) !== readTextFile(path)
  // Errors are ignored, because the previous file may have been deleted, or be unreadable for this process.
  if (quietly(isNewer))
    throw new HomeError(
      'wrong-config',
      `${previous}, the node's previous accounts file, was changed later than ${path}; copy it there, or delete it`,
    )
}

/** Requires the file to say what anonymous clients and anonymous peers may do, because a missing entry gives them
 *  unlimited access. There are two exceptions: a file that has only one of these entries and no accounts, whose author
 *  clearly left the other open, and a closed node, where a missing entry gives no access.
 *  @param config undefined if the file is checked without a home. @throws HomeError with the lines to add. */
export function requireAnonymousEntries(
  file: AccountsFile,
  path: string,
  config: NodeConfig | undefined,
): void {
  const absent = Object.entries(anonymousLines).filter(([name]) => !(name in file))
  const isOnlyAnonymous = absent.length === 1 && Object.keys(file.accounts ?? {}).length === 0
  if (absent.length === 0 || isOnlyAnonymous || (config && refusesAnonymousWrites(config))) return
  const linesOf = (kind: 'refusing' | 'admitting') =>
    absent.map(([name, terms]) => `"${name}: ${terms[kind]}"`).join(' and ')
  throw new HomeError(
    'wrong-config',
    `${path} does not say what those without an account may do; to refuse them, add ${linesOf('refusing')}, or to admit them without limits, add ${linesOf('admitting')}`,
  )
}

/** Records that the home needs no upgrade step. If its operator later restricts reading, that is then not mistaken for
 *  a setting from release 0.9.0 or earlier, which would stop the node. @throws the system error */
export function markUpgraded(home: string): void {
  const { upgraded } = homePaths(home)
  if (!isThere(upgraded)) replaceFileSync(upgraded, '')
}
