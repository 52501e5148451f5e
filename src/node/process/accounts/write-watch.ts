// Detects that no validator admits a follower's batches. Validators drop them silently, so the follower would otherwise
// keep acknowledging messages that never become final. Its account may lack only some namespaces, so each namespace is
// judged separately.
import type { ApiPorts, SubmitRefusal, WarningView } from '../../api/index.ts'
import { isTrailer, peerIdOf } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Batch, Message, PeerId } from '../../../core/types/index.ts'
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
  /** When the node's own messages last became final in each namespace, if that was within `patienceMs`. */
  readonly #finalAtMs = new Map<Namespace, number>()
  #overdue: ReadonlySet<Namespace> = new Set()

  check(nowMs: number, { isServed, namespacesPendingFor }: Observation): void {
    this.#servedSinceMs = isServed ? Math.min(this.#servedSinceMs, nowMs) : Number.POSITIVE_INFINITY
    this.#overdue = nowMs - this.#servedSinceMs >= patienceMs ? namespacesPendingFor(patienceMs) : new Set()
    for (const [namespace, atMs] of this.#finalAtMs)
      if (nowMs - atMs >= patienceMs) this.#finalAtMs.delete(namespace)
  }

  /** Call with the namespaces of the node's own batches that a block has included. */
  noteFinal(nowMs: number, namespaces: Iterable<Namespace>): void {
    for (const namespace of namespaces) this.#finalAtMs.set(namespace, nowMs)
  }

  warnings(): WarningView[] {
    const reason = 'a quorum is online, but messages that this node accepted a minute ago are not final'
    return this.#overdue.size > 0 ? [{ code: 'writes-not-accepted', reason }] : []
  }

  /** Refuses a write to a namespace that is overdue and makes no progress, because it would fill the pool for the others. A
   *  namespace that is merely above the quota does make progress. */
  refusalOf(messages: readonly Message[]): SubmitRefusal | undefined {
    const isStuck = ({ namespace }: Message) =>
      this.#overdue.has(namespace) && !this.#finalAtMs.has(namespace)
    const index = messages.findIndex(isStuck)
    if (index < 0) return undefined
    const reason =
      "no validator has accepted this node's messages in this namespace for a minute; check the namespaces and the quota of its account, or send them to another node"
    // After `no-validator`, a client leaves the node with all of its namespaces. After `pool-full`, it pauses only this one.
    return this.#finalAtMs.size === 0 && messages.every(isStuck)
      ? { kind: 'refused', code: 'no-validator', reason }
      : { kind: 'refused', code: 'pool-full', reason, index }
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
      namespacesPendingFor: (durationMs) => namespacesIn(ownBatchesUntil(replica, Date.now() - durationMs)),
    })
  }
  const timer = setInterval(check, checkMs).unref()
  parts.add(() => clearInterval(timer))
  replica.onFinal(({ final: { batches } }) => {
    if (replica.validator !== undefined) return
    const own = batches.filter(({ author }) => peerIdOf(author) === peerId)
    watch.noteFinal(performance.now(), namespacesIn(own))
  })
}

/** The batches that this node had made by then, and that are still pending. */
function* ownBatchesUntil({ mempool }: ChainReplica, timeMs: number): Generator<Batch> {
  for (const { batch, isPinned, receivedAt } of mempool.inOrder())
    if (isPinned && receivedAt <= timeMs) yield batch
}

function namespacesIn(batches: Iterable<Batch>): Set<Namespace> {
  const namespaces = new Set<Namespace>()
  for (const { messages } of batches)
    for (const message of messages) if (!isTrailer(message)) namespaces.add(message.namespace)
  return namespaces
}
