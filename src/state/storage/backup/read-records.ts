// Reads small ranges of keys from LevelDB's files, whether or not a node has the database open. LevelDB itself has
// no read-only mode, and admits one process.
import { join } from 'node:path'
import type { KeyRange, KeyValueEntry, KeyValueStore } from '../key-value.ts'
import { keySuffixBytes } from '../leveldb/cursor.ts'
import { pathOf } from '../leveldb/inspection.ts'
import { type Log, parseLog } from '../leveldb/log.ts'
import { hasGap, operationsOf } from '../leveldb/recovery.ts'
import { readTable } from '../leveldb/table.ts'
import { attemptsMax, damaged, LiveFiles, readAt, tooBusy } from './live-files.ts'

/** Whether any key from `first` to `last` is wanted. */
type IsWanted = (first: Uint8Array, last: Uint8Array) => boolean
/** The newest version of each key, by the key in hex. A deletion has no value. */
type Versions = Map<string, { readonly value: Uint8Array | undefined; readonly order?: bigint }>

/** The entries in these ranges at one moment, in order and as they are stored. Ranges that overlap must be equal.
 *  @throws StorageError `read-failed`. */
export function readRecords(directory: string, ranges: readonly KeyRange[]): KeyValueEntry[] {
  const isWanted = overlapWith(ranges)
  const live = new LiveFiles(directory, ({ firstKey, lastKey }) => isWanted(firstKey, lastKey))
  for (let attempt = 0; attempt < attemptsMax; attempt += 1)
    try {
      live.refresh()
      const versions = new Map([...inTables(directory, live, isWanted), ...inLogs(directory, live, isWanted)])
      return [...versions]
        .flatMap(([key, { value }]): KeyValueEntry[] => (value ? [[Buffer.from(key, 'hex'), value]] : []))
        .sort(([a], [b]) => Buffer.compare(a, b))
    } catch (error) {
      live.allowDeletion(error)
    } finally {
      live.release()
    }
  throw tooBusy(directory)
}

/** Searches by bisection, because a caller may want thousands of single keys. */
function overlapWith(ranges: readonly KeyRange[]): IsWanted {
  const sorted = ranges.toSorted((a, b) => Buffer.compare(a.gte, b.gte))
  return (first, last) => {
    let [low, high] = [0, sorted.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (Buffer.compare(first, sorted[middle]?.lt ?? first) < 0) high = middle
      else low = middle + 1
    }
    const next = sorted[low]
    return next !== undefined && Buffer.compare(last, next.gte) >= 0
  }
}

function inTables(directory: string, live: LiveFiles, isWanted: IsWanted): Versions {
  const versions: Versions = new Map()
  const names = [...live.tables.keys()].map((number) => pathOf('', number, 'ldb'))
  for (const name of names) live.hold(name)
  for (const name of names) {
    const entries = readTable(readAt(live.hold(name)), isWanted)
    if (entries === undefined) throw damaged(join(directory, name), 'it is corrupted')
    for (const [key, value] of entries) {
      const end = key.length - keySuffixBytes
      const [hex, order] = [key.toString('hex', 0, end), key.readBigUInt64LE(end)]
      // A view would keep its whole table in memory.
      if (order > (versions.get(hex)?.order ?? -1n))
        versions.set(hex, { value: key[end] === 0 ? undefined : Buffer.from(value), order })
    }
  }
  return versions
}

function inLogs(directory: string, live: LiveFiles, isWanted: IsWanted): Versions {
  const logs = new Map<number, Log>()
  for (const number of live.logs) logs.set(number, parseLog(readAt(live.hold(pathOf('', number, 'log')))))
  if (hasGap(logs) || [...logs.values()].some(({ droppedBytes }) => droppedBytes > 0))
    throw damaged(directory, 'writes in its log are corrupted')
  const versions: Versions = new Map()
  for (const fragments of [...logs.values()].flatMap(({ records }) => records))
    for (const operation of operationsOf(fragments)) {
      const value = operation.type === 'put' ? operation.value : undefined
      if (isWanted(operation.key, operation.key))
        versions.set(Buffer.from(operation.key).toString('hex'), { value })
    }
  return versions
}

/** A store of these entries, with only `get` and `iterate`. */
export function readerOf(entries: readonly KeyValueEntry[]): KeyValueStore {
  const reader: Pick<KeyValueStore, 'get' | 'iterate'> = {
    get: (wanted) => entries.find(([key]) => Buffer.compare(key, wanted) === 0)?.[1],
    async *iterate({ gte, lt }) {
      yield* entries.filter(([key]) => Buffer.compare(key, gte) >= 0 && Buffer.compare(key, lt) < 0)
    },
  }
  return reader as KeyValueStore
}
