// Delivers blocks to `/v1/stream` readers with backpressure. Each reader has a position in the chain and receives
// events at its own pace. Nothing is queued beyond its connection's buffer; later events are read from disk when it is
// ready, so a slow reader costs bounded memory and misses nothing. A stalled reader is notified and disconnected.
import type { Height } from '../../../core/types/index.ts'
import type { Pace } from '../../../util/steps.ts'
import { inTurn, type Lane, type Reader as Reads } from '../budget/read-budget.ts'
import type { Namespaces, StreamEvent, StreamEvents } from './events.ts'

/** A reader's connection. */
export interface StreamSink {
  /** Its share of the read budget. */
  readonly reads: Reads
  /** `flushed`: called when the bytes have left this process, or the connection is gone. */
  write(bytes: Uint8Array, flushed: () => void): void
  /** Sends these last bytes and ends the connection. */
  end(bytes: Uint8Array): void
  /** Disconnects at once and drops unsent bytes. */
  destroy(): void
}

export interface StreamBounds {
  readonly maxReaders: number
  /** A reader with this many unsent bytes gets no further event. One event may exceed the bound. */
  readonly readerBufferBytes: number
  /** A reader that reads nothing for this long is notified and disconnected. */
  readonly stallTimeoutMs: number
  /** Interval of the heartbeat for readers without new events. */
  readonly heartbeatMs: number
}

export interface StreamSource {
  readonly events: StreamEvents
  tipHeight(): Height
  laneFrom(height: Height): Lane
  /** The first height at or after `from` whose block may contain a message in these namespaces. */
  nextHeightWith(namespaces: readonly string[], from: Height): Promise<Height>
  onFinalBlock(listener: () => void): () => void
  /** Milliseconds. */
  now(): number
}

interface Reader {
  readonly sink: StreamSink
  readonly namespaces: Namespaces
  /** Height of its next event. */
  next: Height
  /** Its stream ends after this height. */
  readonly to: Height
  /** Blocks before this time are skipped. */
  readonly since: number
  /** Events in its connection's buffer. */
  readonly held: Set<StreamEvent>
  heldBytes: number
  /** When it last consumed data, or was sent an event after being idle. */
  movedAt: number
  isServed: boolean
  isClosed: boolean
  /** The reader has advanced past blocks without events, and its new position has not been sent to the client yet. */
  isPositionUnreported: boolean
}

/** Readers served per event loop turn, so that a thousand readers cannot starve consensus. */
const readersPerTurn = 50
/** Grace period for a closing reader to receive its last bytes. */
const endGraceMs = 5_000
/** Reconnect delay for clients, with jitter so that a stopped node's clients do not all return at once. */
const retryMinMs = 500
const retrySpreadMs = 1_500

const heartbeat = Buffer.from(':\n\n')

