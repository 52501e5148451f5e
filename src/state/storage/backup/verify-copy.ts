// Verifies the checksums in a copy of a database, from its files alone, so that a damaged copy replaces no backup. Only the
// data in use counts: the bytes that a node has repaired stay in their old files.
import { closeSync, openSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { sha256 } from '../../../core/crypto/native/index.ts'
import { extentOf, LocalStateTrie, nextPageId, TrieError } from '../../../core/trie/index.ts'
import { atOnce } from '../../../util/steps.ts'
import { type CheckedStore, checked } from '../checked-store.ts'
import { stripChecksum } from '../checksummed.ts'
import { isDamage, unlessDamaged } from '../errors.ts'
import type { KeyRange } from '../key-value.ts'
import { allOf, metaKeys } from '../keys.ts'
import { repairTable } from '../leveldb/table.ts'
import { firstPageOf, pageFileName, pagesDirectory } from '../pages/page-bytes.ts'
import { PageFileReader } from '../pages/page-reader.ts'
import {
  decodeList,
  decodeReference,
  laneOf,
  listKey,
  listsFrom,
  poolLane,
  type Reference,
  valueFileName,
} from '../values/references.ts'
import { exists } from '../whole-file.ts'
import type { CopyProgress } from './database-copy.ts'
import { eachName } from './large-folders.ts'
import { damaged, readAt } from './live-files.ts'
import { readerOf, readRecords } from './read-records.ts'

interface Copy {
  readonly directory: string
  /** The original database, which errors name. */
  readonly source: string
  /** The names of the files that no earlier call has verified. */
  readonly changed: ReadonlySet<string>
  readonly onProgress: (progress: CopyProgress) => void
}

/** Called before each changed file is read. */
type OnFile = () => void

/** Value files whose keys are looked up together. Each lookup reads LevelDB's logs again, and holds all its keys in memory. */
const valueFilesPerStep = 4

/** @throws StorageError `read-failed`, naming the damaged file. */
export async function verifyCopy(copy: Copy): Promise<void> {
  const { directory, source, changed, onProgress } = copy
  let doneFiles = 0
  const onFile: OnFile = () =>
    onProgress({ doneFiles: doneFiles++, totalFiles: changed.size, isVerifying: true })
  for (const name of changed) {
    if (!name.endsWith('.ldb')) continue
    onFile()
    const { fault } = atOnce(repairTable(readFileSync(join(directory, name))))
    if (fault !== undefined) throw damaged(join(source, name), fault)
  }
  const meta = checked(readerOf(readRecords(directory, [allOf('meta')])))
  for (const lists of unverifiedLists(copy, onFile)) verifyValues(copy, meta, lists)
  const checkpoint = meta.get(metaKeys.trieCheckpoint)
  if (checkpoint !== undefined)
    await verifyPages(copy, stripChecksum('trie checkpoint', metaKeys.trieCheckpoint, checkpoint), onFile)
}

/** Yields the ranges of the key lists of all value files but the verified ones, so a missing file's are included. */
function* unverifiedLists({ directory, changed }: Copy, onFile: OnFile): Generator<KeyRange[], void> {
  const files = Array.from(eachName(join(directory, 'values')), (name) => ({
    name: `values/${name}`,
    number: Number.parseInt(name.slice(name.indexOf('-') + 1), 10),
  })).sort((a, b) => a.number - b.number)
  let [ranges, next, changedCount] = [[] as KeyRange[], 0, 0]
  for (const { name, number } of files) {
    const end = changed.has(name) ? number + 1 : number
    if (next < end) ranges.push({ gte: listKey(next, 0), lt: listKey(end, 0) })
    next = number + 1
    if (!changed.has(name)) continue
    onFile()
    if (++changedCount % valueFilesPerStep > 0) continue
    yield ranges
    ranges = []
  }
  yield [...ranges, listsFrom(next)]
}

function verifyValues({ directory, source }: Copy, meta: CheckedStore, lists: readonly KeyRange[]): void {
  const keys = readRecords(directory, lists).flatMap((list) => {
    const listed = decodeList(...list)
    if (listed === undefined) throw damaged(source, 'the keys of a value file are corrupted')
    // A restore drops the pool, so a copy lacks its files.
    return listed.filter((key) => laneOf(key) !== poolLane)
  })
  if (keys.length === 0) return
  const ranges = keys.map((key) => ({ gte: key, lt: Buffer.concat([key, Uint8Array.of(0)]) }))
  for (const [key, stored] of readRecords(directory, ranges)) {
    const reference = decodeReference(key, stored)
    if (reference === undefined) continue
    const name = `values/${valueFileName(laneOf(key) ?? 0, reference.file)}`
    const value = readValue(join(directory, name), reference)
    if (typeof value === 'string') throw damaged(join(source, name), value)
    if (unlessDamaged(() => meta.valueOf(key, value)) === undefined)
      throw damaged(join(source, name), 'it is corrupted')
  }
}

/** @returns the value, or what is wrong with the file. */
function readValue(path: string, { offset, length }: Reference): Uint8Array | string {
  if (!exists(path)) return 'it is missing'
  const descriptor = openSync(path, 'r')
  try {
    const value = readAt(descriptor, offset, offset + length)
    return value.length < length ? 'it is truncated' : value
  } finally {
    closeSync(descriptor)
  }
}

async function verifyPages(copy: Copy, checkpoint: Uint8Array, onFile: OnFile): Promise<void> {
  const source = new PageFileReader(pagesDirectory(copy.directory))
  try {
    if (unlessDamaged(() => arePagesWhole(copy, source, extentOf(checkpoint), onFile)) === true) return
    // The log keeps the damaged pages of tries that were rebuilt, so only a walk of all tries settles it.
    const trie = new LocalStateTrie({ source, hash: sha256, checkpoint, pastMax: 0 })
    for (let step = await trie.scrub(0); step !== 'done'; step = await trie.scrub(0))
      if (typeof step === 'object') throw new TrieError(step)
  } catch (error) {
    throw error instanceof TrieError || isDamage(error)
      ? damaged(pagesDirectory(copy.source), error.message)
      : error
  } finally {
    source.close()
  }
}

/** Whether the files cover the checkpoint's pages, and the changed ones are intact. @throws StorageError `corrupted` */
function arePagesWhole(
  { directory, changed }: Copy,
  source: PageFileReader,
  { firstId, nextId }: ReturnType<typeof extentOf>,
  onFile: OnFile,
): boolean {
  const firsts = Array.from(eachName(pagesDirectory(directory)))
    .flatMap((name) => firstPageOf(name) ?? [])
    .sort((a, b) => a - b)
  let covered = firstId
  for (const first of firsts) {
    if (first > covered && covered < nextId) return false
    const name = `pages/${pageFileName(first)}`
    const fileEnd = first + statSync(join(directory, name)).size
    covered = Math.max(covered, fileEnd)
    if (!changed.has(name)) continue
    onFile()
    // The node may have been writing the end of the last file, which every copy takes anew.
    const end = first === firsts.at(-1) ? Math.min(fileEnd, nextId) : fileEnd
    for (let id = Math.max(first, firstId); id < end;) {
      const last = source.from(id).at(-1)
      if (last === undefined) return false
      id = nextPageId(last)
    }
  }
  return covered >= nextId
}
