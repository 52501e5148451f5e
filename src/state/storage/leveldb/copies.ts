// A second copy of every record that could vanish unnoticed. A damaged table can make LevelDB report a key as absent, or
// return its previous value, and a compaction then gives the damage a valid checksum. A missing block or index page is
// noticed, because the tip and the index's manifest say which exist. Nothing says that of a namespace or an id, so
// these records are written twice, far apart in the key space, and every read compares the two.
//
// 0xff 0xff 0xff · key → the value, checksummed
//
// Releases up to 0.2.0 ignore these keys. The scrub adds the copies to their databases.
import { type Scan, wholeScan } from '../../../util/progress.ts'
import {
  checksumBytes,
  checksumFault,
  checksumOf,
  hashedChecksum,
  lostValue,
  putChecksummed,
} from '../checksummed.ts'
import type { KeyRange, KeyValueEntry, WriteOperation } from '../key-value.ts'
import { type KeyKind, kinds, metaKeys } from '../keys.ts'

/** The key itself marks that every record has its copy. */
const prefix = Uint8Array.of(0xff, 0xff, 0xff)
/** The lists of values/references.ts. */
const listKind = 0xff

/** Keys that the scrub compares at a time. */
const stepKeys = 256

/** A comparison resumes at a key's first bytes, taken as a number. */
const positionBytes = 6
/** Nearly all records are ids of batches and blocks, which are spread evenly over these positions. */
const idPositions = { first: kinds.batchPosition * 2 ** 40, count: 2 * 2 ** 40 }

const namespaceKinds = bytesOf('namespaceCoverage', 'namespaceHead', 'namespaceSegment')
const copied = new Set([
  ...bytesOf('meta', 'batchPosition', 'blockHeight', 'conviction', 'validatorSet', 'setLink', 'evidence'),
  ...bytesOf('refusal', 'refusalOrder'),
  ...namespaceKinds,
  listKind,
])

function bytesOf(...names: readonly KeyKind[]): number[] {
  return names.map((name) => kinds[name])
}

/** A single copy means that the other was lost, or that this one's deletion was. Most records stay true after they are
 *  deleted, so it does not matter which. */
function isDeletedWhenWrong(key: Uint8Array): boolean {
  return isNamespaceKey(key) || Buffer.compare(key, metaKeys.trieCheckpoint) === 0
}

export function isNamespaceKey(key: Uint8Array): boolean {
  return namespaceKinds.includes(key[0] ?? 0)
}

export function isCopyKey(key: Uint8Array): boolean {
  return prefix.every((byte, at) => key[at] === byte)
}

function hasCopy(key: Uint8Array): boolean {
  return copied.has(key[0] ?? 0) && !isCopyKey(key)
}

function copyKeyOf(key: Uint8Array): Uint8Array {
  return Buffer.concat([prefix, key])
}

/** LevelDB, without the copies' logic. */
export interface RawStore {
  /** `lostValue` for a value that LevelDB cannot read. */
  get(keys: readonly Uint8Array[], options?: { readonly isAtomic: boolean }): (Uint8Array | undefined)[]
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>
  /** Continues past `limit`, which only says how many entries are likely to be needed. */
  iterate(range: KeyRange): AsyncGenerator<KeyValueEntry, void>
}

/** A key with what each of its two places holds. */
type Pair = readonly [key: Uint8Array, original: Uint8Array | undefined, copy: Uint8Array | undefined]

export class Copies {
  readonly #store: RawStore
  /** Whether every record has its copy. Until then, reads use only the originals. */
  #isComplete: boolean
  /** Updates the marker with every write up to the next synced one. */
  #pending: WriteOperation[]

  /** @param origin `salvaged` ignores the copies, because LevelDB's repair may have revived old values of either. */
  constructor(store: RawStore, origin: 'new' | 'existing' | 'salvaged') {
    this.#store = store
    this.#isComplete = origin === 'new' || (origin === 'existing' && this.#areCurrent())
    this.#pending = [markerOf(this.#isComplete)]
  }

