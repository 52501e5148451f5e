// Implements the API's ports for writers. A node that may be behind refuses what it cannot judge (protocol CL7).
import { type ApiPorts, isLoopback, type Submission, type SubmitRefusal } from '../../api/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Message } from '../../types/index.ts'
import { atCurrentRate } from '../../util/rate-text.ts'
import { nearTipMaxOf, type SyncStatus } from '../health/sync-status.ts'

interface WriteSources {
  readonly replica: Pick<ChainReplica, 'sets' | 'head' | 'bestKnownHeight' | 'mempool' | 'submit'>
  /** Whether the node may skip blocks (protocol E8). */
  readonly usesStateSync: boolean
  readonly growth?: () => { readonly blocksPerDay?: number | undefined }
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** How long the finding that the node is near the tip is cached. Listing the peers for every acknowledgement would cost 5%
 *  of a busy node's CPU time. */
const nearTipMs = 1_000

export function writePorts(
  sources: WriteSources,
  syncStatus: () => SyncStatus,
): Required<Pick<ApiPorts, 'submitMessages' | 'vouchesFor' | 'isNearTip'>> {
  const { replica, usesStateSync, elapsedMs } = sources
  let nearTipAtMs = Number.NEGATIVE_INFINITY
  const isNearTip = (): boolean => {
    if (replica.bestKnownHeight > nearTipMaxOf(replica.head.state.height, replica.sets.newest.set.eraBlocks))
      return false
    const nowMs = elapsedMs()
    if (nowMs - nearTipAtMs >= nearTipMs && syncStatus().isNearTip) nearTipAtMs = nowMs
    return nowMs - nearTipAtMs < nearTipMs
  }
  return {
    isNearTip,
    submitMessages: async (messages, { isGroup, since, address }) => {
      // State sync drops pending messages.
      if (usesStateSync && !isNearTip())
        return refusalWhileBehind('it would drop the messages if it had to skip blocks')
      const client = isLoopback(address) ? undefined : address
      const submission = withLifetimeDuration(
        await replica.submit(messages, { isGroup, since, client }),
        sources,
      )
      if (submission.kind !== 'refused' || !mayBeValidAtTip(submission, messages, replica, syncStatus))
        return submission
      return { ...submission, ...refusalWhileBehind(`by its own blocks, ${submission.reason}`) }
    },
    // Whether clients may rely on these message states. Those of release 0.7.0 and earlier resend a message that is reported
    // as unknown, even to a node that has pruned its block, so a wrong answer could make it final twice.
    vouchesFor: (ids, states) => {
      if (!usesStateSync && replica.sets.newest.set.eraBlocks === 0) return true
      const hasUnknown = states.some(({ state }) => state === 'unknown')
      if (hasUnknown && isBehind(syncStatus())) return false
      if (!usesStateSync) return true
      const isOfPeer = ids.some(
        (id, at) => states[at]?.state === 'pending' && !replica.mempool.pinnedHasMessage(id),
      )
      return !(hasUnknown || isOfPeer) || syncStatus().isNearTip
    },
  }
}

/** Returns the refusal of a node that may be behind. Its code is `no-validator`, because clients of every release try
 *  another node after that code, whereas they retry `not-ready` at the same one. */
function refusalWhileBehind(detail: string): SubmitRefusal {
  const reason = `this node may be behind the chain, so try another; ${detail}`
  return { kind: 'refused', code: 'no-validator', reasonCode: 'catching-up', reason }
}

/** Whether the refused message may be valid after all, because of blocks that this node lacks. */
function mayBeValidAtTip(
  { code, index = 0 }: SubmitRefusal,
  messages: readonly Message[],
  { head, bestKnownHeight }: WriteSources['replica'],
  syncStatus: () => SyncStatus,
): boolean {
  if (code === 'too-large' || code === 'reserved-namespace-invalid') return isBehind(syncStatus())
  const { expiresAt = 0 } = messages[index] ?? {}
  const { set, height } = head.state
  if (code !== 'expired' || expiresAt <= height || set.eraBlocks === 0) return false
  const { readiness, isNearTip } = syncStatus()
  return !readiness.isReady || !isNearTip || expiresAt <= bestKnownHeight + set.eraBlocks
}

function isBehind({ readiness }: SyncStatus): boolean {
  return !readiness.isReady && readiness.isBehind === true
}

/** If a message expires too far ahead, adds to the refusal how long the permitted number of blocks takes. */
function withLifetimeDuration(submission: Submission, { growth }: WriteSources): Submission {
  if (submission.kind !== 'refused' || submission.lifetimeBlocks === undefined) return submission
  const duration = atCurrentRate(submission.lifetimeBlocks, growth?.().blocksPerDay)
  return { ...submission, reason: submission.reason + duration }
}
