// Reads a long range, which skips other namespaces' blocks by their summaries (EA10). A walk skips the rest of a span
// once the messages found in it produce the namespace's row. The first walk trusts the stored tables, and finds the
// messages. The second checks each table that it relies on against a header. That costs a whole block, but with the
// messages known, it needs only the longest spans.
//
// Neither uses the namespace index, nor any block after the range. So where one node's limit ends a range, every other
// node reaches that end within its own, unless it has pruned the start of a span and must read those blocks instead.
import { bytesToHex, type NamespaceBlocks } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import {
  blockDigest,
  encodeNamespaceLeaf,
  foldDigest,
  MerkleTree,
  type NamespaceLeaf,
  namespaceTreeInSteps,
  rootOfPairs,
  spanLeaf,
  spanLengths,
} from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Hash, Height, MessageId } from '../../../core/types/index.ts'
import { type Pace, paced } from '../../../util/steps.ts'
import type { StoredSummaries } from '../blocks/stored-summaries.ts'
import { checkedMessages, messageBytes, type RangeIds, readBytesOf } from './range-blocks.ts'

interface Sources {
  readonly store: Pick<ChainStore, 'readHeader' | 'readContent' | 'repairs'>
  readonly summaries: Pick<StoredSummaries, 'periodOf' | 'leavesAt' | 'tableAt'>
  readonly pace: Pace
  /** A walk ends with the first block that it reads at or after exceeding this cost. */
  readonly walkMaxBytes?: number
}

/** The blocks from `first` up to, but excluding, `next`, whose header commits to their table. */
interface Span {
  readonly first: Height
  readonly next: Height
  readonly level: number
}

/** A block with messages of the namespace. */
interface Found {
  readonly height: Height
  readonly ids: readonly MessageId[]
  readonly digest: Hash
}

const defaultWalkMaxBytes = 16 * 1024 * 1024
/** Fixed read costs, expressed in bytes of data. A row that is hashed costs as much as a message. */
const fixedBytes = { block: 8_192, table: 1_024, row: 32 }
const rowsPerTurn = 64

/** Reads one range, once. */
export class LongRange {
  readonly #sources: Sources
  readonly #blocks: NamespaceBlocks
  readonly #readHeights = new Set<Height>()
  /** Ascending. */
  readonly #found: Found[] = []
  /** The namespace's digest in each stored table that was read; undefined if it has no row there. */
  readonly #rows = new Map<string, Hash | 'no-table' | undefined>()
  #leftBytes = 0

  constructor(sources: Sources, blocks: NamespaceBlocks) {
    this.#sources = sources
    this.#blocks = blocks
  }

