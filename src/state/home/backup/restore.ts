// `diseq restore`: adds to a home whatever it lacks from a backup. Keys and settings that the home already has are
// kept.
//
// A backup has no signing record, so a restored validator always starts in recovery: it asks its peers what its key has
// signed. An interrupted restore can be run again. The home is marked as half-restored until the last step, which
// renames the database into place.
import {
  accessSync,
  constants,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
} from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { publicKeyOf } from '../../../core/crypto/native/index.ts'
import { Bookmark, eachName, lockRecord, PeerFile, removeTree } from '../../storage/index.ts'
import {
  exists,
  isMountPoint,
  makeFolderSync,
  removeDraftsOf,
  replaceFileSync,
  syncDirectory,
} from '../../storage/whole-file.ts'
import type { PublicKey } from '../../../core/types/index.ts'
import { errorCode } from '../../../util/errors.ts'
import { quietly } from '../../../util/quietly.ts'
import { isFromEarlierRelease, listedPeersOf, markUpgraded } from '../access-checks.ts'
import { checkpointIn } from '../checkpoint.ts'
import { accountsPathOf, loadConfig, readConfigFile } from '../config.ts'
import { readGenesisFile } from '../genesis.ts'
import { keepGuards } from '../guards.ts'
import { accountsToHold, holdAccess } from '../hold-access.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { retiredHomes } from '../key-rotation.ts'
import { hasKeys, peerIdOfHome, randomKeys, readVotingKeys, writeKeys } from '../keys.ts'
import { give, isSharedAccountsFile, isSharedAccountsName, nextOwnerOf, type Owner } from '../owner.ts'
import { openRecord, startRecovery } from '../signing-file.ts'
import { readFile, readTextFile } from '../text.ts'
import {
  type Contents,
  chainNames,
  fileNames,
  isBackup,
  keyNames,
  listName,
  retiredKeyNames,
  settingNames,
  verifiedContents,
} from './contents.ts'
import { finishSwap } from './destination.ts'
import { peersIn } from './public-files.ts'
import { type Restoring, requireAllFiles, restoreDatabase } from './restore-database.ts'
import { beginRestore, endRestore } from './unfinished-restore.ts'

export interface Restored {
  readonly contents: Contents
  readonly owner: Owner | undefined
  /** Whether the node will start in signing recovery: it asks its peers what its key has signed, before it signs
   *  anything. */
  readonly isRecovering: boolean
  /** Whether neither the backup nor the home had keys, so that they were generated. */
  readonly hasNewKeys: boolean
  /** The home's files that differ from the backup's. */
  readonly kept: readonly string[]
  /** Whether the home had a database, and got only a checkpoint and peers. */
  readonly isUpdate: boolean
  /** The accounts file that the settings name, if the operator must still copy the home's accounts.yaml there. */
  readonly missingAccountsFile: string | undefined
}

export type Options = Omit<Restoring, 'contents' | 'genesis' | 'owner'>

/** Root may call it only for a home and a backup in which no other user can interfere (root-restore.ts).
 *  @throws HomeError, StorageError or the system error. */
export async function restore(options: Options): Promise<Restored> {
  const restored = await restoreFrom(options)
  // Ignore a failure: the leftover download may belong to root, and the restore has succeeded either way.
  quietly(() => removeDownload(options))
  return restored
}

/** Removes the download directory that a killed restore may have left, unless the backup being restored is inside it. */
function removeDownload({ directory, home }: Options): void {
  const download = `${homePaths(home).database}.download`
  if (!`${realpathSync(directory)}/`.startsWith(`${realpathSync(download)}/`)) removeTree(download)
}

