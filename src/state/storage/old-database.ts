// Salvages a damaged database that has been moved aside. LevelDB's repair runs first and sets damaged tables
// aside. Blocks that are still readable are verified as in block sync, and need not be fetched from peers. Data that
// no peer has, such as pending messages, is carried over.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeFinalBlock, decodeHeader, type FinalBlock } from '../../core/codec/index.ts'
import type { BlockId, Evidence, Genesis, Height } from '../../core/types/index.ts'
import { errorCode, errorMessage } from '../../util/errors.ts'
import { ChainReader } from './chain-reader.ts'
import { type ChainStore, type PoolBatch, readSigningNumber } from './chain-store.ts'
import { stripChecksum } from './checksummed.ts'
import {
  isDamage,
  isIoError,
  likelyCause,
  ReadFailure,
  StorageError,
  unlessDamaged,
  unlessUnreadable,
} from './errors.ts'
import { EvidenceLog } from './evidence-log.ts'
import { openFrame } from './frames.ts'
import type { KeyValueStore } from './key-value.ts'
import { allOf, heightKey, metaKeys } from './keys.ts'
import { LevelStore } from './level.ts'
import { salvage } from './leveldb/salvage.ts'
import { openLogEntry } from './log-entries.ts'
import { decodeFirstHeight } from './pruning.ts'
import { decodePoolBatch, type Tip } from './records.ts'
import { NumberFile } from './signing/number-file.ts'
import { storedHeight } from './stored-block.ts'
import { readIfThere, replaceFile } from './whole-file.ts'

/** Marker file: LevelDB's repair, which is slow and needed only once, has completed. It has the text `wholeText` if
 *  nothing was left out. */
const repairedFile = 'repaired'
const wholeText = 'whole\n'
const batchesPerWrite = 256

export class OldDatabase extends ChainReader {
  readonly #remove: () => Promise<void>
  #tipHeight: Height = 0
  #tip: Tip
  #isWhole = true
  #newestSigningNumber = 0

  private constructor(store: KeyValueStore, genesis: Genesis, remove: () => Promise<void>) {
    super(store, genesis, 1)
    this.#remove = remove
    this.#tip = { height: 0, blockId: genesis.hash as BlockId }
  }

