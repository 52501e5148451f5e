// Adds the progress and the time left to the readiness of a node that is catching up or rebuilding its database.
import type { Readiness } from '../../api/index.ts'
import type { Replica } from '../../replica/index.ts'
import type { Height } from '../../types/index.ts'
import { Progress } from '../../util/progress.ts'
import type { LostBlocks } from './lost-blocks.ts'

interface SyncSources {
  readonly replica: Pick<Replica, 'anchor' | 'bestKnownHeight' | 'head'>
  readonly lost: Pick<LostBlocks, 'height'>
}

export class SyncProgress {
  readonly #sources: SyncSources
  readonly #elapsedMs: () => number
  /** Defined while the node is catching up. */
  #sync: { readonly from: Height; readonly headers: Progress; readonly blocks: Progress } | undefined

  constructor(sources: SyncSources, elapsedMs: () => number) {
    this.#sources = sources
    this.#elapsedMs = elapsedMs
  }

  /** Call about once per second, as the operator log does. */
  describe(readiness: Readiness): Readiness {
    if (readiness.isReady || readiness.code !== 'catching-up') {
      this.#sync = undefined
      return readiness
    }
    const { leftMs, text } = this.#measure()
    return leftMs === undefined ? readiness : { ...readiness, reason: `${readiness.reason} (${text})` }
  }

  #measure(): Progress {
    const { anchor, head, bestKnownHeight } = this.#sources.replica
    const { height } = head.state
    this.#sync ??= {
      from: height,
      headers: new Progress(this.#elapsedMs),
      blocks: new Progress(this.#elapsedMs),
    }
    const { from, headers, blocks } = this.#sync
    // Before its first block, a node follows the headers down from its checkpoint.
    if (height === from && anchor.reachedHeight > height + 1) {
      headers.update(anchor.height - anchor.reachedHeight, anchor.height - height)
      return headers
    }
    blocks.update(height, Math.max(bestKnownHeight, anchor.height, this.#sources.lost.height))
    return blocks
  }
}
