// Database audit for `diseq check`: compares a database, key by key, with one rebuilt from its blocks. Data derived
// from the blocks must be identical in both. Other data exists only in the original and is verified by checksum, key
// and signatures. Unknown key kinds are reported. The message index has its own audit.
import { decodeEvidence, type FrameContext } from '../../core/codec/index.ts'
import type { Batch, Evidence, Height, KeptFrom, MessageId } from '../../core/types/index.ts'
import type { OnStep } from '../../util/progress.ts'
import { checked } from './checked-store.ts'
import { checksumFault, stripChecksum } from './checksummed.ts'
import { isDamage, unlessDamaged } from './errors.ts'
import { type HeightFrame, openFrame, positionOf } from './frames.ts'
import { describeKey, kindOf } from './key-names.ts'
import type { KeyValueEntry, KeyValueStore } from './key-value.ts'
import {
  evidenceKey,
  formatVersion,
  frameKey,
  type KeyKind,
  metaKeys,
  numberOfKey,
  oldestFormat,
  poolBatchKey,
} from './keys.ts'
import { openLogEntry } from './log-entries.ts'
import { indexKinds } from './message-index/audit.ts'
import { peersInDatabase } from './peers.ts'
import { decodeNumber, decodePoolBatch, decodeVersion } from './records.ts'
import { readRefusal, readRefusalOrder } from './refused-messages.ts'
import { readStoredBatch } from './stored-block.ts'

export interface AuditOptions {
  readonly stored: KeyValueStore
  /** The store that results from saving each block of `stored` with `saveFinal`, stopping before `haltedAt`. */
  readonly rebuilt: KeyValueStore
  /** First height that could not be rebuilt; absent if all could. Data that depends on blocks at or above this height
   *  is not compared. */
  readonly haltedAt?: Height
  /** Oldest retained blocks, if the database does not start at genesis. Older data is pending deletion. */
  readonly kept?: KeptFrom
  readonly context: FrameContext
  /** Each returns why a signature is invalid, or undefined if it is valid. */
  readonly signatures: {
    faultOfBatch(batch: Batch): string | undefined
    faultOfFrame(frame: HeightFrame): string | undefined
    faultOfEvidence(evidence: Evidence): string | undefined
  }
  /** Called once per problem, with a sentence that names the key and the fault. */
  readonly onProblem: (problem: string) => void
  /** The last block of `rebuilt`, for `onStep`. */
  readonly height: Height
  readonly onStep: OnStep
}

/** A key present in either store or in both. */
interface JoinedEntry {
  readonly key: Uint8Array
  readonly stored: Uint8Array | undefined
  readonly rebuilt: Uint8Array | undefined
}

/** The kinds that every block adds keys to, in their order. */
const largeKinds: readonly (KeyKind | undefined)[] = [
  'blockHead',
  'blockBatch',
  'header',
  'spans',
  'blockIds',
  'batchPosition',
  'blockHeight',
]
const stepKeys = 256
const allKeys = { gte: Uint8Array.of(0), lt: new Uint8Array(64).fill(0xff) }
/** Meta values that are verified only by checksum. */
const ownMeta: readonly Uint8Array[] = [
  metaKeys.trieCheckpoint,
  metaKeys.formatAgain,
  metaKeys.checkedFrom,
  metaKeys.ownSets,
]
const derivedMeta: readonly Uint8Array[] = [
  metaKeys.genesis,
  metaKeys.tip,
  metaKeys.firstHeight,
  metaKeys.firstPart,
]

/** Scans all keys in order, in bounded memory. @throws StorageError if a store fails. */
export async function auditStore(options: AuditOptions): Promise<void> {
  const audit = new Audit(options)
  const [stored, rebuilt] = [checked(options.stored).raw, checked(options.rebuilt).raw]
  let count = 0
  for await (const entry of joined(stored, rebuilt)) {
    audit.visit(entry)
    const done = ++count % stepKeys === 0 ? kindsBefore(entry.key, options) : undefined
    if (done !== undefined) await options.onStep(done, largeKinds.length)
  }
}

/** How many of the `largeKinds` sort before a key, with a fraction for its own; undefined if it is of another kind. */
function kindsBefore(key: Uint8Array, { kept, height }: AuditOptions): number | undefined {
  const at = largeKinds.indexOf(kindOf(key))
  if (at < 0) return undefined
  const [field, first] = [heightIn(key.subarray(1)), kept?.ids ?? 0]
  const isId = key.length > 32
  return at + Math.max(0, Math.min(1, isId ? field / 2 ** 64 : (field - first) / (height + 1 - first)))
}

class Audit {
  readonly #options: AuditOptions
  /** Number of the last `refusalOrder` entry visited. These entries list refused messages, numbered consecutively. */
  #lastRefusal: number | undefined

  constructor(options: AuditOptions) {
    this.#options = options
  }

