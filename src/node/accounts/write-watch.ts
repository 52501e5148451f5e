// Detects that no validator admits a follower's batches. Validators drop them silently, so the follower would otherwise
// keep acknowledging messages that never become final.
import type { ApiPorts, SubmitRefusal, WarningView } from '../../api/index.ts'
import { peerIdOf } from '../../codec/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { PeerId, TimeMs } from '../../types/index.ts'
import type { Parts } from '../parts.ts'

const patienceMs = 60_000
const checkMs = 1_000

export class WriteWatch {
  /** Since when the node has been a follower that is in sync and hears from a quorum. */
  #servedSinceMs = Number.POSITIVE_INFINITY
  #finalAtMs = Number.NEGATIVE_INFINITY
  #isOverdue = false
  #isStuck = false

  /** @param waitedMs how long the node's oldest own batch has been pending; 0 if there is none. */
  check(
    nowMs: number,
    { isServed, waitedMs }: { readonly isServed: boolean; readonly waitedMs: number },
  ): void {
    this.#servedSinceMs = isServed ? Math.min(this.#servedSinceMs, nowMs) : Number.POSITIVE_INFINITY
    this.#isOverdue = Math.min(nowMs - this.#servedSinceMs, waitedMs) >= patienceMs
    this.#isStuck = this.#isOverdue && nowMs - this.#finalAtMs >= patienceMs
  }

  /** Call when a block includes one of the node's own batches. */
  noteFinal(nowMs: number): void {
    this.#finalAtMs = nowMs
    this.#isStuck = false
  }

  warnings(): WarningView[] {
    const reason = 'a quorum is online, but messages that this node accepted a minute ago are not final'
    return this.#isOverdue ? [{ code: 'writes-not-accepted', reason }] : []
  }

  /** Undefined while some of its batches become final, as under a load above its quota. */
  get refusal(): SubmitRefusal | undefined {
    const reason = "no validator accepts this node's messages; send them to another node"
    return this.#isStuck ? { kind: 'refused', code: 'no-validator', reason } : undefined
  }
}

/** Watches until the node stops. */
export function watchWrites(
  watch: WriteWatch,
  replica: ChainReplica,
  ports: Pick<ApiPorts, 'readiness' | 'progress'>,
  { peerId, parts }: { readonly peerId: PeerId; readonly parts: Parts },
): void {
  const check = () => {
    const { powers, thresholds } = replica.sets.next
    const receivedAt = replica.validator === undefined ? oldestOwn(replica) : undefined
    const isServed =
      receivedAt !== undefined &&
      ports.readiness().isReady &&
      isQuorum(thresholds, powerOf(powers, new Set(ports.progress().online)))
    watch.check(performance.now(), { isServed, waitedMs: Date.now() - (receivedAt ?? Date.now()) })
  }
  const timer = setInterval(check, checkMs).unref()
  parts.add(() => clearInterval(timer))
  replica.onFinal(({ final: { batches } }) => {
    if (replica.validator === undefined && batches.some(({ author }) => peerIdOf(author) === peerId))
      watch.noteFinal(performance.now())
  })
}

function oldestOwn({ mempool }: ChainReplica): TimeMs | undefined {
  for (const { isPinned, receivedAt } of mempool.inOrder()) if (isPinned) return receivedAt
  return undefined
}
