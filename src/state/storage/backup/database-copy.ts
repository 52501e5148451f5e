// Copies a database that a node may be writing. The result is what a crash at one moment would have left, without the
// pool's value files and the markers of the node's run.
//
// Most files never change, and are linked or copied in rounds, each of which takes only what is new. Once few are left,
// these are all opened, and the logs' lengths fix the moment. The rest of the copy may then take any time.
import { closeSync, fstatSync, linkSync, mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode } from '../../../util/errors.ts'
import { pathOf } from '../leveldb/inspection.ts'
import { poolLane } from '../values/references.ts'
import { exists, replaceFileSync } from '../whole-file.ts'
import { copyFile, isSame, shareFile } from './file-copies.ts'
import { eachName } from './large-folders.ts'
import { attemptsMax, damaged, LiveFiles, openToCopy, tooBusy } from './live-files.ts'
import type { Room } from './room.ts'

export const databaseFolders = ['', 'values', 'pages']
/** The files of a copy that may have other names: a node replaces such a file rather than write to it. */
export const sharedName = /^(\d+\.ldb|values\/[0-9a-f]{4}-\d{10}\.values|pages\/\d{16}\.pages)$/
/** Its other files. */
export const unsharedName = /^(CURRENT|MANIFEST-\d+|\d+\.log)$/

export interface CopyProgress {
  readonly doneFiles: number
  readonly totalFiles: number
  /** Set once the files are copied, while they are verified. */
  readonly isVerifying?: true
}

interface CopyOptions {
  readonly from: string
  /** May hold an interrupted copy, which is resumed. */
  readonly to: string
  /** An earlier copy on the same file system as `to`, whose unchanged files are linked. */
  readonly earlier: string
  /** Asked for the whole copy before it starts, and again for each file, because the disk has other users. */
  readonly room?: Room
  /** Unchanging files that may be open at once. Only tests set it. */
  readonly heldMax?: number
}

/** The caller syncs the directories. @throws StorageError `read-failed` or that of `room`, or the system error. */
export function copyDatabase(options: CopyOptions): Generator<CopyProgress, void> {
  return new DatabaseCopy(options).run()
}

class DatabaseCopy {
  readonly #options: CopyOptions
  readonly #live: LiveFiles
  /** What has been copied since the node opened the database: tables by number, and other files with their versions. */
  #done = { manifest: '', tables: new Set<number>(), others: new Map<string, number>() }

  constructor(options: CopyOptions) {
    this.#options = options
    this.#live = new LiveFiles(options.from)
  }

