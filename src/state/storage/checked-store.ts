// A store wrapper that gives every value a checksum. Some values are already checksummed by the code that writes them
// (checksummed.ts). This wrapper covers the rest, which are derived from the blocks. Reads do not compare these values
// with the blocks, so without a checksum a flipped bit would go unnoticed. Database formats 5 and 6 lack the wrapper's
// checksums, and their values are not rewritten: a value stored before the upgrade may stay without a checksum.
import { decodeAnySet } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { Height } from '../../core/types/index.ts'
import {
  appendChecksum,
  checksumBytes,
  checksumFault,
  hashedChecksum,
  putChecksummed,
} from './checksummed.ts'
import { corrupted, type StorageError } from './errors.ts'
import { describeKey } from './key-names.ts'
import type { KeyRange, KeyValueEntry, KeyValueStore, WriteOperation } from './key-value.ts'
import { formatVersion, heightOfKey, type KeyKind, kinds, metaKeys, type NamespaceKind } from './keys.ts'
import type { PageLog } from './pages/page-log.ts'
import { encodeVersion } from './records.ts'

/** Key kinds whose writers add the checksum themselves. */
type SealedKind =
  'poolBatch' | 'frame' | 'evidence' | 'logEntry' | 'refusal' | 'refusalOrder' | 'messageFilter' | 'summary'
/** Whether a value has the legacy form, without a checksum. */
type IsOldForm = (value: Uint8Array) => boolean

const hasBytes =
  (size: number, rest = 0): IsOldForm =>
  ({ length }) =>
    length % size === rest
/** How to recognize the legacy form of each key kind. Add each new kind either here or to `SealedKind`. */
const oldForms: Readonly<Record<Exclude<KeyKind, SealedKind | NamespaceKind>, IsOldForm>> = {
  // Applies only to the keys in `wrappedMeta`, not to meta values that carry their own checksum.
  meta: ({ length }) => length === 8 || length === 32 || length === 40,
  blockHead: (value) => value.length === endOfBytes(value, endOfBytes(value, 0)) + 4,
  blockBatch: (value) => value.length === endOfBytes(value, 0) + 64,
  header: (value) => value.length === 377 + (value[2] ?? 0),
  spans: hasBytes(10),
  skipped: hasBytes(6),
  blockIds: hasBytes(32, 8),
  batchPosition: ({ length }) => length === 10,
  blockHeight: ({ length }) => length === 8,
  conviction: ({ length }) => length === 8,
  messagePosition: hasBytes(12),
  indexPage: () => false,
  validatorSet: (value) => decodeAnySet(value, sha256).ok,
  setLink: (value) => value.length === endOfBytes(value, endOfBytes(value, 0)),
}
/** Kinds of variable length, where a flipped bit could make a checksummed value look like the legacy form. Their keys
 *  start with a height, so the legacy form is accepted only below `checkedFrom`. */
const heightKinds: ReadonlySet<number> = new Set(
  (['blockHead', 'blockBatch', 'header', 'spans', 'skipped', 'blockIds'] as const).map((kind) => kinds[kind]),
)
const oldFormOfByte: (IsOldForm | undefined)[] = []
for (const [kind, isOldForm] of Object.entries(oldForms)) oldFormOfByte[kinds[kind as KeyKind]] = isOldForm
const wrappedMeta = [
  metaKeys.genesis,
  metaKeys.tip,
  metaKeys.firstHeight,
  metaKeys.firstPart,
  metaKeys.ownSets,
]
const known = new WeakMap<KeyValueStore, CheckedStore>()

/** Wraps a store with checksums. Idempotent, and returns the same wrapper for the same store. */
export function checked(store: KeyValueStore): CheckedStore {
  if (store instanceof CheckedStore) return store
  const wrapped = known.get(store) ?? new CheckedStore(store)
  known.set(store, wrapped)
  return wrapped
}

export class CheckedStore implements KeyValueStore {
  readonly pages: PageLog
  /** Called for each damaged value that is read, before the read fails. */
  onDamage: ((key: Uint8Array, error: StorageError) => void) | undefined
  /** Whether an entry of a block must exist, so that reading it fails if it does not (expected.ts). */
  isExpected: (key: Uint8Array) => boolean = () => false
  /** The underlying store, whose values include their checksums. */
  readonly raw: KeyValueStore
  /** First height from which all block entries have checksums; undefined while unknown. */
  #from: Height | undefined

  constructor(store: KeyValueStore) {
    this.raw = store
    this.pages = store.pages
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const stored = this.raw.get(key)
    return stored === undefined ? this.#miss(key) : this.#open(key, stored)
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const values = await this.raw.getMany(keys)
    return keys.map((key, at) => {
      const stored = values[at]
      return stored === undefined ? this.#miss(key) : this.#open(key, stored)
    })
  }

