// Reads size-limited request bodies, whole or line by line. All buffered bodies also share a memory budget, so that
// many concurrent large uploads cannot exhaust the node.
import { isUtf8 } from 'node:buffer'
import type { Readable } from 'node:stream'
import { ByteCollector } from '../../util/byte-collector.ts'
import type { BodyBudget } from './budget/write-budget.ts'
import { smallBytes } from './budget/write-queue.ts'
import { CompactRequest, takeBuffer } from './compact-request.ts'
import { ApiError } from './errors.ts'

/** Half of 200 kbit/s. */
const steadyBytesPerMs = 12.5

/** Timeouts for reading a body. */
export interface BodyTimeouts {
  /** Timeout for a body that is read whole. It starts again if the body keeps arriving at `steadyBytesPerMs`. */
  readonly wholeMs: number
  /** Timeout for each line of a streamed body, which may continue as long as lines keep arriving. */
  readonly lineMs: number
}

/** Reads one request's body. `release` returns its share of the budget when the request is finished. */
export class BodyReader {
  readonly #budget: BodyBudget
  readonly #timeouts: BodyTimeouts
  #heldBytes = 0
  #restMs: number

  constructor(budget: BodyBudget, timeouts: BodyTimeouts = { wholeMs: 60_000, lineMs: 30_000 }) {
    this.#budget = budget
    this.#timeouts = timeouts
    this.#restMs = timeouts.lineMs
  }