  /** @param options.remove deletes the store's data; called after the store is closed. */
  static async of(options: {
    readonly store: KeyValueStore
    readonly genesis: Genesis
    readonly remove: () => Promise<void>
  }): Promise<OldDatabase> {
    const old = new OldDatabase(options.store, options.genesis, options.remove)
    old.#newestSigningNumber =
      (await old.#readNewest(metaKeys.signingNumber, (value) => readSigningNumber({ get: () => value }))) ?? 0
    old.firstHeight =
      (await old.#readNewest(metaKeys.firstHeight, decodeFirstHeight)) ??
      Math.max(1, await storedHeight(old.store, old.context, 'first'))
    await old.#findTip()
    return old
  }

  /** Opens what is left of a database.
   *  @param onReadFailure called for an I/O error in any later read.
   *  @throws StorageError `read-failed`, `home-locked` or `open-failed`. */
  static async open(
    directory: string,
    genesis: Genesis,
    onReadFailure: (error: ReadFailure) => void = () => undefined,
  ): Promise<OldDatabase> {
    let store: LevelStore | undefined
    try {
      const marker = join(directory, repairedFile)
      const noted = (await readIfThere(marker))?.toString()
      const isWhole = noted === undefined ? await salvage(directory) : noted === wholeText
      store = await LevelStore.open(directory, undefined, { isSalvaged: true })
      // LevelDB has synced its manifest only now.
      if (noted === undefined) await replaceFile(marker, Buffer.from(isWhole ? wholeText : ''))
      const remove = () => rm(directory, { recursive: true, force: true })
      const old = await OldDatabase.of({ store, genesis, remove })
      old.#isWhole &&= isWhole
      // The store reports damage to its own copies of the number, even if the file is intact.
      const { value } = await NumberFile.open(directory)
      old.#newestSigningNumber = Math.max(old.#newestSigningNumber, readSigningNumber({ get: () => value }))
      store.onReadFailure = onReadFailure
      return old
    } catch (error) {
      await store?.close()
      throw openFailure(error, directory)
    }
  }

  /** Whether the database holds nothing but its blocks up to `tip`, and what `carryOver` copies. Otherwise, a part that
   *  cannot be read may have later blocks or pending messages. */
  get isWhole(): boolean {
    return this.#isWhole
  }

  /** Height of the last readable block; 0 if there is none. It never increases. */
  get tipHeight(): Height {
    return this.#tipHeight
  }

  /** The last block whose id is still recorded. It may be above the last readable one. */
  get tip(): Tip {
    return this.#tip
  }

  /** The signing number: the sequence number of this validator's last known signature. Every signature rewrites the
   *  number, so a database with blocks but no number belongs to a node that never signed. Returns 1 if damage may
   *  have destroyed the number. With 0, a node that also lacks its signing record would look new and sign
   *  immediately. */
  get signingNumber(): number {
    const found = unlessDamaged(() => readSigningNumber(this.store)) ?? 1
    return Math.max(this.#tipHeight > 0 ? 0 : 1, found, this.#newestSigningNumber)
  }

  /** Reads a record that gets overwritten; undefined if it is damaged. LevelDB's repair puts all tables on one level,
   *  where a point read takes the value in the file with the highest number. Only an iterator finds the newest value. */
  async #readNewest<T>(
    key: Uint8Array,
    decode: (value: Uint8Array | undefined) => T,
  ): Promise<T | undefined> {
    const range = { gte: key, lt: Uint8Array.of(...key, 0) }
    const entries = await unlessUnreadable(() => Array.fromAsync(this.store.iterate(range)))
    return unlessDamaged(() => decode(entries?.[0]?.[1] ?? this.store.get(key)))
  }

  /** A stored block; undefined if it is incomplete, does not decode or has the wrong height. The indexes may be damaged
   *  and are not consulted; the caller verifies the block. */
  async blockAt(height: Height): Promise<FinalBlock | undefined> {
    const bytes = await unlessUnreadable(() => this.readFinalBytes(height))
    const decoded = bytes && decodeFinalBlock(bytes, this.context)
    return decoded?.ok === true && decoded.value.block.header.height === height ? decoded.value : undefined
  }

  async #findTip(): Promise<void> {
    const lastHead = await storedHeight(this.store, this.context, 'last')
    this.#tipHeight = lastHead
    while (this.#tipHeight > 0 && (await this.blockAt(this.#tipHeight)) === undefined) this.#tipHeight -= 1
    const stored = await unlessUnreadable(async () => this.readTip())
    const height = Math.max(lastHead, stored?.height ?? 0, await this.#lastHeaderHeight())
    const blockId = height === 0 ? undefined : this.recordedIdAt(height)
    if (blockId !== undefined) this.#tip = { height, blockId }
    this.#isWhole = stored !== undefined && blockId !== undefined
  }

  /** Entries from before checksums may have a damaged key, so the header must name the same height. */
  async #lastHeaderHeight(): Promise<Height> {
    for await (const key of this.store.keys({ ...allOf('header'), reverse: true })) {
      const bytes = await unlessUnreadable(async () => this.store.get(key))
      const header = bytes && decodeHeader(bytes)
      if (header?.ok === true && Buffer.compare(key, heightKey('header', header.value.height)) === 0)
        return header.value.height
    }
    return 0
  }

  /** Copies what no peer can supply: pending messages, evidence, and the blocks and certificates that the last votes
   *  depend on (protocol D1). Skips damaged entries.
   *  @returns the number of batches copied. */
  async carryOver(into: ChainStore): Promise<number> {
    const evidence = await this.#orLost(async () => (await EvidenceLog.open(this.store)).load())
    await into.saveStep({ evidence: (evidence ?? []) satisfies readonly Evidence[] })
    let count = 0
    let batches: PoolBatch[] = []
    const save = async () => {
      await into.saveStep({ batches })
      count += batches.length
      batches = []
    }
    await this.#orLost(async () => {
      for await (const [key, value] of this.store.iterate(allOf('poolBatch'))) {
        const pooled = await this.#orLost(async () => {
          const { receivedAt, pinned, batch } = decodePoolBatch(stripChecksum('pool batch', key, value))
          return { batch: this.openBatch(batch), receivedAt, pinned }
        })
        if (pooled !== undefined) batches.push(pooled)
        if (batches.length === batchesPerWrite) await save()
      }
    })
    await save()
    await this.#orLost(async () => {
      for await (const [key, value] of this.store.iterate(allOf('logEntry'))) {
        const entry = await this.#orLost(async () => openLogEntry(key, value, this.context.limits))
        if (entry !== undefined) await into.saveStep({ logEntries: [entry] })
      }
    })
    await this.#orLost(async () => {
      for await (const [key, value] of this.store.iterate(allOf('frame'))) {
        const frame = await this.#orLost(async () => openFrame(key, value, this.context))
        if (frame !== undefined) await into.saveStep({ frames: [frame] })
      }
    })
    return count
  }

  /** Undefined if the data is damaged. */
  async #orLost<T>(read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read()
    } catch (error) {
      if (!isDamage(error)) throw error
      this.#isWhole = false
      return undefined
    }
  }

  async close(): Promise<void> {
    await this.store.close()
  }

  /** Closes the database and deletes it from disk. */
  async remove(): Promise<void> {
    await this.close()
    await this.#remove()
  }
}

function openFailure(error: unknown, directory: string): StorageError {
  if (error instanceof StorageError && error.code !== 'corrupted' && !(error instanceof ReadFailure))
    return error
  if (isIoError(error)) return error instanceof ReadFailure ? error : new ReadFailure(directory, error)
  const remedy =
    isDamage(error) || errorCode(error) === 'LEVEL_CORRUPTION'
      ? 'move that directory out of the home and restart, and the node syncs the chain from its peers'
      : likelyCause(error)
  const message = `${directory} cannot be read, so the database cannot be repaired: ${errorMessage(error)}; ${remedy}`
  return new StorageError('open-failed', message, { cause: error })
}
