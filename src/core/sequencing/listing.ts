// The listing rule: which mempool batches a validator lists in its pool commitment, and with which times (protocol K2,
// O3). This is local policy that peers do not verify. docs/protocol.md explains how the rule provides ordering,
// fairness and bounded latency. A batch's predecessors are the earlier batches from the same node that FIFO order puts
// before it.
import type { SetRules } from '../codec/index.ts'
import { exceedsFaulty } from '../quorum/index.ts'
import type { Batch, BatchId, Height, PoolCommitment, PoolCommitmentEntry, TimeMs } from '../types/index.ts'
import { type Candidate, type Listed, queuesOf } from './inclusion-queues.ts'
import { weightOf } from './weight.ts'

/** Fraction of a block that the fair queues (inclusion-queues.ts) fill under overload. The rest is headroom. Validators
 *  choose slightly different batches, which together can overfill a block, and a full block drops its newest batches
 *  first. Without headroom, a quiet namespace's new batch would keep being dropped in favor of a busy one's backlog. */
const queuedPart = 3 / 4
/** How far a listed time may run ahead of the clock. Each batch is listed at least 1 ms after its predecessor, so
 *  without a bound a long chain of predecessors could skew block times. */
const aheadMaxMs = 100

interface Choice {
  /** The batches eligible at this height, oldest first. */
  readonly pool: readonly Candidate[]
  /** The commitments attached to the previous block. */
  readonly previous: readonly Listed[]
  readonly height: Height
  readonly rules: Pick<SetRules, 'set' | 'limits' | 'entriesMax'>
}

export interface Listing extends Pick<PoolCommitment, 'time' | 'entries'> {
  /** The listed batches and their pending ancestors, which must all survive a restart. */
  readonly batches: readonly Candidate[]
}

/** Returns the content of a commitment, or undefined if the commitment must wait for the previous block to become
 *  final.
 *  @param leaving batches that leave the pool if the previous block becomes final. They are normally omitted. But the
 *  previous block may still be abandoned, so a batch stays listed if any of its successors is listed.
 *  @param certain batches that every possible block at the previous height includes (`certainBatches`). These need not
 *  be listed again. */
export function listBatches({
  leaving = new Set(),
  certain = () => new Set(),
  now,
  ...choice
}: Choice & {
  readonly leaving?: ReadonlySet<BatchId>
  readonly certain?: () => ReadonlySet<BatchId>
  readonly now: TimeMs
}): Listing | undefined {
  const times = listedTimes(choice.pool, now)
  const pool = choice.pool.filter(({ batch }) => times.has(batch.id))
  const waiting = pool.filter(({ batch }) => !leaving.has(batch.id))
  const chosen = choose({ ...choice, pool: waiting })
  const batches = withAncestors(pool, chosen)
  const omitted = batches.length > chosen.size ? certain() : undefined
  const entries = batches
    .filter(({ batch }) => chosen.has(batch.id) || omitted?.has(batch.id) !== true)
    .map(({ batch }): PoolCommitmentEntry => ({ batchId: batch.id, receivedAt: times.get(batch.id) ?? now }))
    .sort((a, b) => (a.batchId < b.batchId ? -1 : 1))
  if (entries.length > choice.rules.entriesMax) return undefined
  return { time: entries.reduce((last, { receivedAt }) => Math.max(last, receivedAt), now), entries, batches }
}

/** The entry with the earliest time, and of several the first. */
export function oldestEntryOf({ entries }: Pick<PoolCommitment, 'entries'>): PoolCommitmentEntry | undefined {
  return entries.reduce<PoolCommitmentEntry | undefined>(
    (oldest, entry) => (entry.receivedAt < (oldest?.receivedAt ?? Infinity) ? entry : oldest),
    undefined,
  )
}

/** O3: each batch's receive time, adjusted to follow its predecessors' times. A batch is omitted if one of its
 *  predecessors is omitted, or if the adjusted time would be too far ahead of the clock. */
