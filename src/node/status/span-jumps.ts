// Finds the jumps of one span proof (protocol NS8, NS9). The namespace index says where the messages are, and the stored
// rows decide whether that is all of them, so an index that lags or is wrong only makes the proof longer.
import { messageIdOf, type Sha256 } from '../../codec/index.ts'
import type { JumpJson } from '../../proofs/index.ts'
import { makeJump, type SpanEntry } from '../../proofs/make.ts'
import type { StoredSummaries } from '../../replica/index.ts'
import { type NamespaceLeaf, spanLengths } from '../../sequencing/index.ts'
import { type ChainStore, findPositions, type NamespaceIndex } from '../../storage/index.ts'
import type { Height } from '../../types/index.ts'
import { messageBytes, type ReadBudget, shownBytesOf } from './proof-data.ts'

interface Sources {
  readonly store: Pick<ChainStore, 'readHeader' | 'checkedMessagesAt'>
  readonly index: Pick<NamespaceIndex, 'query'>
  readonly summaries: StoredSummaries
  readonly sha256: Sha256
  readonly budget: ReadBudget
  /** All leaves of a block's `namespacesRoot`; undefined if it was pruned. */
  readonly leavesOf: (height: Height) => Promise<readonly NamespaceLeaf[] | undefined>
}

/** Fixed cost of reading from a block, expressed in bytes of data. */
const blockBytes = 1_000

export class SpanJumps {
  /** The proof's last block. It is lowered if the namespace has too many messages for one proof. */
  to: Height
  readonly #sources: Sources
  readonly #namespace: string
  /** The namespace's messages from the first possible jump on. */
  #entries: readonly SpanEntry[] | undefined

  readonly #maxBytes: number

  /** @param maxBytes the proof ends with the block in which the messages from the first possible jump on exceed this. */
  constructor(sources: Sources, namespace: string, to: Height, maxBytes: number) {
    this.#maxBytes = maxBytes
    this.#sources = sources
    this.#namespace = namespace
    this.to = to
  }

  /** The longest jump from a block, and the block that follows it; undefined if there is none. Heights must ascend. */
  async from(height: Height): Promise<{ readonly jump: JumpJson; readonly next: Height } | undefined> {
    const { summaries, budget, sha256, leavesOf } = this.#sources
    const period = await summaries.periodOf(height)
    if (period === undefined || height === period.last) return undefined
    for (const [below, length] of [...spanLengths.entries()].reverse()) {
      const [level, next] = [below + 1, Math.min(period.last, height - (height % length) + length)]
      if ((height !== period.first && height % length !== 0) || next > this.to) continue
      this.#entries ??= await this.#readEntries(height)
      if (next > this.to || ((await summaries.leavesAt(next))?.length ?? 0) < level) continue
      const table = await summaries.tableAt(next, level)
      const leaves = await leavesOf(next)
      if (table === undefined || leaves === undefined) return undefined
      budget.leftBytes -= messageBytes * table.rows.length
      const entries = this.#entries.filter((entry) => entry.height >= height && entry.height < next)
      const jump = makeJump({ namespace: this.#namespace, level, table, leaves, entries, sha256 })
      if (jump !== undefined) return { jump, next }
    }
    return undefined
  }

  /** Spends about half of the budget at most. */
  async #readEntries(from: Height): Promise<SpanEntry[]> {
    const { store, index, budget, sha256 } = this.#sources
    const reserveBytes = budget.leftBytes / 2
    const search = {
      namespace: this.#namespace,
      low: { height: from, index: 0 },
      high: { height: this.to, index: 0 },
      isReverse: false,
      // More than the budget allows, so the last block, which may be incomplete, is never used.
      limit: Math.ceil(reserveBytes / messageBytes) + 1,
    }
    const positions = (await index.query((view) => findPositions(view, search))) ?? []
    const entries: SpanEntry[] = []
    let roomBytes = this.#maxBytes
    for (const [height, ofBlock] of Map.groupBy(positions, (position) => position.height)) {
      const indexes = ofBlock.map((position) => position.index)
      budget.leftBytes -= blockBytes + messageBytes * indexes.length
      if (budget.leftBytes < reserveBytes) {
        this.to = height
        break
      }
      const read = await store.checkedMessagesAt(height, indexes)
      const time = (await store.readHeader(height))?.header.time
      if (read === undefined || time === undefined) break
      budget.leftBytes -= read.readBytes
      const messages = read.messages.map((message, at) => ({
        index: indexes[at] ?? 0,
        id: messageIdOf(message, sha256),
        message,
      }))
      entries.push({ height, time, messages })
      roomBytes -= shownBytesOf(messages, this.#namespace)
      if (roomBytes < 0) {
        this.to = height
        break
      }
    }
    return entries
  }
}
