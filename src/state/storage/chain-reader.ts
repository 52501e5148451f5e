// Read access to the stored chain, for block sync, proofs, the API and `diseq check`.
import {
  bytesToHex,
  decodeBatch,
  decodeBatchMessage,
  decodeFinalBlock,
  messagesOfBatch,
  setOfGenesis,
} from '../../core/codec/index.ts'
import { sha256Hex, sha256OfAll } from '../../core/crypto/native/index.ts'
import type { LeafReference, TriePageSource } from '../../core/trie/ports.ts'
import type {
  Batch,
  BatchId,
  Block,
  BlockId,
  Finalization,
  Genesis,
  Header,
  Height,
  Message,
  PublicKey,
  SequencedMessage,
  SetLink,
  ValidatorIndex,
  ValidatorSet,
} from '../../core/types/index.ts'
import { endsStep, type Pace, paced, type Steps, unpaced } from '../../util/steps.ts'
import { batchCountOf, messagesOf, openStoredBatch, type StoredBlock } from './block-records.ts'
import { stripChecksum } from './checksummed.ts'
import { corrupted, expect, isDamage, unlessDamaged } from './errors.ts'
import { HeaderReader } from './header-reader.ts'
import { describeKey } from './key-names.ts'
import type { KeyValueStore } from './key-value.ts'
import {
  allOf,
  batchPositionKey,
  blockBatchKey,
  heightKey,
  metaKeys,
  poolBatchKey,
  summaryKey,
} from './keys.ts'
import { readFirstHeight } from './pruning.ts'
import {
  decodeBatchPosition,
  decodeNumber,
  decodePoolBatch,
  decodeSkipped,
  type MessagePosition,
  type MessageSpan,
  type SkippedMessage,
  spanAt,
} from './records.ts'
import { readServedSets, readSetLinks, readTiedSets, type StoredSet } from './set-records.ts'

/** A final block as clients see it: without its skipped messages. */
export interface BlockContent {
  readonly block: Block
  readonly finalization: Finalization
  readonly messages: readonly SequencedMessage[]
  /** In block order. A batch's messages are consecutive in `messages`. */
  readonly batches: readonly {
    readonly id: BatchId
    readonly author: PublicKey
    readonly messageCount: number
  }[]
}

export class ChainReader extends HeaderReader {
  /** The stored pages of the Merkle Patricia trie (src/core/trie/ports.ts). */
  readonly triePages: TriePageSource
  /** The initial validator set, which precedes those of `readSets`. */
  readonly genesisSet: ValidatorSet
  /** Height of the first complete block: 1, unless the node used state sync or prunes old blocks. */
  firstHeight: Height

  constructor(store: KeyValueStore, genesis: Genesis, firstHeight = readFirstHeight(store)) {
    super(store, genesis)
    this.triePages = store.pages
    this.genesisSet = setOfGenesis(genesis)
    this.firstHeight = firstHeight
  }

  /** The final block at a height at or above `firstHeight`; undefined if there is none yet. */
  readFinal(height: Height): Promise<StoredBlock | undefined> {
    return this.#kept(height, () => this.readStored(height))
  }

  /** Like `readFinal`, without repair. */
  protected async readStored(height: Height): Promise<StoredBlock | undefined> {
    const bytes = await this.readWhole(height)
    if (bytes === undefined) return undefined
    const final = expect(`block ${height}`, decodeFinalBlock(bytes, this.context))
    // Damaged bytes may still decode, but never to the same ids.
    await this.#requireIds(height, final.block.id, final.batches)
    const count = final.batches.reduce((sum, { messages }) => sum + messages.length, 0)
    const skipped = this.#skippedAt(height)
    requireCount(final.block.header, count - skipped.length)
    return { ...final, skipped }
  }

