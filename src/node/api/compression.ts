// Gzips large responses for clients that accept it; blocks are mostly base64 and hex. Compression runs on zlib's
// worker threads.
import { once } from 'node:events'
import { promisify } from 'node:util'
import { createGzip, deflateRawSync, gzip, gzipSync, type ZlibOptions } from 'node:zlib'
import type { FastifyReply } from 'fastify'
import { assert } from '../../util/assert.ts'
import { SharedCache } from '../../util/shared-cache.ts'
import type { Turn } from './budget/read-budget.ts'
import { bytesOf, digestOf, partsOf } from './pieces.ts'

/** Smaller responses fit in one packet, so compression gains nothing. */
const minLength = 1_400
/** Up to this size, a response without a turn skips the thread pool. A stalled disk can block every thread, and the
 *  status must still say so. */
const inlineMaxLength = 16 * 1024
const level = 3
/** CPU time of compression, measured on base64. It cannot be measured as it runs, because it runs on another thread. */
const costMsPerByte = 20 / 1e6
const sampleBytes = 8 * 1024
/** Base64 of random bytes compresses to 0.75, or 0.65 with the JSON around small messages. */
const incompressibleRatio = 0.62
const cachedMaxBytes = 16 * 1024 * 1024
/** Node allocates zlib's output in chunks of this size. */
const cachedMinBytes = 16 * 1024

const gzipAtOnce = promisify(gzip)

/** Whether a response should be compressed. Sets its `Vary` header. @param body undefined for a stream. */
export function isToCompress(
  reply: FastifyReply,
  body: string | Buffer | undefined,
): body is string | Buffer {
  const isLarge = body !== undefined && body.length >= minLength
  // A 304 must carry the same Vary as the full response, whose size is unknown here.
  if (isLarge || reply.statusCode === 304) reply.header('vary', varyWith(reply, 'accept-encoding'))
  return isLarge && acceptsGzip(reply.request.headers['accept-encoding'])
}

/** Compresses responses. Consumers of one namespace get the same pages, and hashing one is 25 times cheaper than
 *  compressing it, so the latest results are kept. */
export class Compressor {
  readonly #cache = new SharedCache<string, Buffer>(cachedMaxBytes, ({ length }) =>
    Math.max(cachedMinBytes, length),
  )

  /** @param turn undefined for a response that is outside the read budget. */
  async gzip(body: string | Buffer, turn: Turn | undefined): Promise<Buffer> {
    if (turn === undefined) return (body.length <= inlineMaxLength ? gzipSync : gzipAtOnce)(body, { level })
    const bytes = typeof body === 'string' ? Buffer.from(body) : body
    const compressed = await this.#cache.of(await digestOf(bytes, turn), () => gzipInTurn(bytes, turn))
    assert(compressed !== undefined, 'compression has a result')
    return compressed
  }
}

/** Compresses part by part and charges for each, because the database needs the same threads. */
async function gzipInTurn(body: Buffer, turn: Turn): Promise<Buffer> {
  const parts = partsOf(body)
  const middle = parts[(parts.length - 1) >> 1]
  if (middle === undefined || parts.length === 1) {
    turn.spend(body.length * costMsPerByte)
    return gzipAtOnce(body, { level })
  }
  const stream = createGzip({ ...optionsFor(middle), chunkSize: 128 * 1024 })
  const chunks: Buffer[] = []
  stream.on('data', (chunk: Buffer) => chunks.push(chunk))
  const ended = once(stream, 'end')
  try {
    for (const part of parts) {
      await turn.pause()
      turn.spend(part.length * costMsPerByte)
      await Promise.race([ended, new Promise((resolve) => stream.write(part, resolve))])
    }
    stream.end()
    await ended
    return await bytesOf(chunks, turn)
  } finally {
    stream.destroy()
  }
}

/** In signed or encrypted data only the JSON around it repeats. A small window finds that in two thirds of the time. */
function optionsFor(part: Uint8Array): ZlibOptions {
  const sample = part.subarray(0, sampleBytes)
  const isRandom = deflateRawSync(sample, { level }).length > incompressibleRatio * sample.length
  return isRandom ? { level: 1, windowBits: 11 } : { level }
}

/** Returns the `Vary` header with a name appended. */
export function varyWith(reply: FastifyReply, name: string): string {
  const vary = reply.getHeader('vary')
  return vary === undefined ? name : `${String(vary)}, ${name}`
}

/** Whether an `Accept-Encoding` header allows gzip. */
export function acceptsGzip(accept: string | string[] | undefined): boolean {
  const parts = String(accept ?? '').split(',')
  return parts.some((part) => /^\s*gzip\s*(?:;(?!\s*q=0(\.0*)?\s*$).*)?$/i.test(part))
}