  /** Reads the whole body. Throws `ApiError` if it exceeds `maxBytes` or the budget, times out or is truncated.
   *  @param onStart called once the initial checks have passed. */
  async read(
    payload: Readable,
    announcedBytes: number,
    maxBytes: number,
    onStart = () => {},
  ): Promise<Buffer> {
    if (announcedBytes > maxBytes) throw tooLarge(maxBytes)
    if (announcedBytes > smallBytes && !this.#budget.hasRoom(announcedBytes)) throw busy()
    if (payload.destroyed) throw cutOff()
    onStart()
    const body = payload instanceof CompactRequest ? payload.takeWholeBody() : undefined
    if (body === undefined) return this.#collect(payload, maxBytes)
    if (body.length > maxBytes) throw tooLarge(maxBytes)
    this.hold(body.length)
    return body
  }

  /** Reads a body that is still arriving. Events cost half as much as async iteration. */
  #collect(payload: Readable, maxBytes: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const body = new ByteCollector()
      let received = 0
      const settle = (error?: unknown): void => {
        clearTimeout(timer)
        payload.off('data', onData).off('end', onEnd).off('error', onCut).off('close', onCut)
        if (error !== undefined) reject(error)
        else resolve(takeBuffer(body))
      }
      const onData = (chunk: Buffer): void => {
        try {
          received += chunk.length
          if (received > maxBytes) throw tooLarge(maxBytes)
          this.hold(chunk.length)
          body.add(chunk)
        } catch (error) {
          settle(error)
        }
      }
      const onEnd = (): void => settle()
      const onCut = (): void => settle(cutOff())
      const { wholeMs } = this.#timeouts
      let receivedBefore = 0
      const onTimeout = (): void => {
        // Slow bodies get no extension while they could keep others out.
        if (received - receivedBefore < wholeMs * steadyBytesPerMs || this.#budget.isHalfUsed)
          settle(tooSlow())
        else timer = setTimeout(onTimeout, wholeMs)
        receivedBefore = received
      }
      let timer = setTimeout(onTimeout, wholeMs)
      payload.on('data', onData).on('end', onEnd).on('error', onCut).on('close', onCut)
    })
  }

  /** Yields chunks as they arrive; each counts against the budget until `forget` or `release`. Also throws `ApiError`
   *  if `lineMs` passes without a call to `lineCame`. Only time spent waiting for a chunk counts.
   *  @param meanwhile runs while the next chunk is awaited, and delays it until it resolves. */
  async *chunks(
    payload: Readable,
    maxBytes: number,
    meanwhile?: (chunk: Promise<unknown>) => Promise<void>,
  ): AsyncGenerator<Buffer> {
    let received = 0
    const chunks = payload.iterator({ destroyOnReturn: false }) as AsyncGenerator<Buffer>
    try {
      for (;;) {
        const chunk = this.#withTimeout(
          chunks.next().catch(() => {
            throw cutOff()
          }),
        )
        await meanwhile?.(chunk.catch(() => undefined))
        const next = await chunk
        if (next.done === true) return
        received += next.value.length
        if (received > maxBytes) throw tooLarge(maxBytes)
        this.hold(next.value.length)
        yield next.value
      }
    } finally {
      // The rest of the body can be discarded only after the iterator is closed.
      chunks.return(undefined).catch(() => undefined)
    }
  }

  /** Resets the line timeout. */
  lineCame(): void {
    this.#restMs = this.#timeouts.lineMs
  }

  async #withTimeout<T>(chunk: Promise<T>): Promise<T> {
    const sinceMs = performance.now()
    const { promise: late, reject } = Promise.withResolvers<never>()
    const timer = setTimeout(() => reject(tooSlow()), this.#restMs)
    try {
      return await Promise.race([chunk, late])
    } finally {
      clearTimeout(timer)
      this.#restMs -= performance.now() - sinceMs
    }
  }

  /** Returns freed bytes to the budget while the request is still in progress. */
  forget(sizeBytes: number): void {
    const size = Math.min(sizeBytes, this.#heldBytes)
    this.#heldBytes -= size
    this.#budget.give(size)
  }

  release(): void {
    this.forget(this.#heldBytes)
  }

  /** Counts memory against the budget until `forget` or `release`. Small requests always have room, so that uploads
   *  cannot make them fail. @throws ApiError if there is no room. */
  hold(sizeBytes: number): void {
    if (this.#heldBytes + sizeBytes > smallBytes && !this.#budget.hasRoom(sizeBytes)) throw busy()
    this.overdraw(sizeBytes)
  }

  /** Like `hold`, even without room. Other bodies are then refused unread until the budget has recovered. */
  overdraw(sizeBytes: number): void {
    this.#budget.take(sizeBytes)
    this.#heldBytes += sizeBytes
  }
}

/** Yields a stream's non-blank lines, without line terminators.
 *  @throws ApiError for a line longer than `maxLineBytes`. */
export async function* linesOf(chunks: AsyncIterable<Buffer>, maxLineBytes: number): AsyncGenerator<Buffer> {
  const unfinished = new ByteCollector()
  const finish = (last: Buffer): Buffer => {
    if (unfinished.length === 0) return last
    unfinished.add(last)
    return takeBuffer(unfinished)
  }
  for await (const chunk of chunks) {
    let start = 0
    for (;;) {
      // Skip leading whitespace here, so that millions of blank lines cost almost nothing.
      while (unfinished.length === 0 && isBlankByte(chunk[start])) start += 1
      const end = chunk.indexOf(0x0a, start)
      if (end < 0) break
      if (unfinished.length + end - start > maxLineBytes) throw lineTooLong(maxLineBytes)
      yield finish(chunk.subarray(start, end))
      start = end + 1
    }
    unfinished.add(chunk.subarray(start))
    if (unfinished.length > maxLineBytes) throw lineTooLong(maxLineBytes)
  }
  if (unfinished.length > 0) yield takeBuffer(unfinished)
}

/** Parses JSON. Refuses invalid UTF-8, because substituting characters would change the client's data. */
export function parseJson(bytes: Buffer, name: string): unknown {
  if (isBlank(bytes)) throw new ApiError('invalid-json', `${name} is empty.`)
  if (!isUtf8(bytes)) throw new ApiError('invalid-json', `${name} is not valid JSON: invalid UTF-8.`)
  try {
    return JSON.parse(bytes.toString('utf8'))
  } catch {
    throw new ApiError('invalid-json', `${name} is not valid JSON.`)
  }
}

/** Whether the text is only whitespace. */
function isBlank(text: Buffer): boolean {
  return text.every(isBlankByte)
}

function isBlankByte(byte: number | undefined): boolean {
  return byte === 0x20 || byte === 0x0d || byte === 0x09 || byte === 0x0a
}

function tooLarge(maxBytes: number): ApiError {
  return new ApiError('body-too-large', `The body is larger than ${maxBytes} bytes.`)
}

function cutOff(): ApiError {
  return new ApiError('invalid-json', 'The body was truncated.')
}

function tooSlow(): ApiError {
  return new ApiError('request-timeout', 'Timed out waiting for the rest of the body.')
}

function lineTooLong(maxLineBytes: number): ApiError {
  return new ApiError(
    'message-too-large',
    `A line is longer than ${maxLineBytes} bytes, which exceeds the maximum message size.`,
  )
}

function busy(): ApiError {
  return new ApiError('busy', 'The node is overloaded; retry shortly.', { retryAfterSeconds: 1 })
}