async function restoreFrom(options: Options): Promise<Restored> {
  const { directory, home } = options
  await finishSwap(directory)
  const contents = await verifiedContents(directory)
  const genesis = readGenesisFile(homePaths(directory).genesis)
  const owner = nextOwnerOf(home, contents.source?.owner)
  const restoring = { ...options, contents, genesis, owner }
  const isUpdate = contents.source === undefined && contents.database === undefined && hasChain(home)
  if (!isUpdate) requireVacant(home, { hasDatabase: contents.database !== undefined })
  requireSameNode(directory, home, contents)
  // The restored home needs the upgrade checks if it, or the backup, comes from an older release. A backup without keys
  // does not count, because it has no accounts.
  const needsUpgrade = isFromEarlierRelease(home) || (contents.source !== undefined && !contents.isUpgraded)
  const votingKey = isUpdate ? undefined : keyToRecover(restoring)
  if (contents.database !== undefined) await requireAllFiles(directory)

  if (!exists(home)) makeFolderSync(dirname(resolve(home)))
  makeFolderSync(home, 0o700)
  const unlock = await lockHome(home)
  const { database } = homePaths(home)
  // The database is built beside its final path, on the same disk, so that one rename puts it in place.
  const staging = `${database}.restoring`
  let unmark: (() => Promise<void>) | undefined
  try {
    if (!isUpdate) unmark = beginRestore(home)
    // A restore that was killed may have left a key in a temporary file.
    for (const name of fileNames) removeDraftsOf(join(home, name))
    removeTree(staging)
    const databaseNumber = contents.database === undefined ? 0 : await restoreDatabase(restoring, staging)
    if (votingKey !== undefined) await recover(restoring, votingKey, databaseNumber)
    // A failure from here on leaves the home half-restored.
    unmark = undefined
    await updateContacts(restoring)
    if (contents.database !== undefined) await restoreBlockAges(restoring)
    if (!needsUpgrade) markUpgraded(home)
    if (contents.isHostPermissioned) replaceFileSync(homePaths(home).hostPermissioned, '')
    if (!isUpdate) holdRestoredAccess(restoring)
    const kept = isUpdate ? [] : await restoreFiles(restoring)
    const hasNewKeys = !hasKeys(home)
    if (hasNewKeys) writeKeys(home, randomKeys())
    const missingAccountsFile =
      'accounts.yaml' in contents.files ? accountsTarget(restoring).wanted : undefined
    giveHome(restoring)
    if (contents.database !== undefined) {
      renameSync(staging, database)
      await syncDirectory(dirname(database))
    }
    await endRestore(home)
    const isRecovering = votingKey !== undefined
    return { contents, owner, isRecovering, hasNewKeys, kept, isUpdate, missingAccountsFile }
  } catch (error) {
    removeTree(staging)
    await unmark?.()
    giveHome(restoring)
    throw error
  } finally {
    await unlock()
  }
}

/** @returns the function that releases the lock. @throws HomeError */
export function lockHome(home: string): Promise<() => Promise<void>> {
  return lockRecord(homePaths(home).signingRecord).catch((error: unknown) => {
    if (errorCode(error) !== 'home-locked') throw error
    throw new HomeError('exists', `${home} is in use by another diseq process; stop it first`)
  })
}

function hasChain(home: string): boolean {
  return hasKeys(home) && exists(join(homePaths(home).database, 'CURRENT')) && !isBackup(home)
}

/** Refuses a home that cannot be restored into, above all one that already has a database. That also covers a running
 *  node, so the home's lock need not be tested. @throws HomeError */
export function requireVacant(home: string, { hasDatabase }: { readonly hasDatabase: boolean }): void {
  const { database, damagedDatabase, joiningDatabase, leftDatabase, movedTo } = homePaths(home)
  if (isBackup(home))
    throw new HomeError('exists', `${home}: this directory is a backup; choose another home`)
  if (exists(movedTo)) throw new HomeError('exists', `${home}: ${readTextFile(movedTo).trim()}`)
  for (const path of [database, damagedDatabase, joiningDatabase, leftDatabase].filter(exists))
    if (!isEmpty(path))
      throw new HomeError(
        'exists',
        `${home} is in use: it has a database; choose another home, or stop its node and move ${path} away`,
      )
  if (hasDatabase && isMountPoint(database))
    throw new HomeError(
      'contradiction',
      `${database}: a mount point, which a restore or a repair cannot replace; mount the disk elsewhere, and make ${join(home, 'database')} a symlink to a directory on it`,
    )
  if (database !== join(home, 'database') && !exists(database))
    throw new HomeError(
      'not-mounted',
      `${join(home, 'database')}: the symlink target ${database} does not exist; mount its disk, or create that directory`,
    )
}

function isEmpty(directory: string): boolean {
  for (const name of eachName(directory)) if (name !== 'lost+found' || !isMountPoint(directory)) return false
  return true
}

/** @throws HomeError if the home has another chain or other keys than the backup. */
export function requireSameNode(directory: string, home: string, contents: Contents): void {
  const chainOf = (each: string) => readGenesisFile(homePaths(each).genesis).hash
  if (exists(homePaths(home).genesis) && chainOf(home) !== chainOf(directory))
    throw new HomeError(
      'wrong-genesis',
      `${home}: this home belongs to another chain than the backup; choose another one`,
    )
  const differs = (name: string, read: (home: string) => string) =>
    name in contents.files && exists(join(home, name)) && read(home) !== read(directory)
  if (differs('keys/node.seed', peerIdOfHome) || differs('keys/voting.seed', votingKeyOf))
    throw new HomeError(
      'wrong-keys',
      `${home}: this home has other keys than the backup; choose another home, or use a backup made with --no-keys`,
    )
}

