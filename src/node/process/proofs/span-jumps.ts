// Finds the jumps of one span proof or selection proof (protocol NS8, NS9). The namespace index says where the messages are, and the stored
// rows decide whether that is all of them, so an index that lags or is wrong only makes the proof longer.
import { messageIdOf, type Sha256 } from '../../../core/codec/index.ts'
import type { SelectionStepJson } from '../../../proofs/index.ts'
import { type LeafTable, makeJump, type SpanEntry, selectedLeaves } from '../../../proofs/make.ts'
import type { Selection } from '../../../proofs/selection.ts'
import type { StoredSummaries } from '../../replica/index.ts'
import { spanLengths } from '../../../core/sequencing/index.ts'
import {
  type ChainStore,
  comparePositions,
  findPositions,
  type MessagePosition,
  type NamespaceIndex,
} from '../../../state/storage/index.ts'
import type { Header, Height, Message } from '../../../core/types/index.ts'
import { mapInSteps, type Pace, paced } from '../../../util/steps.ts'
import type { BlockCache } from './block-cache.ts'
import { messageBytes, type PageLimit, shownBytesOf, shownMessageBytes } from './proof-data.ts'

interface Sources {
  readonly store: Pick<ChainStore, 'readHeader' | 'checkedMessagesAt'>
  readonly index: Pick<NamespaceIndex, 'query'>
  readonly summaries: StoredSummaries
  readonly sha256: Sha256
  readonly blocks: BlockCache
  readonly limit: PageLimit
  readonly pace: Pace
  readonly headerAt: (height: Height) => Promise<Header | undefined>
}

/** Fixed cost of reading from a block, or of looking up a name in the index, expressed in bytes of data. */
const lookupBytes = 1_000

/** A jump is all or nothing, and each of its names needs a lookup. With more names than this the proof takes shorter
 *  jumps, and finally ordinary blocks, which need no index. */
const namesPerJumpMax = 64

/** The selected messages in one block, as read. */
interface Found {
  readonly height: Height
  readonly time: number
  readonly indexes: readonly number[]
  readonly messages: readonly Message[]
}

/** The blocks from `height` up to, but excluding, `next`. */
interface Span {
  readonly height: Height
  readonly next: Height
  readonly level: number
}

export class SpanJumps {
  /** The proof's last block. It is lowered if the selection has too many messages for one proof. */
  to: Height
  readonly #sources: Sources
  readonly #selection: Selection
  /** What is left of the half of the page's limit that messages within jumps may use. */
  #leftBytes: number
  /** The messages of the span that was read last. They also serve the shorter spans within it. */
  #found: { readonly next: Height; readonly blocks: readonly Found[] } = { next: 0, blocks: [] }

  constructor(sources: Sources, selection: Selection, to: Height) {
    this.#sources = sources
    this.#selection = selection
    this.#leftBytes = sources.limit.leftBytes / 2
    this.to = to
  }

  /** The longest jump from a block, and the block that follows it; undefined if there is none. Heights must ascend. */
  async from(
    height: Height,
  ): Promise<{ readonly jump: SelectionStepJson; readonly next: Height } | undefined> {
    const { summaries } = this.#sources
    const period = await summaries.periodOf(height)
    if (period === undefined || height === period.last) return undefined
    for (const [below, length] of [...spanLengths.entries()].reverse()) {
      const [level, next] = [below + 1, Math.min(period.last, height - (height % length) + length)]
      if ((height !== period.first && height % length !== 0) || next > this.to) continue
      if (((await summaries.leavesAt(next))?.length ?? 0) < level) continue
      const jump = await this.#jump({ height, next, level })
      if (jump !== undefined) return { jump, next }
    }
    return undefined
  }

