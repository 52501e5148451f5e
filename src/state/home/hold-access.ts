// Holds (suspends) the tokens and peers that come back with a restored backup or machine snapshot, because they may
// have been revoked since. held-access.ts reads the resulting file.
import { type AccountsFile, anonymousGrants } from '../accounts/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import { isFromEarlierRelease, listedPeersOf, markUpgraded } from './access-checks.ts'
import { readAccountsFile } from './accounts-file.ts'
import { accountsPathOf, loadConfig } from './config.ts'
import { heldAccessText, readHeldAccess } from './held-access.ts'
import { homePaths } from './home-paths.ts'
import { isThere, readTextFile } from './text.ts'

type Variables = Readonly<Record<string, string | undefined>>

/** Makes the home's node refuse these accounts and peers until `diseq access confirm`. Durable when it returns.
 *  @returns whether there was anything to hold. @throws HomeError or the system error */
export function holdAccess(home: string, files: readonly AccountsFile[], peers: readonly string[]): boolean {
  const entries = [...files.flatMap(entriesOf), ...peers.map((peer): Entry => [`peer ${peer}`, [peer]])]
  if (entries.length === 0 && files.length === 0) return false
  const path = homePaths(home).heldAccess
  const held = { ...readHeldAccess(path) }
  for (const [name, credentials] of entries)
    held[name] = [...new Set([...(held[name] ?? []), ...credentials])]
  replaceFileSync(path, heldAccessText(held))
  return entries.length > 0
}

/** Holds every account and listed peer in the home's own settings, as after a machine snapshot was restored.
 *  @param environments the sets of environment variables that its node may run with.
 *  @returns as `holdAccess`. @throws as `holdAccess` */
export function holdOwnAccess(home: string, environments: readonly Variables[]): boolean {
  const configs = [{}, ...environments].map((env) => loadConfig({ home, env }))
  // Include the accounts file that the node last loaded, because a flag may have named it, and flags are not visible
  // here.
  const { hadAccounts } = homePaths(home)
  const lastLoaded = isThere(hadAccounts) ? [{ accountsFile: readTextFile(hadAccounts) }] : []
  const paths = new Set([...configs, ...lastLoaded].map((config) => accountsPathOf(home, config)))
  const files = [...paths].filter((path) => isThere(path)).map(accountsToHold)
  // Mark the home first. Otherwise held-access.json would make a home that has never run look like one from an earlier
  // release.
  if (!isFromEarlierRelease(home)) markUpgraded(home)
  return holdAccess(home, files, configs.flatMap(listedPeersOf))
}

/** Reads an accounts file in order to hold its entries. Ambiguous values are tolerated here; the node reports them
 *  when it starts. @throws HomeError */
export function accountsToHold(path: string): AccountsFile {
  return readAccountsFile(readTextFile(path), path, { acceptsAmbiguous: true })
}

type Entry = readonly [name: string, credentials: readonly string[]]

function entriesOf(file: AccountsFile): Entry[] {
  return [
    ...Object.entries(file.accounts ?? {}).map(
      ([name, { tokens = [], peers = [] }]): Entry => [`account ${name}`, [...tokens, ...peers]],
    ),
    ...anonymousGrants(file).map((name): Entry => [`account ${name}`, [name]]),
  ]
}