function listedTimes(pool: readonly Candidate[], now: TimeMs): Map<BatchId, TimeMs> {
  const times = new Map<BatchId, TimeMs>()
  for (const { batch, receivedAt, after } of pool) {
    let time = Math.min(receivedAt, now)
    for (const id of after) time = Math.max(time, (times.get(id) ?? Infinity) + 1)
    if (time <= now + aheadMaxMs) times.set(batch.id, time)
  }
  return times
}

/** K2: selects the whole pool if it fits in a block, otherwise the front of the queues. Never selects a batch without
 *  its predecessors. */
function choose({ pool, previous, height, rules }: Choice): Set<BatchId> {
  const { limits, entriesMax, set } = rules
  const block = { bytes: limits.maxBlockBytes, batches: Math.min(entriesMax, limits.maxBlockBatches) }
  const left = new Set(pool.map(({ batch }) => batch.id))
  const weigh = (batch: Batch): number => weightOf(batch, limits)
  const poolBytes = pool.reduce((sum, { batch }) => sum + weigh(batch), 0)
  if (pool.length <= block.batches && poolBytes <= block.bytes) return left

  const chosen = new Set<BatchId>()
  let chosenBytes = 0
  let newest = -Infinity
  const take = (candidates: readonly Candidate[], max: typeof block) => {
    for (const { batch, receivedAt, after } of candidates) {
      const fits = chosen.size + 1 <= max.batches && chosenBytes + weigh(batch) <= max.bytes
      if (!fits || after.some((id) => left.has(id)) || !left.delete(batch.id)) continue
      chosen.add(batch.id)
      chosenBytes += weigh(batch)
      newest = Math.max(newest, receivedAt)
    }
  }
  const { heads, merged } = queuesOf({ pool, previous, height, set, block, weigh })
  take(heads, { bytes: Infinity, batches: entriesMax })
  take(merged, {
    bytes: block.bytes * queuedPart,
    batches: Math.min(entriesMax, Math.ceil(limits.maxBlockBatches * queuedPart)),
  })
  // Batches newer than all the chosen ones may use the headroom, because they cannot displace a chosen batch (B3).
  take(
    pool.filter(({ receivedAt }) => receivedAt >= newest),
    block,
  )
  return chosen
}

function withAncestors(pool: readonly Candidate[], ids: ReadonlySet<BatchId>): Candidate[] {
  const needed = new Set(ids)
  for (const { batch, after } of pool.toReversed())
    if (needed.has(batch.id)) for (const id of after) needed.add(id)
  return pool.filter(({ batch }) => needed.has(batch.id))
}

/** The batches that every possible block at a height includes. They can be left out of the next height's commitment,
 *  which saves a busy validator from listing nearly every batch twice. A batch qualifies if, in every quorum, the
 *  validators that list it hold more power than may be faulty. If a block could be full, no batch qualifies.
 *  @param commitments the commitments that this node has for the height, at most one per validator.
 *  @param sizeOf the batch's size in the block, in bytes; undefined if unknown. */
export function certainBatches({
  commitments,
  rules: { powers, thresholds, limits },
  sizeOf,
}: {
  readonly commitments: Iterable<Listed>
  readonly rules: Pick<SetRules, 'powers' | 'thresholds' | 'limits'>
  readonly sizeOf: (id: BatchId) => number | undefined
}): Set<BatchId> {
  const listers = new Map<BatchId, number>()
  let unseen = powers.reduce((sum, power) => sum + power, 0)
  for (const { validator, entries } of commitments) {
    const power = powers[validator] ?? 0
    unseen -= power
    for (const { batchId } of entries) listers.set(batchId, (listers.get(batchId) ?? 0) + power)
  }
  const possible = [...listers].filter(([, power]) => exceedsFaulty(thresholds, power + unseen))
  const possibleBytes = possible.reduce((sum, [id]) => sum + (sizeOf(id) ?? Infinity), 0)
  const mayBeFull = possible.length > limits.maxBlockBatches || possibleBytes > limits.maxBlockBytes
  if (mayBeFull || exceedsFaulty(thresholds, unseen)) return new Set()
  return new Set(
    possible.filter(([, power]) => exceedsFaulty(thresholds, power - thresholds.faultyMax)).map(([id]) => id),
  )
}