  async #jump(span: Span): Promise<SelectionStepJson | undefined> {
    const { blocks, limit, sha256, pace, headerAt } = this.#sources
    const { height, next, level } = span
    const table = await blocks.spanTable(next, level, pace)
    if (table === undefined) return undefined
    limit.leftBytes -= messageBytes * table.leaves.length
    const rows = selectedLeaves(this.#selection, table)
    if (rows.length > namesPerJumpMax) return undefined
    if (next > this.#found.next) this.#found = { next, blocks: await this.#read(rows, span) }
    const header = next > this.to ? undefined : await headerAt(next)
    const closing = header && (await blocks.blockTable(header, pace))
    if (closing === undefined) return undefined
    limit.leftBytes -= closing.readBytes
    const found = this.#found.blocks.filter((block) => block.height >= height && block.height < next)
    const entries = await this.#entriesOf(found)
    const jump = await paced(
      makeJump({ selection: this.#selection, level, table, closing, entries, sha256 }),
      pace,
    )
    if (jump !== undefined) for (const { messages } of found) limit.roomBytes -= shownBytesOf(messages)
    return jump
  }

  /** By namespace. */
  async #entriesOf(found: readonly Found[]): Promise<Map<string | undefined, SpanEntry[]>> {
    const { sha256, pace } = this.#sources
    const entries = new Map<string | undefined, SpanEntry[]>()
    for (const { height, time, indexes, messages: all } of found) {
      const withIds = mapInSteps(
        all,
        (message, at) => ({ index: indexes[at] ?? 0, id: messageIdOf(message, sha256), message }),
        ({ data }) => data.length,
      )
      for (const [name, messages] of Map.groupBy(
        await paced(withIds, pace),
        (each) => each.message.namespace,
      ))
        if (entries.get(name)?.push({ height, time, messages }) === undefined)
          entries.set(name, [{ height, time, messages }])
    }
    return entries
  }

  /** The messages of these rows in a span. Lowers `to` if they do not fit into the page. */
  async #read(rows: LeafTable['leaves'], span: Span): Promise<Found[]> {
    const { store, limit, pace } = this.#sources
    const found: Found[] = []
    // Counted on a copy, because the room is spent only when a jump or a block shows the messages.
    let { roomBytes } = limit
    const positions = await this.#positions(rows, span)
    for (const [height, ofBlock] of Map.groupBy(positions, (position) => position.height)) {
      const indexes = ofBlock.map((position) => position.index)
      this.#spend(lookupBytes + messageBytes * indexes.length)
      if (this.#leftBytes < 0) {
        this.to = height
        break
      }
      const read = await store.checkedMessagesAt(height, indexes, { pace })
      const time = (await store.readHeader(height))?.header.time
      if (read === undefined || time === undefined) break
      this.#spend(read.readBytes)
      found.push({ height, time, indexes, messages: read.messages })
      roomBytes -= shownBytesOf(read.messages)
      if (roomBytes < 0) {
        this.to = height
        break
      }
    }
    return found
  }

  /** Ascending. If they are cut short, they are more than the page allows, so that the last block, which may be
   *  incomplete, is never used. */
  async #positions(rows: LeafTable['leaves'], { height, next }: Span): Promise<MessagePosition[]> {
    const { index, limit: page, pace } = this.#sources
    const fitting = Math.min(this.#leftBytes / messageBytes, page.roomBytes / shownMessageBytes)
    const limit = Math.ceil(Math.max(0, fitting)) + 1
    const low = { height, index: 0 }
    let high = { height: next - 1, index: 0xffff_ffff }
    let positions: MessagePosition[] = []
    for (const { namespace } of rows) {
      const search = { namespace, low, high, isReverse: false, limit }
      const own = (await index.query((view) => findPositions(view, search))) ?? []
      this.#spend(lookupBytes)
      positions = positions.concat(own).sort(comparePositions).slice(0, limit)
      high = positions[limit - 1] ?? high
      if (pace.isDue()) await pace.pause()
    }
    return positions
  }

  #spend(sizeBytes: number): void {
    this.#leftBytes -= sizeBytes
    this.#sources.limit.leftBytes -= sizeBytes
  }
}
