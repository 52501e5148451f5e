// One pass over the nodes with a submission: it goes to `fanout` nodes at once, and each failure is replaced by the next
// node, until one has acknowledged it. No node is asked twice; the outbox decides whether another round follows.
import type { MessageId } from '../../types/index.ts'
import type { Attempts } from '../core/attempts.ts'
import { Cancelled, ClientError, combined, isInvalid } from '../core/errors.ts'
import type { CallContext, OneNode } from '../core/options.ts'
import { unlessFrozen } from '../core/probes.ts'
import { isDown, pause, pausedMs } from '../core/retries.ts'
import { childOf } from '../core/signals.ts'
import type { Destination } from './destination.ts'
import type { Destinations } from './destinations.ts'
import type { Acknowledgement, Submission } from './submission.ts'

/** With `fanout`: how long to wait for the other nodes after the first acknowledgement, and for how long after a
 *  failure a node is left out of the fanout. */
const copyGraceMs = 1_000
const copyPauseMs = 10_000

/** Validates a node's response. @param isRepeated the node may already have the messages through another attempt, so its
 *  `duplicates` are meaningless. @throws ClientError, which counts as a failure of that node. */
export type AcknowledgementParser<T> = (
  acknowledgement: Acknowledgement,
  isRepeated: boolean,
) => T & { readonly ids: readonly MessageId[] }

export interface Accepted<T> extends Acknowledgement {
  readonly answer: ReturnType<AcknowledgementParser<T>>
  readonly destination: Destination
}

interface Plan<T> {
  readonly submission: Submission
  readonly read: AcknowledgementParser<T>
  readonly fanout: number
  readonly isSpread: boolean
  /** A node first gets the entries of the log before this position. */
  readonly end: number
  readonly attempts: Attempts
}

export class WriteRound<T> {
  /** The errors of the nodes that have failed. */
  readonly errors: ClientError[] = []
  /** Whether a call's deadline has shortened the wait for a busy node, which then deserves another round. */
  isCutShort = false
  readonly #destinations: Destinations
  readonly #plan: Plan<T>
  readonly #accepted: Accepted<T>[] = []
  readonly #tried = new Set<string>()
  readonly #running = new Map<string, Destination>()
  /** An error that ends the round, because it is not one node's. */
  #fatal: unknown

  constructor(destinations: Destinations, plan: Plan<T>) {
    this.#destinations = destinations
    this.#plan = plan
  }

  /** @throws the error that ended the round, or else one that stands for the errors of all nodes. */
  async run(call: CallContext): Promise<[Accepted<T>, ...Accepted<T>[]]> {
    const { endpoints } = call
    const { fanout, isSpread } = this.#plan
    const copies = fanout > 1 ? childOf(call.signal) : undefined
    const context = copies === undefined ? call : { ...call, signal: copies.signal }
    const eligible = endpoints.writeOrder.filter(
      (node) => context.now() - this.#destinations.of(node).failedAtMs >= copyPauseMs,
    )
    const workers = Array.from({ length: Math.max(1, Math.min(fanout, eligible.length)) }, () =>
      this.#work(context),
    )
    if (isSpread) endpoints.moveWrites(endpoints.writeOrder[0] ?? '', 'last')
    await Promise.any(workers).catch(() => undefined)
    if (this.#running.size > 0) await Promise.race([Promise.allSettled(workers), pause(context, copyGraceMs)])
    if (!call.signal?.aborted)
      for (const [node, destination] of this.#running) this.#destinations.demote(node, destination)
    copies?.abort()
    const { errors } = this
    const [first, ...others] = this.#accepted
    if (first !== undefined) return [first, ...others]
    if (this.#fatal !== undefined) throw this.#fatal
    // The call may now wait for a node that is down. Treat it as throttled, so that it does not hold up other
    // namespaces, which the refusing node may accept.
    if (errors.some(isRefusal) && errors.some(isDown)) this.#plan.submission.onThrottled?.()
    throw combined(mostInformative(errors), errors)
  }

  /** Takes untried nodes one after another. Rejects if it runs out of them before any has accepted. */
  async #work(context: CallContext): Promise<void> {
    const { endpoints } = context
    while (this.#accepted.length === 0 && this.#fatal === undefined) {
      const node = endpoints.writeOrder.find((each) => !this.#tried.has(each))
      if (node === undefined) break
      this.#tried.add(node)
      this.#running.set(node, this.#destinations.of(node))
      // The last node is awaited even if it is frozen.
      const nodes = [node, ...context.nodes.filter((each) => !this.#tried.has(each))]
      const deliver = () =>
        unlessFrozen({ ...context, nodes, busyTimeoutMs: this.#busyTimeoutMs(context) }, node, (own) =>
          this.#deliver(own),
        )
      try {
        this.#accepted.push(await endpoints.inTurn(node, context.signal, deliver))
      } catch (error) {
        const isWaitingForNode = context.nodes.length > 1 && pausedMs(context, node) > 0
        const isOfNode = error instanceof ClientError && !(error instanceof Cancelled) && !isInvalid(error)
        if (isOfNode) this.errors.push(this.#plan.attempts.add(error))
        else this.#fatal ??= error
        // A cancelled call also demotes a node that is suspect or busy. Otherwise a program whose calls are all
        // aborted early would never get past that node.
        if (isOfNode || (error instanceof Cancelled && (endpoints.of(node).isSuspect || isWaitingForNode)))
          this.#destinations.demote(node, this.#running.get(node))
      } finally {
        this.#running.delete(node)
      }
    }
    if (this.#accepted.length === 0) throw this.#fatal
  }

  /** A busy node gets at most half of the time until the next deadline of a call, so that the other nodes have a turn. */
  #busyTimeoutMs({ nodes, now, busyTimeoutMs }: CallContext): number {
    if (nodes.length === 1) return busyTimeoutMs
    let limitMs = busyTimeoutMs
    for (const { options } of this.#plan.submission.content().calls) {
      const leftMs = (options.deadline ?? Infinity) - now()
      if (leftMs > 0) limitMs = Math.min(limitMs, leftMs / 2)
    }
    this.isCutShort ||= limitMs < busyTimeoutMs
    return limitMs
  }

  #deliver(context: OneNode): Promise<Accepted<T>> {
    const { submission, read, fanout, end } = this.#plan
    return this.#destinations.use(context, async (destination) => {
      this.#running.set(context.node, destination)
      const acknowledgement = await destination.deliver(context, submission, end)
      return {
        ...acknowledgement,
        destination,
        answer: read(acknowledgement, acknowledgement.isRepeated || fanout > 1),
      }
    })
  }
}

function isRefusal({ code }: ClientError): boolean {
  return code === 'refused'
}

/** The error to show for a round. That a node is down explains least, because it says nothing about the request. */
function mostInformative(errors: readonly ClientError[]): ClientError {
  const rankOf = (error: ClientError) => {
    if (isDown(error)) return error.status === 503 ? 1 : 0
    return error.code === 'other-chain' ? 2 : isRefusal(error) ? 4 : 3
  }
  return errors.reduce((best, error) => (rankOf(error) >= rankOf(best) ? error : best))
}
