// What a node tells writers, given its standing (protocol CL7).
import { type ApiPorts, isLoopback, type Submission, type SubmitRefusal } from '../../api/index.ts'
import type { Replica } from '../../replica/index.ts'
import type { Message } from '../../types/index.ts'
import { atCurrentRate } from '../../util/rate-text.ts'
import { nearMaxOf, type Standing } from './standing.ts'

interface WriteSources {
  readonly replica: Pick<Replica, 'sets' | 'head' | 'bestKnownHeight' | 'mempool' | 'submit'>
  /** Whether the node may skip blocks (protocol E8). */
  readonly usesStateSync: boolean
  readonly growth?: () => { readonly blocksPerDay?: number | undefined }
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** Listing the peers for every acknowledgement would cost 5% of a busy node's CPU time, so they count as online for this long. */
const nearTipMs = 1_000

export function writePorts(
  sources: WriteSources,
  standing: () => Standing,
): Required<Pick<ApiPorts, 'submitMessages' | 'vouchesFor' | 'isNearTip'>> {
  const { replica, usesStateSync, elapsedMs } = sources
  let nearTipAtMs = Number.NEGATIVE_INFINITY
  const isNearTip = (): boolean => {
    if (replica.bestKnownHeight > nearMaxOf(replica.head.state.height, replica.sets.newest.set.eraBlocks))
      return false
    const nowMs = elapsedMs()
    if (nowMs - nearTipAtMs >= nearTipMs && standing().isNearTip) nearTipAtMs = nowMs
    return nowMs - nearTipAtMs < nearTipMs
  }
  return {
    isNearTip,
    submitMessages: async (messages, { isGroup, since, address }) => {
      // State sync drops pending messages.
      if (usesStateSync && !isNearTip())
        return mayBeBehind('it would drop the messages if it had to skip blocks')
      const client = isLoopback(address) ? undefined : address
      const submission = withEraTime(await replica.submit(messages, { isGroup, since, client }), sources)
      if (submission.kind !== 'refused' || !mayBeOverturned(submission, messages, replica, standing))
        return submission
      return { ...submission, ...mayBeBehind(`by its own blocks, ${submission.reason}`) }
    },
    // Clients of release 0.7.0 and earlier resend what is not settled here, also to nodes that cannot check its age.
    vouchesFor: (ids, states) => {
      if (!usesStateSync && replica.sets.newest.set.eraBlocks === 0) return true
      const hasUnknown = states.some(({ state }) => state === 'unknown')
      if (hasUnknown && isBehind(standing())) return false
      if (!usesStateSync) return true
      const isOfPeer = ids.some(
        (id, at) => states[at]?.state === 'pending' && !replica.mempool.pinnedHasMessage(id),
      )
      return !(hasUnknown || isOfPeer) || standing().isNearTip
    },
  }
}

/** Clients of every release try another node after this code, whereas they retry `not-ready` at the same one. */
function mayBeBehind(detail: string): SubmitRefusal {
  const reason = `this node may be behind the chain, so try another; ${detail}`
  return { kind: 'refused', code: 'no-validator', reasonCode: 'catching-up', reason }
}

/** Whether blocks that the node lacks may make the message valid. */
function mayBeOverturned(
  { code, index = 0 }: SubmitRefusal,
  messages: readonly Message[],
  { head, bestKnownHeight }: WriteSources['replica'],
  standing: () => Standing,
): boolean {
  if (code === 'too-large' || code === 'reserved-namespace-invalid') return isBehind(standing())
  const { expiresAt = 0 } = messages[index] ?? {}
  const { set, height } = head.state
  if (code !== 'expired' || expiresAt <= height || set.eraBlocks === 0) return false
  const now = standing()
  return isBehind(now) || !now.isNearTip || expiresAt <= bestKnownHeight + set.eraBlocks
}

function isBehind({ readiness }: Standing): boolean {
  return !readiness.isReady && readiness.isBehind === true
}

/** Adds an era's duration to a refusal that ends in its length. */
function withEraTime(submission: Submission, { replica, growth }: WriteSources): Submission {
  if (submission.kind !== 'refused' || submission.code !== 'expired') return submission
  const { eraBlocks } = replica.head.state.set
  if (!submission.reason.endsWith(` ${eraBlocks} blocks`)) return submission
  return { ...submission, reason: submission.reason + atCurrentRate(eraBlocks, growth?.().blocksPerDay) }
}
