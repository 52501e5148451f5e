// A node's database: the chain, the pages of the Merkle Patricia trie, the mempool and the current height's consensus
// state. Every save is one atomic, fsynced write. Write-ahead rule: callers send an acknowledgement or signature only
// after the data that it depends on is saved (protocol §3, "On disk before the wire"). Callers also decide what to
// retain.
import type { NewCheckpoint, TrieWrites } from '../../core/trie/stored-trie.ts'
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
} from '../../core/types/index.ts'
import { assert } from '../../util/assert.ts'
import {
  encodeStoredBatch,
  putBlock,
  putConvictions,
  putSummaries,
  type SequencedBlock,
} from './block-records.ts'
import { RepairingChain } from './chain-repair.ts'
import { checked, putFormat } from './checked-store.ts'
import { checksumFault, putChecksummed, putJoined, stripChecksum } from './checksummed.ts'
import { EvidenceLog } from './evidence-log.ts'
import { begin, checkFormat, checkGenesis, readFormat } from './format.ts'
import { FrameIndex, type HeightFrame, openFrame, putFrame } from './frames.ts'
import { describeKey } from './key-names.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { allOf, formatVersion, heightOfKey, logEntryKey, metaKeys, poolBatchKey } from './keys.ts'
import { type LogEntry, openLogEntry, putLogEntry } from './log-entries.ts'
import { entriesOfBlock } from './message-index/entries.ts'
import type { MessageIndex } from './message-index/message-index.ts'
import { migrateIndex } from './message-index/migration.ts'
import type { PageLog } from './pages/page-log.ts'
import { deleteOlder, operationsToBegin } from './pruning.ts'
import {
  decodeNumber,
  decodePoolBatch,
  encodeNumber,
  encodePoolHead,
  encodeTip,
  type MessagePosition,
  type Refusal,
  type Tip,
} from './records.ts'
import { defaultRefusalsMax, RefusalLog } from './refused-messages.ts'
import { Repairs } from './repairs.ts'
import { putSet } from './set-records.ts'

/** Proofs are available for the state root of the latest block and of this many earlier blocks (protocol §5). */
export const provableRoots = 64

export interface PoolBatch {
  readonly batch: Batch
  readonly receivedAt: TimeMs
  /** Whether the batch must be kept until it is in the chain or can no longer be included. Set once this node has
   *  acknowledged the batch with HTTP 202, listed it in a pool commitment, or voted for a block that contains it. */
  readonly pinned: boolean
}

/** Data that must be durable before anything that depends on it is sent. */
export interface Step {
  /** New mempool batches, or known ones whose `pinned` changed. */
  readonly batches?: readonly PoolBatch[]
  readonly removedPoolBatches?: readonly BatchId[]
  readonly logEntries?: readonly LogEntry[]
  /** The numbers of log entries. */
  readonly removedLogEntries?: readonly number[]
  readonly frames?: readonly HeightFrame[]
  readonly evidence?: readonly Evidence[]
}

/** Changes made by a final block. */
export interface FinalStep extends SequencedBlock {
  /** Result of `StateTrie.append`. */
  readonly trie: TrieWrites
  /** The block's batches, and those that can no longer be included in any block. */
  readonly removedPoolBatches: readonly BatchId[]
  /** Validators first convicted by evidence in this block. */
  readonly convicted?: readonly ValidatorIndex[]
  readonly refusals?: readonly Refusal[]
  /** The records of the namespace summaries that the block closes, by level. */
  readonly summaries?: readonly Uint8Array[]
  /** The validator set two heights after the block, if it differs from the set one height after. */
  readonly changedSet?: ValidatorSet
}

export interface ChainStoreOptions {
  readonly store: KeyValueStore
  readonly genesis: Genesis
  readonly refusalsMax?: number
  /** Number of entries at which the message index's log is sorted into a run. Only tests set it. */
  readonly partMessages?: number
  /** Opens the store without migrating an older format. A read-only store allows no saves and no message lookups by
   *  id. */
  readonly isReadOnly?: boolean
  readonly repairs?: Repairs
  /** Reports migration progress, from 0 to 100. */
  readonly onMigration?: (percent: number) => void
}