  *run(): Generator<CopyProgress, void> {
    for (const folder of databaseFolders)
      mkdirSync(join(this.#options.to, folder), { recursive: true, mode: 0o700 })
    this.#options.room?.require(bytesToCopy(this.#options))
    for (let round = 0; round < attemptsMax; round += 1)
      try {
        if (yield* this.#round()) return
      } catch (error) {
        this.#live.allowDeletion(error)
      } finally {
        this.#live.release()
      }
    throw tooBusy(this.#options.from)
  }

  /** @returns whether the copy is complete. */
  *#round(): Generator<CopyProgress, boolean> {
    const { from, to, heldMax = 768 } = this.#options
    const live = this.#live
    const before = listAppended(from)
    live.refresh()
    if (this.#done.manifest !== live.manifest.id)
      this.#done = { manifest: live.manifest.id, tables: new Set(), others: new Map() }
    const due = [
      ...[...live.tables.keys()].filter((number) => !this.#done.tables.has(number)),
      ...before.closed.filter((name) => this.#done.others.get(name) !== this.#versionOf(name)),
    ]
    const totalFiles = live.tables.size + before.closed.length
    if (due.length > heldMax) {
      yield* this.#share(due, totalFiles)
      return false
    }

    for (const file of [...due, ...before.growing]) live.hold(nameOf(file))
    yield { doneFiles: totalFiles - due.length, totalFiles }
    const lengths = new Map([[live.manifest.name, live.manifest.sizeBytes]])
    for (const name of live.logs.map((number) => pathOf('', number, 'log')))
      lengths.set(name, fstatSync(live.hold(name)).size)
    // Values and pages are written before the log refers to them, so they are listed and measured after it.
    const after = listAppended(from)
    const known = new Set([...before.closed, ...before.growing])
    const added = [...after.closed, ...after.growing].filter((name) => !known.has(name))
    for (const name of [...before.growing, ...added]) lengths.set(name, fstatSync(live.hold(name)).size)
    if (mayHaveMissed(before, after) || live.isReopened) return false

    yield* this.#share(due, totalFiles)
    this.#options.room?.require([...lengths.values()].reduce((a, b) => a + b))
    for (const [name, sizeBytes] of lengths) copyFile(live.hold(name), join(to, name), sizeBytes)
    this.#keepOnly((name) => known.has(name) || lengths.has(name))
    replaceFileSync(join(to, 'CURRENT'), `${live.manifest.name}\n`, { mode: 0o600 })
    return true
  }

  /** Skips files that are gone. The next round shows whether they are still needed. */
  *#share(files: readonly (number | string)[], totalFiles: number): Generator<CopyProgress, void> {
    let missing: unknown
    for (const [at, file] of files.entries()) {
      yield { doneFiles: totalFiles - files.length + at, totalFiles }
      try {
        this.#shareOne(file)
      } catch (error) {
        if (errorCode(error) !== 'ENOENT') throw error
        missing ??= error
      }
    }
    if (missing !== undefined) throw missing
  }

  #shareOne(file: number | string): void {
    const { from, to, earlier } = this.#options
    const name = nameOf(file)
    const [path, held] = [join(from, name), this.#live.held.get(name)]
    const descriptor = held ?? openToCopy(path)
    try {
      const { size, mtimeMs } = fstatSync(descriptor)
      if (
        typeof file === 'number' &&
        size < (this.#live.tables.get(file)?.sizeBytes ?? 0) &&
        !this.#live.isReopened
      )
        throw damaged(path, 'it is truncated')
      shareFile(descriptor, join(to, name), [path, join(earlier, name)], this.#options.room)
      if (typeof file === 'number') this.#done.tables.add(file)
      else this.#done.others.set(name, isPages(name) ? mtimeMs : 0)
    } finally {
      if (held === undefined) closeSync(descriptor)
    }
  }

  /** A starting node rewrites the pages after the trie's checkpoint. Value files have only one version. */
  #versionOf(name: string): number {
    return isPages(name) ? statSync(join(this.#options.from, name)).mtimeMs : 0
  }

  /** Deletes what earlier rounds and interrupted runs have copied in vain. */
  #keepOnly(isNeeded: (name: string) => boolean): void {
    const { to } = this.#options
    const isLiveTable = (name: string) =>
      name.endsWith('.ldb') && this.#live.tables.has(Number.parseInt(name, 10))
    for (const name of filesOfCopy(to)) if (!isLiveTable(name) && !isNeeded(name)) rmSync(join(to, name))
  }
}

/** An estimate: the size of the files that can be neither linked nor reused. */
function bytesToCopy({ from, to, earlier }: CopyOptions): number {
  const statsIn = (directory: string, name: string) =>
    statSync(join(directory, name), { throwIfNoEntry: false })
  const { closed, growing } = listAppended(from)
  const own = Array.from(eachName(from))
  const changing = [...growing, ...own.filter((name) => unsharedName.test(name))]
  const fixed = canLink(from, to) ? [] : [...closed, ...own.filter((name) => sharedName.test(name))]
  let sizeBytes = 0
  for (const name of changing) sizeBytes += statsIn(from, name)?.size ?? 0
  for (const name of fixed) {
    const stats = statsIn(from, name)
    if (stats !== undefined && ![to, earlier].some((copy) => isSame(statsIn(copy, name), stats)))
      sizeBytes += stats.size
  }
  return sizeBytes
}

/** Equal device numbers do not settle it, because links cannot cross bind mounts. */
function canLink(from: string, to: string): boolean {
  const probe = join(to, 'PROBE')
  try {
    rmSync(probe, { force: true })
    linkSync(join(from, 'CURRENT'), probe)
    rmSync(probe)
    return true
  } catch {
    return false
  }
}

/** The names of a copy's files, with their folders. */
export function* filesOfCopy(directory: string): Generator<string, void> {
  for (const folder of databaseFolders)
    for (const name of eachName(join(directory, folder)))
      if (!databaseFolders.includes(name)) yield folder === '' ? name : `${folder}/${name}`
}

/** The value files, except the pool's, and the page files. */
interface Appended {
  readonly closed: readonly string[]
  /** The newest file of the pages and of each lane of values. */
  readonly growing: readonly string[]
  /** The numbers of all value files, including the pool's. */
  readonly numbers: readonly number[]
}

const poolPrefix = `values/${poolLane.toString(16)}-`
const nameOf = (file: number | string) => (typeof file === 'number' ? pathOf('', file, 'ldb') : file)
const isPages = (name: string) => name.startsWith('pages/')
const seriesOf = (name = '') => name.replace(/\d+\.\w+$/, '')
const numbersOf = (names: readonly string[]) =>
  names.filter((name) => !isPages(name)).map((name) => Number.parseInt(name.slice(poolPrefix.length), 10))

function listAppended(directory: string): Appended {
  const all = ['values', 'pages']
    .filter((folder) => exists(join(directory, folder)))
    .flatMap((folder) => Array.from(eachName(join(directory, folder)), (name) => `${folder}/${name}`))
    .filter((name) => sharedName.test(name))
  const names = all.filter((name) => !name.startsWith(poolPrefix)).sort()
  const growing = names.filter((name, at) => seriesOf(name) !== seriesOf(names[at + 1]))
  return { closed: names.filter((name) => !growing.includes(name)), growing, numbers: numbersOf(all) }
}

/** Whether the node may have created and deleted a needed file between two listings. Page files are deleted oldest first.
 *  Value files have consecutive numbers, and one is deleted only after a later one of its lane was created. */
function mayHaveMissed(before: Appended, after: Appended): boolean {
  const oldestPages = after.closed.find(isPages) ?? after.growing.find(isPages) ?? ''
  if (oldestPages > (before.growing.find(isPages) ?? '')) return true
  const last = before.numbers.reduce((a, b) => Math.max(a, b), 0)
  const newest = Math.max(last, ...numbersOf(after.growing))
  return after.numbers.filter((number) => number > last && number <= newest).length < newest - last
}
