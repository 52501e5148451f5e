// Length-prefixed records on libp2p streams, with backpressure in both directions. A stream's own iterator reads ahead
// without a bound, so this file uses its events.
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import { encode } from 'it-length-prefixed'
import { pipe } from 'it-pipe'

type Chunk = StreamMessageEvent['data']

/** A sender waits while a stream's buffer holds more than this. */
const unsentMaxBytes = 1024 * 1024
/** Minimum rate that counts as progress (32 kbit/s). Anything slower is treated as a peer trickling data. */
export const progressMinBytesPerMs = 4
/** Initial buffer size for a record that arrives in chunks. */
const bufferMinBytes = 1024

/** Thrown when a stream times out. The other side sees a reset. */
export class StreamTimeout extends Error {
  override readonly name = 'StreamTimeout'
  readonly timeoutMs: number

  constructor(timeoutMs: number) {
    super(`nothing received for ${timeoutMs} ms`)
    this.timeoutMs = timeoutMs
  }
}

export interface Deadline {
  readonly timeoutMs: number
  /** For slow links: the timeout restarts while `movedBytes` grows fast enough, up to `maxMs` in total. */
  readonly progress?: { readonly movedBytes: () => number; readonly maxMs: number }
}

interface ReadLimits {
  readonly maxBytes: number
  readonly deadline?: Deadline
  /** Called with the size of each received chunk. Throwing aborts the read. */
  readonly onBytes?: (sizeBytes: number) => void
}

/** Yields a stream's records until the other side closes it. The stream is paused while the caller processes a record,
 *  and the sender stops when its window is exhausted.
 *  Throws the error that broke the stream, an error for a record over `maxBytes`, or `StreamTimeout` if `deadline`
 *  expires between two records. A caller that breaks out of the loop must close the stream. */
export async function* readRecords(stream: Stream, limits: ReadLimits): AsyncGenerator<Uint8Array> {
  const { deadline } = limits
  const records = pipe(readChunks(stream), (source) => recordsOf(source, limits))
  const timer = deadline && abortAfter(stream, deadline)
  try {
    for await (const record of records) {
      timer?.stop()
      yield record
      timer?.restart()
    }
  } finally {
    timer?.stop()
  }
}

async function* recordsOf(
  source: AsyncIterable<Chunk>,
  { maxBytes, onBytes }: ReadLimits,
): AsyncGenerator<Uint8Array> {
  const parser = new RecordParser(maxBytes)
  for await (const chunk of source) {
    yield* parser.feed(chunk)
    if (parser.isTooLong) throw new RecordTooLong(maxBytes)
    onBytes?.(chunk.byteLength)
  }
  if (parser.isUnfinished) throw new Error('the stream ended inside a record')
}

/** The buffers of a chunk, without joining them. */
function buffersOf(chunk: Chunk): Iterable<Uint8Array> {
  return chunk instanceof Uint8Array ? [chunk] : chunk
}

/** Sends a record without waiting; it is buffered if the other side is slow. Throws if the stream is closed. */
export function sendRecord(stream: Stream, record: Uint8Array): void {
  sendRecords(stream, [record])
}

/** Like `sendRecord`, for several records in one write. */
export function sendRecords(stream: Stream, [first, ...others]: readonly Uint8Array[]): void {
  if (first === undefined) return
  // By default the library rejects more than 4 MiB. The reader enforces the size limit instead.
  const list = encode.single(first, { maxDataLength: Number.MAX_SAFE_INTEGER })
  for (const record of others) list.append(lengthPrefix(record.length), record)
  stream.send(list)
}

/** A varint: seven bits per byte, least significant first. */
function lengthPrefix(length: number): Uint8Array {
  const digits: number[] = []
  let rest = length
  while (rest >= 0x80) {
    digits.push((rest & 0x7f) | 0x80)
    rest = Math.floor(rest / 0x80)
  }
  digits.push(rest)
  return Uint8Array.from(digits)
}

/** Resolves when the send buffer has mostly drained. Throws the error that broke the stream, or `StreamTimeout`. */
export async function untilSent(stream: Stream, deadline: Deadline): Promise<void> {
  if (stream.writeBufferLength <= unsentMaxBytes) return
  const timer = abortAfter(stream, deadline)
  try {
    while (stream.writeBufferLength > unsentMaxBytes) await nextMove(stream)
  } finally {
    timer.stop()
  }
}

