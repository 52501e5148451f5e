// Salvages a damaged database that has been moved aside. LevelDB's repair runs first and drops unreadable tables and
// entries. Blocks that are still readable are verified as in block sync, and need not be fetched from peers. Data that
// no peer has, such as pending messages, is carried over.
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { decodeFinalBlock, decodeHeader, type FinalBlock } from '../codec/index.ts'
import type { BlockId, Evidence, Genesis, Height } from '../types/index.ts'
import { ChainReader, unlessUnreadable } from './chain-reader.ts'
import { type ChainStore, type PoolBatch, readSigningNumber } from './chain-store.ts'
import { stripChecksum } from './checksummed.ts'
import { likelyCause, StorageError, unlessDamaged } from './errors.ts'
import { EvidenceLog } from './evidence-log.ts'
import { openFrame } from './frames.ts'
import type { KeyValueStore } from './key-value.ts'
import { allOf, heightKey } from './keys.ts'
import { LevelStore } from './level.ts'
import { salvageFiles } from './leveldb/inspection.ts'
import { pagesDirectory } from './pages/page-bytes.ts'
import { readFirstHeight } from './pruning.ts'
import { decodePoolBatch, type Tip } from './records.ts'
import { storedHeight } from './stored-block.ts'

/** Marker file: LevelDB's repair, which is slow and needed only once, has completed. */
const repairedFile = 'repaired'
const batchesPerWrite = 256

export class OldDatabase extends ChainReader {
  readonly #remove: () => Promise<void>
  #tipHeight: Height = 0
  #tip: Tip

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
    old.firstHeight =
      unlessDamaged(() => readFirstHeight(old.store)) ??
      Math.max(1, await storedHeight(old.store, old.context, 'first'))
    await old.#findTip()
    return old
  }

  /** Opens what is left of a database; undefined if it is beyond repair. @throws StorageError if opening fails for a
   *  reason other than damage, such as a full disk. The database must then not be deleted. */
  static async open(directory: string, genesis: Genesis): Promise<OldDatabase | undefined> {
    let store: LevelStore | undefined
    try {
      if (!existsSync(join(directory, repairedFile))) {
        await rm(pagesDirectory(directory), { recursive: true, force: true })
        await salvageFiles(directory)
        await repairLevel(directory)
        await writeFile(join(directory, repairedFile), '')
      }
      store = await LevelStore.open(directory, undefined, { isSalvaged: true })
      const remove = () => rm(directory, { recursive: true, force: true })
      return await OldDatabase.of({ store, genesis, remove })
    } catch (error) {
      await store?.close()
      // The blocks can be fetched from peers.
      if (isDamage(error)) return undefined
      if (error instanceof StorageError) throw error
      const message = `${directory} cannot be read, so the database cannot be repaired: ${(error as Error).message}; ${likelyCause(error)}`
      throw new StorageError('open-failed', message, { cause: error })
    }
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
    try {
      return Math.max(this.#tipHeight > 0 ? 0 : 1, readSigningNumber(this.store))
    } catch {
      return 1
    }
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
    const evidence = await unlessUnreadable(async () => (await EvidenceLog.open(this.store)).load())
    await into.saveStep({ evidence: (evidence ?? []) satisfies readonly Evidence[] })
    let count = 0
    let batches: PoolBatch[] = []
    const save = async () => {
      await into.saveStep({ batches })
      count += batches.length
      batches = []
    }
    await unlessUnreadable(async () => {
      for await (const [key, value] of this.store.iterate(allOf('poolBatch'))) {
        const pooled = await unlessUnreadable(async () => {
          const { receivedAt, pinned, batch } = decodePoolBatch(stripChecksum('pool batch', key, value))
          return { batch: this.openBatch(batch), receivedAt, pinned }
        })
        if (pooled !== undefined) batches.push(pooled)
        if (batches.length === batchesPerWrite) await save()
      }
    })
    await save()
    await unlessUnreadable(async () => {
      for await (const [key, value] of this.store.iterate(allOf('frame'))) {
        const frame = await unlessUnreadable(async () => openFrame(key, value, this.context))
        if (frame !== undefined) await into.saveStep({ frames: [frame] })
      }
    })
    return count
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

/** The types of `level` omit methods that browsers lack. */
function repairLevel(directory: string): Promise<void> {
  return (Level as unknown as { repair(directory: string): Promise<void> }).repair(directory)
}

function isDamage(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown }
  return code === 'corrupted' || code === 'LEVEL_CORRUPTION'
}
