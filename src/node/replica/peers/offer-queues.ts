// Backpressure for handover (protocol K4). A peer has one open request at a time, because further ones would only fill a
// slow link with batches that are final by the time they arrive. Batches wait for a busy peer in a queue: if they skipped
// it, those that always fall due just after others would never reach it.
import { encodeFrame } from '../../../core/codec/index.ts'
import type { Batch, BatchId, PeerId } from '../../../core/types/index.ts'
import { mark } from '../../../util/marks.ts'
import { logFailure } from '../failed-requests.ts'
import type { Log, Transport } from '../ports.ts'

interface OfferQueuesOptions {
  readonly transport: Pick<Transport<'batches'>, 'peers' | 'ask'>
  readonly log: Log
  /** Undefined once the batch has left the pool. */
  readonly batchOf: (id: BatchId) => Batch | undefined
}

/** Limits of one request. Without them, handover would consume most of the capacity under overload. */
const requestMax = { batches: 64, bytes: 256 * 1024 } as const

/** Whether a request with these batches has room for one more. An empty request has room for any batch. */
export function hasRoomFor(batch: Batch, request: readonly Batch[]): boolean {
  const sizeBytes = request.reduce((sum, { bytes }) => sum + bytes.length, batch.bytes.length)
  return request.length === 0 || (request.length < requestMax.batches && sizeBytes <= requestMax.bytes)
}

export class OfferQueues {
  readonly #options: OfferQueuesOptions
  /** Bounded by the connected peers and the batches in the pool. */
  readonly #queues = new Map<PeerId, Set<BatchId>>()
  /** The batches of each peer's open request. */
  readonly #open = new Map<PeerId, ReadonlySet<BatchId>>()

  constructor(options: OfferQueuesOptions) {
    this.#options = options
  }

  /** Queues a batch for a peer, unless it is already queued or on its way. */
  add(peer: PeerId, id: BatchId): void {
    if (this.#open.get(peer)?.has(id) !== true)
      this.#queues.set(peer, (this.#queues.get(peer) ?? new Set<BatchId>()).add(id))
  }

  /** Sends one request to each peer that has queued batches and no open request. */
  send(): void {
    if (this.#queues.size === 0) return
    const connected = new Set(this.#options.transport.peers().map(({ peerId }) => peerId))
    const frames = new Map<BatchId, Uint8Array>()
    const frameOf = (batch: Batch) => {
      const frame = frames.get(batch.id) ?? encodeFrame({ kind: 'batch', batch })
      frames.set(batch.id, frame)
      return frame
    }
    for (const [peer, queue] of this.#queues) {
      if (queue.size === 0 || !connected.has(peer)) this.#queues.delete(peer)
      else if (!this.#open.has(peer)) this.#push(peer, this.#take(queue), frameOf)
    }
  }

  /** Removes the next request's batches from a queue, and those that have left the pool. */
  #take(queue: Set<BatchId>): Batch[] {
    const request: Batch[] = []
    let isFull = false
    for (const id of queue) {
      const batch = this.#options.batchOf(id)
      if (batch !== undefined) {
        isFull ||= !hasRoomFor(batch, request)
        if (isFull) continue
        request.push(batch)
      }
      queue.delete(id)
    }
    return request
  }

  #push(peer: PeerId, batches: readonly Batch[], frameOf: (batch: Batch) => Uint8Array): void {
    const { transport, log } = this.#options
    if (batches.length === 0) return
    mark('an overdue batch was handed over')
    this.#open.set(peer, new Set(batches.map(({ id }) => id)))
    transport
      .ask(peer, 'batches', { wanted: [], pushed: batches.map(frameOf) })
      .catch((error: unknown) => logFailure(log, { peer, error }, 'batches could not be handed over'))
      .finally(() => this.#open.delete(peer))
  }
}
