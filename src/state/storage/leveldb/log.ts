// Verifies LevelDB's write-ahead log and its manifest, which share a format (leveldb/doc/log_format.md): blocks of
// 32 KiB, each a series of fragments.
//
// checksum u32 · length u16 · type u8 · bytes
import { atOnce } from '../../../util/steps.ts'
import { checksumOf, verify } from './crc32c.ts'
import { Cursor, keySuffixBytes } from './cursor.ts'

export const blockBytes = 32 * 1024
const headerBytes = 7
/** Types of the fragments that begin a record, and of those that complete one. */
const firstTypes: readonly number[] = [1, 2]
const lastTypes: readonly number[] = [1, 4]

export interface Log {
  /** The fragments of each intact record. */
  readonly records: readonly (readonly Buffer[])[]
  readonly isCorrected: boolean
  /** Damaged bytes that LevelDB will skip. */
  readonly droppedBytes: number
  /** Whether an intact record follows such bytes. */
  readonly hasHole: boolean
  /** Offset of the block in which the last intact record ends. */
  readonly lastBlockAt: number
  /** The log ends within a write, as after a crash. */
  readonly isTorn: boolean
}

/** Corrects flipped bits in memory. Yields after about a megabyte. */
export function* repairLog(file: Buffer): Generator<undefined, Log> {
  const log = {
    records: [] as Buffer[][],
    isCorrected: false,
    droppedBytes: 0,
    hasHole: false,
    lastBlockAt: 0,
  }
  /** Undefined between records, and in one that has lost a fragment. */
  let fragments: Buffer[] | undefined
  for (let start = 0; start < file.length; start += blockBytes) {
    let rest = file.subarray(start, start + blockBytes)
    const onRecord = (record: Buffer[]) => {
      log.records.push(record)
      log.hasHole = log.droppedBytes > 0
      log.lastBlockAt = start
    }
    while (rest.length >= headerBytes) {
      const outcome = repairFragment(rest)
      const end = headerBytes + rest.readUInt16LE(4)
      if (outcome === 'corrupt') {
        const tail = file.subarray(rest.byteOffset - file.byteOffset)
        const isTorn = (end > tail.length && tail.length === rest.length) || tail.every((byte) => byte === 0)
        if (isTorn) return { ...log, isTorn }
        log.droppedBytes += rest.length
        fragments = undefined
        break
      }
      log.isCorrected ||= outcome === 'corrected'
      fragments = addFragment(rest.subarray(0, end), fragments, onRecord)
      rest = rest.subarray(end)
    }
    if (start % (32 * blockBytes) === 0) yield
  }
  return { ...log, isTorn: fragments !== undefined }
}

/** @returns the fragments of the record that is still incomplete, if any. */
function addFragment(
  fragment: Buffer,
  earlier: Buffer[] | undefined,
  onRecord: (fragments: Buffer[]) => void,
): Buffer[] | undefined {
  const type = fragment.readUInt8(headerBytes - 1)
  const fragments = firstTypes.includes(type) ? [] : earlier
  fragments?.push(fragment.subarray(headerBytes))
  if (fragments === undefined || !lastTypes.includes(type)) return fragments
  onRecord(fragments)
  return undefined
}

/** `repairLog` without pauses. */
export function parseLog(file: Buffer): Log {
  return atOnce(repairLog(file))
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
  /** LevelDB numbers its operations. This is the last one before the manifest's last change. */
  readonly lastSequence: number
}

/** How many numbers and then strings an entry of a manifest has, by its tag. See leveldb/db/version_edit.cc. */
const numbersOfTag = [0, 0, 1, 1, 1, 1, 2, 3, 0, 1]
const stringsOfTag = [0, 1, 0, 0, 0, 1, 0, 2, 0, 0]
const tags = { logNumber: 2, lastSequence: 4, deletedTable: 6, newTable: 7 }

/** Entries of a manifest between two yields. */
const stepEntries = 4_096

export function liveFilesOf(edits: Log): LiveFiles {
  const live = new Manifest()
  atOnce(live.apply(edits))
  return live
}

export type TableSelection = (table: ListedTable) => boolean

/** The sum of a manifest's edits. */
export class Manifest implements LiveFiles {
  readonly tables = new Map<number, ListedTable>()
  firstLog = 0
  lastSequence = 0
  readonly #isSelected: TableSelection

  constructor(isSelected: TableSelection = () => true) {
    this.#isSelected = isSelected
  }

  /** Yields between steps. Applying the latest edits again changes nothing. */
  *apply({ records }: Pick<Log, 'records'>): Generator<undefined, void> {
    let count = 0
    for (const fragments of records) {
      const bytes = Buffer.concat(fragments)
      for (const edit = new Cursor(bytes); !edit.isAtEnd;) {
        this.#applyEntry(bytes, edit)
        if (++count % stepEntries === 0) yield
      }
    }
  }

  #applyEntry(bytes: Buffer, edit: Cursor): void {
    const tag = edit.varint()
    const numberCount = numbersOfTag[tag] ?? 0
    const first = numberCount > 0 ? edit.varint() : 0
    const number = numberCount > 1 ? edit.varint() : 0
    const sizeBytes = numberCount > 2 ? edit.varint() : 0
    if (tag === tags.logNumber) this.firstLog = first
    if (tag === tags.lastSequence) this.lastSequence = first
    if (tag === tags.deletedTable) this.tables.delete(number)
    const table = tag === tags.newTable && new ListedTable(sizeBytes, bytes, edit.offset)
    if (table && this.#isSelected(table)) this.tables.set(number, table)
    for (let left = stringsOfTag[tag] ?? 0; left > 0; left -= 1) edit.skip()
  }
}

/** Decodes its key on demand, because a view for each table would take most of the time and memory. */
class ListedTable {
  readonly sizeBytes: number
  readonly #edit: Buffer
  readonly #keyAt: number

  constructor(sizeBytes: number, edit: Buffer, keyAt: number) {
    this.sizeBytes = sizeBytes
    this.#edit = edit
    this.#keyAt = keyAt
  }

  get firstKey(): Uint8Array {
    return new Cursor(this.#edit.subarray(this.#keyAt)).bytes().subarray(0, -keySuffixBytes)
  }

  get lastKey(): Uint8Array {
    const keys = new Cursor(this.#edit.subarray(this.#keyAt))
    keys.skip()
    return keys.bytes().subarray(0, -keySuffixBytes)
  }
}
