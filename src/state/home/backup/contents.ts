// The layout of a backup. It has a home's files under their usual names, and two more:
//
// backup.json     what the backup is, with the hash of each file outside the database. Written last
// database.files  a line for each file of the database: its name, size, modification time and inode. The files have their
//                 own checksums, which the backup has verified unless the last two fields are missing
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

/** The voting key is last, so a home that has it has all keys. The waiting keys of a rotation are left out: they may sign
 *  after the backup, and finishing the rotation again would give them an empty signing record. */
export const keyNames = ['keys/vrf.seed', 'keys/node.seed', 'keys/voting.seed']
export const settingNames = ['guards.yaml', 'config.yaml']
/** The same at every node. */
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
  /** The home's `block-ages`, if it has one. As a file, it would make 0.7.0 refuse the backup. */
  readonly blockAges?: readonly number[]
  /** The text of the home's `denials.json`. As a file, it would make 0.8.0 refuse the backup. */
  readonly denials?: string
  /** Whether its settings need no upgrade step. Release 0.9.0 and earlier do not say. */
  readonly isUpgraded?: boolean
  /** Whether the node was permissioned because its host was. As a file, it would make 0.9.0 refuse the backup. */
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

/** A backup looks like a home, but a node must not run in it: it has old pending messages, and no signing record. */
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

/** The hashes of those of `fileNames` and the retired keys that are regular files in a directory. */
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

/** Verifies the files outside the database. @throws HomeError */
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
