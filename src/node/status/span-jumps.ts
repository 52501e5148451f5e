// Finds the jumps of one span proof (protocol NS8, NS9). The namespace index says where the messages are, and the stored
// rows decide whether that is all of them, so an index that lags or is wrong only makes the proof longer.
import { messageIdOf, type Sha256 } from '../../codec/index.ts'
import type { JumpJson } from '../../proofs/index.ts'
import { makeJump, type SpanEntry } from '../../proofs/make.ts'
import type { StoredSummaries } from '../../replica/index.ts'
import { spanLengths } from '../../sequencing/index.ts'
import { type ChainStore, findPositions, type NamespaceIndex } from '../../storage/index.ts'
import type { Header, Height, Message } from '../../types/index.ts'
import { mapInSteps, type Pace, paced } from '../../util/steps.ts'
import type { BlockCache } from './block-cache.ts'
import { messageBytes, type PageLimit, shownBytesOf } from './proof-data.ts'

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

/** Fixed cost of reading from a block, expressed in bytes of data. */
const blockBytes = 1_000

/** A namespace's messages in one block, as read. */
interface Found {
  readonly height: Height
  readonly time: number
  readonly indexes: readonly number[]
  readonly messages: readonly Message[]
}

export class SpanJumps {
  /** The proof's last block. It is lowered if the namespace has too many messages for one proof. */
  to: Height
  readonly #sources: Sources
  readonly #namespace: string
  /** The namespace's messages from the first possible jump on. */
  #found: readonly Found[] | undefined

  constructor(sources: Sources, namespace: string, to: Height) {
    this.#sources = sources
    this.#namespace = namespace
    this.to = to
  }

  /** The longest jump from a block, and the block that follows it; undefined if there is none. Heights must ascend. */
  async from(height: Height): Promise<{ readonly jump: JumpJson; readonly next: Height } | undefined> {
    const { summaries } = this.#sources
    const period = await summaries.periodOf(height)
    if (period === undefined || height === period.last) return undefined
    for (const [below, length] of [...spanLengths.entries()].reverse()) {
      const [level, next] = [below + 1, Math.min(period.last, height - (height % length) + length)]
      if ((height !== period.first && height % length !== 0) || next > this.to) continue
      this.#found ??= await this.#read(height)
      if (next > this.to || ((await summaries.leavesAt(next))?.length ?? 0) < level) continue
      const jump = await this.#jump({ height, next, level })
      if (jump !== undefined) return { jump, next }
    }
    return undefined
  }

  async #jump(span: { height: Height; next: Height; level: number }): Promise<JumpJson | undefined> {
    const { blocks, limit, sha256, pace, headerAt } = this.#sources
    const { next, level } = span
    const header = await headerAt(next)
    const table = await blocks.spanTable(next, level, pace)
    const closing = header && (await blocks.blockTable(header, pace))
    if (table === undefined || closing === undefined) return undefined
    limit.leftBytes -= closing.readBytes + messageBytes * table.leaves.length
    const entries: SpanEntry[] = []
    for (const { height, time, indexes, messages } of this.#found ?? []) {
      if (height < span.height || height >= next) continue
      const withIds = mapInSteps(
        messages,
        (message, at) => ({ index: indexes[at] ?? 0, id: messageIdOf(message, sha256), message }),
        ({ data }) => data.length,
      )
      entries.push({ height, time, messages: await paced(withIds, pace) })
    }
    const jump = await paced(
      makeJump({ namespace: this.#namespace, level, table, closing, entries, sha256 }),
      pace,
    )
    if (jump !== undefined)
      for (const { messages } of entries) limit.roomBytes -= shownBytesOf(messages, this.#namespace)
    return jump
  }

  /** Spends about half of the page's limit at most. */
  async #read(from: Height): Promise<Found[]> {
    const { store, index, limit, pace } = this.#sources
    const reserveBytes = limit.leftBytes / 2
    const search = {
      namespace: this.#namespace,
      low: { height: from, index: 0 },
      high: { height: this.to, index: 0 },
      isReverse: false,
      // More than the limit allows, so the last block, which may be incomplete, is never used.
      limit: Math.ceil(reserveBytes / messageBytes) + 1,
    }
    const positions = (await index.query((view) => findPositions(view, search))) ?? []
    if (pace.isDue()) await pace.pause()
    const found: Found[] = []
    // Counted on a copy, because the room is spent only when a jump or a block shows the messages.
    let { roomBytes } = limit
    for (const [height, ofBlock] of Map.groupBy(positions, (position) => position.height)) {
      const indexes = ofBlock.map((position) => position.index)
      limit.leftBytes -= blockBytes + messageBytes * indexes.length
      if (limit.leftBytes < reserveBytes) {
        this.to = height
        break
      }
      const read = await store.checkedMessagesAt(height, indexes, { pace })
      const time = (await store.readHeader(height))?.header.time
      if (read === undefined || time === undefined) break
      limit.leftBytes -= read.readBytes
      found.push({ height, time, indexes, messages: read.messages })
      roomBytes -= shownBytesOf(
        read.messages.map((message) => ({ message })),
        this.#namespace,
      )
      if (roomBytes < 0) {
        this.to = height
        break
      }
    }
    return found
  }
}
