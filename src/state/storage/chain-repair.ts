// Repairs the blocks of a chain's database, and finds their damage before a request does. A block's derived entries are
// rebuilt from the block itself if that is intact; otherwise it comes from a peer.
import { decodeFinalBlock, type FinalBlock } from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { BlockId, Genesis, Height, MessageId, SequencedMessage } from '../../core/types/index.ts'
import { type Scan, wholeScan } from '../../util/progress.ts'
import {
  type BlockWithIds,
  messagesOf,
  putBlock,
  putIds,
  putSummaries,
  readBlockIds,
} from './block-records.ts'
import { ChainReader } from './chain-reader.ts'
import { heightOfBlockKey } from './checked-store.ts'
import { corrupted, isDamage, type StorageError, unlessDamaged } from './errors.ts'
import { isExpected } from './expected.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { allOf, batchPositionKey, heightKey, heightOfKey, kinds } from './keys.ts'
import { MessageIndex } from './message-index/message-index.ts'
import { decodeBatchPosition, decodeSkipped, type SkippedMessage, type Tip } from './records.ts'
import type { Repairs } from './repairs.ts'

/** Kinds of keys that are repaired by whoever knows which block or segment they belong to. */
const indexKinds: readonly (number | undefined)[] = [kinds.indexPage, kinds.batchPosition, kinds.blockHeight]

type OnBlock = (height: Height, messages: readonly SequencedMessage[]) => Promise<void>

export abstract class RepairingChain extends ChainReader {
  readonly repairs: Repairs
  /** Refetches a damaged block from peers, or the ids of a pruned one, and returns true on success. */
  repair: ((height: Height) => Promise<boolean>) | undefined
  /** Called for damage that only a new database repairs. */
  onLost: ((error: StorageError) => void) | undefined
  /** Undefined in a read-only store, and while the store opens. */
  protected messages: MessageIndex | undefined
  #isWritable = false

  abstract get tip(): Tip

  protected constructor(store: KeyValueStore, genesis: Genesis, repairs: Repairs) {
    super(store, genesis)
    this.repairs = repairs
    this.store.isExpected = (key) => isExpected(this.store, key, this)
    this.store.onDamage = (key, error) => this.#onDamage(key, error)
  }

  /** Enables repairs, and opens the message index. */
  protected async openIndex(partMessages: number | undefined): Promise<MessageIndex> {
    this.#isWritable = true
    this.messages = await MessageIndex.open(this.store, partMessages, {
      repairs: this.repairs,
      idsAt: (height) => this.#idsAt(height),
      onLost: (reason) => this.onLost?.(corrupted('message index', reason)),
    })
    return this.messages
  }

