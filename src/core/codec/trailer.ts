// Trailers and releases: the two control messages with which a node declares the order of its batches (protocol O1,
// O4). No message is valid in their reserved namespaces, so every software version stores and forwards them with their
// batch, and every block skips them (B4).
import type { Batch, BatchId, Message } from '../types/index.ts'
import { bytesToHex, hexToBytes } from '../../util/hex.ts'
import { hashBytes, minMessageBytes } from './limits.ts'

const trailerNamespace = 'diseq/after'
const releaseNamespace = 'diseq/release'

/** The last message of a batch that must follow other batches. */
export function trailerOf(predecessors: readonly BatchId[]): Message {
  return { namespace: trailerNamespace, data: hexToBytes(predecessors.join('')), timestamp: 0 }
}

export function isTrailer({ namespace }: Message): boolean {
  return namespace === trailerNamespace
}

/** Encoded size of a trailer that names `count` predecessors. */
export function trailerBytes(count: number): number {
  return minMessageBytes + 1 + trailerNamespace.length + hashBytes * count
}

/** The predecessors listed in a batch's trailer. Each costs a database lookup, so a trailer that lists more of them
 *  than its batch has messages is ignored, like a malformed one. */
export function predecessorsOf(batch: Pick<Batch, 'messages'>): readonly BatchId[] {
  return idsIn(batch, { namespace: trailerNamespace, maxCount: batch.messages.length - 1 })
}

/** A release: the sole message of a batch, declaring that the author's given batches have no pending predecessor. Lists
 *  as many as fit in a message.
 *  @param nonce distinguishes it from earlier releases, because gossip drops duplicates. */
export function releaseOf(
  ids: readonly BatchId[],
  { nonce, maxMessageBytes }: { readonly nonce: number; readonly maxMessageBytes: number },
): Message {
  const maxCount = Math.floor((maxMessageBytes - minMessageBytes - 1 - releaseNamespace.length) / hashBytes)
  const data = hexToBytes(ids.slice(0, maxCount).join(''))
  return { namespace: releaseNamespace, data, timestamp: nonce >>> 0 }
}

/** The batches listed in a release; empty for any other batch. */
export function releasedBy(batch: Pick<Batch, 'messages'>): readonly BatchId[] {
  return batch.messages.length === 1 ? idsIn(batch, { namespace: releaseNamespace, maxCount: Infinity }) : []
}

function idsIn(
  { messages }: Pick<Batch, 'messages'>,
  { namespace, maxCount }: { readonly namespace: string; readonly maxCount: number },
): BatchId[] {
  const last = messages.at(-1)
  if (last?.namespace !== namespace) return []
  const count = last.data.length / hashBytes
  if (!Number.isInteger(count) || count > maxCount) return []
  const idAt = (at: number) => bytesToHex(last.data.subarray(at * hashBytes, (at + 1) * hashBytes)) as BatchId
  return Array.from({ length: count }, (_, at) => idAt(at))
}
