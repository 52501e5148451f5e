// `diseq backup`: copies what is needed to restore a node, whether or not it is running. It writes nothing to the home.
import { mkdirSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { contentOfList, rulesOf } from '../../../core/codec/index.ts'
import type { CheckpointJson } from '../../../proofs/index.ts'
import {
  attestersIn,
  Bookmark,
  type CopyProgress,
  ForkFile,
  readLastBlock,
  readStoredSets,
  StorageError,
} from '../../storage/index.ts'
import { exists, replaceFileSync } from '../../storage/whole-file.ts'
import type { Genesis, Validator } from '../../../core/types/index.ts'
import { quietly } from '../../../util/quietly.ts'
import { isFromEarlierRelease } from '../access-checks.ts'
import { accountsOfHome } from '../accounts-file.ts'
import { checkpointIn } from '../checkpoint.ts'
import { accountsPathOf, type Settings } from '../config.ts'
import { readGenesisFile } from '../genesis.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { requireWholeKeySet } from '../key-rotation.ts'
import { peerIdOfHome, requireIntactKeys } from '../keys.ts'
import { ownerOf } from '../owner.ts'
import { isThere, readFile } from '../text.ts'
import { copyVerified, requireWholeDatabase } from './backup-database.ts'
import {
  backupType,
  type Contents,
  chainNames,
  contentsIn,
  hashFiles,
  keyNames,
  retiredKeyNames,
  settingNames,
} from './contents.ts'
import { finishSwap, replaceBackup, requireOutsideStores, requireReplaceable } from './destination.ts'
import { keptRemedy, requireNoLostFiles, requireNoLostForks, requireValidatorKeys } from './lost-files.ts'
import { writePublicFiles } from './public-files.ts'
import { refuseHalfRestored } from './unfinished-restore.ts'

interface BackupOptions {
  readonly home: string
  readonly directory: string
  readonly settings: Settings
  readonly hasKeys: boolean
  /** Whether to include the database. By default it is included only in a backup with keys, and only if the validator
   *  is a quorum by itself, because then no other node may have its latest blocks. */
  readonly hasDatabase: boolean | undefined
  readonly onProgress: (progress: CopyProgress) => void
  readonly onWarning: (text: string) => void
}

/** @throws HomeError, StorageError or the system error, leaving the directory's earlier backup in place. */
export async function backUp(options: BackupOptions): Promise<Contents> {
  const { home, directory, settings, hasKeys } = options
  requireOutsideStores(directory, home)
  // Take the time before reading any file. After a restore, the operator redoes every revocation made since this time,
  // so a later timestamp could hide one.
  const time = Date.now()
  const genesis = readGenesisFile(homePaths(home).genesis)
  const origin = {
    genesis: genesis.hash,
    ...(hasKeys && { source: { home: realpathSync(home), owner: ownerOf(home) } }),
  }
  refuseHalfRestored(home)
  await finishSwap(directory)
  requireReplaceable(directory, home, origin)
  // Fail if a key or the accounts file is missing or damaged, so that the backup that still has it is not replaced.
  if (hasKeys) {
    requireIntactKeys(home)
    accountsOfHome(home, settings)
  }
  const set = { ...genesis, ...(await validatorsOf(home, genesis)) }
  const hasDatabase = options.hasDatabase ?? (hasKeys && isQuorumAlone(options, set))
  if (hasDatabase) await requireWholeDatabase(home)
  return replaceBackup(directory, async (draft) => {
    for (const name of [...chainNames, 'checkpoint.json']) copyIfThere(join(home, name), join(draft, name))
    await requireIntactRecords(home, genesis)
    await requireNoLostForks(draft, options)
    requireNoLostLists(draft, options, genesis)
    const secrets = hasKeys && (await addPrivateFiles(options, draft, set.validators))
    // Read the block ages before copying the database, so that they mention no block that the copy lacks.
    const blockAges = hasDatabase ? await new Bookmark(homePaths(home).blockAges).read() : []
    const database = hasDatabase ? await addDatabase(options, draft, genesis) : undefined
    requireNoLostBlocks(directory, database)
    if (!hasDatabase)
      await addCheckpoint(homePaths(home).database, draft, genesis).catch((error: unknown) => {
        // A damaged database must not fail the backup: a failing disk is exactly when the keys need saving.
        if (!(error instanceof StorageError)) throw error
        options.onWarning(`The backup has no current checkpoint: ${error.message}.`)
      })
    if (!hasKeys) await writePublicFiles(home, settings, draft)
    // A restore may have begun since the first check.
    refuseHalfRestored(home)
    const files = await hashFiles(draft)
    const chain = { ...(database && { database }), ...(blockAges.length > 0 && { blockAges }) }
    return {
      type: backupType,
      time,
      ...origin,
      ...chain,
      ...secrets,
      isUpgraded: !isFromEarlierRelease(home),
      ...(exists(homePaths(home).hostPermissioned) && { isHostPermissioned: true }),
      files,
    }
  })
}

/** Refuses to back up a damaged forks.json or attesters.json, which would replace a good copy. A node does not start
 *  with the former, and the signed lists in the latter cannot be signed again.
 *  @throws HomeError or StorageError */
async function requireIntactRecords(home: string, genesis: Genesis): Promise<void> {
  const { forks, attesters } = homePaths(home)
  await new ForkFile(forks).load()
  const text = isThere(attesters) ? readFile(attesters).toString() : undefined
  if (text !== undefined && quietly(() => attestersIn(text, genesis.hash)) === undefined)
    throw new HomeError(
      'wrong-file',
      `${attesters} is corrupted; copy it back from a backup, or restart the node, which asks its peers for the lists`,
    )
}

/** Refuses a draft that lacks an attester list that the earlier backup has. A node never discards one, so it must have
 *  lost its file and started an empty one. @throws HomeError */
function requireNoLostLists(draft: string, { home, directory }: BackupOptions, genesis: Genesis): void {
  const listsIn = (each: string) =>
    quietly(() =>
      attestersIn(readFile(homePaths(each).attesters).toString(), genesis.hash).lists.map(contentOfList),
    ) ?? []
  const drafted = new Set(listsIn(draft))
  if (listsIn(directory).every((list) => drafted.has(list))) return
  throw new HomeError(
    'missing',
    `${homePaths(home).attesters}: it lacks attester lists that the backup in ${directory} has; stop the node and copy that file back, or wait until the node has them from its peers`,
  )
}

/** Copies the keys, settings and accounts into the draft. Call it before the database copy, which takes long, so that
 *  these files are still the ones that were checked.
 *  @returns the fields to add to the manifest. */
async function addPrivateFiles(
  options: BackupOptions,
  draft: string,
  validators: readonly Validator[],
): Promise<Pick<Contents, 'denials'>> {
  const { home, settings } = options
  for (const name of [...keyNames, ...retiredKeyNames(home), ...settingNames, 'peers.json'])
    copyIfThere(join(home, name), join(draft, name))
  copyIfThere(accountsPathOf(home, settings.config), homePaths(draft).accounts)
  requireWholeKeySet(draft, home)
  await requireNoLostFiles(draft, options)
  requireValidatorKeys(draft, options, validators)
  const { denials } = homePaths(home)
  return isThere(denials) ? { denials: readFile(denials).toString() } : {}
}

/** The newest validator set that the home knows. It comes from the database or, if that is missing or damaged, from
 *  the checkpoint or the genesis file. */
async function validatorsOf(home: string, genesis: Genesis): Promise<Pick<Genesis, 'validators' | 'limits'>> {
  const paths = homePaths(home)
  const read = exists(join(paths.database, 'CURRENT')) ? readStoredSets(paths.database) : undefined
  const sets = await read?.catch((error: unknown) => {
    if (!(error instanceof StorageError)) throw error
  })
  return sets?.stored.at(-1)?.set ?? checkpointIn(paths)?.set ?? genesis
}

/** Whether the home's validator is a quorum by itself, and so can finalize blocks that no other node has. A node with
 *  a remote signer is assumed to act for any such validator, because a standby's peer id is not in the set. */
function isQuorumAlone({ home, settings }: BackupOptions, set: Parameters<typeof rulesOf>[0]): boolean {
  if (!exists(join(homePaths(home).database, 'CURRENT'))) return false
  const { quorum } = rulesOf(set).thresholds
  const isOwn = ({ peerId }: Validator) =>
    settings.config.signer !== undefined || peerId === peerIdOfHome(home)
  return set.validators.some((each) => each.power >= quorum && isOwn(each))
}

/** Refuses to replace a backup with one that has fewer blocks. That would happen after a node has lost its database
 *  and started an empty one. */
function requireNoLostBlocks(directory: string, next: Contents['database']): void {
  const { height = 0 } = contentsIn(directory)?.database ?? {}
  if (height <= (next?.height ?? 0)) return
  const loss = next ? `the home has it only up to block ${next.height}` : 'the new one would have no database'
  throw new HomeError(
    'exists',
    `${directory}: it holds the chain up to block ${height}, but ${loss}; ${keptRemedy}`,
  )
}

function copyIfThere(from: string, to: string): void {
  if (!isThere(from)) return
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 })
  replaceFileSync(to, readFile(from), { mode: 0o600 })
}

async function addDatabase(
  options: BackupOptions,
  draft: string,
  genesis: Genesis,
): Promise<Contents['database']> {
  const totals = await copyVerified(options, draft)
  return { height: await addCheckpoint(join(draft, 'database'), draft, genesis), ...totals }
}

/** Writes a checkpoint of the database's last block into the draft. If the home's own checkpoint is higher, because
 *  the node is still syncing up to it, that one is kept.
 *  @returns the height of the last block. */
async function addCheckpoint(database: string, draft: string, genesis: Genesis): Promise<number> {
  const last = exists(join(database, 'CURRENT')) ? await readLastBlock(database, genesis) : undefined
  if (last === undefined) return 0
  const { height, blockId: id, time, from } = last
  const set = Buffer.from(last.set.bytes).toString('base64')
  const checkpoint: CheckpointJson = {
    type: 'diseq/1/checkpoint',
    genesis: genesis.hash,
    height,
    id,
    time,
    from,
    set,
  }
  const paths = homePaths(draft)
  if (height > (checkpointIn(paths)?.height ?? 0))
    replaceFileSync(paths.checkpoint, `${JSON.stringify(checkpoint)}\n`, { mode: 0o600 })
  return height
}