  visit(entry: JoinedEntry): void {
    const { key, stored } = entry
    const fault = this.#faultOf(entry, kindOf(key))
    if (fault !== undefined) this.#options.onProblem(`${describeKey(key)}: ${fault}`)
    // A damaged entry still occupies its number in the refusal order, so remember the number even after a fault.
    if (stored !== undefined && kindOf(key) === 'refusalOrder') this.#lastRefusal = numberOfKey(key)
  }

  #faultOf(entry: JoinedEntry, kind: KeyKind | undefined): string | undefined {
    const { key, stored } = entry
    if (indexKinds.some((own) => own === kind) || isEqual(key, metaKeys.indexManifest)) return undefined
    switch (kind) {
      case undefined:
        return 'unknown key for this version of diseq'
      case 'poolBatch':
      case 'frame':
      case 'evidence':
      case 'logEntry':
      case 'refusal':
      case 'refusalOrder':
        return stored === undefined ? undefined : this.#faultOfChecksummed(kind, key, stored)
      case 'namespaceCoverage':
      case 'namespaceHead':
      case 'namespaceSegment':
        // See namespaces/audit.ts.
        return stored && checksumFault(key, stored)
      case 'meta': {
        if (ownMeta.some((own) => isEqual(own, key)))
          return stored === undefined ? undefined : checksumFault(key, stored)
        // The version has already been read, using its checksummed copy.
        if (isEqual(metaKeys.format, key)) return faultOfFormat(stored)
        if (derivedMeta.some((derived) => isEqual(derived, key))) return this.#faultOfDerived(kind, entry)
        return stored === undefined ? undefined : this.#faultOfChecksummed(kind, key, stored)
      }
      default:
        return this.#faultOfDerived(kind, entry)
    }
  }

  #faultOfDerived(kind: KeyKind, entry: JoinedEntry): string | undefined {
    const { key } = entry
    const whole = unlessDamaged(
      () => entry.stored && checked(this.#options.stored).valueOf(key, entry.stored),
      asDamaged,
    )
    const stored = whole === 'damaged' ? entry.stored : whole
    const rebuilt = entry.rebuilt && checked(this.#options.rebuilt).valueOf(key, entry.rebuilt)
    const compared = { key, stored, rebuilt }
    if (!this.#isKept(kind, compared) || !this.#isComparable(kind, compared)) return undefined
    if (stored === undefined) return 'missing'
    if (rebuilt === undefined) return 'not of this chain'
    if (whole === 'damaged') return 'checksum mismatch'
    return isEqual(stored, rebuilt) ? undefined : describeChange(stored, rebuilt)
  }

  /** Whether the entry must be identical in both databases, given that one may have pruned old blocks. */
  #isKept(kind: KeyKind, { key, stored, rebuilt }: JoinedEntry): boolean {
    const { kept } = this.#options
    if (kept === undefined) return true
    switch (kind) {
      case 'blockHead':
      case 'blockBatch':
      case 'spans':
      case 'skipped':
        return heightIn(key.subarray(1)) >= kept.whole
      case 'header':
      case 'blockIds':
        return heightIn(key.subarray(1)) >= kept.ids
      case 'batchPosition':
      case 'blockHeight':
        return heightIn(stored ?? rebuilt ?? key) >= kept.ids
      case 'summary':
        // Those of the blocks before the first era are never read.
        return rebuilt !== undefined
      case 'conviction':
        // The rebuilt database records height 0, meaning unknown, for a conviction that predates its first block.
        return rebuilt === undefined || stored === undefined || heightIn(rebuilt) > 0
      default:
        return !isEqual(key, metaKeys.firstPart)
    }
  }

  /** If the rebuild halted, only data derived from earlier blocks can be compared. */
  #isComparable(kind: KeyKind, { key, stored, rebuilt }: JoinedEntry): boolean {
    const { haltedAt } = this.#options
    if (haltedAt === undefined) return true
    switch (kind) {
      case 'blockHead':
      case 'blockBatch':
      case 'header':
      case 'spans':
      case 'skipped':
      case 'blockIds':
      case 'summary':
        return heightIn(key.subarray(1)) < haltedAt
      case 'validatorSet':
      case 'setLink':
        // A validator set is determined by the block two heights earlier.
        return heightIn(key.subarray(1)) < haltedAt + 2
      case 'batchPosition':
      case 'blockHeight':
      case 'conviction':
        // These values start with the height.
        return rebuilt !== undefined || (stored !== undefined && heightIn(stored) < haltedAt)
      case 'meta':
        return !isEqual(key, metaKeys.tip)
      default:
        return false
    }
  }

  #faultOfChecksummed(kind: KeyKind, key: Uint8Array, checksummed: Uint8Array): string | undefined {
    const fault = checksumFault(key, checksummed)
    if (fault !== undefined) return fault
    try {
      return this.#faultOfValue(kind, key, checksummed)
    } catch (error) {
      if (isDamage(error)) return error.message
      throw error
    }
  }

  /** Validates a value whose checksum is correct. */
  #faultOfValue(kind: KeyKind, key: Uint8Array, checksummed: Uint8Array): string | undefined {
    const { context, signatures } = this.#options
    const value = stripChecksum(kind, key, checksummed)
    switch (kind) {
      case 'poolBatch': {
        const batch = readStoredBatch(decodePoolBatch(value).batch, context)
        if (!batch.ok) return batch.reason
        return faultOfKey(key, poolBatchKey(batch.value.id)) ?? signatures.faultOfBatch(batch.value)
      }
      case 'frame': {
        const frame = openFrame(key, checksummed, context)
        return faultOfKey(key, frameKey(positionOf(frame))) ?? signatures.faultOfFrame(frame)
      }
      case 'evidence': {
        const evidence = decodeEvidence(value)
        if (!evidence.ok) return evidence.reason
        const { validator, height } = evidence.value
        return faultOfKey(key, evidenceKey(validator, height)) ?? signatures.faultOfEvidence(evidence.value)
      }
      case 'logEntry':
        return void openLogEntry(key, checksummed, context.limits)
      case 'refusal':
        return this.#faultOfRefusal(key)
      case 'refusalOrder':
        return this.#faultOfRefusalOrder(key)
      default:
        if (isEqual(key, metaKeys.peers)) peersInDatabase(this.#options.stored)
        else decodeNumber(value, 'signing number')
        return undefined
    }
  }

  #faultOfRefusal(key: Uint8Array): string | undefined {
    const { stored } = this.#options
    const id = Buffer.from(key.subarray(1)).toString('hex') as MessageId
    const refusal = readRefusal(stored, id)
    if (refusal === undefined) return 'missing'
    const listed = unlessDamaged(() => readRefusalOrder(stored, refusal.number), asDamaged)
    return listed === id || listed === 'damaged' ? undefined : 'missing from the order of refusals'
  }

  #faultOfRefusalOrder(key: Uint8Array): string | undefined {
    const { stored } = this.#options
    const number = numberOfKey(key)
    if (this.#lastRefusal !== undefined && number !== this.#lastRefusal + 1)
      return `follows number ${this.#lastRefusal}: the entries in between are missing`
    const id = readRefusalOrder(stored, number)
    const refusal = id === undefined ? undefined : unlessDamaged(() => readRefusal(stored, id), asDamaged)
    if (refusal === 'damaged') return undefined
    // The number is higher if the message was refused again later.
    return refusal !== undefined && refusal.number >= number ? undefined : 'its refusal is missing'
  }
}