export class StreamReaders {
  readonly #source: StreamSource
  readonly #bounds: StreamBounds
  readonly #readers = new Set<Reader>()
  #droppedCount = 0
  #isRoundUnderWay = false
  #isRoundWanted = false
  #unsubscribe: (() => void) | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(source: StreamSource, bounds: StreamBounds) {
    this.#source = source
    this.#bounds = bounds
  }

  get count(): number {
    return this.#readers.size
  }

  /** Number of readers disconnected for stalling. */
  get droppedCount(): number {
    return this.#droppedCount
  }

  /** Counts shared events once. */
  get bufferedBytes(): number {
    const events = new Set([...this.#readers].flatMap(({ held }) => [...held]))
    return [...events].reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  hasRoom(): boolean {
    return this.#unsubscribe !== undefined && this.#readers.size < this.#bounds.maxReaders
  }

  start(): void {
    this.#unsubscribe ??= this.#source.onFinalBlock(() => this.#round())
    this.#timer ??= setInterval(() => this.#beat(), this.#bounds.heartbeatMs)
    this.#timer.unref()
  }

  /** Ends all streams. Clients will reconnect, to this node or another. */
  stop(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    clearInterval(this.#timer)
    this.#timer = undefined
    for (const reader of this.#readers) this.#end(reader, retryLine())
  }

  /** Streams final blocks to the sink, starting at `from` and including future ones. Call the returned function when
   *  the connection closes. */
  add(
    sink: StreamSink,
    {
      from,
      to = Number.POSITIVE_INFINITY,
      since = 0,
      namespaces,
    }: { from: Height; to?: Height; since?: number; namespaces: Namespaces },
  ): () => void {
    const movedAt = this.#source.now()
    const reader: Reader = {
      sink,
      namespaces,
      next: from,
      to,
      since,
      held: new Set(),
      heldBytes: 0,
      movedAt,
      isServed: false,
      isClosed: false,
      isPositionUnreported: false,
    }
    this.#readers.add(reader)
    // Send the position first, so that a client disconnected before the first block resumes where it started.
    const idLine = from === 0 ? '' : `id: ${from - 1}\n`
    sink.write(Buffer.from(`${retryLine()}${idLine}: final blocks from ${from} on\n\n`), () => undefined)
    this.#serve(reader)
    return () => this.#close(reader)
  }

  /** Serves new events to all readers, spread over several event loop turns. Rounds do not overlap; another follows if
   *  a block arrived in the meantime. */
  #round(): void {
    if (this.#isRoundUnderWay) {
      this.#isRoundWanted = true
      return
    }
    this.#isRoundUnderWay = true
    this.#isRoundWanted = false
    const readers = this.#readers.values()
    const turn = (): void => {
      for (let given = 0; given < readersPerTurn; given++) {
        const { value: reader, done } = readers.next()
        if (done === true) {
          this.#isRoundUnderWay = false
          if (this.#isRoundWanted) setImmediate(() => this.#round())
          return
        }
        this.#serve(reader)
      }
      setImmediate(turn)
    }
    turn()
  }

  /** Sends events to a reader until it has caught up or its buffer is full. */
  #serve(reader: Reader): void {
    if (reader.isServed) return
    reader.isServed = true
    while (this.#wants(reader)) {
      const lane = this.#source.laneFrom(reader.next)
      // Even cached events cost a write each, so only readers at the tip get them without a turn.
      const event = lane === 'live' ? this.#source.events.known(reader.next, reader.namespaces) : undefined
      if (event === undefined) {
        void this.#serveInTurn(reader, lane)
        return
      }
      this.#give(reader, event)
    }
    reader.isServed = false
    if (reader.next > reader.to && reader.heldBytes === 0 && !reader.isClosed)
      this.#end(reader, positionOf(reader).toString())
  }

  async #serveInTurn(reader: Reader, lane: Lane): Promise<void> {
    const turn = reader.sink.reads.begin(lane, 'stream')
    const isGiven = await inTurn(turn, (pace) => this.#giveNext(reader, pace)).catch(() => false)
    reader.isServed = false
    if (isGiven) this.#serve(reader)
    // A final block that cannot be read must not be skipped.
    else if (!reader.isClosed) this.#end(reader, retryLine())
  }

  /** @returns false if the reader was closed, or its next block is missing. */
  async #giveNext(reader: Reader, pace: Pace): Promise<boolean> {
    const { events } = this.#source
    if (reader.isPositionUnreported) await this.#skipQuiet(reader)
    let event = await events.of(reader.next, reader.namespaces, pace)
    if (pace.isDue()) await pace.pause()
    if (event === undefined || reader.isClosed) return false
    while (event !== undefined) {
      this.#give(reader, event)
      event = this.#wants(reader) && !pace.isDue() ? events.known(reader.next, reader.namespaces) : undefined
    }
    return true
  }

  /** Called after a block with no message in the reader's namespaces. If the reader is behind, skips ahead to the next
   *  block that may have such a message. */
  async #skipQuiet(reader: Reader): Promise<void> {
    const { namespaces, next } = reader
    const last = Math.min(reader.to, this.#source.tipHeight())
    if (namespaces === undefined || next >= last) return
    reader.next = Math.min(last, await this.#source.nextHeightWith(namespaces, next).catch(() => next))
  }

  #wants(reader: Reader): boolean {
    if (reader.isClosed || reader.next > Math.min(reader.to, this.#source.tipHeight())) return false
    return reader.heldBytes < this.#bounds.readerBufferBytes
  }

  #give(reader: Reader, event: StreamEvent): void {
    const isSkipped = event.isQuiet || event.time < reader.since
    // A reader of whole blocks would take those before `since` for a gap.
    if (!isSkipped && reader.isPositionUnreported && reader.namespaces === undefined)
      reader.sink.write(positionOf(reader), () => undefined)
    reader.next += 1
    if (isSkipped) {
      // The next heartbeat carries the position, which keeps sparse namespaces cheap.
      reader.isPositionUnreported = true
      return
    }
    if (reader.heldBytes === 0) reader.movedAt = this.#source.now()
    reader.isPositionUnreported = false
    reader.heldBytes += event.bytes.length
    reader.held.add(event)
    const release = reader.sink.reads.hold(event.bytes)
    reader.sink.write(event.bytes, () => {
      release()
      this.#onFlushed(reader, event)
    })
  }

  #onFlushed(reader: Reader, event: StreamEvent): void {
    reader.held.delete(event)
    reader.heldBytes -= event.bytes.length
    reader.movedAt = this.#source.now()
    this.#serve(reader)
  }

  #beat(): void {
    const now = this.#source.now()
    for (const reader of this.#readers) {
      if (reader.heldBytes > 0) {
        if (now - reader.movedAt >= this.#bounds.stallTimeoutMs) this.#drop(reader)
        continue
      }
      reader.sink.write(reader.isPositionUnreported ? positionOf(reader) : heartbeat, () => undefined)
      reader.isPositionUnreported = false
    }
  }

  #drop(reader: Reader): void {
    this.#droppedCount += 1
    const lag = { height: reader.next - 1, finalHeight: this.#source.tipHeight() }
    this.#end(reader, `${retryLine()}event: lagging\ndata: ${JSON.stringify(lag)}\n\n`)
  }

  #end(reader: Reader, lastWords: string): void {
    this.#close(reader)
    reader.sink.end(Buffer.from(lastWords.endsWith('\n\n') ? lastWords : `${lastWords}\n`))
    setTimeout(() => reader.sink.destroy(), endGraceMs).unref()
  }

  #close(reader: Reader): void {
    reader.isClosed = true
    this.#readers.delete(reader)
  }
}

/** An event without data updates the client's resume position without being dispatched to the application. */
function positionOf(reader: Reader): Buffer {
  return Buffer.from(`id: ${reader.next - 1}\n\n`)
}

function retryLine(): string {
  return `retry: ${retryMinMs + Math.floor(Math.random() * retrySpreadMs)}\n`
}
