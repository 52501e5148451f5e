// Computes the count and root of a namespace's messages over a range of final blocks (EA5). Anyone may request this,
// so reads are throttled: one range at a time, with pauses in between.
import {
  bytesToHex,
  hexToBytes,
  maxRangeBlocks,
  type NamespaceBlocks,
  type NamespaceRange,
} from '../../codec/index.ts'
import { sha256 } from '../../crypto/native/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Pace, paced, unpaced } from '../../util/steps.ts'
import { MerkleTree } from '../../sequencing/index.ts'
import type { Hash, MessageId } from '../../types/index.ts'
import type { AttestingOptions } from './options.ts'
import { pause, Turns } from './timing.ts'

/** A range ends with the block that exceeds this size. The count is deterministic, so all nodes sign the same range. */
const readMaxBytes = 8 * 1024 * 1024
/** Fixed read cost of a message, expressed in bytes of data. */
const messageBytes = 200
const keptMax = 256

export class Ranges {
  readonly #options: AttestingOptions
  readonly #turns = new Turns({ runningMax: 1, waitingMax: 16 })
  readonly #kept = new BoundedMap<string, NamespaceRange>(keptMax)
  #restedAtMs = 0

  constructor(options: AttestingOptions) {
    this.#options = options
  }

  /** The range may end before `to`. Undefined if this node does not have block `from`. */
  async of(
    { namespace, from, to }: NamespaceBlocks,
    pace: Pace = unpaced,
  ): Promise<NamespaceRange | 'busy' | undefined> {
    const { head, store } = this.#options
    const blocks = { namespace, from, to: Math.min(to, head.state.height, from + maxRangeBlocks - 1) }
    if (from < store.firstHeight || from > blocks.to) return undefined
    const known = () => this.#kept.touch(nameOf(blocks))
    return (
      known() ??
      (this.#turns.isFull ? 'busy' : this.#turns.run(async () => known() ?? this.#afterRest(blocks, pace)))
    )
  }

  /** Pauses for as long as the previous read took. */
  async #afterRest(blocks: NamespaceBlocks, pace: Pace): Promise<NamespaceRange | undefined> {
    const { clock } = this.#options
    if (this.#restedAtMs > clock.elapsedMs()) await pause(clock, this.#restedAtMs - clock.elapsedMs())
    const startMs = clock.elapsedMs()
    const range = await this.#read(blocks, pace)
    this.#restedAtMs = 2 * clock.elapsedMs() - startMs
    if (range !== undefined) for (const each of [blocks, range]) this.#kept.set(nameOf(each), range)
    return range
  }

  async #read({ namespace, from, to }: NamespaceBlocks, pace: Pace): Promise<NamespaceRange | undefined> {
    const { store } = this.#options
    const ids: MessageId[] = []
    let last = from - 1
    let readBytes = 0
    for (const { header } of await store.readHeaders(from, to - from + 1)) {
      if (readBytes > readMaxBytes) break
      const messages =
        header.namespaceCount === 0 ? [] : (await store.readContent(header.height, pace))?.messages
      // Blocks may have been pruned in the meantime.
      if (header.height !== last + 1 || messages === undefined) return undefined
      for (const { id, message } of messages) {
        readBytes += messageBytes + message.data.length
        if (message.namespace === namespace) ids.push(id)
      }
      last = header.height
    }
    if (last < from) return undefined
    const { root } = await paced(MerkleTree.of(ids, hexToBytes, sha256), pace)
    return { namespace, from, to: last, count: ids.length, root: bytesToHex(root) as Hash }
  }
}

function nameOf({ namespace, from, to }: NamespaceBlocks): string {
  return `${from} ${to} ${namespace}`
}
