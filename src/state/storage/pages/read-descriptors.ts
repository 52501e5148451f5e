// A bounded cache of read descriptors for page files. The log gains a file every half million messages, and has a
// fixed share of the node's file descriptor budget (node/process/open-files.ts).
import { closeSync, openSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { ReadFailure } from '../errors.ts'
import { pageFileName } from './page-bytes.ts'

const descriptorsMax = 16
/** Descriptors are reopened after this time. An open one would hide the loss of its file until the next start. */
const openMaxMs = 1_000

/** A file is identified by the number of its first page. */
export class ReadDescriptors {
  readonly #directory: string
  /** Descriptors by file, in the order they were opened. */
  readonly #open = new BoundedMap<number, number>(descriptorsMax, (descriptor) => closeSync(descriptor))
  #closedAt = performance.now()

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Reads starting at page `id`; undefined if the file is too short or missing.
   *  @throws ReadFailure */
  read(file: number, id: number, into: Buffer): Buffer | undefined {
    try {
      const length = readSync(this.#descriptorOf(file), into, 0, into.length, id - file)
      return length === 0 ? undefined : into.subarray(0, length)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw new ReadFailure(this.#pathOf(file), error)
    }
  }

  /** Does nothing if the file is not open. */
  close(file: number): void {
    const descriptor = this.#open.get(file)
    this.#open.delete(file)
    if (descriptor !== undefined) closeSync(descriptor)
  }

  #descriptorOf(file: number): number {
    if (performance.now() - this.#closedAt > openMaxMs) {
      for (const each of this.#open.keys()) this.close(each)
      this.#closedAt = performance.now()
    }
    const known = this.#open.get(file)
    if (known !== undefined) return known
    const descriptor = openSync(this.#pathOf(file), 'r')
    this.#open.set(file, descriptor)
    return descriptor
  }

  #pathOf(file: number): string {
    return join(this.#directory, pageFileName(file))
  }
}
