// Chooses the batches that a validator lists in its pool commitment (protocol §3.1): half from the line, half from the
// rest of its pool. Either half may use the other's free places. Called once a height.
import type { BatchId, PoolCommitmentEntry, TimeMs } from '../types/index.ts'
import type { Line } from './line.ts'

/** Returns entries and time of the commitment to sign.
 *  @param held the node's batches, and when it received each.
 *  @param isPending whether a held batch still waits. When the block of the height before is about to be final, batches
 *  that it takes or makes useless do not.
 *  @param time now. If the clock was set back after a listed batch came in, the commitment's time is that of the batch,
 *  because no entry may be later than the commitment.
 *  @param entriesMax K.
 *  @param takerOf the node that took the batch's messages. All takers have equal shares of the places that the line leaves. */
export function selectEntries({
  held,
  line,
  isPending,
  time,
  entriesMax,
  takerOf = () => undefined,
}: {
  readonly held: ReadonlyMap<BatchId, TimeMs>
  readonly line: Line
  readonly isPending: (batchId: BatchId) => boolean
  readonly time: TimeMs
  readonly entriesMax: number
  readonly takerOf?: (batchId: BatchId) => unknown
}): { time: TimeMs; entries: PoolCommitmentEntry[] } {
  const entries: PoolCommitmentEntry[] = []
  const lineInTurn = line.heldInTurn(pendingOf(held, isPending))
  const takeFromLine = (count: number) => {
    for (let taken = 0; taken < count; taken++) {
      const next = lineInTurn.next()
      if (next.done) return
      const receivedAt = held.get(next.value)
      if (receivedAt !== undefined) entries.push({ batchId: next.value, receivedAt })
    }
  }
  takeFromLine(Math.floor(entriesMax / 2))
  const isOfTheRest = (batchId: BatchId) => !line.has(batchId) && isPending(batchId)
  entries.push(...restOf({ held, isOfTheRest, count: entriesMax - entries.length, takerOf }))
  takeFromLine(entriesMax - entries.length)

  const lastReceivedAt = entries.reduce((last, { receivedAt }) => Math.max(last, receivedAt), time)
  entries.sort((a, b) => (a.batchId < b.batchId ? -1 : 1))
  return { time: lastReceivedAt, entries }
}

function* pendingOf(
  held: ReadonlyMap<BatchId, TimeMs>,
  isPending: (batchId: BatchId) => boolean,
): Generator<BatchId, void> {
  for (const batchId of held.keys()) if (isPending(batchId)) yield batchId
}

/** Batches outside the line. A flood of tiny ones would otherwise take all places for as long as it lasts. */
function restOf({
  takerOf,
  ...wanted
}: Parameters<typeof oldestOf>[0] & {
  readonly takerOf: (batchId: BatchId) => unknown
}): PoolCommitmentEntry[] {
  const { held, isOfTheRest, count } = wanted
  if (held.size <= count) return oldestOf(wanted)
  const byTaker = new Map<unknown, Map<BatchId, TimeMs>>()
  for (const [batchId, receivedAt] of held) {
    const taker = takerOf(batchId)
    const own = byTaker.get(taker) ?? new Map<BatchId, TimeMs>()
    byTaker.set(taker, own.set(batchId, receivedAt))
  }
  const found = [...byTaker.values()]
    .map((own) => oldestOf({ held: own, isOfTheRest, count }))
    .sort((a, b) => a.length - b.length)
  let left = count
  // Those with least come first, so that the rest of their shares is known.
  return found.flatMap((own, at) => {
    const taken = own.slice(0, Math.ceil(left / (found.length - at)))
    left -= taken.length
    return taken
  })
}

/** The `count` batches received first, ties by batch id. Keeps at most twice as many at a time and skips later ones at
 *  once, so a pool that is nearly in order takes one comparison a batch. */
function oldestOf({
  held,
  isOfTheRest,
  count,
}: {
  readonly held: ReadonlyMap<BatchId, TimeMs>
  readonly isOfTheRest: (batchId: BatchId) => boolean
  readonly count: number
}): PoolCommitmentEntry[] {
  if (count <= 0) return []
  let kept: PoolCommitmentEntry[] = []
  let lastKept = Number.POSITIVE_INFINITY
  for (const [batchId, receivedAt] of held) {
    if (receivedAt > lastKept || !isOfTheRest(batchId)) continue
    kept.push({ batchId, receivedAt })
    if (kept.length < 2 * count) continue
    kept = kept.sort(byReception).slice(0, count)
    lastKept = kept.at(-1)?.receivedAt ?? lastKept
  }
  return kept.sort(byReception).slice(0, count)
}

function byReception(a: PoolCommitmentEntry, b: PoolCommitmentEntry): number {
  return a.receivedAt - b.receivedAt || (a.batchId < b.batchId ? -1 : 1)
}
