// A file of a few integers, which say where interrupted work resumes. Without it, the work merely starts over.
import { rm } from 'node:fs/promises'
import { exists, readIfThere, replaceFile } from './whole-file.ts'

export class Bookmark {
  readonly #path: string

  constructor(path: string) {
    this.#path = path
  }

  get exists(): boolean {
    return exists(this.#path)
  }

  /** Empty if the file is missing or damaged. @throws ReadFailure */
  async read(): Promise<number[]> {
    const [, numbers] = /^([\d,]+) \1\n$/.exec(String(await readIfThere(this.#path))) ?? []
    return numbers?.split(',').map(Number) ?? []
  }

  /** Writes the numbers twice, so that damage to the file skips no work. @throws the system error. */
  write(numbers: readonly number[]): Promise<void> {
    return replaceFile(this.#path, Buffer.from(`${numbers} ${numbers}\n`))
  }

  /** As `write`, but ignores a failure. */
  save(numbers: readonly number[]): Promise<void> {
    return this.write(numbers).catch(() => undefined)
  }

  clear(): Promise<void> {
    return rm(this.#path, { force: true })
  }
}