  /** Undefined if a block was pruned. @throws StorageError `corrupted`. */
  async read(): Promise<RangeIds | undefined> {
    const searched = await this.#walk(this.#blocks.to, async () => true)
    const to = searched && (await this.#walk(searched, (span) => this.#isProven(span)))
    if (to === undefined) return undefined
    return { to, ids: this.#found.flatMap(({ height, ids }) => (height <= to ? ids : [])) }
  }

  /** Returns the last block that it has covered. */
  async #walk(to: Height, maySkip: (span: Span) => Promise<boolean>): Promise<Height | undefined> {
    const { pace, walkMaxBytes = defaultWalkMaxBytes } = this.#sources
    this.#leftBytes = walkMaxBytes
    for (let height = this.#blocks.from; ;) {
      if (pace.isDue()) await pace.pause()
      const spans = this.#leftBytes < 0 ? [] : await this.#completeSpans(height, to)
      let span = spans.pop()
      while (span !== undefined && !(await maySkip(span))) span = spans.pop()
      if (span !== undefined) height = span.next
      else if (!(await this.#readBlock(height))) return undefined
      else if (height === to || this.#leftBytes < 0) return height
      else height += 1
    }
  }

  /** The spans around a block whose messages have all been found, according to the stored tables. Shortest first. */
  async #completeSpans(height: Height, to: Height): Promise<Span[]> {
    const period = await this.#sources.summaries.periodOf(height)
    if (period === undefined || height === period.last) return []
    const spans: Span[] = []
    for (const [below, length] of spanLengths.entries()) {
      const start = height - (height % length)
      const [first, next] = [Math.max(period.first, start), Math.min(period.last, start + length)]
      const span = { first, next, level: below + 1 }
      if (next > to || (await this.#storedRow(span)) !== this.#foundRow(span)) break
      spans.push(span)
    }
    return spans
  }

  async #storedRow({ next, level }: Span): Promise<Hash | 'no-table' | undefined> {
    const { store, summaries } = this.#sources
    const key = `${next} ${level}`
    if (!this.#rows.has(key)) {
      const hasTable = ((await summaries.leavesAt(next))?.length ?? 0) >= level
      const table = hasTable ? await summaries.tableAt(next, level) : undefined
      this.#leftBytes -= fixedBytes.table + fixedBytes.row * (table?.rows.length ?? 0)
      this.#rows.set(key, table === undefined ? 'no-table' : this.#rowIn(table.rows))
      // Tables are read synchronously, and a peer's request has no pace, so a run of them would delay voting.
      if ((table?.rows.length ?? 0) > rowsPerTurn) await store.repairs.pause()
    }
    return this.#rows.get(key)
  }

  #rowIn(rows: readonly NamespaceLeaf[]): Hash | undefined {
    return rows.find(({ namespace }) => namespace === this.#blocks.namespace)?.root
  }

  #foundRow({ first, next, level }: Span): Hash | undefined {
    const found = this.#found.filter(({ height }) => height >= first && height < next)
    return found.length === 0 ? undefined : digestOf(found, level)
  }

  /** Whether the header after a span shows that the messages found in it are all of them. */
  async #isProven(span: Span): Promise<boolean> {
    const { store, summaries, pace } = this.#sources
    const { first, next, level } = span
    const firstId = (await store.readHeader(first))?.id
    const rows = (await summaries.tableAt(next, level))?.rows
    const leaves = await summaries.leavesAt(next)
    const closing = await store.readContent(next, pace)
    this.#leftBytes -= fixedBytes.block
    if (!firstId || !rows || !leaves || !closing) return false
    this.#leftBytes -= readBytesOf(closing.messages) + messageBytes * rows.length
    const bytesOf = (row: NamespaceLeaf) => encodeNamespaceLeaf({ ...row, count: 0 })
    const root = bytesToHex((await paced(MerkleTree.of(rows, bytesOf, sha256), pace)).root) as Hash
    const leaf = { ...spanLeaf({ level, firstId, size: rows.length, root }, sha256), pairs: [] }
    const tree = await paced(
      namespaceTreeInSteps(closing.messages, sha256, leaves.with(level - 1, leaf)),
      pace,
    )
    return tree.root === closing.block.header.namespacesRoot && this.#rowIn(rows) === this.#foundRow(span)
  }

  /** False if it was pruned. */
  async #readBlock(height: Height): Promise<boolean> {
    if (this.#readHeights.has(height)) return true
    const { store, pace } = this.#sources
    const header = (await store.readHeader(height))?.header
    const messages = header && (await checkedMessages(store, header, pace))
    if (header === undefined || messages === undefined) return false
    this.#readHeights.add(height)
    this.#leftBytes -= fixedBytes.block + readBytesOf(messages)
    const { namespace } = this.#blocks
    const pairs = messages.flatMap(({ id, message }, index) =>
      message.namespace === namespace ? { id, index } : [],
    )
    if (pairs.length === 0) return true
    const root = await paced(rootOfPairs(pairs, sha256), pace)
    const digest = blockDigest({ height, time: header.time, count: pairs.length, root }, sha256)
    const at = this.#found.findLastIndex((block) => block.height < height) + 1
    this.#found.splice(at, 0, { height, ids: pairs.map(({ id }) => id), digest })
    return true
  }
}

/** The digest of a span of this level in which only these blocks, at least one, have the namespace (protocol NS2). */
function digestOf(found: readonly Found[], level: number): Hash {
  const partLength = spanLengths[level - 2]
  const parts =
    partLength === undefined
      ? found.map(({ digest }) => digest)
      : Array.from(Map.groupBy(found, ({ height }) => Math.floor(height / partLength)).values(), (part) =>
          digestOf(part, level - 1),
        )
  return parts.reduce((digest, part) => foldDigest(digest, part, sha256))
}
