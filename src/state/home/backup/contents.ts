// The layout of a backup. It has a home's files under their usual names, and two more:
//
// - `backup.json` is the manifest. It describes the backup, has the hash of each file outside the database, and is
//   written last.
// - `database.files` lists each database file with its size, modification time and inode. These files have their own
//   checksums. A line with all four fields means that the backup has verified them.
import { createHash } from 'node:crypto'
import { createReadStream, lstatSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isIoError } from '../../storage/errors.ts'
import { openToRead, readAllowed } from '../../storage/owner-reads.ts'
import { exists } from '../../storage/whole-file.ts'
import { isJson } from '../../../util/json.ts'
import { HomeError } from '../home-error.ts'
import { retiredHomes } from '../key-rotation.ts'
import type { Owner } from '../owner.ts'

export const backupType = 'diseq/1/backup'
export const contentsName = 'backup.json'
export const listName = 'database.files'
const contentsBytesMax = 16 * 1024 * 1024

/** The key files, in the order in which they are restored. The voting key is last, so a home that has it has all keys.
 *  The new keys of an unfinished rotation are not backed up. They may sign after the backup, and finishing the
 *  rotation again after a restore would give them an empty signing record, with which they could double-sign. */
export const keyNames = ['keys/vrf.seed', 'keys/node.seed', 'keys/voting.seed']
export const settingNames = ['guards.yaml', 'config.yaml']
/** Files that describe the chain, and so are the same at every node. */
export const chainNames = ['forks.json', 'attesters.json', 'genesis.json']
/** Every file that a backup may have outside its database, except for the retired keys. */
export const fileNames = [
  ...keyNames,
  ...settingNames,
  ...chainNames,
  'accounts.yaml',
  'peers.json',
  'checkpoint.json',
  listName,
]

/** The files of the retired keys in a home or a backup, some of which may not exist. */
export function retiredKeyNames(directory: string): string[] {
  return retiredHomes(directory).flatMap((each) =>
    keyNames.map((name) => `keys/retired/${basename(each)}/${name}`),
  )
}

export interface Contents {
  readonly type: typeof backupType
  readonly time: number
  /** The genesis hash. */
  readonly genesis: string
  /** Absent in a backup without keys. */
  readonly source?: { readonly home: string; readonly owner: Owner }
  readonly database?: { readonly height: number; readonly fileCount: number; readonly sizeBytes: number }
  /** The home's `block-ages`, if it has one. It is stored here because release 0.7.0 refuses a backup with an unknown
   *  file. */
  readonly blockAges?: readonly number[]
  /** The text of the home's `denials.json`. It is stored here because release 0.8.0 refuses a backup with an unknown
   *  file. */
  readonly denials?: string
  /** Whether the backed-up settings need no upgrade step. Absent in backups by release 0.9.0 and earlier. */
  readonly isUpgraded?: boolean
  /** Whether the node had inherited being permissioned from its peers (protocol C14). It is stored here because
   *  release 0.9.0 refuses a backup with an unknown file. */
  readonly isHostPermissioned?: true
  /** SHA-256 by name. */
  readonly files: Readonly<Record<string, string>>
}

export function incomplete(directory: string, fault: string): HomeError {
  return new HomeError(
    'wrong-file',
    `${directory}: the backup is incomplete or damaged (${fault}); use another one`,
  )
}

/** Undefined if the directory has no valid backup.json. */
export function contentsIn(directory: string): Contents | undefined {
  const path = join(directory, contentsName)
  const text = exists(path) ? readAllowed(path).toString() : ''
  const { checksum, ...contents } = (isJson(text) && JSON.parse(text)) || {}
  return contents.type === backupType && checksum === checksumOf(contents) ? contents : undefined
}

/** Whether the directory is a backup. A backup looks like a home, but a node must not run in it, because it has
 *  outdated pending messages and no signing record. */
export function isBackup(directory: string): boolean {
  try {
    const { size } = statSync(join(directory, contentsName))
    return size <= contentsBytesMax && contentsIn(directory) !== undefined
  } catch (error) {
    if (isIoError(error)) throw error
    // A home may have an unrelated file of that name, such as a dump that only root can read.
    return false
  }
}

export function contentsText(contents: Contents): string {
  return `${JSON.stringify({ ...contents, checksum: checksumOf(contents) }, undefined, 2)}\n`
}

function checksumOf(contents: Contents): string {
  return createHash('sha256').update(JSON.stringify(contents)).digest('hex')
}

/** The SHA-256 of each backup file in a directory (`fileNames` and the retired keys), by name. Anything that is
 *  missing or not a regular file is skipped. */
export async function hashFiles(directory: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {}
  for (const name of [...fileNames, ...retiredKeyNames(directory)]) {
    if (lstatSync(join(directory, name), { throwIfNoEntry: false })?.isFile() !== true) continue
    const hash = createHash('sha256')
    for await (const chunk of createReadStream('', { fd: openToRead(join(directory, name)) }))
      hash.update(chunk)
    files[name] = hash.digest('hex')
  }
  return files
}

/** Reads the manifest, and verifies the files outside the database against its hashes. @throws HomeError */
export async function verifiedContents(directory: string): Promise<Contents> {
  const contents = contentsIn(directory)
  if (contents === undefined)
    throw new HomeError(
      'wrong-file',
      `${directory}: not a backup, or an incomplete one: it has no valid ${contentsName}; name a directory that "diseq backup" has finished`,
    )
  const found = await hashFiles(directory)
  for (const [name, hash] of Object.entries(contents.files))
    if (found[name] !== hash)
      throw incomplete(directory, `${name} ${name in found ? 'has changed' : 'is missing'}`)
  return contents
}
