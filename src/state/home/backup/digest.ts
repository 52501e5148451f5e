// A digest of the files whose change needs a new backup: the keys, the settings with their lists, and the accounts. A home
// and a backup with the same files have the same digest.
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { errorCode } from '../../../util/errors.ts'
import { type Contents, keyNames, settingNames } from './contents.ts'

const [accountsName, denialsName] = ['accounts.yaml', 'denials.json']
const watchedNames = [...keyNames, ...settingNames, accountsName, denialsName]
const retiredVotingKey = /^keys\/retired\/before-[0-9a-f]{16}\/keys\/voting\.seed$/

const hashOf = (content: string | Uint8Array) => createHash('sha256').update(content).digest('hex')

/** @param hashes SHA-256 by file name. */
function digestOf(hashes: Readonly<Record<string, string | undefined>>): string {
  const retired = Object.keys(hashes).filter((name) => retiredVotingKey.test(name) && hashes[name])
  return hashOf(
    [...watchedNames, ...retired.sort()].map((name) => `${name} ${hashes[name] ?? ''}\n`).join(''),
  )
}

export function digestOfBackup({ files, denials }: Contents): string {
  return digestOf({ ...files, [denialsName]: denials === undefined ? undefined : hashOf(denials) })
}

/** The digest of a home's current files. Never throws: an unreadable file gives a digest that matches no backup. */
export async function digestOfHome(home: string, accountsFile: string): Promise<string> {
  const folders = await readdir(join(home, 'keys/retired')).catch(() => [])
  const retired = folders.map((folder) => `keys/retired/${folder}/keys/voting.seed`)
  const hashes: Record<string, string | undefined> = {}
  for (const name of [...watchedNames, ...retired])
    hashes[name] = await readFile(name === accountsName ? accountsFile : join(home, name)).then(
      hashOf,
      (error) => (errorCode(error) === 'ENOENT' ? undefined : 'unreadable'),
    )
  return digestOf(hashes)
}