  /** An earlier release may have run since, and advanced only the originals. Both values start with a number. */
  #areCurrent(): boolean {
    const isAhead = (key: Uint8Array) => {
      const [original, copy] = this.#store.get([key, copyKeyOf(key)])
      if (original === undefined || checksumFault(key, original) !== undefined) return false
      return copy === undefined || Buffer.compare(original, copy) > 0
    }
    return this.#store.get([prefix])[0] !== undefined && ![metaKeys.tip, metaKeys.signingNumber].some(isAhead)
  }

  /** The operations, and the same for the copies. */
  *doubled(operations: Iterable<WriteOperation>, sync: boolean): Generator<WriteOperation, void> {
    yield* sync ? this.#pending.splice(0) : this.#pending
    for (const operation of operations) {
      yield operation
      if (!hasCopy(operation.key)) continue
      const key = copyKeyOf(operation.key)
      yield operation.type === 'del' ? { type: 'del', key } : putChecksummed(key, operation.value)
    }
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (!this.#isCompared(key)) return this.#store.get([key])[0]
    const [original, copy] = this.#store.get([key, copyKeyOf(key)])
    return agree([key, original, copy]) ? original : resolve(this.#pairOf(key))
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const compared = keys.filter((key) => this.#isCompared(key))
    const values = await this.#store.getMany([...keys, ...compared.map(copyKeyOf)])
    let next = 0
    return keys.map((key, at) =>
      key !== compared[next] || agree([key, values[at], values[keys.length + next++]])
        ? values[at]
        : this.get(key),
    )
  }

  async *iterate(range: KeyRange): AsyncGenerator<KeyValueEntry, void> {
    let left = range.limit ?? Number.POSITIVE_INFINITY
    const isCompared = this.#isComplete && mayHaveCopies(range)
    for await (const entry of isCompared ? this.#compared(range) : this.#store.iterate(range)) {
      yield entry
      if (--left === 0) return
    }
  }

  async *#compared(range: KeyRange): AsyncGenerator<KeyValueEntry, void> {
    let last: Uint8Array | undefined
    for await (const pair of this.#pairs(range)) {
      const [key, original] = pair
      // A damaged key is out of order, and the keys after it come up twice.
      if (last !== undefined && hasCopy(key) && compareIn(range, key, last) <= 0) continue
      const value = !hasCopy(key) || agree(pair) ? original : this.get(key)
      if (value === undefined) continue
      last = key
      yield [key, value]
    }
  }

  /** Yields each key whose copies differ, and undefined between steps. */
  async *differences(scan: Scan = wholeScan): AsyncGenerator<Uint8Array | undefined, void> {
    const first = firstKeyAt(scan.from)
    for (const kind of [...copied].filter((each) => each >= (first[0] ?? 0)).sort((a, b) => a - b))
      yield* this.#differencesFrom(kind === first[0] ? first : Uint8Array.of(kind), scan)
  }

  /** Up to the end of the key's kind. */
  async *#differencesFrom(start: Uint8Array, scan: Scan): AsyncGenerator<Uint8Array | undefined, void> {
    const [kind = 0] = start
    const lt = kind === listKind ? prefix : Uint8Array.of(kind + 1)
    // One iterator per step, because an open one keeps LevelDB from deleting files.
    for (let gte: Uint8Array | undefined = start; gte !== undefined; yield) {
      const position = Buffer.concat([gte], positionBytes).readUIntBE(0, positionBytes)
      scan.onStep(position, Math.max(0, position - idPositions.first), idPositions.count)
      const range: KeyRange = { gte, lt }
      const pairs: Pair[] = []
      for await (const pair of this.#pairs(range)) if (pairs.push(pair) === stepKeys) break
      for (const pair of pairs) if (!agree(pair) && !agree(this.#pairOf(pair[0]))) yield pair[0]
      const last = pairs[stepKeys - 1]?.[0]
      gte = last && Buffer.compare(last, range.gte) >= 0 ? Uint8Array.of(...last, 0) : undefined
    }
  }

  get isComplete(): boolean {
    return this.#isComplete
  }

  /** Operations that make a key's copies equal; none if it is unknown which is right. No other write may be in flight. */
  reconcile(key: Uint8Array): WriteOperation[] {
    const pair = this.#pairOf(key)
    const value = this.#isComplete ? resolve(pair) : pair[1]
    if (value === lostValue) return []
    return [value === undefined ? { type: 'del', key } : { type: 'put', key, value }]
  }

  /** Call when all differences have been reconciled. Takes effect on disk with the next write. */
  complete(): void {
    this.#isComplete = true
    this.#pending = [markerOf(true)]
  }

  #isCompared(key: Uint8Array): boolean {
    return this.#isComplete && hasCopy(key)
  }

  /** Slower than two reads, but no write can come between them. */
  #pairOf(key: Uint8Array): Pair {
    const [original, copy] = this.#store.get([key, copyKeyOf(key)], { isAtomic: true })
    return [key, original, copy]
  }

  /** Joins the originals in a range with their copies. */
  async *#pairs(range: KeyRange): AsyncGenerator<Pair, void> {
    const originals = this.#store.iterate(range)
    const copies = this.#store.iterate({ ...range, gte: copyKeyOf(range.gte), lt: copyKeyOf(range.lt) })
    const next = async (entries: typeof originals) => (await entries.next()).value ?? undefined
    try {
      let [original, copy] = await Promise.all([next(originals), next(copies)])
      for (;;) {
        const copyKey = copy?.[0].subarray(prefix.length)
        const order = original && copyKey ? compareIn(range, original[0], copyKey) : original ? -1 : 1
        const key = order <= 0 ? original?.[0] : copyKey
        if (key === undefined) return
        yield [key, order <= 0 ? original?.[1] : undefined, order >= 0 ? copy?.[1] : undefined]
        if (order <= 0) original = await next(originals)
        if (order >= 0) copy = await next(copies)
      }
    } finally {
      await Promise.all([originals.return(), copies.return()])
    }
  }
}

