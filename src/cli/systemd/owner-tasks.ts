// Everything that the service reads or writes in a home. These run as the home's owner (state/home/owner-process.ts), because a
// compromised node can replace any of its files by a symlink. Their arguments and results cross a process boundary.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { parseDocument } from 'yaml'
import { checkAccessSettings } from '../../state/home/access-checks.ts'
import { backUp } from '../../state/home/backup/backup.ts'
import {
  type Contents,
  contentsName,
  contentsText,
  hashFiles,
  verifiedContents,
} from '../../state/home/backup/contents.ts'
import { digestOfHome } from '../../state/home/backup/digest.ts'
import { readLastBackup, writeLastBackup } from '../../state/home/backup/last-backup.ts'
import { keptRemedy, requireNoLostFiles, requireNoLostForks } from '../../state/home/backup/lost-files.ts'
import { markRehearsal } from '../../state/home/backup/rehearsal.ts'
import { requireSameNode, restore } from '../../state/home/backup/restore.ts'
import { beginRestore, endRestore } from '../../state/home/backup/unfinished-restore.ts'
import { accountsPathOf, loadConfig, loadSettings } from '../../state/home/config.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { peerIdOfHome } from '../../state/home/keys.ts'
import { otherOwnerOf } from '../../state/home/owner.ts'
import { listeners, type RunTask as RunOwnTask, withTasks } from '../../state/home/owner-process.ts'
import { unappliedOptions } from '../../state/home/running-settings.ts'
import { readTextFile } from '../../state/home/text.ts'
import { exists, replaceFileSync } from '../../state/storage/whole-file.ts'
import { inPrivateDirectory, ServiceError } from './system.ts'

/** A home, and the DISEQ_* variables that its node runs with. */
export interface NodeHome {
  readonly home: string
  readonly env: Readonly<Record<string, string>>
}

export type RunTask = RunOwnTask<typeof tasks>

export function withOwnerOf<T>(
  home: string,
  work: (runTask: RunTask) => Promise<T>,
  own: Partial<typeof listeners> = {},
): Promise<T> {
  return withTasks({ owner: otherOwnerOf(home), tasks, url: import.meta.url, ...own }, work)
}

const accountsFileOf = (node: NodeHome) => resolve(accountsPathOf(node.home, loadConfig(node)))

export const tasks = {
  accountsFileOf,
  readLastBackup,
  writeLastBackup,
  endRestore,
  markRehearsal,
  requireSameNode,
  verifiedContents,
  digestOfHome,
  unappliedOptions: ({ home, env }: NodeHome) => unappliedOptions(home, env),
  checkAccessSettings: (node: NodeHome) => checkAccessSettings(node.home, loadSettings(node)),
  peerIdsOf: (node: NodeHome) => ({
    peerId: peerIdOfHome(node.home),
    formerPeerIds: loadConfig(node).denylist,
  }),

  /** Replaces the backup on the local disk. */
  async copyHome(node: NodeHome, directory: string): Promise<Contents> {
    const settings = loadSettings(node)
    return backUp({ home: node.home, directory, settings, hasKeys: true, hasDatabase: true, ...listeners })
  },

  /** Compares the local copy with a snapshot's keys and settings. @param files by name. @throws ServiceError */
  requireKeysOf(
    node: NodeHome,
    copy: string,
    snapshot: string,
    files: ReadonlyMap<string, Uint8Array>,
  ): Promise<void> {
    return inPrivateDirectory(async (directory) => {
      for (const [name, bytes] of files) {
        mkdirSync(dirname(join(directory, name)), { recursive: true })
        writeFileSync(join(directory, name), bytes)
      }
      const replacement = { home: node.home, directory, settings: loadSettings(node) }
      const compared = requireNoLostFiles(copy, replacement).then(() => requireNoLostForks(copy, replacement))
      await compared.catch(({ message }: Error) => {
        const remedy = 'if the home is right, choose another repository with "diseq service install"'
        throw new ServiceError(message.replaceAll(directory, snapshot).replace(keptRemedy, remedy))
      })
    })
  },

  /** Marks the home as half-restored, and makes the directory for the download.
   *  @returns whether an earlier restore had marked it. */
  beginDownload(home: string, download: string): boolean {
    const wasMarked = exists(homePaths(home).restoring)
    mkdirSync(download, 0o700)
    beginRestore(home)
    return wasMarked
  },

  /** `diseq accounts` then edits the file that guards.yaml records, which is the service's. */
  unsetAccountsFile(home: string): void {
    const { config } = homePaths(home)
    const document = parseDocument(readTextFile(config))
    document.delete('accountsFile')
    replaceFileSync(config, String(document))
  },

  /** Takes `accountsFile` out of a downloaded backup's config.yaml, so that a trial home cannot edit the live node's. */
  async detachAccounts(directory: string, contents: Contents): Promise<void> {
    if (!('config.yaml' in contents.files)) return
    const { config } = homePaths(directory)
    const document = parseDocument(readTextFile(config))
    if (!document.has('accountsFile')) return
    document.set('accountsFile', 'accounts.yaml')
    writeFileSync(config, String(document))
    const files = await hashFiles(directory)
    writeFileSync(join(directory, contentsName), contentsText({ ...contents, files }))
  },

  restore: (options: Omit<Parameters<typeof restore>[0], 'onProgress'>) =>
    restore({ ...options, onProgress: listeners.onProgress }),
}
