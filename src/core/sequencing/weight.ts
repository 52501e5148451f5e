// How much of a block a batch takes, for local policy such as the listing rule (protocol K2). A block's validity depends
// only on bytes, but the time to execute it depends on its messages, and 2 MiB can hold 200,000 of them.
import type { Batch, ProtocolLimits } from '../types/index.ts'

/** A message weighs at least this many bytes. */
const messageBytes = 128
/** A block of any size has room for this many messages. */
const blockMessages = 16_384

/** The least weight of a message, in bytes. */
export function leastWeightOf({ maxBlockBytes }: ProtocolLimits): number {
  return Math.min(messageBytes, maxBlockBytes / blockMessages)
}

/** A batch's weight, in bytes; a block is full at `maxBlockBytes`. None weighs more than the largest batch, because a
 *  quiet node's batch must fit beside those that are always listed. */
export function weightOf({ bytes, messages }: Batch, limits: ProtocolLimits): number {
  return Math.max(bytes.length, Math.min(leastWeightOf(limits) * messages.length, limits.maxBatchBytes))
}
