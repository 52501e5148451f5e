// Packs collected messages into batches, leaving room for a trailer: a last message that names the batch's
// predecessors, the pending batches that must be ordered before it (protocol O1). Batches also leave room
// for the last heights that enabling eras would add, because renewal never splits a batch.
import { batchOverheadBytes, isReserved, trailerBytes } from '../../../core/codec/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { leastWeightOf } from '../../../core/sequencing/index.ts'
import type { BatchId, ProtocolLimits } from '../../../core/types/index.ts'
import { leasedSizeOf, type Pending } from './prepared.ts'

/** A reserved message (one in a `diseq/` namespace) shares no batch, because a batch may hold only one reserved message,
 *  and a trailer is reserved too. Nor does a message that is too large for a last height, which would keep the others
 *  from being renewed. */
export function needsOwnBatch(item: Pending, limits: ProtocolLimits): boolean {
  return isReserved(item.message) || leasedSizeOf(item) > limits.maxMessageBytes
}

/** Yields the messages of each batch, in order. Add each batch to the pool before taking the next, because it may be
 *  the next one's predecessor. An atomic group of messages always gets its own batch.
 *  @param lists the messages to pack. Messages from different lists never share a batch.
 *  @param targetBytes size at which a batch is full. */
export function* pack(
  lists: readonly (readonly Pending[])[],
  {
    limits,
    targetBytes,
    mempool,
  }: {
    readonly limits: ProtocolLimits
    readonly targetBytes: number
    readonly mempool: Pick<Mempool, 'tailOf'>
  },
): Generator<Pending[], void> {
  let batch: Pending[] = []
  let after = new Set<BatchId>()
  let sizeBytes = batchOverheadBytes
  const hasRoomFor = (item: Pending, first: Pending) => {
    if (item.group !== undefined || first.group !== undefined) return item.group === first.group
    if (needsOwnBatch(item, limits) || needsOwnBatch(first, limits)) return false
    const tail = mempool.tailOf(item.message.namespace)
    const predecessors = after.size + (tail === undefined || after.has(tail) ? 0 : 1)
    const trailer = predecessors === 0 ? 0 : trailerBytes(predecessors)
    return (
      batch.length + 1 + Math.sign(predecessors) <= limits.maxBatchMessages &&
      trailer <= limits.maxMessageBytes &&
      (batch.length + 1) * leastWeightOf(limits) <= limits.maxBatchBytes &&
      sizeBytes + leasedSizeOf(item) <= Math.min(targetBytes, limits.maxBatchBytes - trailer)
    )
  }
  const starts = new Set(lists.map(([first]) => first))
  for (const item of lists.flat()) {
    if (batch[0] !== undefined && (starts.has(item) || !hasRoomFor(item, batch[0]))) {
      yield batch
      batch = []
      after = new Set()
      sizeBytes = batchOverheadBytes
    }
    const tail = mempool.tailOf(item.message.namespace)
    if (tail !== undefined) after.add(tail)
    batch.push(item)
    sizeBytes += leasedSizeOf(item)
  }
  if (batch.length > 0) yield batch
}
