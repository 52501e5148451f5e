// Detects that no validator admits a follower's batches. Validators drop them silently, so the follower would otherwise
// keep acknowledging messages that never become final. Its account may lack only some namespaces, so only writes to the
// namespaces of overdue batches are refused.
import type { ApiPorts, SubmitRefusal, WarningView } from '../../api/index.ts'
import { isTrailer, peerIdOf } from '../../codec/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Message, PeerId } from '../../types/index.ts'
import type { Parts } from '../parts.ts'

const patienceMs = 60_000
const checkMs = 1_000

type Namespace = Message['namespace']

interface Observation {
  /** Whether the node is a follower with pending batches, is in sync, and hears from a quorum. */
  readonly isServed: boolean
  /** The namespaces of the node's own batches that have been pending for at least this long. */
  readonly namespacesPendingFor: (durationMs: number) => ReadonlySet<Namespace>
}

export class WriteWatch {
  /** Since when the node has been a follower that is in sync and hears from a quorum. */
  #servedSinceMs = Number.POSITIVE_INFINITY
  #finalAtMs = Number.NEGATIVE_INFINITY
  #overdue: ReadonlySet<Namespace> = new Set()
  #isStuck = false

  check(nowMs: number, { isServed, namespacesPendingFor }: Observation): void {
    this.#servedSinceMs = isServed ? Math.min(this.#servedSinceMs, nowMs) : Number.POSITIVE_INFINITY
    this.#overdue = nowMs - this.#servedSinceMs >= patienceMs ? namespacesPendingFor(patienceMs) : new Set()
    this.#isStuck = nowMs - this.#finalAtMs >= patienceMs
  }

  /** Call when a block includes one of the node's own batches. */
  noteFinal(nowMs: number): void {
    this.#finalAtMs = nowMs
    this.#isStuck = false
  }

  warnings(): WarningView[] {
    const reason = 'a quorum is online, but messages that this node accepted a minute ago are not final'
    return this.#overdue.size > 0 ? [{ code: 'writes-not-accepted', reason }] : []
  }

  /** Undefined while some of its batches become final, as under a load above its quota. */
  refusalOf(messages: readonly Message[]): SubmitRefusal | undefined {
    if (!this.#isStuck || !messages.some(({ namespace }) => this.#overdue.has(namespace))) return undefined
    const reason = "no validator accepts this node's messages in this namespace; send them to another node"
    return { kind: 'refused', code: 'no-validator', reason }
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
    const isServed =
      replica.validator === undefined &&
      replica.mempool.pinnedBytes > 0 &&
      ports.readiness().isReady &&
      isQuorum(thresholds, powerOf(powers, new Set(ports.progress().online)))
    watch.check(performance.now(), {
      isServed,
      namespacesPendingFor: (durationMs) => ownNamespacesUntil(replica, Date.now() - durationMs),
    })
  }
  const timer = setInterval(check, checkMs).unref()
  parts.add(() => clearInterval(timer))
  replica.onFinal(({ final: { batches } }) => {
    if (replica.validator === undefined && batches.some(({ author }) => peerIdOf(author) === peerId))
      watch.noteFinal(performance.now())
  })
}

/** The namespaces of the pending messages that this node had accepted by then. */
function ownNamespacesUntil({ mempool }: ChainReplica, timeMs: number): Set<Namespace> {
  const namespaces = new Set<Namespace>()
  for (const { batch, isPinned, receivedAt } of mempool.inOrder())
    if (isPinned && receivedAt <= timeMs)
      for (const message of batch.messages) if (!isTrailer(message)) namespaces.add(message.namespace)
  return namespaces
}