function firstKeyAt(position: number): Uint8Array {
  const key = Buffer.alloc(positionBytes)
  key.writeUIntBE(position, 0, positionBytes)
  return key.subarray(0, key.findLastIndex((byte) => byte !== 0) + 1)
}

function mayHaveCopies({ gte, lt }: KeyRange): boolean {
  return [...copied].some((kind) => kind >= (gte[0] ?? 0) && Buffer.compare(Uint8Array.of(kind), lt) < 0)
}

function compareIn({ reverse }: KeyRange, a: Uint8Array, b: Uint8Array): number {
  return reverse === true ? Buffer.compare(b, a) : Buffer.compare(a, b)
}

function markerOf(isComplete: boolean): WriteOperation {
  return isComplete ? { type: 'put', key: prefix, value: prefix } : { type: 'del', key: prefix }
}

/** The value in a copy; `lostValue` if it is damaged. */
function valueIn([key, , copy]: Pair): Uint8Array | undefined {
  if (copy === undefined) return undefined
  return checksumFault(copyKeyOf(key), copy) === undefined ? copy.subarray(0, -checksumBytes) : lostValue
}

function agree(pair: Pair): boolean {
  const [original, copy] = [pair[1], valueIn(pair)]
  return original === undefined || copy === undefined
    ? original === copy
    : Buffer.compare(original, copy) === 0
}

/** The value that the two places attest; `lostValue` if either could be the outdated one. */
function resolve(pair: Pair): Uint8Array | undefined {
  const [key, original] = pair
  const copy = valueIn(pair)
  if (agree(pair) || copy === lostValue) return original
  if (original === lostValue) return copy
  if (original === undefined || copy === undefined)
    return isDeletedWhenWrong(key) ? lostValue : (original ?? copy)
  const isIntact = [checksumOf, hashedChecksum].some((sum) => checksumFault(key, original, sum) === undefined)
  return isIntact ? lostValue : copy
}
