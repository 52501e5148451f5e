// Records, for each entry without an owner, the newest validator set at the time when the operator added or confirmed it.
// Backups leave the file out, and a lost or damaged one confirms nothing, so a restored node asks again.
import { readFileSync } from 'node:fs'
import type { UnownedView } from '../../api/index.ts'
import { FileWatch } from '../settings/file-watch.ts'

export type Entry = Pick<UnownedView, 'kind' | 'id'>

export class ConfirmedEntries {
  readonly #path: string
  #numbers: ReadonlyMap<string, unknown>

  constructor(path: string) {
    this.#path = path
    this.#numbers = this.#read()
  }

  /** Follows changes of the file. Returns the function that stops it. */
  watch(): () => void {
    const watch = new FileWatch(this.#path, () => {
      this.#numbers = this.#read()
    })
    watch.reload()
    return watch.start()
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
