// Refuses access settings that are unsafe or unclear. A node makes these checks before it opens its database, so the previous
// release can still run the home. They only read files, so a command can make them while that release is running.
import { statSync } from 'node:fs'
import { type AccountsFile, restrictsReading } from '../accounts/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import { accountsOfHome } from './accounts-file.ts'
import { closesAccounts, effectiveAccounts } from './closed.ts'
import { accountsPathOf, type NodeConfig, type Settings } from './config.ts'
import { permissioningOf } from './guard-rules.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { requirePrivateKeys } from './privacy.ts'
import { quietly } from './root-access.ts'
import { isThere, readTextFile } from './text.ts'

const anonymousLines = {
  anonymousClients: { refusing: '{ bytesPerDay: 0, read: none }', admitting: '{ read: all }' },
  anonymousPeers: { refusing: '{ bytesPerDay: 0 }', admitting: '{}' },
}

/** @throws HomeError if the home's node must not start with its keys or its accounts. */
export function checkAccessSettings(home: string, settings: Settings): void {
  const { config } = settings
  requirePrivateKeys(home)
  const file = accountsOfHome(home, settings)
  if (file === undefined) return
  const [path, paths] = [accountsPathOf(home, config), homePaths(home)]
  requireAnonymousEntries(file, path, config)
  requireLatestFile(home, path)
  // Releases up to 0.9.0 admitted every peer to such a node. Dropping its sentries or followers unasked could halt the chain.
  const isFromEarlierRelease = isThere(paths.database) && !isThere(paths.upgraded)
  const isImplied =
    permissioningOf(settings) === 'by-accounts' && restrictsReading(effectiveAccounts(file, config))
  if (isFromEarlierRelease && isImplied)
    throw new HomeError(
      'wrong-config',
      `${path} restricts reading, but this node has admitted every peer so far, and a peer receives every block; in ${paths.config}, set "permissioned: on" and put the peers that must stay on the allowlist, or set "permissioned: off"`,
    )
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

/** An absent entry admits everybody, which the author of a file with accounts may not have meant. On a closed node it admits
 *  nobody. @param config undefined for a file without a home. @throws HomeError with the lines to add. */
export function requireAnonymousEntries(
  file: AccountsFile,
  path: string,
  config: NodeConfig | undefined,
): void {
  if (Object.keys(file.accounts ?? {}).length === 0 || (config && closesAccounts(config))) return
  const absent = Object.entries(anonymousLines).filter(([name]) => !(name in file))
  if (absent.length === 0) return
  const linesOf = (kind: 'refusing' | 'admitting') =>
    absent.map(([name, terms]) => `"${name}: ${terms[kind]}"`).join(' and ')
  throw new HomeError(
    'wrong-config',
    `${path} has accounts, but does not say what those without one may do; to refuse them, add ${linesOf('refusing')}, or to admit them without limits, add ${linesOf('admitting')}`,
  )
}

/** Records that the home needs no upgrade step, so that restricting reading later is not taken for an earlier release's
 *  setting. @throws the system error */
export function markUpgraded(home: string): void {
  const { upgraded } = homePaths(home)
  if (!isThere(upgraded)) replaceFileSync(upgraded, '')
}
