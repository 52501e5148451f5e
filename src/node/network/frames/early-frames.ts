// Buffers validators' frames that arrive just beyond the window of heights that the node
// accepts. A distant node in block sync receives the votes on the next block before it has the previous block. Without
// those votes, the node would have to fetch the next block too, and would never resume voting.
import type { Height, PeerId } from '../../../core/types/index.ts'

/** Heights buffered beyond the window. A node that is further behind fetches more blocks first. */
const heightsKept = 6
/** Per-sender limits: enough for what one validator sends and forwards at these heights. */
const framesOfPeer = 128
const bytesOfPeer = 512 * 1024
/** Maximum age of a buffered frame. The limit must be short: a validator that lost the record of its signatures assumes
 *  that no frame it sent is still in flight a minute later (protocol D8). */
const keptMs = 10_000

export interface EarlyFrame {
  readonly height: Height
  readonly bytes: Uint8Array
  readonly from: PeerId
  /** Arrival time on a monotonic clock. */
  readonly cameMs: number
}

/** The buffer is bounded only per sender, so callers must pass it frames from validators' nodes only. */
export class EarlyFrames<T extends EarlyFrame> {
  #kept: T[] = []

  get isEmpty(): boolean {
    return this.#kept.length === 0
  }

  /** @param windowEnd the highest height that the node currently accepts. */
  keep(frame: T, windowEnd: Height): void {
    if (frame.height > windowEnd + heightsKept) return
    const others = this.#kept.filter(({ from }) => from === frame.from)
    const sizeBytes = others.reduce((sum, { bytes }) => sum + bytes.length, frame.bytes.length)
    if (others.length < framesOfPeer && sizeBytes <= bytesOfPeer) this.#kept.push(frame)
  }

  /** Removes and returns the frames that are now within the window, in arrival order. Drops frames below the window. */
  take({
    final,
    windowEnd,
    nowMs,
  }: {
    readonly final: Height
    readonly windowEnd: Height
    readonly nowMs: number
  }): readonly T[] {
    if (!this.#kept.some(({ height }) => height <= windowEnd)) return []
    const due = this.#kept.filter(
      ({ height, cameMs }) => height > final && height <= windowEnd && nowMs - cameMs < keptMs,
    )
    this.#kept = this.#kept.filter(({ height }) => height > windowEnd)
    return due
  }
}
