// The database of a node: the chain, the trie's pages, the pool, and data of the current height. Every save is one
// atomic, synced write. Callers send a promise or signature only after the save that it depends on has resolved
// (protocol §3, "On disk before the wire"). They also decide what to keep.
import assert from 'node:assert/strict'
import { decodeFinalBlock, type FinalBlock } from '../codec/index.ts'
import type { NewCheckpoint, TrieWrites } from '../trie/stored-trie.ts'
import type {
  Batch,
  BatchId,
  BlockId,
  Evidence,
  Genesis,
  Height,
  KeptFrom,
  MessageId,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../types/index.ts'
import { encodeStoredBatch, putBlock, putConvictions, type SequencedBlock } from './block-records.ts'
import { ChainReader } from './chain-reader.ts'
import { checked, heightOfBlockKey, putFormat } from './checked-store.ts'
import { putSealed, unseal } from './checksummed.ts'
import { corrupted, isDamage, type StorageError } from './errors.ts'
import { EvidenceLog } from './evidence-log.ts'
import { begin, checkFormat, checkGenesis, readFormat } from './format.ts'
import { FrameIndex, type HeightFrame, openFrame, putFrame } from './frames.ts'
import { describeKey } from './key-names.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { allOf, formatVersion, heightKey, heightOfKey, metaKeys, poolBatchKey } from './keys.ts'
import { entriesOfBlock } from './message-index/entries.ts'
import { MessageIndex } from './message-index/message-index.ts'
import { migrateIndex } from './message-index/migration.ts'
import type { PageRange } from './pages/page-log.ts'
import { deleteOlder, operationsToBegin } from './pruning.ts'
import {
  decodeNumber,
  decodePoolBatch,
  decodeTip,
  encodeNumber,
  encodePoolBatch,
  encodeTip,
  type MessagePlace,
  type Refusal,
  type SkippedMessage,
  type Tip,
} from './records.ts'
import { defaultRefusalsMax, RefusalLog } from './refused-messages.ts'
import { putSet } from './set-records.ts'

/** The latest root and those of this many blocks before it can be used for proofs (protocol §5). */
export const provableRoots = 64

export interface PoolBatch {
  readonly batch: Batch
  readonly receivedAt: TimeMs
  /** The batch has to be kept until the chain has it or can no longer take it, because it was answered 202, listed or
   *  voted for. */
  readonly pinned: boolean
}

/** Data that has to be on disk before something is sent. */
export interface Step {
  /** New batches of the pool, or known ones with another `pinned`. */
  readonly batches?: readonly PoolBatch[]
  readonly removedPoolBatches?: readonly BatchId[]
  readonly frames?: readonly HeightFrame[]
  readonly evidence?: readonly Evidence[]
}

/** Changes made by a final block. */
export interface FinalStep extends SequencedBlock {
  /** Result of `StateTrie.append`. */
  readonly trie: TrieWrites
  /** Batches of the block, and those that can no longer be in any. */
  readonly removedPoolBatches: readonly BatchId[]
  /** Validators first convicted by evidence in this block. */
  readonly convicted?: readonly ValidatorIndex[]
  readonly refusals?: readonly Refusal[]
  /** The set of the second height after the block, if it is another than that of the first. */
  readonly changedSet?: ValidatorSet
}

export interface ChainStoreOptions {
  readonly store: KeyValueStore
  readonly genesis: Genesis
  readonly refusalsMax?: number
  /** Messages from which the log of the index by id is sorted into a run. Only tests set it. */
  readonly partMessages?: number
  /** Leaves a database of an older format as it is. Nothing may be saved then, and no message looked up by id. */
  readonly isReadOnly?: boolean
  /** Reports the progress of a migration, from 0 to 100. */
  readonly onMigration?: (percent: number) => void
}

export class ChainStore extends ChainReader {
  readonly #frames = new FrameIndex()
  readonly #refusals: RefusalLog
  readonly #evidence: EvidenceLog
  /** Undefined in a read-only store. */
  readonly #messages: MessageIndex | undefined
  /** Told of a damaged value that does not belong to one block, and which only a new database has again. */
  onLost: ((error: StorageError) => void) | undefined
  #tip: Tip
  #signingNumber: number

  private constructor(
    options: ChainStoreOptions,
    logs: { refusals: RefusalLog; evidence: EvidenceLog; messages: MessageIndex | undefined },
  ) {
    const { store, genesis } = options
    super(store, genesis)
    const tip = checked(store).get(metaKeys.tip)
    this.#tip = tip === undefined ? { height: 0, blockId: genesis.hash as BlockId } : decodeTip(tip)
    this.#signingNumber = readSigningNumber(store)
    this.#refusals = logs.refusals
    this.#evidence = logs.evidence
    this.#messages = logs.messages
    this.store.onDamage = (key) => this.#onDamage(key)
  }

  /** Opens a store, and migrates it or begins an empty one.
   *  Throws `StorageError`: `format-too-new`, `format-too-old`, `other-genesis`, `corrupted`. */
  static async open(options: ChainStoreOptions): Promise<ChainStore> {
    const { genesis, refusalsMax = defaultRefusalsMax, onMigration = () => undefined } = options
    const store = checked(options.store)
    const stored = readFormat(store)
    checkFormat(store, Number.POSITIVE_INFINITY)
    if (stored === undefined) await begin(store, genesis)
    checkGenesis(store, genesis)

    const refusals = await RefusalLog.open(store, refusalsMax)
    const evidence = await EvidenceLog.open(store)
    let messages: MessageIndex | undefined
    if (options.isReadOnly !== true) {
      // From here on older releases refuse the database.
      if ((stored ?? formatVersion) < formatVersion)
        await store.write(putFormat(formatVersion), { sync: true })
      messages = await MessageIndex.open(store, options.partMessages)
      await migrateIndex(store, messages, onMigration)
    }
    const chain = new ChainStore(options, { refusals, evidence, messages })
    for await (const [key] of store.iterate(allOf('frame'))) chain.#frames.add(key)
    return chain
  }

  /** The last final block; genesis at height 0. */
  get tip(): Tip {
    return this.#tip
  }

  /** The highest saved signing number, 0 before the first. The signing record must not be behind it. */
  get signingNumber(): number {
    return this.#signingNumber
  }

  /** Saves everything in one synced write. */
  async saveStep(step: Step): Promise<void> {
    const operations: WriteOperation[] = []
    for (const { batch, receivedAt, pinned } of step.batches ?? []) {
      const value = encodePoolBatch({ receivedAt, pinned }, encodeStoredBatch(batch))
      operations.push(putSealed(poolBatchKey(batch.id), value))
    }
    for (const id of step.removedPoolBatches ?? []) operations.push({ type: 'del', key: poolBatchKey(id) })
    const frames = (step.frames ?? []).map(putFrame)
    const evidence = this.#evidence.fresh(step.evidence ?? [])
    operations.push(...this.#evidence.operationsFor(evidence))
    operations.push(...frames)
    if (operations.length === 0) return

    // Before the write, so that the next block deletes the frame even if its height becomes final meanwhile.
    for (const { key } of frames) this.#frames.add(key)
    await this.store.write(operations, { sync: true })
    this.#evidence.added(evidence)
  }

  /** Notes the signing record's latest number, so that the next start recognises an old copy of the record. The note has
   *  a write of its own. If it waited to share the next one, a crash of the process alone could lose it, and a validator
   *  with an old copy of its record would sign twice (seed 92000374, `--longer 3`). The write is not synced, which would
   *  cost a sync for each signature: only a loss of power before the next save can lose it. */
  async noteSigningNumber(number: number): Promise<void> {
    if (number <= this.#signingNumber) return
    this.#signingNumber = number
    await this.store.write([putSealed(metaKeys.signingNumber, encodeNumber(number))], { sync: false })
  }

  /** Appends a block to the chain in one synced write. It has to follow the tip. */
  async saveFinal(step: FinalStep): Promise<void> {
    const { block } = step.final
    const { height } = block.header
    assert.equal(height, this.#tip.height + 1, 'a final block that does not follow the tip')
    assert.equal(block.header.previousBlockId, this.#tip.blockId, 'a final block of another chain')
    assert.equal(step.final.finalization.blockId, block.id, 'the finalization is of another block')

    const tip = { height, blockId: block.id }
    const doneFrames = this.#frames.upTo(height)
    const refusals = step.refusals ?? []
    const { pages, checkpoint } = step.trie
    const { operations: blockOperations, ids } = putBlock(step)
    const others: WriteOperation[] = [
      ...putConvictions(height, step.convicted ?? []),
      ...(step.changedSet === undefined ? [] : putSet({ from: height + 2, set: step.changedSet })),
      ...checkpointOperations(checkpoint),
      ...this.#refusals.operationsFor(refusals),
    ]
    for (const id of step.removedPoolBatches) others.push({ type: 'del', key: poolBatchKey(id) })
    for (const key of doneFrames) others.push({ type: 'del', key })
    others.push({ type: 'put', key: metaKeys.tip, value: encodeTip(tip) })

    await this.#index.add(entriesOfBlock(height, ids), async (indexOperations) => {
      const operations = [...blockOperations, ...indexOperations, ...others]
      if (checkpoint === undefined) {
        await Promise.all([this.store.write(operations, { sync: true }), this.#appendPages(pages)])
      } else {
        await this.#writeCheckpoint(step.trie, checkpoint, operations)
      }
    })
    this.#tip = tip
    this.#frames.remove(doneFrames)
    this.#refusals.added(refusals)
  }

  /** Writes the entries of a damaged block again. The caller has verified that it is final. The index of messages by id is
   *  left as it is, and tells which messages the block skips.
   *  @returns false if that is damaged as well. */
  async restoreBlock(final: FinalBlock): Promise<boolean> {
    const { height, messageCount } = final.block.header
    const isHere = height >= this.firstHeight && height <= this.#tip.height
    const skipped = isHere ? await this.#skippedIn(final) : []
    const count = final.batches.reduce((sum, { messages }) => sum + messages.length, 0)
    if (!isHere || count - skipped.length !== messageCount) return false
    const keepsIds = this.store.has(heightKey('blockIds', height))
    await this.store.write(putBlock({ final, skipped, keepsIds }).operations, { sync: true })
    return true
  }

  /** A message is in the sequence where the index places it, and only there. */
  async #skippedIn({ block, batches }: FinalBlock): Promise<SkippedMessage[]> {
    const { height } = block.header
    const skipped: SkippedMessage[] = []
    let next = 0
    for (const [batch, { messageIds }] of batches.entries()) {
      const places = await this.messagePlaces(messageIds, height)
      for (const [message, place] of places.entries())
        if (place?.height === height && place.index === next) next += 1
        else skipped.push({ batch, message })
    }
    return skipped
  }

  protected override async rebuild(height: Height): Promise<boolean> {
    // Without checksums the block itself may be what is damaged.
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

  /** Mends what a read has found damaged. */
  #onDamage(key: Uint8Array): void {
    const height = heightOfBlockKey(key)
    // A node with `history: eras` has only headers and ids of older blocks.
    if (height === undefined || height < this.firstHeight) {
      this.onLost?.(corrupted(describeKey(key), 'checksum mismatch'))
      return
    }
    if (this.isMending(height)) return
    // The read that found it may fail, and the next one is right. Who fetches the block says why it cannot.
    this.mended(height, async () => {
      if ((await this.readWhole(height)) !== undefined) await this.rebuild(height)
    }).catch(() => undefined)
  }

  /** Prunes everything older, write by write, so that the caller can pause in between. Blocks below `kept.whole` are
   *  gone for readers at once. After a crash the same call goes on. */
  async *prune(kept: KeptFrom): AsyncGenerator<void, void> {
    if (kept.whole > this.firstHeight) {
      await this.store.write(await operationsToBegin(this.store, kept), { sync: true })
      this.firstHeight = kept.whole
    }
    yield* deleteOlder(this.store, this.#index, kept)
  }

  /** Writes pages and a checkpoint without a block, for a restart that inserts so much that it has to write in
   *  between. */
  async saveTrie(writes: TrieWrites): Promise<void> {
    const { pages, checkpoint } = writes
    if (checkpoint === undefined) await this.#appendPages(pages)
    else await this.#writeCheckpoint(writes, checkpoint, checkpointOperations(checkpoint))
  }

  /** First the pages become durable, then the record that names them. Only then are older pages deleted. */
  async #writeCheckpoint(
    { pages }: TrieWrites,
    checkpoint: NewCheckpoint,
    operations: Iterable<WriteOperation>,
  ): Promise<void> {
    await this.#appendPages(pages)
    await this.store.pages.sync()
    await this.store.write(operations, { sync: true })
    await this.store.pages.release(checkpoint.firstPageId)
  }

  async #appendPages(pieces: TrieWrites['pages']): Promise<void> {
    for await (const piece of pieces) await this.store.pages.append(piece)
  }

  /** Removes the pages after the range, which an unfinished checkpoint left. If a page of the range is missing, durably
   *  removes all pages and the checkpoint, and returns false. */
  async cutTriePages(range: PageRange): Promise<boolean> {
    if (await this.store.pages.cut(range)) return true
    // Before other pages are written, which must never be mistaken for those that it names.
    await this.store.write([{ type: 'del', key: metaKeys.trieCheckpoint }], { sync: true })
    return false
  }

  /** The saved pool, oldest first, without batches that the chain has by now. */
  async loadPool(): Promise<PoolBatch[]> {
    const pool: PoolBatch[] = []
    for await (const [key, value] of this.store.iterate(allOf('poolBatch'))) {
      const { receivedAt, pinned, batch } = decodePoolBatch(unseal('pool batch', key, value))
      pool.push({ batch: this.openBatch(batch), receivedAt, pinned })
    }
    const heights = await this.batchHeights(pool.map(({ batch }) => batch.id))
    const pending = pool.filter((_, at) => heights[at] === undefined)
    return pending.sort((a, b) => a.receivedAt - b.receivedAt || (a.batch.id < b.batch.id ? -1 : 1))
  }

  /** Saved frames of `height` and the heights above. */
  async loadFrames(height: Height): Promise<HeightFrame[]> {
    const frames: HeightFrame[] = []
    for await (const [key, value] of this.store.iterate(allOf('frame'))) {
      if (heightOfKey(key) < height) continue
      frames.push(openFrame(key, value, this.context))
    }
    return frames
  }

  /** All saved evidence, in the chain or not, ascending by validator and height. */
  loadEvidence(): Promise<Evidence[]> {
    return this.#evidence.load()
  }

  /** Newest place of each message in the chain, or in its blocks up to a height; undefined if it is not there. */
  messagePlaces(ids: readonly MessageId[], upTo?: Height): Promise<(MessagePlace | undefined)[]> {
    return this.#index.find(ids, upTo)
  }

  get #index(): MessageIndex {
    assert(this.#messages !== undefined, 'a read-only store has no index of messages')
    return this.#messages
  }

  /** Recent reason why a message can never be in the chain. Ask `messagePlaces` first. */
  refusalOf(id: MessageId): Refusal | undefined {
    return this.#refusals.get(id)
  }

  /** Closes the underlying store. */
  async close(): Promise<void> {
    await this.store.close()
  }
}

function checkpointOperations(checkpoint: NewCheckpoint | undefined): WriteOperation[] {
  return checkpoint === undefined ? [] : [putSealed(metaKeys.trieCheckpoint, checkpoint.bytes)]
}

/** The highest signing number on which anything in the store depends; 0 if there is none.
 *  @throws StorageError `corrupted`. */
export function readSigningNumber(store: Pick<KeyValueStore, 'get'>): number {
  const sealed = store.get(metaKeys.signingNumber)
  if (sealed === undefined) return 0
  return decodeNumber(unseal('signing number', metaKeys.signingNumber, sealed), 'signing number')
}
