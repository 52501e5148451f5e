// Page file names, checksums and decoding, shared by the writer and readers. See page-files.ts for the layout.
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  PAGE_LENGTH_BYTES,
  PAGE_CAPACITY_BYTES,
  type PagePiece,
  type StoredPage,
  type TriePageSource,
} from '../../../core/trie/ports.ts'
import { corrupted, type StorageError, unlessDamaged } from '../errors.ts'

/** Read sizes for a sequential scan and for a single page, which is always smaller than its buffer. */
const chunkBytes = 256 * 1024
const pageBytes = 2 * 1024
const CHECKSUM_BYTES = PAGE_CAPACITY_BYTES - PAGE_LENGTH_BYTES

/** The page files' directory within a database directory. */
export function pagesDirectory(database: string): string {
  return join(database, 'pages')
}

export function pageFileName(first: number): string {
  return `${String(first).padStart(16, '0')}.pages`
}

/** Number of a file's first page; undefined for files that do not belong to the log. */
export function firstPageOf(name: string): number | undefined {
  const first = /^(\d{16})\.pages$/.exec(name)?.[1]
  return first === undefined ? undefined : Number(first)
}

/** Decodes pages from files. Subclasses supply the bytes. */
export abstract class PageSource implements TriePageSource {
  readonly #chunk = Buffer.allocUnsafe(chunkBytes)
  /** A separate buffer, because callers read single pages while scanning a chunk. */
  readonly #page = Buffer.allocUnsafe(pageBytes)

  get(id: number): Uint8Array | undefined {
    const chunk = this.read(id, this.#page)
    return chunk === undefined ? undefined : firstPageIn(chunk, id)
  }

  from(id: number): readonly StoredPage[] {
    const chunk = this.read(id, this.#chunk)
    return chunk === undefined ? [] : pagesIn(chunk, id)
  }

  /** Reads as much as fits in the buffer, starting at a page; undefined if there is nothing to read. */
  protected abstract read(id: number, into: Buffer): Buffer | undefined
}

/** First page of a chunk, as a view. @throws StorageError `corrupted`, also if the chunk ends within the page. */
function firstPageIn(chunk: Buffer, id: number): Uint8Array {
  const page = pageIn(chunk, 0, id)
  // The read buffer is larger than any page, so a page that ends beyond the chunk has a damaged length field.
  if (page === undefined) throw cutShort(id)
  return page
}

/** A chunk's complete pages up to the first damaged one, as views. @throws StorageError `corrupted` if the first page
 *  is damaged. */
function pagesIn(chunk: Buffer, id: number): StoredPage[] {
  const pages: StoredPage[] = []
  for (let at = 0; at < chunk.length;) {
    // A damaged page is reported later, when the scan reaches it.
    const bytes = at === 0 ? pageIn(chunk, 0, id) : unlessDamaged(() => pageIn(chunk, at, id + at))
    if (bytes === undefined) break
    pages.push({ id: id + at, bytes })
    at += bytes.length + PAGE_CAPACITY_BYTES
  }
  if (pages.length === 0) throw cutShort(id)
  return pages
}

function cutShort(id: number): StorageError {
  return corrupted(`trie page ${id}`, 'truncated')
}

/** Bytes of the page at an offset of a chunk, as a view; undefined if the chunk ends within it.
 *  @throws StorageError `corrupted`. */
function pageIn(chunk: Buffer, at: number, id: number): Uint8Array | undefined {
  if (at + PAGE_CAPACITY_BYTES > chunk.length) return undefined
  const start = at + PAGE_LENGTH_BYTES
  const end = start + chunk.readUInt16BE(at)
  if (end + CHECKSUM_BYTES > chunk.length) return undefined
  const page = new Uint8Array(chunk.buffer, chunk.byteOffset + start, end - start)
  if (chunk.readUInt32BE(end) === checksumOf(page, id)) return page
  throw corrupted(`trie page ${id}`, 'checksum mismatch')
}

export function setChecksums({ firstId, bytes }: PagePiece): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let at = 0; at < bytes.length;) {
    const start = at + PAGE_LENGTH_BYTES
    const end = start + view.getUint16(at)
    view.setUint32(end, checksumOf(bytes.subarray(start, end), firstId + at))
    at = end + CHECKSUM_BYTES
  }
}

/** Seeded with the page number, so that a page at the wrong offset is detected too. */
function checksumOf(page: Uint8Array, id: number): number {
  return crc32(page, ((id % 2 ** 32) ^ Math.floor(id / 2 ** 32)) >>> 0)
}