/** For latency-sensitive data: delivers each record in the event loop turn in which its last byte arrives. There is no
 *  backpressure, so `onRecord` must be quick. At most one partial record is buffered. `onEnd` is called once, with the
 *  error if there was one. */
export function onRecords(
  stream: Stream,
  handlers: {
    readonly maxBytes: number
    readonly onRecord: (record: Uint8Array) => void
    readonly onEnd: (failure?: Error) => void
  },
): void {
  const parser = new RecordParser(handlers.maxBytes)
  let isEnded = false
  const end = (failure?: Error) => {
    if (isEnded) return
    isEnded = true
    stream.removeEventListener('message', onMessage)
    handlers.onEnd(failure)
  }
  const onMessage = ({ data }: StreamMessageEvent) => {
    for (const record of parser.feed(data)) handlers.onRecord(record)
    if (parser.isTooLong) end(new RecordTooLong(handlers.maxBytes))
  }
  stream.addEventListener('message', onMessage)
  stream.addEventListener('end', () => end())
  stream.addEventListener('close', ({ error }) => end(error))
}

/** Splits bytes into length-prefixed records (varint, as `it-length-prefixed` writes them). A partial record is copied
 *  into one buffer, because a sender could split it into chunks that use a hundred times their size in memory. */
export class RecordParser {
  readonly #maxBytes: number
  #length: number | undefined
  #prefix = { value: 0, factor: 1, digits: 0 }
  /** Buffer of the current record. It grows with the received bytes, never by the announced length. */
  #buffer = new Uint8Array(0)
  #filledBytes = 0
  #isTooLong = false

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** A record over the limit was announced. No further records follow. */
  get isTooLong(): boolean {
    return this.#isTooLong
  }

  /** Whether a record has been partially received. */
  get isUnfinished(): boolean {
    return this.#length !== undefined || this.#prefix.digits > 0
  }

  /** Memory held for the partial record: at most twice the bytes received, or 1 KiB. */
  get heldBytes(): number {
    return this.#buffer.length
  }

  /** Consumes bytes and returns the records that they complete. A record contained entirely in these bytes is returned
   *  as a view. */
  feed(chunk: Chunk): Uint8Array[] {
    const records: Uint8Array[] = []
    let laterBytes = chunk.byteLength
    for (const bytes of buffersOf(chunk)) {
      laterBytes -= bytes.length
      this.#feed(bytes, laterBytes, records)
    }
    return records
  }

  /** @param laterBytes how many bytes follow in the same chunk. */
  #feed(bytes: Uint8Array, laterBytes: number, records: Uint8Array[]): void {
    for (let at = 0; at < bytes.length && !this.#isTooLong;) {
      if (this.#length === undefined) {
        this.#length = this.#lengthAfter(bytes[at] ?? 0)
        at += 1
        if (this.#length !== 0) continue
      }
      const part = bytes.subarray(at, at + this.#length - this.#filledBytes)
      at += part.length
      const record = this.#recordWith(part, this.#length, laterBytes)
      if (record === undefined) continue
      records.push(record)
      this.#length = undefined
      this.#filledBytes = 0
      this.#buffer = new Uint8Array(0)
    }
  }

  /** Adds one byte of a prefix, and returns the length when it is complete. */
  #lengthAfter(byte: number): number | undefined {
    const value = this.#prefix.value + (byte & 0x7f) * this.#prefix.factor
    const factor = this.#prefix.factor * 0x80
    // Bound the prefix length too: zero digits could continue forever.
    if (value > this.#maxBytes || factor > 0x80 ** 5) {
      this.#isTooLong = true
      return undefined
    }
    if ((byte & 0x80) !== 0) {
      this.#prefix = { value, factor, digits: this.#prefix.digits + 1 }
      return undefined
    }
    this.#prefix = { value: 0, factor: 1, digits: 0 }
    return value
  }

