// Implements the API's mempool ports: pending messages and notifications of new ones.
import type { ApiPorts, PoolMessage, PoolView } from '../../api/index.ts'
import { isTrailer } from '../../../core/codec/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { BatchId, MessageId, ValidatorIndex } from '../../../core/types/index.ts'
import { atOnce, endsStep, paced, type Steps } from '../../../util/steps.ts'

interface PoolOptions {
  readonly replica: ChainReplica
  readonly poolMaxBytes: number
}

export function poolPorts(options: PoolOptions): Pick<ApiPorts, 'pool' | 'wholePool' | 'onPending'> {
  const { replica } = options
  const pendingListeners = new Set<(messages: readonly PoolMessage[]) => void>()
  replica.onPooled((ids) => {
    if (pendingListeners.size === 0) return
    const messages = ids.flatMap((id) => pendingOf(replica, id))
    for (const listener of pendingListeners) listener(messages)
  })
  return {
    pool: ({ limit }) => atOnce(poolSteps(options, limit)),
    wholePool: (pace) => paced(poolSteps(options, Number.POSITIVE_INFINITY), pace),
    onPending: (listener) => {
      pendingListeners.add(listener)
      return () => pendingListeners.delete(listener)
    },
  }
}

/** Lists the pending messages in steps, so that other work can run. Messages that arrive between steps are not listed. */
function* poolSteps({ replica, poolMaxBytes }: PoolOptions, limit: number): Steps<PoolView> {
  const { mempool, core, expectedWaitMs } = replica
  const listers = new Map<BatchId, ValidatorIndex[]>()
  const listersOf = (id: BatchId): ValidatorIndex[] => {
    const known = listers.get(id) ?? listersIn(core, id).sort((a, b) => a - b)
    listers.set(id, known)
    return known
  }
  const messages: PoolMessage[] = []
  const seen = new Set<MessageId>()
  const { messages: messageCount, bytes } = mempool.stats()
  const unbatched = mempool.logged.all()
  for (const { batch, receivedAt } of mempool.oldest(Number.MAX_SAFE_INTEGER)) {
    yield
    for (const [at, message] of batch.messages.entries()) {
      if (messages.length >= limit) break
      if (endsStep(at)) yield
      const id = batch.messageIds[at]
      if (id === undefined || seen.has(id) || !mempool.hasMessage(id)) continue
      seen.add(id)
      messages.push({ id, message, receivedAt, listedBy: listersOf(batch.id) })
    }
    if (messages.length >= limit) break
  }
  for (const logged of unbatched)
    if (messages.length < limit && !seen.has(logged.id)) messages.push({ ...logged, listedBy: [] })
  const wait = expectedWaitMs === undefined ? null : Math.round(expectedWaitMs)
  return { messageCount, sizeBytes: bytes, maxBytes: poolMaxBytes, expectedWaitMs: wait, messages }
}

/** The messages of a batch that has just entered the pool. */
function pendingOf({ mempool }: ChainReplica, batchId: BatchId): PoolMessage[] {
  const batch = mempool.get(batchId)
  if (batch === undefined) return []
  const receivedAt = Date.now()
  return batch.messages.flatMap((message, at) => {
    const id = batch.messageIds[at]
    return id === undefined || isTrailer(message) ? [] : [{ id, message, receivedAt, listedBy: [] }]
  })
}

function listersIn({ commitments }: ChainReplica['core'], id: BatchId): ValidatorIndex[] {
  return [...commitments.values()].flatMap(({ validator, entries }) =>
    entries.some(({ batchId }) => batchId === id) ? [validator] : [],
  )
}
