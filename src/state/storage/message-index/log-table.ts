// The message index's memtable: an in-memory hash table of the log's entries. Typed arrays avoid garbage collection
// overhead.
import { randomInt } from 'node:crypto'
import { bytesOf, countOf, type Entries, entryBytes, idBytes, isSameId, viewOf } from './entries.ts'

/** Secret multipliers that prevent hash flooding: an attacker cannot search for ids that collide in the table. They
 *  affect only the table's layout. */
const [firstFactor, secondFactor] = [2 * randomInt(2 ** 31) + 1, 2 * randomInt(2 ** 31) + 1]
const firstCapacity = 64

export class LogTable {
  #entries: Entries = viewOf(new Uint8Array(firstCapacity * entryBytes))
  #sizeBytes = 0
  /** Open addressing, at most half full. A slot holds the end offset of its entry, or 0. */
  #slots = new Uint32Array(2 * firstCapacity)

  /** All entries, in insertion order. */
  get entries(): Entries {
    return new DataView(this.#entries.buffer, 0, this.#sizeBytes)
  }

  add(entries: Entries): void {
    const sizeBytes = this.#sizeBytes + entries.byteLength
    let unlistedFrom = this.#sizeBytes
    if (sizeBytes > this.#entries.byteLength) {
      const old = bytesOf(this.entries)
      const capacity = 2 ** Math.ceil(Math.log2(countOf(this.entries) + countOf(entries)))
      this.#entries = viewOf(new Uint8Array(capacity * entryBytes))
      this.#slots = new Uint32Array(2 * capacity)
      bytesOf(this.#entries).set(old)
      unlistedFrom = 0
    }
    bytesOf(this.#entries).set(bytesOf(entries), this.#sizeBytes)
    this.#sizeBytes = sizeBytes
    for (let at = unlistedFrom; at < sizeBytes; at += entryBytes) {
      let slot = this.#firstSlot(this.#entries, at)
      while (this.#slots[slot] !== 0) slot = this.#nextSlot(slot)
      this.#slots[slot] = at + entryBytes
    }
  }

  clear(): void {
    this.#sizeBytes = 0
    this.#slots.fill(0)
  }

  /** Reports each entry with one of the ids. Inside an async caller, this loop would be deoptimized at every call. */
  findAll(ids: Entries, onFound: (idAt: number, entries: Entries, at: number) => void): void {
    for (let idAt = 0; idAt < ids.byteLength; idAt += idBytes) this.find(ids, idAt, onFound)
  }

  /** Reports each entry with the id at `idAt`. */
  find(ids: Entries, idAt: number, onFound: (idAt: number, entries: Entries, at: number) => void): void {
    for (let slot = this.#firstSlot(ids, idAt); this.#slots[slot] !== 0; slot = this.#nextSlot(slot)) {
      const at = (this.#slots[slot] ?? 0) - entryBytes
      if (isSameId(this.#entries, at, ids, idAt)) onFound(idAt, this.#entries, at)
    }
  }

  #firstSlot(ids: Entries, at: number): number {
    const mixed = Math.imul(ids.getInt32(at), firstFactor) + Math.imul(ids.getInt32(at + 4), secondFactor)
    return mixed >>> (Math.clz32(this.#slots.length) + 1)
  }

  #nextSlot(slot: number): number {
    return (slot + 1) & (this.#slots.length - 1)
  }
}