  async *iterate(range: KeyRange): AsyncGenerator<KeyValueEntry> {
    for await (const [key, stored] of this.raw.iterate(range)) yield [key, this.#open(key, stored)]
  }

  /** Iterates over keys without verifying their values. */
  async *keys(range: KeyRange): AsyncGenerator<Uint8Array> {
    for await (const [key] of this.raw.iterate(range)) yield key
  }

  write(operations: Iterable<WriteOperation>, options: { readonly sync: boolean }): Promise<void> {
    return this.raw.write(this.#checksummed(operations), options)
  }

  async compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    await this.raw.compact?.(range)
  }

  close(): Promise<void> {
    return this.raw.close()
  }

  /** Whether the key exists, even if its value is damaged. */
  has(key: Uint8Array): boolean {
    return this.raw.get(key) !== undefined
  }

  /** Whether all of a block's entries have checksums, so that damage is always detected. */
  isCheckedAt(height: Height): boolean {
    return height >= this.#checkedFrom()
  }

  /** Verifies an entry and strips its checksum. @throws StorageError `corrupted`. */
  valueOf(key: Uint8Array, stored: Uint8Array): Uint8Array {
    const isOldForm = oldFormOf(key)
    if (isOldForm === undefined) return stored
    const mayBeOld = !heightKinds.has(key[0] ?? 0) || heightOfKey(key) < this.#checkedFrom()
    if (mayBeOld && isOldForm(stored)) return stored
    const fault = checksumFault(key, stored, hashedChecksum)
    if (fault !== undefined) throw corrupted(describeKey(key), fault)
    return stored.subarray(0, -checksumBytes)
  }

  #open(key: Uint8Array, stored: Uint8Array): Uint8Array {
    try {
      return this.valueOf(key, stored)
    } catch (error) {
      this.onDamage?.(key, error as StorageError)
      throw error
    }
  }

  #miss(key: Uint8Array): undefined {
    // The key may have been written since an asynchronous read.
    if (!heightKinds.has(key[0] ?? 0) || !this.isExpected(key) || this.has(key)) return undefined
    const error = corrupted(describeKey(key), 'it is missing')
    this.onDamage?.(key, error)
    throw error
  }

  *#checksummed(operations: Iterable<WriteOperation>): Generator<WriteOperation, void> {
    let isFirst = this.#checkedFrom() === Number.POSITIVE_INFINITY
    for (const operation of operations) {
      if (operation.type === 'del' || oldFormOf(operation.key) === undefined) {
        yield operation
        continue
      }
      if (isFirst) yield* this.#beginChecksums()
      isFirst = false
      const { key, value } = operation
      yield { type: 'put', key, value: appendChecksum(key, value, hashedChecksum) }
    }
  }

  /** Marks the height at which checksums begin, and raises the format version. Older releases, which would mistake the
   *  checksums for damage, then refuse the database. */
  *#beginChecksums(): Generator<WriteOperation, void> {
    const tip = this.raw.get(metaKeys.tip)
    const from = tip === undefined ? 0 : heightOfKey(Uint8Array.of(0, ...tip)) + 1
    const value = new Uint8Array(8)
    new DataView(value.buffer).setBigUint64(0, BigInt(from))
    yield putChecksummed(metaKeys.checkedFrom, value)
    if (this.raw.get(metaKeys.format) !== undefined) yield* putFormat(formatVersion)
    this.#from = from
  }

  #checkedFrom(): Height {
    if (this.#from !== undefined) return this.#from
    const checksummed = this.raw.get(metaKeys.checkedFrom)
    // If the marker is damaged, any block may have the legacy form. The next write restores the marker.
    if (checksummed === undefined || checksumFault(metaKeys.checkedFrom, checksummed) !== undefined)
      return Number.POSITIVE_INFINITY
    this.#from = heightOfKey(Uint8Array.of(0, ...checksummed))
    return this.#from
  }
}

/** Writes the format version twice: older releases read only the first copy, which has no checksum. */
export function putFormat(version: number): WriteOperation[] {
  const value = encodeVersion(version)
  return [{ type: 'put', key: metaKeys.format, value }, putChecksummed(metaKeys.formatAgain, value)]
}

/** Height of the block that an entry belongs to; undefined for other entries. */
export function heightOfBlockKey(key: Uint8Array): Height | undefined {
  return heightKinds.has(key[0] ?? 0) ? heightOfKey(key) : undefined
}

function oldFormOf(key: Uint8Array): IsOldForm | undefined {
  const isOldForm = oldFormOfByte[key[0] ?? 0]
  if (key[0] !== kinds.meta) return isOldForm
  if (Buffer.compare(metaKeys.indexManifest, key) === 0) return oldForms.indexPage
  return wrappedMeta.some((wrapped) => Buffer.compare(wrapped, key) === 0) ? isOldForm : undefined
}

/** End offset of the u32-length-prefixed `bytes` field at an offset. */
function endOfBytes(value: Uint8Array, at: number): number {
  if (at + 4 > value.length) return Number.POSITIVE_INFINITY
  return at + 4 + new DataView(value.buffer, value.byteOffset + at, 4).getUint32(0)
}
