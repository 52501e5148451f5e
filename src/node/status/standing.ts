// What a node may tell writers, given how far behind it may be (protocol CL7). Readiness is not enough for that: a follower
// that is cut off together with one validator is ready, however far the chain has moved on.
import type { MessageState, Readiness, Submission, SubmitRefusal } from '../../api/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import { behindMax, type Replica } from '../../replica/index.ts'
import type { Message, MessageId, ValidatorIndex } from '../../types/index.ts'
import type { PauseWatch } from './pause-watch.ts'

interface StandingSources {
  readonly replica: Pick<
    Replica,
    'sets' | 'head' | 'bestKnownHeight' | 'claimedHeights' | 'validator' | 'mempool'
  >
  /** The other validators that are online. */
  readonly heard: () => readonly ValidatorIndex[]
  readonly pauses: Pick<PauseWatch, 'hasJustResumed'>
  readonly readiness: () => Readiness
  /** Whether the node skips blocks when it is far behind (protocol E8). */
  readonly usesStateSync: boolean
}

const recentMs = 1_000

export class Standing {
  readonly #sources: StandingSources
  #nearTipAtMs = Number.NEGATIVE_INFINITY

  constructor(sources: StandingSources) {
    this.#sources = sources
  }

  /** Whether every quorum includes a validator that is online, and at most a quarter of an era ahead of this node. */
  get isNearTip(): boolean {
    const { replica, heard, pauses } = this.#sources
    const { powers, thresholds, set } = replica.sets.newest
    const nearMax = replica.head.state.height + Math.max(behindMax, set.eraBlocks / 4)
    if (replica.bestKnownHeight > nearMax || pauses.hasJustResumed) return false
    const { claimedHeights, validator } = replica
    const near = heard().filter((each) => (claimedHeights.get(each) ?? 0) <= nearMax)
    const power = powerOf(powers, new Set(validator === undefined ? near : [...near, validator]))
    // A validator may have been restored from an old backup, so it needs a witness unless it decides alone.
    return near.length === 0
      ? isQuorum(thresholds, power)
      : !isQuorum(thresholds, thresholds.powerTotal - power)
  }

  /** Like `isNearTip`, within the last second. Listing the peers for every acknowledgement would cost 5% of a busy node's CPU
   *  time, and a height that is too low only makes a client more careful. @param nowMs monotonic time. */
  wasNearTip(nowMs: number): boolean {
    if (nowMs - this.#nearTipAtMs >= recentMs && this.isNearTip) this.#nearTipAtMs = nowMs
    return nowMs - this.#nearTipAtMs < recentMs
  }

  /** Whether these states may be reported. A client resends the messages that are not settled, and a node that then skips
   *  their blocks would sequence them again. With eras, an archive node may too, if it turns out to be stranded. */
  vouchesFor(ids: readonly MessageId[], states: readonly MessageState[]): boolean {
    const { replica, readiness, usesStateSync } = this.#sources
    if (!usesStateSync && replica.sets.newest.set.eraBlocks === 0) return true
    const hasUnknown = states.some(({ state }) => state === 'unknown')
    if (hasUnknown && isCatchingUp(readiness())) return false
    if (!usesStateSync) return true
    const isOfPeer = (id: MessageId, at: number) =>
      states[at]?.state === 'pending' && !replica.mempool.pinnedHasMessage(id)
    return !(hasUnknown || ids.some(isOfPeer)) || this.isNearTip
  }

  /** A request that has waited out a pause of this process may long have become final through another node. State sync
   *  would take its messages for new ones. A client that is still there retries. */
  get refusal(): SubmitRefusal | undefined {
    const { usesStateSync, pauses } = this.#sources
    if (!usesStateSync || !pauses.hasJustResumed) return undefined
    const reason = 'this node was suspended until a moment ago; send the messages again'
    return { kind: 'refused', code: 'not-ready', reason }
  }

  /** Replaces a refusal that later blocks may overturn with one after which clients of every release try another node. */
  qualify(messages: readonly Message[], submission: Submission): Submission {
    if (submission.kind !== 'refused' || !this.#mayBeOverturned(submission, messages)) return submission
    const reason = `this node may be behind the chain, so try another; by its own blocks, ${submission.reason}`
    return { ...submission, code: 'no-validator', reasonCode: 'catching-up', reason }
  }

  #mayBeOverturned({ code, index = 0 }: SubmitRefusal, messages: readonly Message[]): boolean {
    const { replica, readiness } = this.#sources
    if (code === 'too-large' || code === 'reserved-namespace-invalid') return isCatchingUp(readiness())
    const { expiresAt = 0 } = messages[index] ?? {}
    const { set, height } = replica.head.state
    if (code !== 'expired' || expiresAt <= height) return false
    return (
      isCatchingUp(readiness()) || !this.isNearTip || expiresAt <= replica.bestKnownHeight + set.eraBlocks
    )
  }
}

function isCatchingUp(readiness: Readiness): boolean {
  return !readiness.isReady && readiness.code === 'catching-up'
}
