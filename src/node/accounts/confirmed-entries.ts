// Records, for each entry without an owner, the newest validator set at the time when the operator added or confirmed it.
// Backups leave the file out, and a lost or damaged one confirms nothing, so a restored node asks again.
import { readFileSync } from 'node:fs'
import type { UnownedView } from '../../api/index.ts'
import { versionOf } from '../settings/file-watch.ts'

export type Entry = Pick<UnownedView, 'kind' | 'id'>

export class ConfirmedEntries {
  readonly #path: string
  #last: { readonly version: string; readonly numbers: ReadonlyMap<string, unknown> } | undefined

  constructor(path: string) {
    this.#path = path
  }

  /** 0, the genesis set, if it was never confirmed. */
  setNumberOf(entry: Entry): number {
    const number = this.#numbers.get(keyOf(entry))
    return typeof number === 'number' ? number : 0
  }

  /** The file's content once these entries are confirmed. */
  textWith(entries: readonly Entry[], setNumber: number): string {
    const numbers = [...this.#numbers, ...entries.map((entry) => [keyOf(entry), setNumber])]
    return `${JSON.stringify(Object.fromEntries(numbers), null, 2)}\n`
  }

  /** Checks the file at each use. With polling, a new entry could be in effect before its confirmation, and raise an alarm. */
  get #numbers(): ReadonlyMap<string, unknown> {
    const version = versionOf(this.#path)
    if (this.#last?.version !== version) this.#last = { version, numbers: this.#read() }
    return this.#last.numbers
  }

  #read(): Map<string, unknown> {
    try {
      return new Map(Object.entries(JSON.parse(readFileSync(this.#path, 'utf8'))))
    } catch {
      return new Map()
    }
  }
}

function keyOf({ kind, id }: Entry): string {
  return `${kind} ${id}`
}