function votingKeyOf(home: string): PublicKey {
  return publicKeyOf(readVotingKeys(home).votingSeed)
}

/** The voting key that needs a signing recovery, because it may have signed before; undefined if there is none. A key
 *  from the backup always does, even a follower's, because that node may have become a validator after the backup. */
function keyToRecover({ directory, home, contents, genesis }: Restoring): PublicKey | undefined {
  const paths = homePaths(home)
  if ('keys/voting.seed' in contents.files) return votingKeyOf(directory)
  if (!exists(paths.votingSeed)) return undefined
  const key = votingKeyOf(home)
  if (exists(paths.signingRecord)) return key
  const { validators } = checkpointIn(homePaths(directory))?.set ?? genesis
  return validators.some(({ votingKey }) => votingKey === key) ? key : undefined
}

async function recover(
  { home, genesis }: Restoring,
  votingKey: PublicKey,
  databaseNumber: number,
): Promise<void> {
  const record = await openRecord(home, { genesis, votingKey, replacesDamaged: true })
  try {
    await startRecovery(home, { record, databaseNumber })
  } finally {
    await record.close()
  }
}

/** Suspends the tokens and peers that the restore is about to bring back, since they may have been revoked after the
 *  backup (held-access.ts). Files that the home still has are not restored, so their entries stay valid. The exception
 *  is an accounts file named by the service or by a restored config.yaml, which may be from the same old snapshot. */
function holdRestoredAccess(restoring: Restoring): void {
  const { directory, home, contents, accountsFile, listedPeers = [] } = restoring
  const [from, to] = [homePaths(directory), homePaths(home)]
  const hasKeptConfig = exists(to.config)
  const hasKeptAccounts = () =>
    hasKeptConfig && !accountsFile && exists(accountsPathOf(home, loadConfig({ home, env: {} })))
  const revivesConfig = 'config.yaml' in contents.files && !hasKeptConfig
  const config = revivesConfig ? readConfigFile(readTextFile(from.config), from.config) : {}
  const revivesAccounts = 'accounts.yaml' in contents.files && !quietly(hasKeptAccounts)
  const files = revivesAccounts ? [accountsToHold(from.accounts)] : []
  holdAccess(home, files, [...listedPeersOf(config), ...listedPeers])
}

/** @returns the files that were kept although the backup's differ. */
async function restoreFiles(restoring: Restoring): Promise<string[]> {
  const { directory, home, accountsFile, contents, owner } = restoring
  const kept: string[] = []
  const retired = retiredKeyNames(directory).filter((name) => name in contents.files)
  const names = [...fileNames.filter((name) => name !== listName && name in contents.files), ...retired]
  const saved = new Map(names.map((name) => [name, readFile(join(directory, name))]))
  if (contents.denials !== undefined) saved.set('denials.json', Buffer.from(contents.denials))
  // A backup with neither keys nor a database contains no messages to protect, so its guards are not applied to a home
  // that already has a config.yaml.
  if (contents.source === undefined && contents.database === undefined && exists(homePaths(home).config))
    saved.delete('guards.yaml')
  const add = (name: string, path = join(home, name), mode = 0o600): void => {
    const bytes = saved.get(name)
    if (bytes === undefined) return
    if (!exists(path)) replaceFileSync(path, bytes, { mode })
    else if (!bytes.equals(readFileSync(path))) kept.push(path)
  }
  for (const name of ['denials.json', ...settingNames]) add(name)
  // Record the path in guards.yaml. `diseq accounts` does not see the service's environment variables, and must edit
  // the same file that the node will read.
  if (accountsFile) keepGuards(home, accountsFile, { isReplacing: true })
  if ('accounts.yaml' in contents.files) {
    accountsToHold(homePaths(directory).accounts)
    const { path } = accountsTarget(restoring)
    if (path !== undefined) {
      const [isMissing, isInHome] = [!exists(path), path.startsWith(resolve(home) + sep)]
      makeFolderSync(dirname(path))
      add('accounts.yaml', path, isInHome ? 0o600 : 0o640)
      // The node's user controls this path through config.yaml. So a file outside the home stays root's, and that user
      // may only read it.
      if (isMissing) give(path, isInHome ? owner : owner && { ...owner, uid: 0 })
    }
  }
  for (const name of [...chainNames, 'checkpoint.json']) add(name)
  for (const name of [...retired, ...keyNames]) {
    mkdirSync(dirname(join(home, name)), { recursive: true, mode: 0o700 })
    add(name)
  }
  return kept
}

