// Keeps a home usable by its service after root has run a command on it. Even a command that only reads creates files,
// because LevelDB replaces several of its own whenever it opens a database.
import { lchownSync, lstatSync, readdirSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'
import { homePaths } from '../home/home-paths.ts'

/** Call before a command. The returned function gives the files that root has created since then to the user who owns
 *  the home's keys. It never throws, because the command itself reports a home that it cannot use. */
export function keepOwner(home: string): () => void {
  const owner = process.geteuid?.() === 0 ? quietly(() => statSync(homePaths(home).keys)) : undefined
  if (owner === undefined || owner.uid === 0) return () => undefined
  const { database } = homePaths(home)
  // The database may be on another disk, with the directory that `check` uses next to it.
  const roots = [`${home}/.`, database, `${database}.check`]
  // File times come from a coarser clock.
  const sinceMs = Date.now() - 100
  const visit = (path: string) =>
    quietly(() => {
      const stats = lstatSync(path)
      const isNew = stats.uid === 0 && isCreatedSince(stats, sinceMs)
      if (isNew) lchownSync(path, owner.uid, owner.gid)
      if (stats.isDirectory() && (isNew || stats.uid === owner.uid || path === roots[0]))
        for (const name of readdirSync(path)) visit(join(path, name))
    })
  return () => roots.forEach(visit)
}

/** A second hard link would make a file elsewhere on the disk look like one of the home's. */
function isCreatedSince(stats: Stats, sinceMs: number): boolean {
  // Some file systems do not record the time of creation.
  return (stats.birthtimeMs || stats.ctimeMs) >= sinceMs && (stats.isDirectory() || stats.nlink === 1)
}

function quietly<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