  /** Adds a part of a record, and returns the record if it is complete. */
  #recordWith(part: Uint8Array, length: number, laterBytes: number): Uint8Array | undefined {
    if (part.length === length) return part
    const filledBytes = this.#filledBytes + part.length
    if (filledBytes > this.#buffer.length) {
      const larger = new Uint8Array(
        Math.min(length, Math.max(bufferMinBytes, 2 * (filledBytes + laterBytes))),
      )
      larger.set(this.#buffer.subarray(0, this.#filledBytes))
      this.#buffer = larger
    }
    this.#buffer.set(part, this.#filledBytes)
    this.#filledBytes = filledBytes
    return filledBytes === length ? this.#buffer : undefined
  }
}

class RecordTooLong extends Error {
  override readonly name = 'RecordTooLong'

  constructor(maxBytes: number) {
    super(`a record of more than ${maxBytes} bytes`)
  }
}

/** Whether a stream failed because of a length prefix over the limit. */
export function isRecordTooLong(error: unknown): boolean {
  return error instanceof RecordTooLong
}

/** Reads the received data chunk by chunk. */
async function* readChunks(stream: Stream): AsyncGenerator<Chunk> {
  // Its `close` event is past, and it would look like a stream that ended without data.
  if (stream.status === 'aborted' || stream.status === 'reset') throw new Error('the stream was reset')
  // At most one chunk, plus data that was in flight when the stream was paused.
  const waiting: Chunk[] = []
  let wake = () => {}
  let isClosed = false
  let failure: Error | undefined
  const pauseIfWaiting = () => {
    if (waiting.length > 0 && stream.readStatus === 'readable') stream.pause()
  }
  // `resume` delivers the buffered data, and then reopens the sender's window unless a listener has paused. Pausing only
  // afterwards lets the next window travel while the reader works through this one.
  let isResuming = false
  const resume = () => {
    isResuming = true
    stream.resume()
    isResuming = false
    pauseIfWaiting()
  }
  const onMessage = (event: StreamMessageEvent) => {
    waiting.push(event.data)
    if (!isResuming) pauseIfWaiting()
    wake()
  }
  const onEnd = () => wake()
  const onClose = (event: StreamCloseEvent) => {
    isClosed = true
    failure = event.error
    wake()
  }
  stream.addEventListener('message', onMessage)
  stream.addEventListener('end', onEnd)
  stream.addEventListener('close', onClose)
  try {
    while (true) {
      const chunk = waiting.shift()
      if (chunk !== undefined) {
        yield chunk
        continue
      }
      if (failure !== undefined) throw failure
      if (stream.readableEnded || (isClosed && stream.readBufferLength === 0)) return
      const woken = new Promise<void>((resolve) => {
        wake = resolve
      })
      if (stream.readStatus === 'paused') resume()
      await woken
    }
  } finally {
    stream.removeEventListener('message', onMessage)
    stream.removeEventListener('end', onEnd)
    stream.removeEventListener('close', onClose)
  }
}

/** Resolves when some sent bytes have left the buffer. Throws if none ever will. */
function nextMove(stream: Stream): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = () => {
      stream.removeEventListener('drain', onMove)
      stream.removeEventListener('idle', onMove)
      stream.removeEventListener('close', onClose)
    }
    const onMove = () => {
      settle()
      resolve()
    }
    const onClose = (event: StreamCloseEvent) => {
      settle()
      reject(event.error ?? new Error('the stream was closed'))
    }
    if (stream.writeStatus === 'closed') {
      reject(new Error('the stream was closed'))
      return
    }
    stream.addEventListener('drain', onMove)
    stream.addEventListener('idle', onMove)
    stream.addEventListener('close', onClose)
  })
}

function abortAfter(stream: Stream, deadline: Deadline): { stop(): void; restart(): void } {
  const { timeoutMs, progress: { movedBytes, maxMs } = { movedBytes: () => 0, maxMs: 0 } } = deadline
  let timer: NodeJS.Timeout | undefined
  const arm = (waitedMs: number) => {
    const before = movedBytes()
    timer = setTimeout(() => {
      const isMoving = movedBytes() - before >= progressMinBytesPerMs * timeoutMs
      if (isMoving && waitedMs + timeoutMs < maxMs) arm(waitedMs + timeoutMs)
      else stream.abort(new StreamTimeout(timeoutMs))
    }, timeoutMs)
  }
  arm(0)
  return {
    stop: () => clearTimeout(timer),
    restart: () => {
      clearTimeout(timer)
      arm(0)
    },
  }
}
