// Verifies LevelDB's write-ahead log and its manifest, which share a format (leveldb/doc/log_format.md): blocks of
// 32 KiB, each a series of fragments.
//
// checksum u32 · length u16 · type u8 · bytes
import { checksumOf, verify } from './crc32c.ts'
import { Cursor, keySuffixBytes } from './cursor.ts'

const blockBytes = 32 * 1024
const headerBytes = 7
/** Types of the fragments that complete a record. */
const lastTypes: readonly number[] = [1, 4]

export interface Log {
  /** Each record's fragments. Meaningless if bytes were dropped. */
  readonly records: readonly (readonly Buffer[])[]
  readonly isCorrected: boolean
  /** Damaged bytes that LevelDB will skip. */
  readonly droppedBytes: number
  /** The log ends within a write, as after a crash. */
  readonly isTorn: boolean
}

/** Corrects flipped bits in memory. Yields after about a megabyte. */
export function* repairLog(file: Buffer): Generator<undefined, Log> {
  const log = { records: [] as Buffer[][], isCorrected: false, droppedBytes: 0, isTorn: false }
  let fragments: Buffer[] = []
  for (let start = 0; start < file.length; start += blockBytes) {
    let rest = file.subarray(start, start + blockBytes)
    while (rest.length >= headerBytes) {
      const outcome = repairFragment(rest)
      const end = headerBytes + rest.readUInt16LE(4)
      if (outcome === 'corrupt') {
        const tail = file.subarray(rest.byteOffset - file.byteOffset)
        const isTorn = (end > tail.length && tail.length === rest.length) || tail.every((byte) => byte === 0)
        if (isTorn) return { ...log, isTorn }
        log.droppedBytes += rest.length
        break
      }
      log.isCorrected ||= outcome === 'corrected'
      fragments.push(rest.subarray(headerBytes, end))
      if (lastTypes.includes(rest.readUInt8(6))) {
        log.records.push(fragments)
        fragments = []
      }
      rest = rest.subarray(end)
    }
    if (start % (32 * blockBytes) === 0) yield
  }
  return { ...log, isTorn: fragments.length > 0 }
}

function repairFragment(rest: Buffer): ReturnType<typeof verify> {
  const length = rest.readUInt16LE(4)
  const covered = (size: number) => rest.subarray(headerBytes - 1, headerBytes + size)
  const outcome =
    headerBytes + length > rest.length ? 'corrupt' : verify(covered(length), rest.subarray(0, 4))
  if (outcome !== 'corrupt') return outcome
  // The checksum does not cover the length.
  for (let bit = 0; bit < 16; bit += 1) {
    const other = length ^ (1 << bit)
    if (headerBytes + other > rest.length || checksumOf(covered(other)) !== rest.readUInt32LE()) continue
    rest.writeUInt16LE(other, 4)
    return 'corrected'
  }
  return 'corrupt'
}

export interface LiveFiles {
  /** By file number. */
  readonly tables: ReadonlyMap<number, { readonly sizeBytes: number; readonly firstKey: Uint8Array }>
  /** Number of the oldest log whose writes are in no table; 0 if there is none yet. */
  readonly firstLog: number
}

/** How many numbers and then strings an entry of a manifest has, by its tag. See leveldb/db/version_edit.cc. */
const numbersOfTag = [0, 0, 1, 1, 1, 1, 2, 3, 0, 1]
const stringsOfTag = [0, 1, 0, 0, 0, 1, 0, 2, 0, 0]
const tags = { logNumber: 2, deletedTable: 6, newTable: 7 }

export function liveFilesOf({ records }: Log): LiveFiles {
  const tables = new Map<number, { sizeBytes: number; firstKey: Uint8Array }>()
  let firstLog = 0
  for (const fragments of records)
    for (const edit = new Cursor(Buffer.concat(fragments)); !edit.isAtEnd; ) {
      const tag = edit.varint()
      const [first = 0, number = 0, sizeBytes = 0] = Array.from({ length: numbersOfTag[tag] ?? 0 }, () =>
        edit.varint(),
      )
      const [key = Buffer.of()] = Array.from({ length: stringsOfTag[tag] ?? 0 }, () => edit.bytes())
      if (tag === tags.logNumber) firstLog = first
      if (tag === tags.deletedTable) tables.delete(number)
      if (tag === tags.newTable) tables.set(number, { sizeBytes, firstKey: key.subarray(0, -keySuffixBytes) })
    }
  return { tables, firstLog }
}
