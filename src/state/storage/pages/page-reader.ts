// Reads trie page files while another thread of the process appends to and deletes them (page-files.ts). The reader is
// asked only for pages that have already been written (see `StateTrie.append`).
import { readdirSync } from 'node:fs'
import { ReadFailure } from '../errors.ts'
import { firstPageOf, PageSource } from './page-bytes.ts'
import { ReadDescriptors } from './read-descriptors.ts'

export class PageFileReader extends PageSource {
  readonly #directory: string
  readonly #descriptors: ReadDescriptors
  /** First page of each file, ascending. */
  readonly #files: number[] = []

  constructor(directory: string) {
    super()
    this.#directory = directory
    this.#descriptors = new ReadDescriptors(directory)
  }

  /** Closes files whose pages all precede `first`. A deleted file occupies disk space until it is closed. */
  release(first: number): void {
    const kept = this.#files.findLastIndex((file) => file <= first)
    for (const file of this.#files.splice(0, Math.max(0, kept))) this.#descriptors.close(file)
  }

  close(): void {
    for (const file of this.#files.splice(0)) this.#descriptors.close(file)
  }

  protected override read(id: number, into: Buffer): Buffer | undefined {
    const bytes = this.#readFrom(id, into)
    if (bytes !== undefined) return bytes
    // The page may be in a newer file.
    this.#scanFiles()
    return this.#readFrom(id, into)
  }

  #readFrom(id: number, into: Buffer): Buffer | undefined {
    const file = this.#files.findLast((first) => first <= id)
    return file === undefined ? undefined : this.#descriptors.read(file, id, into)
  }

  #scanFiles(): void {
    const last = this.#files.at(-1) ?? -1
    try {
      const firsts = readdirSync(this.#directory).flatMap((name) => firstPageOf(name) ?? [])
      for (const first of firsts.sort((a, b) => a - b)) if (first > last) this.#files.push(first)
    } catch (error) {
      throw new ReadFailure(this.#directory, error)
    }
  }
}
