// Caches what reads derive from final blocks, because many clients ask for the same blocks at about the same time.
import { hexToBytes, type Sha256 } from '../../../core/codec/index.ts'
import { merkleRootOfIds } from '../../../core/crypto/native/index.ts'
import type { FinalHeaderJson } from '../../../proofs/index.ts'
import {
  blockTable,
  type FinalHeader,
  finalHeaderJson,
  type LeafTable,
  leafOfRow,
  spanTable,
  tableOfLeaves,
} from '../../../proofs/make.ts'
import type { FinalEvent, StoredSummaries } from '../../replica/index.ts'
import { MerkleTree } from '../../../core/sequencing/index.ts'
import type { BlockContent, ChainStore } from '../../../state/storage/index.ts'
import type { Header, Height, MessageId, SequencedMessage } from '../../../core/types/index.ts'
import { brieflyMs, SharedCache } from '../../../util/shared-cache.ts'
import { type Pace, paced } from '../../../util/steps.ts'
import { messageBytes } from './proof-data.ts'

/** A block's namespaces tree. */
interface BlockTable extends LeafTable {
  /** What making it costs, in bytes of data. */
  readonly readBytes: number
}

/** What all proofs of positions in a block share. */
interface Sequence {
  readonly final: FinalHeaderJson
  readonly tree: MerkleTree
  readonly count: number
  /** What making it costs, in bytes of data. */
  readonly readBytes: number
}

interface Sources {
  readonly store: Pick<ChainStore, 'firstHeight' | 'readContent'>
  readonly summaries: StoredSummaries
  readonly sha256: Sha256
}

const blocksMaxBytes = 16 * 1024 * 1024
const tablesMaxBytes = 8 * 1024 * 1024
/** A block with more namespaces would evict many others, and its proof is expensive anyway. */
const notedLeavesMax = 1_000
/** Memory of a block or table, of a commitment's entry, of a leaf and of a message's id or hashes, apart from messages. */
const fixedBytes = { whole: 4_096, entry: 150, leaf: 300, id: 100 }

export class BlockCache {
  readonly #sources: Sources
  readonly #blocks = new SharedCache<Height, BlockContent>(blocksMaxBytes, bytesOfBlock, brieflyMs)
  readonly #blockTables = new SharedCache<Height, BlockTable>(tablesMaxBytes, bytesOfTable)
  readonly #spanTables = new SharedCache<string, LeafTable>(tablesMaxBytes, bytesOfTable)
  readonly #notedLeaves = new SharedCache<Height, LeafTable['leaves']>(
    tablesMaxBytes,
    (leaves) => fixedBytes.leaf * (1 + leaves.length),
  )
  readonly #notedIds = new SharedCache<Height, readonly MessageId[]>(
    tablesMaxBytes,
    (ids) => fixedBytes.id * (1 + ids.length),
    brieflyMs,
  )
  readonly #sequences = new SharedCache<Height, Sequence>(
    tablesMaxBytes,
    ({ count }) => fixedBytes.whole + fixedBytes.id * count,
    brieflyMs,
  )

  constructor(sources: Sources) {
    this.#sources = sources
  }

  /** Keeps the leaves that the execution of a block has computed. A proof that a namespace is absent from a recent block
   *  then reads and hashes none of its messages, and neither does a proof of positions. */
  noteFinal({ height, leaves, messageIds }: Pick<FinalEvent, 'height' | 'leaves' | 'messageIds'>): void {
    if (messageIds.length > 0) this.#notedIds.keep(height, messageIds)
    if (leaves.length > 0 && leaves.length <= notedLeavesMax)
      this.#notedLeaves.keep(height, leaves.map(leafOfRow))
  }

  /** Undefined if the block is not final yet or was pruned. */
  async content(height: Height, pace: Pace): Promise<BlockContent | undefined> {
    const { store } = this.#sources
    return height < store.firstHeight
      ? undefined
      : this.#blocks.of(height, () => store.readContent(height, pace))
  }

  /** Undefined if the block was pruned. */
  blockTable({ height, namespaceCount }: Header, pace: Pace): Promise<BlockTable | undefined> {
    const { summaries, sha256 } = this.#sources
    return this.#blockTables.of(height, async () => {
      const spanLeaves = await summaries.leavesAt(height)
      const noted = this.#notedLeaves.known(height)
      if (spanLeaves !== undefined && noted !== undefined) {
        const table = await paced(tableOfLeaves([...noted, ...spanLeaves.map(leafOfRow)], sha256), pace)
        return { ...table, readBytes: messageBytes * noted.length }
      }
      const messages =
        namespaceCount === spanLeaves?.length ? [] : (await this.content(height, pace))?.messages
      if (spanLeaves === undefined || messages === undefined) return undefined
      const table = await paced(blockTable(messages, spanLeaves, sha256, merkleRootOfIds), pace)
      return { ...table, readBytes: bytesOfMessages(messages) }
    })
  }

  /** Undefined if the block is not final yet or was pruned. */
  sequence(
    height: Height,
    readHeader: () => Promise<FinalHeader | undefined>,
    pace: Pace,
  ): Promise<Sequence | undefined> {
    return this.#sequences.of(height, async () => {
      const header = await readHeader()
      if (header === undefined) return undefined
      const noted = this.#notedIds.known(height)
      const messages = noted === undefined ? (await this.content(height, pace))?.messages : []
      if (messages === undefined) return undefined
      const ids = noted ?? messages.map(({ id }) => id)
      const tree = await paced(MerkleTree.of(ids, hexToBytes, this.#sources.sha256), pace)
      const readBytes = Math.max(messageBytes * ids.length, bytesOfMessages(messages))
      return { final: finalHeaderJson(header), tree, count: ids.length, readBytes }
    })
  }

  /** The table of a span that a block closes; undefined if it was pruned. */
  spanTable(height: Height, level: number, pace: Pace): Promise<LeafTable | undefined> {
    const { summaries, sha256 } = this.#sources
    return this.#spanTables.of(`${height} ${level}`, async () => {
      const stored = await summaries.tableAt(height, level)
      return stored && paced(spanTable(stored.rows, sha256), pace)
    })
  }
}

export function bytesOfMessages(messages: readonly SequencedMessage[]): number {
  return messages.reduce((sum, { message }) => sum + messageBytes + message.data.length, 0)
}

function bytesOfBlock({ block, messages }: BlockContent): number {
  const entryCount = block.commitments.reduce((sum, { entries }) => sum + entries.length + 1, 0)
  return fixedBytes.whole + fixedBytes.entry * entryCount + bytesOfMessages(messages)
}

function bytesOfTable({ leaves }: LeafTable): number {
  return fixedBytes.whole + fixedBytes.leaf * leaves.length
}
