// A store whose every value has a checksum. Values that nothing else verifies are sealed by those who write them
// (checksummed.ts). All others follow from the blocks, but a reader compares them with nothing, and one changed bit gave another
// answer. This wrapper seals them too. Databases of formats 5 and 6 have them without checksums, and open as they are: what
// such a database had when this release first wrote to it may stay so.
import { decodeAnySet } from '../codec/index.ts'
import { sha256 } from '../crypto/native/index.ts'
import type { Height } from '../types/index.ts'
import { type Checksum, checksumBytes, checksumFault, checksumOf, putSealed, seal } from './checksummed.ts'
import { corrupted } from './errors.ts'
import { describeKey } from './key-names.ts'
import type { KeyRange, KeyValueEntry, KeyValueStore, WriteOperation } from './key-value.ts'
import { formatVersion, heightOfKey, type KeyKind, kinds, metaKeys, type NamespaceKind } from './keys.ts'
import type { PageLog } from './pages/page-log.ts'
import { encodeVersion } from './records.ts'

/** Kinds whose values are sealed by those who write them. */
type SealedKind = 'poolBatch' | 'frame' | 'evidence' | 'refusal' | 'refusalOrder' | 'messageFilter'
/** Tells whether a value has the form that older releases wrote, without a checksum. */
type IsOldForm = (value: Uint8Array) => boolean

/** Larger values are hashed first. Processors have instructions for SHA-256, which is ten times as fast as the library's CRC. */
const hashedFrom = 1_024
const checksum: Checksum = (key, value) => checksumOf(key, value.length < hashedFrom ? value : sha256(value))

const hasBytes =
  (size: number, rest = 0): IsOldForm =>
  ({ length }) =>
    length % size === rest
/** A new kind belongs here or among the sealed ones. */
const oldForms: Readonly<Record<Exclude<KeyKind, SealedKind | NamespaceKind>, IsOldForm>> = {
  // Those with a checksum of their own have other names.
  meta: ({ length }) => length === 8 || length === 32 || length === 40,
  blockHead: (value) => value.length === endOfBytes(value, endOfBytes(value, 0)) + 4,
  blockBatch: (value) => value.length === endOfBytes(value, 0) + 64,
  header: (value) => value.length === 377 + (value[2] ?? 0),
  spans: hasBytes(10),
  skipped: hasBytes(6),
  blockIds: hasBytes(32, 8),
  batchPlace: ({ length }) => length === 10,
  blockHeight: ({ length }) => length === 8,
  conviction: ({ length }) => length === 8,
  messagePlace: hasBytes(12),
  indexPage: () => false,
  validatorSet: (value) => decodeAnySet(value, sha256).ok,
  setLink: (value) => value.length === endOfBytes(value, endOfBytes(value, 0)),
}
/** Kinds that tell their length themselves, where a changed bit could feign the old form. Their keys begin with a height. */
const heightKinds: ReadonlySet<number> = new Set(
  (['blockHead', 'blockBatch', 'header', 'spans', 'skipped', 'blockIds'] as const).map((kind) => kinds[kind]),
)
const oldFormOfByte: (IsOldForm | undefined)[] = []
for (const [kind, isOldForm] of Object.entries(oldForms)) oldFormOfByte[kinds[kind as KeyKind]] = isOldForm
const wrappedMeta = [metaKeys.genesis, metaKeys.tip, metaKeys.firstHeight, metaKeys.firstPart]
const known = new WeakMap<KeyValueStore, CheckedStore>()

/** The store with checksums; the same one for the same store, and for itself. */
export function checked(store: KeyValueStore): CheckedStore {
  if (store instanceof CheckedStore) return store
  const wrapped = known.get(store) ?? new CheckedStore(store)
  known.set(store, wrapped)
  return wrapped
}

export class CheckedStore implements KeyValueStore {
  readonly pages: PageLog
  /** Told of each damaged value that somebody wanted to read, before the read fails. */
  onDamage: ((key: Uint8Array) => void) | undefined
  /** The entries with their checksums. */
  readonly raw: KeyValueStore
  /** First height whose block has checksums everywhere; undefined while that is not known. */
  #from: Height | undefined

