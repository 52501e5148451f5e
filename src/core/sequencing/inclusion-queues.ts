// Fair queuing for an overloaded mempool: three queues share a block when the backlog exceeds the block's capacity
// (protocol K2). The first queue gives fair shares to the nodes that created the batches, the second has the batches
// carried over from the previous block, and the third is oldest first. In every queue, a batch follows its
// predecessors: the earlier batches from the same node that FIFO order puts before it.
import type { Batch, BatchId, Height, PoolCommitment, TimeMs, ValidatorSet } from '../types/index.ts'

/** A pending batch. */
export interface Candidate {
  readonly batch: Batch
  readonly receivedAt: TimeMs
  /** The batch's pending predecessors. All were received before the batch. */
  readonly after: readonly BatchId[]
}

export type Listed = Pick<PoolCommitment, 'validator' | 'entries'>

type Queue = readonly Candidate[]
type Cost = (candidate: Candidate) => number

/** Merges the queues so that each gets an equal share.
 *  @param pool oldest first.
 *  @param previous the commitments attached to the previous block.
 *  @param block the block's capacity. A batch's cost is its fraction of the byte limit plus its fraction of the batch
 *  limit.
 *  @returns the merged queue, and the `heads`: the first batch of the carried-over queue and of the oldest-first queue.
 *  Always listing the heads in the pool commitment guarantees progress. */
export function queuesOf({
  pool,
  previous,
  height,
  set,
  block,
  weigh,
}: {
  readonly pool: Queue
  readonly previous: readonly Listed[]
  readonly height: Height
  readonly set: ValidatorSet
  readonly block: { readonly bytes: number; readonly batches: number }
  readonly weigh: (batch: Batch) => number
}): { heads: Queue; merged: Queue } {
  const cost: Cost = ({ batch }) => weigh(batch) / block.bytes + 1 / block.batches
  const carried = carriedOver(pool, previous, height)
  return {
    heads: [carried, pool].flatMap((queue) => queue.slice(0, 1)),
    merged: interleave([fairShares(pool, set, cost), carried, pool], cost),
  }
}

/** Batches that the previous block left out although its commitments listed them, round-robin across validators. The
 *  order derives from the chain, so validators agree on it regardless of arrival order. The starting validator rotates
 *  with the height. */
function carriedOver(pool: Queue, previous: readonly Listed[], height: Height): Queue {
  const byId = new Map(pool.map((candidate) => [candidate.batch.id, candidate]))
  const lists = previous.map(({ entries }) =>
    entries.toSorted((a, b) => a.receivedAt - b.receivedAt).flatMap(({ batchId }) => byId.get(batchId) ?? []),
  )
  const first = height % Math.max(1, lists.length)
  return [...new Set(interleave([...lists.slice(first), ...lists.slice(0, first)], () => 1))]
}

/** Gives each validator's node an equal share. Anyone can create node keys, so all other nodes split a single share. */
function fairShares(pool: Queue, { validators }: ValidatorSet, cost: Cost): Queue {
  const nodeKeys = new Set(validators.map(({ nodeKey }) => nodeKey))
  const shares = Map.groupBy(pool, ({ batch }) => (nodeKeys.has(batch.author) ? batch.author : undefined))
  const amongAuthors = (share: Queue) => {
    const authors = [...Map.groupBy(share, ({ batch }) => batch.author).values()]
    return interleave(
      authors.map((own) => shortestChainFirst(own, cost)),
      cost,
    )
  }
  return interleave([...shares.values()].map(amongAuthors), cost)
}

/** Sorts one node's batches by the cost of the longest chain that each belongs to. A chain is a sequence of batches
 *  linked as predecessors (O1), and corresponds to a namespace's backlog. So a quiet namespace goes first no matter how
 *  many others are flooded. */
function shortestChainFirst(own: Queue, cost: Cost): Queue {
  const behind = new Map<BatchId, number>()
  for (const candidate of own.toReversed()) {
    const rest = cost(candidate) + (behind.get(candidate.batch.id) ?? 0)
    for (const id of candidate.after) behind.set(id, Math.max(rest, behind.get(id) ?? 0))
  }
  const chains = new Map<BatchId, { readonly upTo: number; readonly whole: number }>()
  const keyed = own.map((candidate) => {
    const before = candidate.after.flatMap((id) => chains.get(id) ?? [])
    const upTo = cost(candidate) + before.reduce((most, chain) => Math.max(most, chain.upTo), 0)
    const through = upTo + (behind.get(candidate.batch.id) ?? 0)
    const whole = before.reduce((most, chain) => Math.max(most, chain.whole), through)
    chains.set(candidate.batch.id, { upTo, whole })
    return { candidate, key: whole }
  })
  return sorted(keyed)
}

/** Fair queuing: merges queues by sorting each batch on the total cost of its queue up to and including that batch. The
 *  earlier queue wins a tie. */
function interleave(queues: readonly Queue[], cost: Cost): Queue {
  return sorted(
    queues.flatMap((queue) => {
      let used = 0
      return queue.map((candidate) => {
        used += cost(candidate)
        return { candidate, key: used }
      })
    }),
  )
}

function sorted(keyed: { readonly candidate: Candidate; readonly key: number }[]): Queue {
  return keyed.sort((a, b) => a.key - b.key).map(({ candidate }) => candidate)
}
