// The plan for a new page, as slots in key order: entries kept from the old page, leaves of the group, and newly built
// entries. All pages of an insertion share one stack, because child pages are finished first. With an object per leaf
// and change, these plans would make up a third of an insertion's garbage.

import { HASH_BYTES, KEY_BITS } from './encoding.ts'
import type { LeafGroup } from './leaf-group.ts'
import type { Entry, Page } from './page.ts'
import { PAGE_ENTRIES_MAX } from './page-layout.ts'

/** Code for a slot whose entry is in `#entries`. Not a valid index in any page. */
const MADE = PAGE_ENTRIES_MAX

export class PageSlots {
  readonly leaves: LeafGroup
  /** For an entry of the old page, its index there; for leaf 0, 1, 2 …, the code −1, −2, −3 … */
  readonly #codes: number[] = []
  readonly #entries: (Entry | undefined)[] = []
  #size = 0

  constructor(leaves: LeafGroup) {
    this.leaves = leaves
  }

  /** Number of slots of all unfinished pages. */
  get size(): number {
    return this.#size
  }

  /** Adds entry `at` of the old page. */
  addKept(at: number): void {
    this.#codes[this.#size] = at
    this.#size += 1
  }

  /** Adds leaf `at` of the group. */
  addLeaf(at: number): void {
    this.#codes[this.#size] = -1 - at
    this.#size += 1
  }

  add(entry: Entry): void {
    this.#codes[this.#size] = MADE
    this.#entries[this.#size] = entry
    this.#size += 1
  }

  /** Index in the old page; negative for other slots. */
  keptAt(slot: number): number {
    const code = this.#codes[slot] ?? MADE
    return code === MADE ? -1 : code
  }

  /** Index in the group; negative for other slots. */
  leafAt(slot: number): number {
    return -1 - (this.#codes[slot] ?? MADE)
  }

  /** The newly built entry; undefined for other slots. */
  madeAt(slot: number): Entry | undefined {
    return this.#codes[slot] === MADE ? this.#entries[slot] : undefined
  }

  /** Length of the run of slots, starting at this one, whose entries were adjacent in the old page. */
  runAt(slot: number): number {
    const first = this.keptAt(slot)
    let run = 1
    while (slot + run < this.#size && this.keptAt(slot + run) === first + run) run += 1
    return run
  }

  /** Pops the slots starting at `base` and returns them as entries. @param page the old page, if a slot refers to
   *  it. */
  take(base: number, page?: Page): Entry[] {
    const entries: Entry[] = []
    for (let slot = base; slot < this.#size; slot += 1) {
      const kept = this.keptAt(slot)
      const entry = kept < 0 ? this.#newEntry(slot) : page?.entry(kept)
      if (entry === undefined) throw new RangeError(`no entry for slot ${slot}`)
      entries.push(entry)
    }
    this.cut(base)
    return entries
  }

  /** Pops the slots starting at `base`. */
  cut(base: number): void {
    this.#size = base
  }

  /** Call once all new entries starting at `base` are hashed. */
  markHashed(base: number): void {
    for (let slot = base; slot < this.#size; slot += 1) {
      const entry = this.madeAt(slot)
      if (entry !== undefined) entry.level = 0
    }
  }

  #newEntry(slot: number): Entry | undefined {
    const at = this.leafAt(slot)
    if (at < 0) return this.madeAt(slot)
    const { keys, hashes } = this.leaves
    return {
      keyIn: keys,
      keyAt: at * HASH_BYTES,
      hashIn: hashes,
      hashAt: at * HASH_BYTES,
      branchIn: undefined,
      branchAt: 0,
      newest: this.leaves.heightAt(at),
      index: this.leaves.indexAt(at),
      bit: KEY_BITS,
      below: undefined,
      isChanged: true,
      level: 0,
    }
  }
}