  constructor(store: KeyValueStore) {
    this.raw = store
    this.pages = store.pages
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const stored = this.raw.get(key)
    return stored === undefined ? undefined : this.#open(key, stored)
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const values = await this.raw.getMany(keys)
    return values.map((stored, at) => stored && this.#open(keys[at] ?? stored, stored))
  }

  async *iterate(range: KeyRange): AsyncGenerator<KeyValueEntry> {
    for await (const [key, stored] of this.raw.iterate(range)) yield [key, this.#open(key, stored)]
  }

  /** Keys alone, whatever their values are. */
  async *keys(range: KeyRange): AsyncGenerator<Uint8Array> {
    for await (const [key] of this.raw.iterate(range)) yield key
  }

  write(operations: Iterable<WriteOperation>, options: { readonly sync: boolean }): Promise<void> {
    return this.raw.write(this.#sealed(operations), options)
  }

  async compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    await this.raw.compact?.(range)
  }

  close(): Promise<void> {
    return this.raw.close()
  }

  /** Whether there is an entry, damaged or not. */
  has(key: Uint8Array): boolean {
    return this.raw.get(key) !== undefined
  }

  /** Whether damage of a block cannot be overlooked, because all of its entries have checksums. */
  isCheckedAt(height: Height): boolean {
    return height >= this.#checkedFrom()
  }

  /** The value of an entry. @throws StorageError `corrupted`. */
  valueOf(key: Uint8Array, stored: Uint8Array): Uint8Array {
    const isOldForm = oldFormOf(key)
    if (isOldForm === undefined) return stored
    const mayBeOld = !heightKinds.has(key[0] ?? 0) || heightOfKey(key) < this.#checkedFrom()
    if (mayBeOld && isOldForm(stored)) return stored
    const fault = checksumFault(key, stored, checksum)
    if (fault !== undefined) throw corrupted(describeKey(key), fault)
    return stored.subarray(0, -checksumBytes)
  }

  #open(key: Uint8Array, stored: Uint8Array): Uint8Array {
    try {
      return this.valueOf(key, stored)
    } catch (error) {
      this.onDamage?.(key)
      throw error
    }
  }

  *#sealed(operations: Iterable<WriteOperation>): Generator<WriteOperation, void> {
    let isFirst = this.#checkedFrom() === Number.POSITIVE_INFINITY
    for (const operation of operations) {
      if (operation.type === 'del' || oldFormOf(operation.key) === undefined) {
        yield operation
        continue
      }
      if (isFirst) yield* this.#beginChecksums()
      isFirst = false
      const { key, value } = operation
      yield { type: 'put', key, value: seal(key, value, checksum) }
    }
  }

  /** Older releases refuse the database from now on: they would take the checksums for damage. */
  *#beginChecksums(): Generator<WriteOperation, void> {
    const tip = this.raw.get(metaKeys.tip)
    const from = tip === undefined ? 0 : heightOfKey(Uint8Array.of(0, ...tip)) + 1
    const value = new Uint8Array(8)
    new DataView(value.buffer).setBigUint64(0, BigInt(from))
    yield putSealed(metaKeys.checkedFrom, value)
    if (this.raw.get(metaKeys.format) !== undefined) yield* putFormat(formatVersion)
    this.#from = from
  }

  #checkedFrom(): Height {
    if (this.#from !== undefined) return this.#from
    const sealed = this.raw.get(metaKeys.checkedFrom)
    // If it is damaged, any block may be of the old form, and the next write notes it again.
    if (sealed === undefined || checksumFault(metaKeys.checkedFrom, sealed) !== undefined)
      return Number.POSITIVE_INFINITY
    this.#from = heightOfKey(Uint8Array.of(0, ...sealed))
    return this.#from
  }
}

/** The number of the format, twice: earlier releases know the first alone, which has no checksum. */
export function putFormat(version: number): WriteOperation[] {
  const value = encodeVersion(version)
  return [{ type: 'put', key: metaKeys.format, value }, putSealed(metaKeys.formatAgain, value)]
}

/** Height of the block of which an entry is a part; undefined for all others. */
export function heightOfBlockKey(key: Uint8Array): Height | undefined {
  return heightKinds.has(key[0] ?? 0) ? heightOfKey(key) : undefined
}

function oldFormOf(key: Uint8Array): IsOldForm | undefined {
  const isOldForm = oldFormOfByte[key[0] ?? 0]
  if (key[0] !== kinds.meta) return isOldForm
  if (Buffer.compare(metaKeys.indexManifest, key) === 0) return oldForms.indexPage
  return wrappedMeta.some((wrapped) => Buffer.compare(wrapped, key) === 0) ? isOldForm : undefined
}

/** End of `bytes` that begin at a place with their u32 length. */
function endOfBytes(value: Uint8Array, at: number): number {
  if (at + 4 > value.length) return Number.POSITIVE_INFINITY
  return at + 4 + new DataView(value.buffer, value.byteOffset + at, 4).getUint32(0)
}
