// Builds the database for state sync (protocol §3.9). The database starts at a **base**: the last block before an era
// (epoch) begins. To continue from the base, a node needs the validator sets so far, the last blocks in full, and one
// era's worth of ids for deduplication. The tip is written last: a database without it is incomplete.
import type { FinalBlock } from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { BlockId, Genesis, Height, Message, MessageId, ValidatorIndex } from '../../core/types/index.ts'
import { type BlockWithIds, putBlock, putConvictions, putIds, readBlockIds } from './block-records.ts'
import { BufferedWrites } from './buffered-writes.ts'
import { checked, putFormat } from './checked-store.ts'
import { corrupted } from './errors.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { formatVersion, heightKey, metaKeys } from './keys.ts'
import { type Entries, entriesOfBlock, joinEntries } from './message-index/entries.ts'
import { defaultPartMessages, MessageIndex } from './message-index/message-index.ts'
import { encodeHash, encodeNumber, encodeTip, type SkippedMessage } from './records.ts'
import { type OlderLink, putLinkProof, putSet, type StoredSet } from './set-records.ts'

/** Maximum message index entries per write. */
const entriesMax = 10_000

export class EraBase {
  readonly #store: KeyValueStore
  /** An era has too many blocks for an fsync each. */
  readonly #blocks: BufferedWrites
  readonly #partMessages: number

  private constructor(store: KeyValueStore, partMessages: number) {
    this.#store = store
    this.#blocks = new BufferedWrites(store)
    this.#partMessages = partMessages
  }

  /** @param store must be empty. */
  static async begin(
    store: KeyValueStore,
    {
      genesis,
      partMessages = defaultPartMessages,
    }: { readonly genesis: Genesis; readonly partMessages?: number },
  ): Promise<EraBase> {
    const operations: WriteOperation[] = [
      ...putFormat(formatVersion),
      { type: 'put', key: metaKeys.genesis, value: encodeHash(genesis.hash) },
    ]
    await checked(store).write(operations, { sync: true })
    return new EraBase(checked(store), partMessages)
  }

  /** Adds a verified header and the ids that its roots commit to. Headers may be added in any order. */
  async addIds(block: BlockWithIds): Promise<void> {
    await this.#blocks.write(putIds(block))
  }

  /** Adds the content of a verified block, after `addIds` has added its ids.
   *  @param isDue as for `skippedOf`. */
  async addBlock(final: FinalBlock, isDue: (message: Message) => boolean): Promise<void> {
    const { height } = final.block.header
    const ids = readBlockIds(this.#blocks, height)
    const skipped = ids === undefined ? undefined : skippedOf(final, { sequence: ids.messageIds, isDue })
    if (skipped === undefined) throw corrupted(`block ${height}`, 'its ids do not match its messages')
    await this.#blocks.write(putBlock({ final, skipped, keepsIds: true }).operations)
  }

  /** The id of a block whose header was added. */
  blockIdAt(height: Height): BlockId | undefined {
    const header = this.#blocks.get(heightKey('header', height))
    return header && (sha256Hex(header) as string as BlockId)
  }

  /** Message ids of a previously added block. */
  idsOf(height: Height): readonly MessageId[] {
    return readBlockIds(this.#blocks, height)?.messageIds ?? []
  }

  /** Completes the database. Durable when it resolves. */
  async complete({
    base,
    firstIds,
    firstWhole,
    sets,
    olderLinks = [],
    convicted,
  }: {
    readonly base: { readonly height: Height; readonly blockId: BlockId }
    /** First block whose ids were added. Those of all later blocks must have been added too. */
    readonly firstIds: Height
    /** First block whose content was added. */
    readonly firstWhole: Height
    /** The validator sets that take effect after `firstWhole`, up to two heights after the base. Their links are in
     *  the stored blocks. */
    readonly sets: readonly StoredSet[]
    /** The links from genesis to the set of `firstWhole`. */
    readonly olderLinks?: readonly OlderLink[]
    /** All validators convicted in blocks up to the base. */
    readonly convicted: readonly ValidatorIndex[]
  }): Promise<void> {
    await this.#indexMessages(firstIds, base.height)
    const operations = [...olderLinks, ...sets].flatMap(putSet)
    for (const link of olderLinks) operations.push(putLinkProof(link.from, link))
    operations.push(
      ...putConvictions(0, convicted),
      { type: 'put', key: metaKeys.firstHeight, value: encodeNumber(firstWhole) },
      { type: 'put', key: metaKeys.tip, value: encodeTip(base) },
    )
    await this.#store.write(operations, { sync: true })
  }

  /** Indexes in ascending height order, because pruning deletes the index's oldest runs. */
  async #indexMessages(first: Height, last: Height): Promise<void> {
    await this.#blocks.flush()
    const index = await MessageIndex.open(this.#store, this.#partMessages)
    let blocks: Entries[] = []
    let count = 0
    for (let height = first; height <= last; height += 1) {
      const ids = readBlockIds(this.#store, height)
      if (ids === undefined) throw corrupted(`ids of block ${height}`, 'they are missing')
      blocks.push(entriesOfBlock(height, ids.messageIds))
      count += ids.messageIds.length
      if (count < Math.min(entriesMax, this.#partMessages) && height < last) continue
      await index.add(joinEntries(blocks), (operations) => this.#store.write(operations, { sync: true }))
      blocks = []
      count = 0
    }
  }
}

/** The messages that a block's sequence skips; undefined if the sequence does not match these batches. Ids in a
 *  sequence are unique, so each id refers to the first eligible message with that id.
 *  @param isDue whether a message's `lastHeight` (its expiry) allows the message in this block. */
export function skippedOf(
  { batches }: Pick<FinalBlock, 'batches'>,
  {
    sequence,
    isDue,
  }: { readonly sequence: readonly MessageId[]; readonly isDue: (message: Message) => boolean },
): SkippedMessage[] | undefined {
  const skipped: SkippedMessage[] = []
  let next = 0
  for (const [batch, { messages, messageIds }] of batches.entries())
    for (const [at, message] of messages.entries()) {
      if (messageIds[at] === sequence[next] && isDue(message)) next += 1
      else skipped.push({ batch, message: at })
    }
  return next === sequence.length ? skipped : undefined
}
