// Bytes of pages in the files of their log (page-files.ts describes the layout), for the writer and for readers.
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  PAGE_LENGTH_BYTES,
  PAGE_ROOM_BYTES,
  type PagePiece,
  type StoredPage,
  type TriePageSource,
} from '../../trie/ports.ts'
import { corrupted, type StorageError, unlessDamaged } from '../errors.ts'

/** Bytes read at a time when going through the log, and for a single page, which is shorter. */
const chunkBytes = 256 * 1024
const pageBytes = 2 * 1024
const CHECKSUM_BYTES = PAGE_ROOM_BYTES - PAGE_LENGTH_BYTES

/** Folder of the files within a database's folder. */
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

/** Reads pages from files. Subclasses find the bytes. */
export abstract class PageSource implements TriePageSource {
  readonly #chunk = Buffer.allocUnsafe(chunkBytes)
  /** A buffer of its own, because callers read single pages while they go through a chunk. */
  readonly #page = Buffer.allocUnsafe(pageBytes)

  get(id: number): Uint8Array | undefined {
    const chunk = this.read(id, this.#page)
    return chunk === undefined ? undefined : firstPageIn(chunk, id)
  }

  from(id: number): readonly StoredPage[] {
    const chunk = this.read(id, this.#chunk)
    return chunk === undefined ? [] : pagesIn(chunk, id)
  }

  /** Reads from a page on as much as fits the buffer; undefined if there is nothing. */
  protected abstract read(id: number, into: Buffer): Buffer | undefined
}

/** First page of a chunk, as a view. @throws StorageError `corrupted`, also if the chunk ends within the page. */
function firstPageIn(chunk: Buffer, id: number): Uint8Array {
  const page = pageIn(chunk, 0, id)
  // No page is that long, so its length is damaged.
  if (page === undefined) throw cutShort(id)
  return page
}

/** Complete pages of a chunk up to the first damaged one, as views. @throws StorageError `corrupted` if the first is
 *  damaged. */
function pagesIn(chunk: Buffer, id: number): StoredPage[] {
  const pages: StoredPage[] = []
  for (let at = 0; at < chunk.length; ) {
    // The reader meets a damaged page again at its turn, and reports it then.
    const bytes = at === 0 ? pageIn(chunk, 0, id) : unlessDamaged(() => pageIn(chunk, at, id + at))
    if (bytes === undefined) break
    pages.push({ id: id + at, bytes })
    at += bytes.length + PAGE_ROOM_BYTES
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
  if (at + PAGE_ROOM_BYTES > chunk.length) return undefined
  const start = at + PAGE_LENGTH_BYTES
  const end = start + chunk.readUInt16BE(at)
  if (end + CHECKSUM_BYTES > chunk.length) return undefined
  const page = new Uint8Array(chunk.buffer, chunk.byteOffset + start, end - start)
  if (chunk.readUInt32BE(end) === checksumOf(page, id)) return page
  throw corrupted(`trie page ${id}`, 'checksum mismatch')
}

export function setChecksums({ firstId, bytes }: PagePiece): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let at = 0; at < bytes.length; ) {
    const start = at + PAGE_LENGTH_BYTES
    const end = start + view.getUint16(at)
    view.setUint32(end, checksumOf(bytes.subarray(start, end), firstId + at))
    at = end + CHECKSUM_BYTES
  }
}

/** Starts with the page's number, so that a page in a wrong place is found like a changed one. */
function checksumOf(page: Uint8Array, id: number): number {
  return crc32(page, ((id % 2 ** 32) ^ Math.floor(id / 2 ** 32)) >>> 0)
}