  async #idsAt(height: Height): Promise<readonly MessageId[] | undefined> {
    const kept = await this.withRepair(height, async () => readBlockIds(this.store, height))
    const ids = kept?.messageIds ?? (await this.readMessages(height))?.map(({ id }) => id)
    if (ids !== undefined) return ids
    // Pruning leaves no gap. Ids that were taken for pruned would be missing from the index for good.
    const older = this.store.keys({ ...allOf('blockIds'), lt: heightKey('blockIds', height), limit: 1 })
    const isKept = this.store.has(heightKey('header', height)) && (await Array.fromAsync(older)).length > 0
    if (isKept || height >= this.firstHeight) throw corrupted(`block ${height}`, 'its ids are missing')
    return undefined
  }

  /** Reads the message index, and repairs its damaged segments. Yields between steps. */
  async *scrubIndex(scan?: Scan): AsyncGenerator<void, void> {
    yield* this.messages?.scrub(scan) ?? []
  }

  /** Reads the blocks up to `last`, and repairs the damaged ones. Yields between steps.
   *  @param onBlock called with each block that has not been pruned. */
  async *scrubBlocks(
    scan: Scan = wholeScan,
    onBlock?: OnBlock,
    last: Height = this.tip.height,
  ): AsyncGenerator<void, void> {
    const [oldest] = await Array.fromAsync(this.store.keys({ ...allOf('header'), limit: 1 }))
    const first = Math.min(this.firstHeight, oldest === undefined ? 1 : heightOfKey(oldest))
    for (let height = Math.max(first, scan.from); height <= last; height += 1) {
      await this.#scrubBlock(height, onBlock)
      yield scan.onStep(height + 1, height + 1 - first, last + 1 - first)
    }
  }

  /** Reads the block or index page that a key belongs to, and repairs it if it is damaged. */
  async scrubKey(key: Uint8Array): Promise<void> {
    const height = heightOfBlockKey(key)
    await (height === undefined ? this.messages?.scrubPage(key) : this.#scrubBlock(height))
  }

  async #scrubBlock(height: Height, onBlock?: OnBlock): Promise<void> {
    const read = async () => {
      if (height < this.firstHeight) return void this.#readIds(height)
      // `readStored` looks up the ids of the block and its batches.
      this.store.get(heightKey('header', height))
      readBlockIds(this.store, height)
      this.store.get(heightKey('spans', height))
      const block = await this.readStored(height)
      if (block !== undefined) await onBlock?.(height, messagesOf(block))
    }
    // `repairs` has recorded a failure.
    await this.withRepair(height, read).catch((error: unknown) => isDamage(error) || Promise.reject(error))
  }

  /** Reads what is kept of a block after pruning. @returns true. @throws StorageError `corrupted`. */
  #readIds(height: Height): true {
    const header = this.store.get(heightKey('header', height))
    if (header !== undefined) this.heightOfBlock(sha256Hex(header) as string as BlockId)
    for (const id of readBlockIds(this.store, height)?.batchIds ?? []) this.store.get(batchPositionKey(id))
    return true
  }

  protected override async repairBlock(height: Height, { message }: Error): Promise<boolean> {
    if (!this.#isWritable || height > this.tip.height) return false
    return this.repairs.run({ kind: 'block', part: `block ${height}`, reason: message }, async () => {
      const isIntact =
        height < this.firstHeight ? unlessDamaged(() => this.#readIds(height)) : await this.#rebuild(height)
      return isIntact === true || (await this.repair?.(height)) === true
    })
  }

  /** Rewrites a block's entries from the block itself. @returns false if that is damaged. */
  async #rebuild(height: Height): Promise<boolean> {
    // Without checksums, the block itself may be the damaged part.
    if (!this.store.isCheckedAt(height)) return false
    try {
      const bytes = await this.readWhole(height)
      const final = bytes && decodeFinalBlock(bytes, this.context)
      return final?.ok === true && (await this.restoreBlock(final.value))
    } catch (error) {
      if (isDamage(error)) return false
      throw error
    }
  }

  #onDamage(key: Uint8Array, error: StorageError): void {
    const height = heightOfBlockKey(key)
    // The read that found the damage may fail; later reads succeed.
    if (height !== undefined) this.repairBlock(height, error).catch(() => undefined)
    else if (!indexKinds.includes(key[0])) this.onLost?.(error)
  }

  /** Rewrites the entries of a damaged block. The caller has tied the block to the tip by hash links.
   *  @returns false if it is unknown which messages the block skips. */
  async restoreBlock(final: FinalBlock): Promise<boolean> {
    const { height, messageCount } = final.block.header
    if (height < this.firstHeight || height > this.tip.height) return false
    const count = final.batches.reduce((sum, { messages }) => sum + messages.length, 0)
    const skipped = count === messageCount ? [] : await this.#skippedIn(final)
    if (count - skipped.length !== messageCount) return false
    const keepsIds = [height, height - 1].some((each) => this.store.has(heightKey('blockIds', each)))
    await this.#restore(height, putBlock({ final, skipped, keepsIds }).operations)
    return true
  }

  /** Like `restoreBlock`, for a pruned block. */
  async restoreIds(block: BlockWithIds): Promise<boolean> {
    await this.#restore(block.height, putIds(block))
    return true
  }

  /** Rewrites the records of a block's namespace summaries. The caller has checked them against its header. */
  restoreSummaries(height: Height, records: readonly Uint8Array[]): Promise<void> {
    return this.store.write(putSummaries(height, records), { sync: true })
  }

  #restore(height: Height, operations: readonly WriteOperation[]): Promise<void> {
    // An expired batch may have been included again in a later block.
    const isSuperseded = ({ key }: WriteOperation) => {
      const stored = key[0] === kinds.batchPosition ? unlessDamaged(() => this.store.get(key)) : undefined
      const later = stored === undefined ? 0 : decodeBatchPosition(stored).height
      return later > height && this.store.isCheckedAt(height)
    }
    return this.store.write(
      operations.filter((operation) => !isSuperseded(operation)),
      { sync: true },
    )
  }

  /** The block's own list if that is intact. Otherwise, the messages that the message index does not place at the next
   *  position in the block's sequence. */
  async #skippedIn({ block, batches }: FinalBlock): Promise<SkippedMessage[]> {
    const { height } = block.header
    const stored = unlessDamaged(() => this.store.get(heightKey('skipped', height)))
    if (stored !== undefined && this.store.isCheckedAt(height)) return decodeSkipped(stored)
    const skipped: SkippedMessage[] = []
    let next = 0
    for (const [batch, { messageIds }] of batches.entries()) {
      // A repair of the index may be waiting for this block.
      const positions = (await this.messages?.find(messageIds, height, { repairs: false })) ?? []
      for (const [message, position] of positions.entries())
        if (position?.height === height && position.index === next) next += 1
        else skipped.push({ batch, message })
    }
    return skipped
  }
}