  /** Like `readFinal`, in steps: a full block takes tens of milliseconds to decode. */
  readContent(height: Height, pace: Pace): Promise<BlockContent | undefined> {
    return this.#kept(height, async () => {
      if (pace.isDue()) await pace.pause()
      const head = this.store.get(heightKey('blockHead', height))
      if (head === undefined) return undefined
      const certified = this.openHead(height, head)
      const [block, finalization] = [certified.block(), certified.finalization()]
      const stored: { id: BatchId; bytes: Uint8Array }[] = []
      for (let position = 0; position < batchCountOf(head); position += 1) {
        if (pace.isDue()) await pace.pause()
        const bytes = this.#batchAt(height, position)
        stored.push({ id: sha256Hex(bytes) as string as BatchId, bytes })
      }
      await this.#requireIds(height, block.id, stored)
      const content = await paced(this.#decode(stored, this.#skippedAt(height)), pace)
      requireCount(block.header, content.messages.length)
      return { block, finalization, ...content }
    })
  }

  *#decode(
    stored: readonly { readonly id: BatchId; readonly bytes: Uint8Array }[],
    skipped: readonly SkippedMessage[],
  ): Steps<Pick<BlockContent, 'messages' | 'batches'>> {
    const messages: SequencedMessage[] = []
    const batches: BlockContent['batches'][number][] = []
    let nextSkipped = 0
    for (const [position, { id, bytes }] of stored.entries()) {
      const countBefore = messages.length
      let at = 0
      for (const sequenced of messagesOfBatch(bytes, { limits: this.context.limits, sha256OfAll })) {
        const skip = skipped[nextSkipped]
        if (skip?.batch === position && skip.message === at) nextSkipped += 1
        else messages.push(sequenced)
        if (endsStep(at++) || sequenced.message.data.length > 4_096) yield
      }
      const author = bytesToHex(bytes.subarray(0, 32)) as PublicKey
      batches.push({ id, author, messageCount: messages.length - countBefore })
      yield
    }
    return { messages, batches }
  }

  /** @throws StorageError `corrupted` unless the indexes have this block and these batches at the height. */
  async #requireIds(
    height: Height,
    id: BlockId,
    batches: readonly { readonly id: BatchId }[],
  ): Promise<void> {
    const includedAt = await this.batchHeights(batches.map((batch) => batch.id))
    if (this.heightOfBlock(id) !== height || includedAt.some((batchHeight) => isNotOf(batchHeight, height)))
      throw corrupted(`block ${height}`, 'it does not match its stored hash')
  }

  #skippedAt(height: Height): SkippedMessage[] {
    return decodeSkipped(this.store.get(heightKey('skipped', height)) ?? new Uint8Array())
  }

  /** The bytes of `encodeFinalBlock`, as block sync sends them. The recipient verifies them. */
  readFinalBytes(height: Height): Promise<Uint8Array | undefined> {
    return this.#kept(height, () => this.readWhole(height))
  }

  /** Runs `read` on the block at `height`. If the read throws `corrupted`, repairs the block and retries. */
  async withRepair<T>(height: Height, read: () => Promise<T>): Promise<T> {
    try {
      return await read()
    } catch (error) {
      if (!isDamage(error) || !(await this.repairBlock(height, error))) throw error
      return read()
    }
  }

  /** Repairs a block (chain-repair.ts). This base class cannot write. @returns whether the block is intact now. */
  protected repairBlock(_height: Height, _error: Error): Promise<boolean> {
    return Promise.resolve(false)
  }

  /** Reads with repair; undefined for a pruned block, including one pruned during the read. */
  async #kept<T>(height: Height, read: () => Promise<T | undefined>): Promise<T | undefined> {
    if (height < this.firstHeight) return undefined
    try {
      return await this.withRepair(height, read)
    } catch (error) {
      if (height < this.firstHeight) return undefined
      throw error
    }
  }

  /** The bytes of `encodeFinalBlock`. @throws StorageError `corrupted`. */
  protected async readWhole(height: Height): Promise<Uint8Array | undefined> {
    const head = this.store.get(heightKey('blockHead', height))
    if (head === undefined) return undefined
    const keys = Array.from({ length: batchCountOf(head) }, (_, position) => blockBatchKey(height, position))
    const pieces = [head]
    for (const batch of await this.store.getMany(keys)) {
      if (batch === undefined) throw corrupted(`block ${height}`, 'one of its batches is missing')
      pieces.push(batch)
    }
    return new Uint8Array(Buffer.concat(pieces))
  }

  /** A final block and its batch ids, without its possibly thousands of messages; undefined if there is none yet. */
  readOutline(
    height: Height,
  ): Promise<{ readonly block: Block; readonly batchIds: readonly BatchId[] } | undefined> {
    return this.withRepair(height, () => this.#readOutline(height))
  }

  async #readOutline(height: Height) {
    const head = this.store.get(heightKey('blockHead', height))
    if (head === undefined) return undefined
    const block = this.openHead(height, head).block()
    const keys = Array.from({ length: batchCountOf(head) }, (_, position) => blockBatchKey(height, position))
    const batchIds = (await this.store.getMany(keys)).map((stored) => {
      if (stored === undefined) throw corrupted(`block ${height}`, 'one of its batches is missing')
      return sha256Hex(openStoredBatch(stored).bytes) as string as BatchId
    })
    const includedAt = await this.batchHeights(batchIds)
    if (includedAt.some((batchHeight) => isNotOf(batchHeight, height)))
      throw corrupted(`block ${height}`, 'one of its batches does not match its stored hash')
    return { block, batchIds }
  }

  /** Height of each batch's block; undefined for a batch that is not in the chain. */
  async batchHeights(ids: readonly BatchId[]): Promise<(Height | undefined)[]> {
    const values = await this.store.getMany(ids.map(batchPositionKey))
    return values.map((bytes) => (bytes === undefined ? undefined : decodeBatchPosition(bytes).height))
  }

  /** Reads batches from the mempool or the chain; undefined for unknown ones. */
  async readBatches(ids: readonly BatchId[]): Promise<(Batch | undefined)[]> {
    const keys = ids.map(poolBatchKey)
    const pooled = await this.store.getMany(keys)
    const read = ids.map(async (id, at) => {
      const [key, inPool] = [keys[at], pooled[at]]
      const stored = key && inPool && unlessDamaged(() => stripChecksum('pool batch', key, inPool))
      return stored === undefined ? this.#batchOfChain(id) : this.openBatch(decodePoolBatch(stored).batch)
    })
    return Promise.all(read)
  }

  /** A block's sequenced messages; undefined if there is no such block. */
  async readMessages(height: Height): Promise<SequencedMessage[] | undefined> {
    const final = await this.readFinal(height)
    return final === undefined ? undefined : messagesOf(final)
  }

  /** Reads one message without reading its whole block. */
  messageAt({ height, index }: MessagePosition): Message | undefined {
    const spans = this.store.get(heightKey('spans', height))
    const span = spans && spanAt(spans, index)
    return span && this.#messageIn(this.#batchAt(height, span.position), span)
  }

  /** Like `messageAt`, but verifies the enclosing batch, and refetches it from peers if it is damaged. The position may
   *  be untrusted. Returns undefined if the message does not exist or was pruned. */
  async checkedMessageAt({ height, index }: MessagePosition): Promise<Message | undefined> {
    return (await this.checkedMessagesAt(height, [index]))?.messages[0]
  }

  /** Like `checkedMessageAt` for several messages of one block, reading each batch once. Stops at the first missing
   *  message, or before reading another batch once `maxBytes` is exceeded. */
  checkedMessagesAt(
    height: Height,
    indexes: readonly number[],
    { maxBytes = Number.POSITIVE_INFINITY, pace = unpaced }: { maxBytes?: number; pace?: Pace } = {},
  ): Promise<{ readonly messages: Message[]; readonly readBytes: number } | undefined> {
    return this.#kept(height, async () => {
      const spans = this.store.get(heightKey('spans', height)) ?? new Uint8Array()
      const messages: Message[] = []
      let readBytes = spans.length
      let batch: { position: number; bytes: Uint8Array } | undefined
      for (const index of indexes) {
        if (messages.length % 32 === 0 && pace.isDue()) await pace.pause()
        const span = spanAt(spans, index)
        if (span === undefined) break
        if (batch?.position !== span.position) {
          if (batch !== undefined && readBytes > maxBytes) break
          batch = { position: span.position, bytes: await this.#checkedBatchAt(height, span.position, pace) }
          readBytes += batch.bytes.length
        }
        messages.push(this.#messageIn(batch.bytes, span))
      }
      return { messages, readBytes }
    })
  }

  async #checkedBatchAt(height: Height, position: number, pace: Pace): Promise<Uint8Array> {
    if (pace.isDue()) await pace.pause()
    const bytes = this.#batchAt(height, position)
    const [stored] = await this.batchHeights([sha256Hex(bytes) as string as BatchId])
    if (isNotOf(stored, height))
      throw corrupted(`block ${height}`, 'one of its batches does not match its stored hash')
    return bytes
  }

  #batchAt(height: Height, position: number): Uint8Array {
    const stored = this.store.get(blockBatchKey(height, position))
    if (stored === undefined) throw corrupted(`block ${height}`, 'one of its batches is missing')
    return openStoredBatch(stored).bytes
  }

  #messageIn(batch: Uint8Array, { start, end }: MessageSpan): Message {
    return expect('message', decodeBatchMessage(batch.subarray(start, end), this.context.limits))
  }

  /** Data of the message that a trie leaf refers to (`LeafDataSource`). */
  readonly dataOf = (reference: LeafReference): Uint8Array | undefined => this.messageAt(reference)?.data

  /** The checkpoint from which a `StoredTrie` resumes; undefined until one is saved. */
  readTrieCheckpoint(): Uint8Array | undefined {
    const checksummed = this.store.get(metaKeys.trieCheckpoint)
    return checksummed === undefined
      ? undefined
      : stripChecksum('trie checkpoint', metaKeys.trieCheckpoint, checksummed)
  }

  /** A record of the namespace summaries that a block closes. @throws StorageError `corrupted`, also if it is missing. */
  readSummary(height: Height, level: number): Uint8Array {
    const key = summaryKey(height, level)
    const checksummed = this.store.get(key)
    if (checksummed === undefined) throw corrupted(describeKey(key), 'it is missing')
    return stripChecksum(describeKey(key), key, checksummed)
  }

  /** Convicted validators, with the height of the block that contains the evidence. */
  async readConvictions(): Promise<{ readonly validator: ValidatorIndex; readonly height: Height }[]> {
    const found: { validator: ValidatorIndex; height: Height }[] = []
    for await (const [key, value] of this.store.iterate(allOf('conviction'))) {
      const validator = new DataView(key.buffer, key.byteOffset).getUint16(1)
      found.push({ validator, height: decodeNumber(value, 'conviction') })
    }
    return found
  }

  /** The validator sets after the genesis set, oldest first. After state sync they start at the oldest header, and say
   *  nothing about the heights below it. */
  readSets(): Promise<StoredSet[]> {
    return readTiedSets(this.store, this.firstHeight)
  }

  /** The sets as the stored links present them. Former validators may have forged those that `readSets` omits, and the
   *  height of its first. */
  readServedSets(): Promise<StoredSet[]> {
    return readServedSets(this.store)
  }

  /** Proofs of the validator set changes whose preceding block is final and above `after`. Returns only as many as fit
   *  in one response. */
  readSetLinks(after: Height): Promise<SetLink[]> {
    return readSetLinks(this.store, after)
  }

  protected openBatch(stored: Uint8Array): Batch {
    return expect('batch', decodeBatch(openStoredBatch(stored), this.context))
  }

  async #batchOfChain(id: BatchId): Promise<Batch | undefined> {
    const stored = this.store.get(batchPositionKey(id))
    if (stored === undefined) return undefined
    const { height, position } = decodeBatchPosition(stored)
    return this.#kept(height, async () => {
      const stored = this.store.get(blockBatchKey(height, position))
      const batch = stored === undefined ? undefined : this.openBatch(stored)
      if (batch?.id === id) return batch
      throw corrupted(`block ${height}`, 'one of its batches does not match its stored hash')
    })
  }
}

function requireCount({ height, messageCount }: Header, count: number): void {
  if (count !== messageCount) throw corrupted(`block ${height}`, 'its list of skipped messages is missing')
}

/** Whether the batch index shows that a batch does not belong to the block at `height`. A `batchHeight` above `height`
 *  proves nothing: in a chain with eras, a later block may include the same batch again once the batch's
 *  messages have expired. */
function isNotOf(batchHeight: Height | undefined, height: Height): boolean {
  return batchHeight === undefined || batchHeight < height
}
