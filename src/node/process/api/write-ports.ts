// Implements the API's ports for writers. A node that may be behind refuses what it cannot judge (protocol CL7).
import type { ApiPorts } from '../../api/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import { isBehind, nearTipMaxOf, type SyncStatus } from '../health/sync-status.ts'
import { admitWrites, type WriteSources } from './admit-write.ts'

interface Sources extends WriteSources {
  readonly replica: WriteSources['replica'] & Pick<ChainReplica, 'sets' | 'mempool'>
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** How long the finding that the node is near the tip is cached. Listing the peers for every acknowledgement would cost 5%
 *  of a busy node's CPU time. */
const nearTipMs = 1_000

export function writePorts(
  sources: Sources,
  syncStatus: () => SyncStatus,
  messageStates: ApiPorts['messageStates'],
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
    submitMessages: admitWrites(sources, { messageStates, isNearTip, syncStatus }),
    // Whether clients may rely on these message states. A client that omits `since` may resend a message that is reported
    // as unknown to a node that has pruned its block, so a wrong answer could make it final twice.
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
