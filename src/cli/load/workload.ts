// Generates benchmark messages. Each is unique and identified by its first bytes, so a reader of the chain can
// recognize every message without storing messages or ids.
import { randomBytes, randomFillSync } from 'node:crypto'

/** The run's tag (4 bytes) and the message number (u32, big-endian). */
export const headBytes = 8

export interface Workload {
  /** A human-readable description of the messages. */
  readonly description: string
  /** The next message. Numbers start at 0. */
  next(): Uint8Array
  /** A message's number, read from its first bytes; undefined if it is not from this run. */
  numberOf(head: Uint8Array): number | undefined
}

/** Random bytes are generated in chunks of this size, to amortize the per-call overhead. */
const randomChunkBytes = 256 * 1024

/** Fixed-size messages of incompressible random bytes. @throws RangeError for a size under 8 bytes. */
export function randomWorkload(sizeBytes: number): Workload {
  if (!Number.isInteger(sizeBytes) || sizeBytes < headBytes)
    throw new RangeError(`a benchmark message must be at least ${headBytes} bytes`)
  const chunk = Buffer.alloc(Math.max(sizeBytes, randomChunkBytes))
  let at = chunk.length
  return numbered(`${sizeBytes} random bytes each`, () => {
    if (at + sizeBytes > chunk.length) {
      randomFillSync(chunk)
      at = 0
    }
    at += sizeBytes
    return chunk.subarray(at - sizeBytes, at)
  })
}

/** Cycles through the given messages indefinitely, overwriting their first bytes.
 *  @throws RangeError if there are none, or one is under 8 bytes. */
export function givenWorkload(messages: readonly Uint8Array[], name: string): Workload {
  if (messages.length === 0 || messages.some(({ length }) => length < headBytes))
    throw new RangeError(`${name}: messages must be at least ${headBytes} bytes`)
  const meanBytes = messages.reduce((sum, { length }) => sum + length, 0) / messages.length
  let turn = 0
  return numbered(`${name}, ${Math.round(meanBytes)} bytes on average`, () => {
    const message = messages[turn % messages.length] ?? new Uint8Array(headBytes)
    turn += 1
    return message
  })
}

function numbered(description: string, contentOf: () => Uint8Array): Workload {
  const mark = randomBytes(4).readUInt32BE()
  let count = 0
  return {
    description,
    next: () => {
      const message = Buffer.from(contentOf())
      message.writeUInt32BE(mark, 0)
      message.writeUInt32BE(count, 4)
      count += 1
      return message
    },
    numberOf: (head) => {
      if (head.length < headBytes) return undefined
      const view = new DataView(head.buffer, head.byteOffset, head.byteLength)
      return view.getUint32(0) === mark ? view.getUint32(4) : undefined
    },
  }
}
