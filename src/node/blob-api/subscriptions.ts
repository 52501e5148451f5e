// Subscription methods, which stream one value per block over a WebSocket.
import type { Height } from '../../core/types/index.ts'
import type { Call } from './calls.ts'
import { belowTail, fromTheFuture, wrongParams } from './errors.ts'
import { namespaceOf } from './namespace.ts'
import { heightOf } from './params.ts'
import type { BlobPorts } from './ports.ts'

interface Source extends Pick<BlobPorts, 'tipHeight' | 'firstHeight'> {
  onFinalBlock(listener: () => void): () => void
  header(height: Height, call: Call): Promise<unknown>
  /** A block's chain and time, and its blobs as `blob.GetAll` returns them. */
  blobs(
    height: Height,
    namespace: Uint8Array,
    call: Call,
  ): Promise<{ readonly chainId: string; readonly time: string; readonly blobs: unknown }>
}

export function isSubscription(method: string): boolean {
  return ['blob.Subscribe', 'blob.SubscribeFromStartHeight', 'header.Subscribe'].includes(method)
}

export class Subscriptions {
  readonly #source: Source

  constructor(source: Source) {
    this.#source = source
  }

  /** Returns undefined for other methods. @throws RpcError for invalid parameters. */
  channel(call: Call): AsyncIterable<unknown> | undefined {
    const {
      method,
      params: [namespace, from],
    } = call
    if (!isSubscription(method)) return undefined
    if (method === 'header.Subscribe') return this.#headers(call)
    const start = this.#startOf(from)
    if (method === 'blob.SubscribeFromStartHeight') {
      if (start === undefined) throw wrongParams('startHeight: expected a positive height')
      const tip = this.#source.tipHeight()
      if (start > tip + 1) throw fromTheFuture(tip, start)
    }
    return this.#blobs(namespaceOf(namespace, 'namespace'), start, call)
  }

  /** Resolves when the block is final, or `signal` aborts. */
  async untilFinal(height: Height, signal: AbortSignal): Promise<void> {
    for await (const tip of this.#tips(signal)) if (tip >= height) return
  }

  /** The subscription's first height; undefined means the next block. @throws RpcError if it has been pruned. */
  #startOf(from: unknown): Height | undefined {
    const start = from === undefined || from === null ? 0 : heightOf(from, 'fromHeight')
    const tail = this.#source.firstHeight()
    if (start > 0 && start < tail) throw belowTail(start, tail)
    return start === 0 ? undefined : start
  }

  async *#blobs(namespace: Uint8Array, start: Height | undefined, call: Call): AsyncGenerator<unknown> {
    for await (const height of this.#heights(call.signal, start)) {
      const { chainId, time, blobs } = await this.#source.blobs(height, namespace, call)
      // Celestia nodes capitalize these names, and non-Go clients are case-sensitive.
      yield { Blobs: blobs, Height: height, Header: { chain_id: chainId, height, time } }
    }
  }

  async *#headers(call: Call): AsyncGenerator<unknown> {
    for await (const height of this.#heights(call.signal)) yield await this.#source.header(height, call)
  }

  /** Yields each final height in order, from `start` or the next block. Nothing is queued: a slow reader simply gets
   *  its next height later. */
  async *#heights(signal: AbortSignal, start = this.#source.tipHeight() + 1): AsyncGenerator<Height> {
    let told = start - 1
    for await (const tip of this.#tips(signal)) while (told < tip && !signal.aborted) yield ++told
  }

  /** Yields the latest height immediately, and again whenever new blocks are final. Ends when `signal` aborts. */
  async *#tips(signal: AbortSignal): AsyncGenerator<number> {
    let wake = () => {}
    let isNew = true
    const note = () => {
      isNew = true
      wake()
    }
    const end = this.#source.onFinalBlock(note)
    signal.addEventListener('abort', note)
    try {
      while (!signal.aborted) {
        isNew = false
        yield this.#source.tipHeight()
        if (isNew) continue
        await new Promise<void>((resolve) => {
          wake = resolve
        })
      }
    } finally {
      end()
      signal.removeEventListener('abort', note)
    }
  }
}
