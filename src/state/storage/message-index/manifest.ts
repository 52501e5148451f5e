// The manifest lists the segments of the message index. A segment is a series of pages under consecutive keys. Level 0
// is the log, with one page per write; higher levels are sorted runs (run.ts).
import { type ByteReader, ByteWriter, decodeAll } from '../../../core/codec/index.ts'
import type { Height } from '../../../core/types/index.ts'
import { corrupted } from '../errors.ts'
import { indexPageKey } from '../keys.ts'

export interface Segment {
  readonly level: number
  /** Logs are numbered from 0. A run has the number of the oldest log in it. */
  readonly number: number
  readonly pageCount: number
  readonly entryCount: number
  /** Highest height of an entry. */
  readonly lastHeight: Height
}

export interface Manifest {
  readonly log: Segment
  /** Oldest first, so levels are non-increasing. */
  readonly runs: readonly Segment[]
  /** Retired segments. `pageCount` decreases as their pages are deleted. */
  readonly garbage: readonly Segment[]
}

export function emptyLog(number: number): Segment {
  return { level: 0, number, pageCount: 0, entryCount: 0, lastHeight: 0 }
}

export function pageKey({ level, number }: Pick<Segment, 'level' | 'number'>, page: number): Uint8Array {
  return indexPageKey(level, number, page)
}

export function isPageOf(segment: Segment, key: Uint8Array): boolean {
  return (
    Buffer.compare(key, pageKey(segment, 0)) >= 0 &&
    Buffer.compare(key, pageKey(segment, segment.pageCount)) < 0
  )
}

export function encodeManifest({ log, runs, garbage }: Manifest): Uint8Array {
  const writer = new ByteWriter(256).u32(runs.length).u32(garbage.length)
  for (const { level, number, pageCount, entryCount, lastHeight } of [log, ...runs, ...garbage])
    writer.u8(level).u32(number).u32(pageCount).u32(entryCount).u64(lastHeight)
  return writer.finish()
}

/** @throws StorageError `corrupted`. */
export function decodeManifest(bytes: Uint8Array): Manifest {
  const decoded = decodeAll(bytes, (reader) => {
    const [runCount, garbageCount] = [reader.u32(), reader.u32()]
    const read = (length: number) => Array.from({ length }, () => readSegment(reader))
    return { log: readSegment(reader), runs: read(runCount), garbage: read(garbageCount) }
  })
  if (!decoded.ok) throw corrupted('index manifest', decoded.reason)
  return decoded.value
}

function readSegment(reader: ByteReader): Segment {
  return {
    level: reader.u8(),
    number: reader.u32(),
    pageCount: reader.u32(),
    entryCount: reader.u32(),
    lastHeight: reader.u64(),
  }
}