async function* joined(stored: KeyValueStore, rebuilt: KeyValueStore): AsyncGenerator<JoinedEntry, void> {
  const left = stored.iterate(allKeys)[Symbol.asyncIterator]()
  const right = rebuilt.iterate(allKeys)[Symbol.asyncIterator]()
  try {
    let [a, b] = [await nextOf(left), await nextOf(right)]
    while (a !== undefined || b !== undefined) {
      const order = compareEntries(a, b)
      const key = (order <= 0 ? a : b)?.[0] ?? new Uint8Array()
      yield { key, stored: order <= 0 ? a?.[1] : undefined, rebuilt: order >= 0 ? b?.[1] : undefined }
      if (order <= 0) a = await nextOf(left)
      if (order >= 0) b = await nextOf(right)
    }
  } finally {
    await left.return?.()
    await right.return?.()
  }
}

async function nextOf(entries: AsyncIterator<KeyValueEntry>): Promise<KeyValueEntry | undefined> {
  const next = await entries.next()
  return next.done === true ? undefined : next.value
}

/** An exhausted iterator sorts after every key. */
function compareEntries(a: KeyValueEntry | undefined, b: KeyValueEntry | undefined): number {
  if (a === undefined) return 1
  return b === undefined ? -1 : Buffer.compare(a[0], b[0])
}

function faultOfFormat(stored: Uint8Array | undefined): string | undefined {
  if (stored === undefined) return 'missing'
  const version = stored.length === 4 ? decodeVersion(stored) : 0
  return version >= oldestFormat && version <= formatVersion
    ? undefined
    : 'unknown format for this version of diseq'
}

function faultOfKey(key: Uint8Array, due: Uint8Array): string | undefined {
  return isEqual(key, due) ? undefined : `its value belongs to ${describeKey(due)}`
}

/** A damaged value is reported under its own key, not again under entries that refer to it. */
const asDamaged = () => 'damaged' as const

function describeChange(stored: Uint8Array, rebuilt: Uint8Array): string {
  if (stored.length !== rebuilt.length)
    return `modified: it has ${stored.length} bytes instead of ${rebuilt.length}`
  return `modified: byte ${stored.findIndex((byte, at) => byte !== rebuilt[at])} of ${stored.length}`
}

/** The leading u64 of a key's fields or of a value; 0 if too short. */
function heightIn(bytes: Uint8Array): number {
  return bytes.length < 8 ? 0 : Number(Buffer.from(bytes).readBigUInt64BE(0))
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}
