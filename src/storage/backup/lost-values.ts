// Finds a file of blocks that a database has lost since an earlier copy. A copy takes the value files that are present,
// and only the database knows whether an absent one was pruned, repaired or lost.
import { join } from 'node:path'
import type { KeyRange, KeyValueEntry } from '../key-value.ts'
import { kinds } from '../keys.ts'
import { decodeList, decodeReference, fileOfList, laneOf, listKey } from '../values/references.ts'
import { exists } from '../whole-file.ts'
import { eachName } from './large-folders.ts'
import { readRecords } from './read-records.ts'

/** The other lanes can be recomputed from these. */
const blockLanes = [kinds.blockHead, kinds.blockBatch, kinds.blockIds].map((kind) =>
  laneOf(Uint8Array.of(kind)),
)
/** `readRecords` compares every record with every range, so it gets this many at a time. */
const rangesMax = 100

/** The name of a value file that `earlier` has and `copy` lacks, although its blocks still refer to it.
 *  @throws StorageError */
export function lostValueFile(copy: string, earlier: string): string | undefined {
  if (!exists(join(earlier, 'values'))) return undefined
  const absent = new Map<number, { readonly name: string; readonly lane: number }>()
  for (const name of eachName(join(earlier, 'values'))) {
    const [, laneText = '', number] = /^([0-9a-f]{4})-(\d{10})\.values$/.exec(name) ?? []
    const lane = Number.parseInt(laneText, 16)
    if (blockLanes.includes(lane) && !exists(join(copy, 'values', name)))
      absent.set(Number(number), { name, lane })
  }
  const listRanges = [...absent.keys()].map((file) => ({ gte: listKey(file, 0), lt: listKey(file + 1, 0) }))
  // A list names the values of one write, which a repair replaces together, so its first key stands for all.
  const keyRanges = [...recordsIn(copy, listRanges)].flatMap((list) => {
    const [key] = decodeList(...list) ?? []
    const isOfFile = key !== undefined && laneOf(key) === absent.get(fileOfList(list[0]))?.lane
    return isOfFile ? [{ gte: key, lt: Buffer.concat([key, Uint8Array.of(0)]) }] : []
  })
  for (const [key, value] of recordsIn(copy, keyRanges)) {
    const file = absent.get(decodeReference(key, value)?.file ?? -1)
    if (file !== undefined && file.lane === laneOf(key)) return `values/${file.name}`
  }
  return undefined
}

function* recordsIn(directory: string, ranges: readonly KeyRange[]): Generator<KeyValueEntry, void> {
  for (let at = 0; at < ranges.length; at += rangesMax)
    yield* readRecords(directory, ranges.slice(at, at + rangesMax))
}
