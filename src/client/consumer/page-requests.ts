// Makes the requests of a reader that follows the chain: sizes its pages to the line, has the node wait for the next block,
// and fetches the next page while this one is verified. None of this affects what the reader accepts.
import type { Reply } from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import { childOf, sleep } from '../transport/signals.ts'
import type { RangeRequest } from '../verifying/fetch-proof.ts'
import { newestHeaderOf } from '../../proofs/attach-sets.ts'

/** The first page is small, so that its first item comes early. Later ones take about `pageMs` to download. */
const pageBytes = { min: 64 * 1024, max: 1024 * 1024 } as const
const pageMs = 2_000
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
  #maxBytes: number = pageBytes.min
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
    this.#resize(page)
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

  #ask(context: OneNode, { from, pathsOf, hasMessages }: RangeRequest, waitMs: number): Promise<Reply> {
    const path = pathsOf(from, this.#to).path + (hasMessages ? `&maxBytes=${this.#maxBytes}` : '')
    return requestJson(context, { path, waitMs: waitMs || undefined })
  }

  #resize({ sizeBytes, transferMs }: Page): void {
    const wantedBytes = Math.min(Math.max((sizeBytes * pageMs) / transferMs, pageBytes.min), pageBytes.max)
    // A small page arrives in one burst, which says nothing about the line.
    if (sizeBytes >= pageBytes.min / 2) this.#maxBytes = Math.round(wantedBytes)
  }
}
