// Keeps the `blob.Submit` calls that have no result yet in the home, so that a retry after a restart is the same call. The
// file has a line of JSON for each call that has begun, and a line with its nonce once it has ended.
import { appendFile } from 'node:fs/promises'
import { type CallStore, callsMax, type OpenCall } from '../blob-api/index.ts'
import type { Log } from '../replica/ports.ts'
import { readIfThere, replaceFile } from '../../state/storage/whole-file.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { quietly } from '../../util/quietly.ts'

/** The file is then rewritten without the calls that have ended. */
const linesMax = 4 * callsMax

export class BlobCallFile implements CallStore {
  readonly #path: string
  readonly #log: Pick<Log, 'warn'>
  readonly #calls = new BoundedMap<number, OpenCall>(callsMax)
  /** Infinite while the file may be missing, or end in a torn line. */
  #lineCount = Number.POSITIVE_INFINITY
  /** The lines that wait for the write under way, and share the next. */
  #next: { readonly lines: string[]; readonly written: Promise<void> } | undefined
  #last: Promise<unknown> = Promise.resolve()

  private constructor(path: string, log: Pick<Log, 'warn'>) {
    this.#path = path
    this.#log = log
  }

  /** @throws ReadFailure */
  static async open(path: string, log: Pick<Log, 'warn'>): Promise<BlobCallFile> {
    const file = new BlobCallFile(path, log)
    for (const line of (await readIfThere(path))?.toString().split('\n') ?? []) {
      const entry = quietly((): unknown => JSON.parse(line))
      if (isCall(entry)) file.#calls.set(entry.nonce, entry)
      else if (typeof entry === 'number') file.#calls.delete(entry)
    }
    return file
  }

  get calls(): Iterable<OpenCall> {
    return this.#calls.values()
  }

  add(call: OpenCall): Promise<void> {
    this.#calls.set(call.nonce, call)
    return this.#append(call)
  }

  remove(nonce: number): void {
    if (!this.#calls.delete(nonce)) return
    this.#append(nonce).catch((error: unknown) =>
      this.#log.warn({ error, path: this.#path }, 'cannot record that a blob.Submit has ended'),
    )
  }

  /** Resolves once every change so far is written, or has failed. */
  async flush(): Promise<void> {
    await this.#last
  }

  #append(entry: OpenCall | number): Promise<void> {
    if (this.#next === undefined) {
      const lines: string[] = []
      this.#next = { lines, written: this.#last.then(() => this.#write(lines)) }
      this.#last = this.#next.written.catch(() => undefined)
    }
    this.#next.lines.push(lineOf(entry))
    return this.#next.written
  }

  async #write(lines: readonly string[]): Promise<void> {
    this.#next = undefined
    const lineCount = this.#lineCount + lines.length
    const all = lineCount > linesMax ? Array.from(this.calls, lineOf) : undefined
    this.#lineCount = Number.POSITIVE_INFINITY
    if (all === undefined) await appendFile(this.#path, lines.join(''), { flush: true })
    else await replaceFile(this.#path, Buffer.from(all.join('')), 0o600)
    this.#lineCount = all?.length ?? lineCount
  }
}

function lineOf(entry: OpenCall | number): string {
  return `${JSON.stringify(entry)}\n`
}

function isCall(entry: unknown): entry is OpenCall {
  const { digest, size, nonce, since } = Object(entry) as Readonly<Record<string, unknown>>
  return typeof digest === 'string' && [size, nonce, since].every(Number.isSafeInteger)
}
