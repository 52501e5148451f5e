// Makes the requests of a reader that follows the chain: sizes its pages to the line, has the node wait for the next block,
// and fetches the next page while this one is verified. None of this affects what the reader accepts.
import { ClientError } from '../core/errors.ts'
import type { Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/options.ts'
import { requestJson } from '../core/requests.ts'
import { childOf, sleep } from '../core/signals.ts'
import type { RangeRequest } from '../verifying/fetch-proof.ts'
import { newestHeaderOf } from '../../proofs/attach-sets.ts'

/** The first page is small, so that its first item comes early. Later ones take about `pageMs` to download. */
const pageBytes = { min: 64 * 1024, max: 1024 * 1024 } as const
const pageMs = 2_000
/** A node of release 0.3.0 limits a page only by its number of blocks, which grows by at most this factor. */
const growthMax = 8
/** After this time, such a node may have been upgraded. */
const olderNodeMs = 600_000
/** Only a large page that took less than this is followed at once by a request for the next. On a slow line that gains
 *  nothing, and wastes more if the reader stops. */
const quickMs = 250

/** A request in flight, whose response may not have a reader yet. */
interface Download {
  readonly key: string
  readonly node: string
  readonly page: Promise<Page>
  readonly controller: AbortController
  /** Set when a reader takes it. */
  onBytes?: OneNode['onBytes']
  /** Whether it has ended without a page, so that a new request may do better. */
  isVoid?: boolean
}

interface Page {
  readonly reply: Reply
  readonly sizeBytes: number
  /** From the first byte to the last. */
  readonly transferMs: number
}

interface Manner {
  /** How long the node should wait for the first block; 0 for not at all. */
  readonly waitMs: number
  /** Whether the reader will ask this node for the next page too. */
  readonly isStaying: () => boolean
}

export class PageRequests {
  readonly #to: number
  readonly #signal: AbortSignal
  /** When each node refused the parameters that release 0.3.0 lacks. */
  readonly #refusedAtMs = new Map<string, number>()
  #maxBytes: number = pageBytes.min
  #maxBlocks = 1
  #ahead: Download | undefined

  /** @param to the reader's last block. @param signal aborts when the reader ends. */
  constructor(to: number, signal: AbortSignal) {
    this.#to = to
    this.#signal = signal
  }

  /** The node that has already been asked for the next page. */
  get nodeAhead(): string | undefined {
    return this.#ahead?.node
  }

  /** As `requestJson`. */
  async request(context: OneNode, range: RangeRequest, { waitMs, isStaying }: Manner): Promise<Reply> {
    const download = this.#takeAhead(context, range) ?? this.#start(context, range, waitMs)
    const cancel = () => download.controller.abort()
    download.onBytes = context.onBytes
    context.signal?.addEventListener('abort', cancel)
    if (context.signal?.aborted) cancel()
    const page = await download.page.finally(() => context.signal?.removeEventListener('abort', cancel))
    const last = newestHeaderOf(page.reply.body)?.height ?? 0
    if (last < range.from) return page.reply
    this.#resize(page, last - range.from + 1)
    if (page.sizeBytes >= pageBytes.min && page.transferMs < quickMs && last < this.#to && isStaying()) {
      this.#ahead?.controller.abort()
      this.#ahead = this.#start(context, { ...range, from: last + 1 }, waitMs)
      // Verification blocks the thread, so let the request leave first.
      await sleep(0)
    }
    return page.reply
  }

  #takeAhead(context: OneNode, range: RangeRequest): Download | undefined {
    const ahead = this.#ahead
    this.#ahead = undefined
    if (ahead?.key === this.#keyOf(context, range) && !ahead.isVoid) return ahead
    ahead?.controller.abort()
    return undefined
  }

  #keyOf({ node }: OneNode, { from, pathsOf }: RangeRequest): string {
    return node + pathsOf(from, this.#to).path
  }

  #start(context: OneNode, range: RangeRequest, waitMs: number): Download {
    const controller = childOf(this.#signal)
    let [sizeBytes, firstAtMs] = [0, Infinity]
    const onBytes = (size: number) => {
      sizeBytes += size
      firstAtMs = Math.min(firstAtMs, performance.now())
      download.onBytes?.(size)
    }
    const page = this.#ask({ ...context, signal: controller.signal, onBytes }, range, waitMs)
      .then((reply) => ({ reply, sizeBytes, transferMs: Math.max(1, performance.now() - firstAtMs) }))
      .finally(() => controller.abort())
    const download: Download = { key: this.#keyOf(context, range), node: context.node, page, controller }
    void page
      .then(
        ({ reply }) => reply.status === 404,
        () => true,
      )
      .then((isVoid) => Object.assign(download, { isVoid }))
    return download
  }

  async #ask(context: OneNode, { from, pathsOf, hasMessages }: RangeRequest, waitMs: number): Promise<Reply> {
    const { node } = context
    if (performance.now() - (this.#refusedAtMs.get(node) ?? -Infinity) >= olderNodeMs) {
      const paths = pathsOf(from, this.#to)
      const query = hasMessages ? `&maxBytes=${this.#maxBytes}` : ''
      try {
        return await requestJson(context, { ...paths, path: paths.path + query, waitMs: waitMs || undefined })
      } catch (error) {
        if (!(error instanceof ClientError) || error.status !== 400 || (query === '' && waitMs === 0))
          throw error
        this.#refusedAtMs.set(node, performance.now())
      }
    }
    return requestJson(
      context,
      pathsOf(from, Math.min(this.#to, hasMessages ? from + this.#maxBlocks - 1 : Infinity)),
    )
  }

  #resize({ sizeBytes, transferMs }: Page, blockCount: number): void {
    const wantedBytes = Math.min(Math.max((sizeBytes * pageMs) / transferMs, pageBytes.min), pageBytes.max)
    // A small page arrives in one burst, which says nothing about the line.
    if (sizeBytes >= pageBytes.min / 2) this.#maxBytes = Math.round(wantedBytes)
    const fitting = Math.floor(blockCount * Math.min(growthMax, this.#maxBytes / sizeBytes))
    // A page that ends at the latest block is no reason for shorter ones.
    this.#maxBlocks = Math.max(1, fitting, sizeBytes < this.#maxBytes ? this.#maxBlocks : 0)
  }
}
