// Verifies a LevelDB table, and repairs it in memory. The format (leveldb/doc/table_format.md):
//
// data blocks · Bloom filter · metaindex · index of the data blocks · footer
//
// Each block is followed by its compression type (u8) and its checksum.
import { isCopyKey } from './copies.ts'
import { checksumOf, verify } from './crc32c.ts'
import { Cursor, keySuffixBytes } from './cursor.ts'

export interface Verdict {
  /** What was wrong; undefined if nothing was. */
  readonly fault?: string
  /** Whether the database can no longer be trusted, and must be rebuilt. */
  readonly isLost?: boolean
}

interface TableVerdict extends Verdict {
  /** Whether the table has data that the repair could not restore. */
  readonly isLossy: boolean
  /** Whether repairs have emptied all of its blocks. */
  readonly isEmpty?: boolean
}

const footerBytes = 48
const magic = Buffer.from('57fb808b247547db', 'hex')
const trailerBytes = 5
/** Blocks between two yields: about a megabyte. */
const stepBlocks = 256

/** A filter of these bytes matches every key, even in a table that LevelDB has already opened: any two neighboring
 *  offsets differ and are out of bounds. */
const blankFilter = Buffer.of(0xff, 0xfe, 0xfd, 0xfc, 0xfb)

/** Corrects a flipped bit. A worse data block gets a valid checksum if LevelDB can still read it, because its values have
 *  their own. Otherwise it is emptied: LevelDB would abort or refuse all writes once a compaction reaches it. The
 *  readers of its keys then find them missing. */
export function* repairTable(table: Buffer): Generator<undefined, TableVerdict> {
  let fault: string | undefined
  let isLossy = false
  const isSound = (block: Buffer): boolean => {
    const outcome = verify(block.subarray(0, -4), block.subarray(-4))
    if (outcome === 'corrected') fault ??= 'a bit was flipped'
    return outcome !== 'corrupt'
  }
  const layout = layoutOf(table, isSound)
  if (layout === undefined) return { fault: 'its index is corrupted', isLost: true, isLossy: true }
  const damaged = { originals: false, copies: false }
  let after: Buffer | undefined
  for (const [at, { block, lastKey }] of layout.data.entries()) {
    if (!isSound(block)) {
      fault = 'a block was corrupted'
      isLossy = true
      seal(block, isWellFormed(block, { after, lastKey }) ? undefined : 0)
      damaged.originals ||= after === undefined || !isCopyKey(after)
      damaged.copies ||= isCopyKey(lastKey)
    }
    after = lastKey
    if (at % stepBlocks === stepBlocks - 1) yield
  }
  if (layout.filter.length > trailerBytes && !isSound(layout.filter)) {
    fault ??= 'its Bloom filter was corrupted'
    seal(layout.filter, blankFilter)
  }
  const isEmpty = layout.data.every(({ block }) => block.subarray(0, -4).every((byte) => byte === 0))
  // Nobody would miss a key that is gone together with its copy.
  return fault === undefined
    ? { isLossy, isEmpty }
    : { fault, isLossy, isEmpty, isLost: damaged.originals && damaged.copies }
}

/** The wanted entries, whose keys keep their suffix; undefined if a block that may have some is damaged.
 *  @param isWanted whether any key from `first` to `last` is. */
export function readTable(
  table: Buffer,
  isWanted: (first: Uint8Array, last: Uint8Array) => boolean,
): (readonly [key: Buffer, value: Buffer])[] | undefined {
  const isIntact = (block: Buffer) => verify(block.subarray(0, -4), block.subarray(-4)) !== 'corrupt'
  const plain = (key: Buffer = Buffer.of()) => key.subarray(0, -keySuffixBytes)
  const blocks = layoutOf(table, isIntact)
    ?.data.filter(({ lastKey }, at, all) => isWanted(plain(all[at - 1]?.lastKey), plain(lastKey)))
    .map(({ block }) => block)
  if (blocks?.every(isIntact) !== true) return undefined
  // A block that a repair has emptied does not decode.
  const entries = blocks.flatMap((block) => unlessMalformed(() => entriesOf(block)) ?? [])
  return entries.filter(([key]) => isWanted(plain(key), plain(key)))
}

/** Gives a block a valid checksum. @param filling replaces its content. */
function seal(block: Buffer, filling: number | Buffer | undefined): void {
  if (filling !== undefined) block.fill(filling).writeUInt8(0, block.length - trailerBytes)
  block.writeUInt32LE(checksumOf(block.subarray(0, -4)), block.length - 4)
}