/** Where a restore writes the accounts file. The node's user can name any path in config.yaml, such as a script that
 *  root runs at login. So on that user's behalf, root creates the file only in the home or in /etc/diseq.
 *  @returns `path` to write to, and `wanted` if the settings name another path that was not used. */
function accountsTarget(restoring: Restoring): { path?: string; wanted?: string } {
  const { directory, home, accountsFile, contents, owner, leavesSharedAccounts } = restoring
  const path = resolve(accountsPathOf(home, accountsFile ? { accountsFile } : loadConfig({ home, env: {} })))
  const allows = (each: string, right: number) => quietly(() => accessSync(each, right) ?? true) === true
  if (path.startsWith(resolve(home) + sep) || allows(path, constants.R_OK)) return { path }
  const canCreate = (each: string): boolean =>
    allows(dirname(each), constants.F_OK) ? allows(dirname(each), constants.W_OK) : canCreate(dirname(each))
  // The path may have been chosen by any of these users: the new home's owner, the backup's owner, who can edit it, or
  // the original home's owner, who wrote its config.yaml.
  const user = [owner, statSync(directory), contents.source?.owner].find((each) => each && each.uid !== 0)
  const isForUser = process.geteuid?.() === 0 && user !== undefined
  if (isForUser ? isSharedAccountsFile(path, user) : !allows(path, constants.F_OK) && canCreate(path))
    return { path }
  if (leavesSharedAccounts && isSharedAccountsName(path)) return { wanted: path }
  return { path: resolve(homePaths(home).accounts), wanted: path }
}

/** Replaces the home's `block-ages` with the backup's, because the home's describes blocks of another database. If the
 *  backup has none, its blocks count as just received, so they are kept for a full retention period (protocol E7). */
async function restoreBlockAges({ home, contents, owner }: Restoring): Promise<void> {
  const path = homePaths(home).blockAges
  const record = new Bookmark(path)
  // Delete the file first, because writing to it would follow a symlink.
  await record.clear()
  await record.write(contents.blockAges ?? [0, 0])
  give(path, owner)
}

/** Updates what a node needs to find the current validators: its checkpoint and its peers. */
async function updateContacts({ directory, home, contents }: Restoring): Promise<void> {
  const [from, to] = [homePaths(directory), homePaths(home)]
  // Verify the home's checkpoint with the backup's genesis file, because an interrupted restore may have left it
  // without one.
  const present = checkpointIn({ ...to, genesis: from.genesis })
  const isNewer = (checkpointIn(from)?.height ?? 0) > (present?.height ?? 0)
  // If the backup has a database, the home's own checkpoint is kept, so that the node verifies that database against
  // it.
  if (isNewer && contents.database === undefined) replaceFileSync(to.checkpoint, readFile(from.checkpoint))
  const peers = Map.groupBy([...(await peersIn(directory)), ...(await peersIn(home))], ({ peerId }) => peerId)
  const merged = [...peers].map(([peerId, known]) => ({
    peerId,
    addresses: [...new Set(known.flatMap(({ addresses }) => addresses))],
  }))
  await new PeerFile(to.peers).save(merged)
}

/** Changes the owner of the home's root-owned files to `owner`. The home directory itself comes last, because from
 *  then on that user could replace the paths in it with symlinks. */
export function giveHome({ home, owner }: Pick<Restoring, 'home' | 'owner'>): void {
  if (owner === undefined) return
  const { signingRecord } = homePaths(home)
  const lock = `${signingRecord}.lock`
  const retired = retiredHomes(home).flatMap((each) =>
    [...keyNames, 'keys', ''].map((name) => join(each, name)),
  )
  const own = [
    ...retired,
    ...[...fileNames, 'keys/retired', 'keys', 'upgraded', 'held-access.json', 'REHEARSAL'].map((name) =>
      join(home, name),
    ),
  ]
  const lockFiles = exists(lock) ? readdirSync(lock).map((name) => join(lock, name)) : []
  for (const path of [...own, signingRecord, ...lockFiles, lock, `${home}/.`]) {
    const stats = lstatSync(path, { throwIfNoEntry: false })
    if (stats?.uid === 0 && (stats.isDirectory() || stats.nlink === 1)) give(path, owner)
  }
}
