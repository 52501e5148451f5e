// Peers that answer requests in virtual time, each at its own rate, over one link that they share.
import type { RequestWatch } from '../../src/core/codec/index.ts'
import { Scheduler } from '../../src/simulation/world/scheduler.ts'
import type { PeerId } from '../../src/core/types/index.ts'
import { RequestFailed } from '../../src/util/errors.ts'

export interface Manner {
  /** The rate at which the peer sends, by the bytes that it has sent so far. */
  readonly bytesPerMs: (sentBytes: number) => number
  /** The most items (ids, blocks or batches) that it puts in a reply. */
  readonly itemsMax?: number
  /** Asked once per reply: how long it sends padding first, 4 KiB every 10 ms. */
  readonly paddingMs?: () => number
}

export interface Sized<T> {
  readonly value: T
  readonly sizeBytes: number
}

const packetBytes = 4 * 1024
/** As in Yamux, this much may be in flight when a stream is reset. */
const windowBytes = 256 * 1024

interface Packet {
  readonly sizeBytes: number
  readonly onArrival: () => void
}

export class VirtualPeers {
  readonly scheduler = new Scheduler()
  readonly clock = {
    nowMs: () => this.scheduler.nowMs,
    elapsedMs: () => this.scheduler.nowMs,
    schedule: (delayMs: number, action: () => void) => this.scheduler.after(delayMs, action),
  }
  readonly manners: ReadonlyMap<PeerId, Manner>
  readonly roundTripMs: number
  /** The peer of each request. */
  readonly asked: PeerId[] = []
  /** Bytes that the link has carried. */
  carriedBytes = 0
  readonly #linkBytesPerMs: number
  readonly #sentBytes = new Map<PeerId, number>()
  /** The streams that have packets for the link, which serves them in turn. */
  readonly #queues = new Set<Packet[]>()
  #isCarrying = false

  constructor(manners: readonly Manner[], { roundTripMs = 100, linkBytesPerMs = 125_000 } = {}) {
    this.manners = new Map(manners.map((manner, at) => [`peer ${at}` as PeerId, manner]))
    this.roundTripMs = roundTripMs
    this.#linkBytesPerMs = linkBytesPerMs
  }

  /** Runs until `done` settles. @returns the time taken. */
  async timeOf(done: Promise<unknown>, limitMs = 3_600_000): Promise<number> {
    const startMs = this.scheduler.nowMs
    let isDone = false
    const settled = done.finally(() => {
      isDone = true
    })
    settled.catch(() => undefined)
    await new Promise(setImmediate)
    await this.scheduler.runUntil(startMs + limitMs, () => isDone)
    if (!isDone) return Number.POSITIVE_INFINITY
    await settled
    return this.scheduler.nowMs - startMs
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.scheduler.after(delayMs, resolve))
  }

  /** Yields a peer's records as they arrive.
   *  @param frameBytes `watch` sees the bytes of a record in pieces of this size. */
  async *reply<T>(
    peer: PeerId,
    records: readonly Sized<T>[],
    watch?: RequestWatch,
    frameBytes = 0,
  ): AsyncGenerator<T> {
    this.asked.push(peer)
    const arrivals = records.map(() => Promise.withResolvers<void>())
    const stream = { isReset: false }
    const reset = Promise.withResolvers<void>()
    watch?.signal.addEventListener('abort', () => {
      stream.isReset = true
      reset.resolve()
    })
    const onFrame = (sizeBytes: number, completed: number | undefined) => {
      if (!stream.isReset) watch?.onBytes(sizeBytes)
      if (completed !== undefined) arrivals[completed]?.resolve()
    }
    try {
      await this.sleep(this.roundTripMs)
      for (
        let leftMs = this.manners.get(peer)?.paddingMs?.() ?? 0;
        leftMs > 0 && !stream.isReset;
        leftMs -= 10
      ) {
        watch?.onBytes(packetBytes)
        await this.sleep(10)
      }
      void this.#send(peer, records, { stream, onFrame, frameBytes })
      for (const [at, { value }] of records.entries()) {
        await Promise.race([arrivals[at]?.promise, reset.promise])
        if (stream.isReset) throw new RequestFailed('reset')
        yield value
      }
    } finally {
      stream.isReset = true
    }
  }

  async #send(
    peer: PeerId,
    records: readonly Sized<unknown>[],
    {
      stream,
      onFrame,
      frameBytes,
    }: {
      frameBytes: number
      stream: { isReset: boolean }
      onFrame: (bytes: number, completed?: number) => void
    },
  ): Promise<void> {
    const queue: Packet[] = []
    let [unseenBytes, onRoom] = [0, () => {}]
    for (const [at, record] of records.entries())
      for (let leftBytes = record.sizeBytes; leftBytes > 0 && !stream.isReset;) {
        const sizeBytes = Math.min(leftBytes, packetBytes)
        const sentBytes = this.#sentBytes.get(peer) ?? 0
        this.#sentBytes.set(peer, sentBytes + sizeBytes)
        leftBytes -= sizeBytes
        const isLast = leftBytes === 0
        await this.sleep(sizeBytes / (this.manners.get(peer)?.bytesPerMs(sentBytes) ?? 0))
        const onArrival = () => {
          onRoom()
          unseenBytes += sizeBytes
          if (!isLast && unseenBytes < frameBytes) return
          onFrame(unseenBytes, isLast ? at : undefined)
          unseenBytes = 0
        }
        queue.push({ sizeBytes, onArrival })
        this.#queues.add(queue)
        if (!this.#isCarrying) this.#carry()
        while (queue.reduce((sum, packet) => sum + packet.sizeBytes, 0) >= windowBytes)
          await new Promise<void>((resolve) => {
            onRoom = resolve
          })
      }
  }

  #carry(): void {
    const [queue = []] = this.#queues
    const packet = queue.shift()
    this.#queues.delete(queue)
    this.#isCarrying = packet !== undefined
    if (packet === undefined) return
    if (queue.length > 0) this.#queues.add(queue)
    this.scheduler.after(packet.sizeBytes / this.#linkBytesPerMs, () => {
      this.carriedBytes += packet.sizeBytes
      packet.onArrival()
      this.#carry()
    })
  }
}