export class ChainStore extends RepairingChain {
  readonly #frames = new FrameIndex()
  readonly #refusals: RefusalLog
  readonly #evidence: EvidenceLog
  #tip: Tip
  #signingNumber: number
  /** Settles when `#signingNumber` is written. */
  #numberWrite: Promise<void> | undefined
  /** The latest write of the signing number, if no save has repeated it yet. */
  #unsynced: WriteOperation[] = []

  private constructor(options: ChainStoreOptions, logs: { refusals: RefusalLog; evidence: EvidenceLog }) {
    const { store, genesis, repairs = new Repairs() } = options
    super(store, genesis, repairs)
    this.#tip = this.readTip() ?? { height: 0, blockId: genesis.hash as BlockId }
    this.#signingNumber = readSigningNumber(store)
    this.#refusals = logs.refusals
    this.#evidence = logs.evidence
  }

  /** Opens a store, migrating it or initializing it if empty.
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
    const chain = new ChainStore(options, { refusals, evidence })
    if (options.isReadOnly !== true) {
      // After this write, older releases refuse to open the database.
      if ((stored ?? formatVersion) < formatVersion)
        await store.write(putFormat(formatVersion), { sync: true })
      await migrateIndex(store, await chain.openIndex(options.partMessages), onMigration)
      await chain.#discardCorrupt()
      // The last run may not have synced it.
      if (chain.#signingNumber > 0) chain.#unsynced = [putSigningNumber(chain.#signingNumber)]
    }
    for await (const [key] of store.iterate(allOf('frame'))) chain.#frames.add(key)
    return chain
  }

  /** Deletes damaged records that the node can do without: it fetches pending batches and votes from its peers again,
   *  and rebuilds the trie from the blocks. Messages that it had not published yet are lost. */
  async #discardCorrupt(): Promise<void> {
    const { trieCheckpoint } = metaKeys
    const ranges = [
      ['pool', allOf('poolBatch')],
      ['pool', allOf('logEntry')],
      ['pool', allOf('frame')],
      ['trie', { gte: trieCheckpoint, lt: Uint8Array.of(...trieCheckpoint, 0) }],
    ] as const
    for (const [kind, range] of ranges)
      for await (const [key, value] of this.store.iterate(range)) {
        const fault = checksumFault(key, value)
        if (fault === undefined) continue
        await this.store.write([{ type: 'del', key }], { sync: true })
        this.repairs.note({ kind, part: describeKey(key), reason: `${fault}; it was discarded` })
      }
  }

  /** The last final block; genesis at height 0. */
  get tip(): Tip {
    return this.#tip
  }

  /** Sequence number of this validator's latest signature known to the database; 0 if there is none. The signing record
   *  (the separate log of its signatures) must not be behind this number. */
  get signingNumber(): number {
    return this.#signingNumber
  }

  /** Saves everything in one fsynced write. */
  async saveStep(step: Step): Promise<void> {
    const operations: WriteOperation[] = []
    for (const { batch, receivedAt, pinned } of step.batches ?? []) {
      const head = encodePoolHead({ receivedAt, pinned })
      operations.push(putJoined(poolBatchKey(batch.id), head, encodeStoredBatch(batch)))
    }
    for (const id of step.removedPoolBatches ?? []) operations.push({ type: 'del', key: poolBatchKey(id) })
    for (const entry of step.logEntries ?? []) operations.push(putLogEntry(entry))
    for (const number of step.removedLogEntries ?? [])
      operations.push({ type: 'del', key: logEntryKey(number) })
    const frames = (step.frames ?? []).map(putFrame)
    const evidence = this.#evidence.fresh(step.evidence ?? [])
    operations.push(...this.#evidence.operationsFor(evidence))
    operations.push(...frames)
    if (operations.length === 0) return

    // Add the keys to the frame index before writing, so that `saveFinal` finds and deletes these frames even if their
    // height is finalized during the write.
    for (const { key } of frames) this.#frames.add(key)
    await this.#save(operations)
    this.#evidence.added(evidence)
  }

  /** Stores the signing record's latest number, so that the next start detects a stale copy of the record. The number
   *  gets its own write. If it waited for the next save, a mere process crash could lose it, and a validator with a
   *  stale record would double-sign. By default the write is not fsynced, to avoid one fsync per signature, so a power
   *  loss can still lose the number until the next save repeats it. */
  async noteSigningNumber(number: number, { sync } = { sync: false }): Promise<void> {
    if (number > this.#signingNumber) {
      this.#signingNumber = number
      const put = putSigningNumber(number)
      this.#unsynced = sync ? [] : [put]
      this.#numberWrite = this.store.write([put], { sync })
    }
    await this.#numberWrite
  }

  #save(operations: Iterable<WriteOperation>): Promise<void> {
    return this.store.write([...operations, ...this.#unsynced.splice(0)], { sync: true })
  }

  /** Appends a block in one fsynced write. The block must extend the tip. */
  async saveFinal(step: FinalStep): Promise<void> {
    const { block } = step.final
    const { height } = block.header
    assert(height === this.#tip.height + 1, 'a final block that does not follow the tip')
    assert(block.header.previousBlockId === this.#tip.blockId, 'a final block of another chain')
    assert(step.final.finalization.blockId === block.id, 'the finalization is of another block')

    const tip = { height, blockId: block.id }
    const doneFrames = this.#frames.upTo(height)
    const refusals = step.refusals ?? []
    const { pages, checkpoint } = step.trie
    const { operations: blockOperations, ids } = putBlock(step)
    const others: WriteOperation[] = [
      ...putSummaries(height, step.summaries ?? []),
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
        await Promise.all([this.#save(operations), this.#appendPages(pages)])
      } else {
        await this.#writeCheckpoint(step.trie, checkpoint, operations)
      }
    })
    this.#tip = tip
    this.#frames.remove(doneFrames)
    this.#refusals.added(refusals)
  }

  /** Prunes older data, yielding after each write so that the caller can pause. Readers stop seeing blocks below
   *  `kept.whole` immediately. After a crash, the same call resumes.
   *  @param sliceBlocks only tests set it. @yields the number of blocks that are left. */
  async *prune(kept: KeptFrom, sliceBlocks?: number): AsyncGenerator<number, void> {
    if (kept.whole > this.firstHeight) {
      await this.store.write(await operationsToBegin(this.store, kept), { sync: true })
      this.firstHeight = kept.whole
    }
    yield* deleteOlder(this.store, this.#index, { ...kept, tip: this.#tip.height, sliceBlocks })
  }

  /** Writes pages and a checkpoint without a block, for a restart that replays too many inserts to write at once. */
  async saveTrie(writes: TrieWrites): Promise<void> {
    const { pages, checkpoint } = writes
    if (checkpoint === undefined) await this.#appendPages(pages)
    else await this.#writeCheckpoint(writes, checkpoint, checkpointOperations(checkpoint))
  }

  /** Fsyncs the pages, then the checkpoint that refers to them, and only then deletes older pages. */
  async #writeCheckpoint(
    { pages }: TrieWrites,
    checkpoint: NewCheckpoint,
    operations: Iterable<WriteOperation>,
  ): Promise<void> {
    await this.#appendPages(pages)
    await this.store.pages.sync()
    await this.#save(operations)
    await this.store.pages.release(checkpoint.firstPageId)
  }

  async #appendPages(pieces: TrieWrites['pages']): Promise<void> {
    for await (const piece of pieces) await this.store.pages.append(piece)
  }

  /** Removes pages beyond the range, left by an incomplete checkpoint. If a page in the range is missing, durably
   *  removes all pages and the checkpoint, and returns false. */
  async cutTriePages(range: Parameters<PageLog['cut']>[0]): Promise<boolean> {
    if (await this.store.pages.cut(range)) return true
    // Delete the checkpoint before new pages are written, or they could be mistaken for the checkpoint's own pages.
    await this.store.write([{ type: 'del', key: metaKeys.trieCheckpoint }], { sync: true })
    return false
  }

  /** The saved mempool, oldest first, without batches that are already in the chain. */
  async loadPool(): Promise<PoolBatch[]> {
    const pool: PoolBatch[] = []
    for await (const [key, value] of this.store.iterate(allOf('poolBatch'))) {
      const { receivedAt, pinned, batch } = decodePoolBatch(stripChecksum('pool batch', key, value))
      pool.push({ batch: this.openBatch(batch), receivedAt, pinned })
    }
    const heights = await this.batchHeights(pool.map(({ batch }) => batch.id))
    const pending = pool.filter((_, at) => heights[at] === undefined)
    return pending.sort((a, b) => a.receivedAt - b.receivedAt || (a.batch.id < b.batch.id ? -1 : 1))
  }

  /** The submission log, oldest first. */
  async loadLog(): Promise<LogEntry[]> {
    const entries = await Array.fromAsync(this.store.iterate(allOf('logEntry')))
    return entries.map(([key, value]) => openLogEntry(key, value, this.context.limits))
  }

  /** Saved consensus frames at or above `height`. */
  async loadFrames(height: Height): Promise<HeightFrame[]> {
    const frames: HeightFrame[] = []
    for await (const [key, value] of this.store.iterate(allOf('frame'))) {
      if (heightOfKey(key) < height) continue
      frames.push(openFrame(key, value, this.context))
    }
    return frames
  }

  /** All saved evidence, whether or not it is in the chain, sorted by validator and height. */
  loadEvidence(): Promise<Evidence[]> {
    return this.#evidence.load()
  }

  /** Each message's latest position in the chain, optionally up to a height; undefined if it has none. */
  messagePositions(ids: readonly MessageId[], upTo?: Height): Promise<(MessagePosition | undefined)[]> {
    return this.#index.find(ids, upTo)
  }

  /** Those of the messages that are in a block from a height on. Older parts of the index are not read, so neither their
   *  number nor their damage delays a vote. */
  async messagesSince(ids: readonly MessageId[], from: Height): Promise<Set<MessageId>> {
    const positions = await this.#index.find(ids, undefined, { from })
    return new Set(ids.filter((_, at) => positions[at] !== undefined))
  }

  get #index(): MessageIndex {
    assert(this.messages !== undefined, 'a read-only store has no index of messages')
    return this.messages
  }

  /** Why a message can never be included, if it was refused recently. Callers must check `messagePositions` first. */
  refusalOf(id: MessageId): Refusal | undefined {
    return this.#refusals.get(id)
  }

  /** Closes the underlying store. */
  async close(): Promise<void> {
    await this.store.close()
  }
}

function putSigningNumber(number: number): WriteOperation {
  return putChecksummed(metaKeys.signingNumber, encodeNumber(number))
}

function checkpointOperations(checkpoint: NewCheckpoint | undefined): WriteOperation[] {
  return checkpoint === undefined ? [] : [putChecksummed(metaKeys.trieCheckpoint, checkpoint.bytes)]
}

/** The highest signing number that anything in the store depends on; 0 if none.
 *  @throws StorageError `corrupted`. */
export function readSigningNumber(store: Pick<KeyValueStore, 'get'>): number {
  const checksummed = store.get(metaKeys.signingNumber)
  if (checksummed === undefined) return 0
  return decodeNumber(stripChecksum('signing number', metaKeys.signingNumber, checksummed), 'signing number')
}