interface Layout {
  /** `lastKey` is at least the block's last key, and below the next block's first. */
  readonly data: readonly { readonly block: Buffer; readonly lastKey: Buffer }[]
  /** Empty if the table has none. */
  readonly filter: Buffer
}

/** The table's blocks with their trailers, as views; undefined if they cannot be located. */
function layoutOf(table: Buffer, isSound: (block: Buffer) => boolean): Layout | undefined {
  const blockAt = (handle: Cursor) =>
    new Cursor(table.subarray(handle.varint())).bytes(handle.varint() + trailerBytes)
  if (!table.subarray(-magic.length).equals(magic)) return undefined
  return unlessMalformed(() => {
    const footer = new Cursor(table.subarray(-footerBytes))
    const [metaindex, index] = [blockAt(footer), blockAt(footer)]
    if (!isSound(metaindex) || !isSound(index)) return undefined
    const data = entriesOf(index).map(([lastKey, handle]) => ({
      block: blockAt(new Cursor(handle)),
      lastKey,
    }))
    const dataBytes = data.reduce((sum, { block }) => sum + block.length, 0)
    return { data, filter: table.subarray(dataBytes, metaindex.byteOffset - table.byteOffset) }
  })
}

/** Whether a data block decodes, and its keys are plausible and in order. */
function isWellFormed(
  block: Buffer,
  bounds: { readonly after: Buffer | undefined; readonly lastKey: Buffer },
): boolean {
  const isInOrder = (keys: readonly Buffer[]) =>
    keys.every((key, at) => {
      const previous = keys[at - 1] ?? bounds.after
      const isPlausible =
        key.readUInt8(key.length - keySuffixBytes) <= 1 && key.readUInt16LE(key.length - 2) === 0
      return (
        isPlausible &&
        (previous === undefined || compare(previous, key) < 0) &&
        compare(key, bounds.lastKey) <= 0
      )
    })
  return unlessMalformed(() => isInOrder(entriesOf(block).map(([key]) => key))) === true
}

/** LevelDB's order: the newest version of a key comes first. */
function compare(a: Buffer, b: Buffer): number {
  const suffixOf = (key: Buffer) => key.readBigUInt64LE(key.length - keySuffixBytes)
  const order = Buffer.compare(a.subarray(0, -keySuffixBytes), b.subarray(0, -keySuffixBytes))
  return order || Number(suffixOf(b) - suffixOf(a))
}

function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}

/** A key shares a prefix with the previous one, except at the offsets that the end of the block lists. */
function entriesOf(block: Buffer): (readonly [key: Buffer, value: Buffer])[] {
  const content = contentOf(block)
  const end = content.length - 4 * (content.readUInt32LE(content.length - 4) + 1)
  const cursor = new Cursor(new Cursor(content).bytes(end))
  const entries: (readonly [Buffer, Buffer])[] = []
  let restart = end
  for (let key = Buffer.of(); !cursor.isAtEnd;) {
    const isRestart = restart < content.length - 4 && content.readUInt32LE(restart) === cursor.offset
    if (isRestart) restart += 4
    const [shared, own, valueBytes] = [cursor.varint(), cursor.varint(), cursor.varint()]
    key = Buffer.concat([new Cursor(isRestart ? Buffer.of() : key).bytes(shared), cursor.bytes(own)])
    entries.push([key, cursor.bytes(valueBytes)])
  }
  if (end <= 0 || restart !== content.length - 4) throw new RangeError('an offset is not that of an entry')
  return entries
}

/** A block's content, decompressed if it is in Snappy's format. */
function contentOf(block: Buffer): Buffer {
  const stored = block.subarray(0, -trailerBytes)
  if (block[stored.length] === 0) return stored
  const input = new Cursor(stored)
  const sizeBytes = input.varint()
  // Snappy compresses by a factor of 22 at most.
  if (block[stored.length] !== 1 || sizeBytes > 22 * stored.length)
    throw new RangeError('not a compressed block')
  const output = Buffer.alloc(sizeBytes)
  let at = 0
  while (!input.isAtEnd) {
    const tag = input.fixed(1)
    const [kind, size] = [tag & 3, tag >>> 2]
    if (kind === 0) {
      const literal = input.bytes(1 + (size < 60 ? size : input.fixed(size - 59)))
      output.set(literal, at)
      at += literal.length
      continue
    }
    const distance = kind === 1 ? (size >>> 3) * 256 + input.fixed(1) : input.fixed(2 * kind - 2)
    for (const end = at + (kind === 1 ? 4 + (size & 7) : 1 + size); at < end; at += 1)
      output[at] = output.readUInt8(distance === 0 ? -1 : at - distance)
  }
  if (at !== sizeBytes) throw new RangeError('a compressed block has another size')
  return output
}
