// How much of a block a batch takes, for local policy such as the listing rule (protocol K2). A block's validity depends
// only on bytes, but the time to execute it depends on its messages, and 2 MiB can hold 200,000 of them.
import type { Batch, ProtocolLimits } from '../types/index.ts'

/** A message weighs at least this many bytes. */
const messageBytes = 128
/** A block of any size has room for this many messages. */
const blockMessages = 16_384

/** A batch's weight, in bytes. A block is full at `maxBlockBytes`. */
export function weightOf({ bytes, messages }: Batch, { maxBlockBytes }: ProtocolLimits): number {
  const leastBytes = Math.min(messageBytes, maxBlockBytes / blockMessages)
  return Math.max(bytes.length, leastBytes * messages.length)
}
