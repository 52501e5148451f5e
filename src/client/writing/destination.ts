// Tracks which messages one node has, and resends the rest first (protocol O5 and CL4). Every message is posted through a
// destination, whether it is new or resent.
//
// What a destination knows holds for a node, not for its address, which a load balancer may give to several. So once a node has
// acknowledged something, each request names it. Any other refuses, and so does that node after a restart, in which it may
// have lost messages. That ends the destination.
import { ClientError, cancelled, isWithheld } from '../core/errors.ts'
import type { Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/options.ts'
import { checksSince } from '../core/round-trip.ts'
import { SharedWork } from '../core/shared-work.ts'
import { resend } from './resend.ts'
import type { Entry, SentLog } from './sent-log.ts'
import { readStatus } from './status.ts'
import { type Acknowledgement, type Submission, submitTo } from './submission.ts'

export interface DestinationStart {
  readonly failedAtMs?: number
  /** The only node that it may post to. By default the first that acknowledges. */
  readonly nodeId?: string | undefined
}

/** For this long after a response, the client assumes that the address still leads to the same chain. */
const identifiedMs = 1_000

export class Destination {
  /** When the address last failed, on the client's clock. */
  readonly failedAtMs: number
  readonly #log: SentLog
  readonly #isOrdered: boolean
  #isIdentified = false
  /** Whether several nodes of the client's chain have responded at the address. */
  #isShared = false
  /** Undefined until a node has acknowledged something, and for one that is too old to say. */
  #nodeId: string | undefined
  /** The node has all log entries before this position, plus those at the positions in `#ahead`. */
  #next = 0
  readonly #ahead = new Set<number>()
  readonly #catchingUp = new SharedWork<void>()

  constructor(
    log: SentLog,
    { isOrdered, failedAtMs = -Infinity, nodeId }: DestinationStart & { readonly isOrdered: boolean },
  ) {
    this.#log = log
    this.#isOrdered = isOrdered
    this.#nodeId = nodeId
    this.failedAtMs = failedAtMs
  }

  get nodeId(): string | undefined {
    return this.#nodeId
  }

  /** Posts a submission after the log's entries before `end`. @throws ClientError; status 412 ends the destination. */
  async deliver(context: OneNode, submission: Submission, end: number): Promise<Acknowledgement> {
    if (this.#lacks(end)) await this.catchUp(context, end)
    return this.#post(context, submission)
  }

  /** Records that a node has acknowledged an entry. Concurrent first requests may have reached different ones. */
  add({ at }: Entry, { nodeId }: Reply): void {
    if (this.#isOrdered && nodeId === this.#nodeId && at >= this.#next) this.#ahead.add(at)
  }

  /** Whether the node is taken to have an entry. */
  has({ at }: Entry): boolean {
    return at < this.#next || this.#ahead.has(at)
  }

  /** Resends the entries before `end` that the node is missing. @throws as `deliver` */
  async catchUp(context: OneNode, end: number): Promise<void> {
    while (this.#lacks(end))
      await this.#catchingUp.join(
        context.signal,
        (signal) => this.#resendMissing({ ...context, signal, deadline: undefined }),
        (signal) => cancelled(context.node, signal),
      )
  }

  /** Resends entries, whatever the node has. @throws as `deliver` */
  async resend(context: OneNode, sent: readonly Entry[], before = this.#log.evicted): Promise<void> {
    const post = async (submission: Submission) => {
      const { reply } = await this.#post(context, submission)
      if (this.#isOrdered && reply.nodeId !== this.#nodeId)
        throw new ClientError('refused', `${context.node} leads to several nodes`, {
          node: context.node,
          status: 412,
        })
    }
    try {
      await resend(context, { log: this.#log, sent, before, post })
    } catch (error) {
      if (
        !(error instanceof ClientError) ||
        error.code !== 'refused' ||
        isWithheld(error) ||
        error.status === 412
      )
        throw error
      // The refusal concerns earlier messages, so another node may still accept the new ones.
      throw new ClientError('failed', error.message, { node: context.node, cause: error })
    }
  }

  async #resendMissing(context: OneNode): Promise<void> {
    const missing = this.#log.from(this.#next).filter((entry) => !this.has(entry))
    await this.resend(context, missing)
    for (const { at } of missing) if (at >= this.#next) this.#ahead.add(at)
  }

  /** Whether the node may be missing an entry before `end`. */
  #lacks(end: number): boolean {
    const log = this.#log
    if (!this.#isOrdered) return false
    if (this.#next < log.start && this.#ahead.size === 0) this.#next = log.start
    while (this.#next < log.end && (this.#ahead.delete(this.#next) || !log.get(this.#next))) this.#next++
    return this.#next < end
  }

  async #post(context: OneNode, submission: Submission): Promise<Acknowledgement> {
    const { endpoints, node } = context
    const nodeId = this.#nodeId ?? endpoints.of(node).nodeId
    const needsHeight = checksSince(nodeId) && endpoints.nextHeights.isStale(nodeId)
    if (needsHeight || (!this.#isIdentified && isUnseen(context))) await readStatus(context)
    const acknowledgement = await this.#submit(context, submission)
    this.#isIdentified = true
    if (this.#isOrdered) this.#nodeId ??= acknowledgement.reply.nodeId
    return acknowledgement
  }

  /** A node of release 0.4.0 and of another chain may take over the address at any time. So even where any of the chain's
   *  nodes would do, a request names the one that was there last, until that shows a load balancer (protocol CL1). */
  async #submit(context: OneNode, submission: Submission): Promise<Acknowledgement> {
    const { endpoints, node } = context
    this.#isShared ||= endpoints.of(node).hasHadSeveralNodes && endpoints.balancers.isBalanced(node)
    if (this.#nodeId !== undefined || this.#isShared) return submitTo(context, submission, this.#nodeId)
    try {
      return await submitTo(context, submission, endpoints.of(node).nodeId)
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'refused' || error.status !== 412) throw error
      this.#isShared = true
      return this.#submit(context, submission)
    }
  }
}

/** Whether the address has no recent response that shows its chain. A node of release 0.4.0 ignores the chain that a request
 *  names, so the client must read its status before it posts there (protocol CL1). */
function isUnseen({ endpoints, node }: OneNode): boolean {
  return (
    endpoints.genesisHash !== undefined && performance.now() - endpoints.of(node).heardAtMs >= identifiedMs
  )
}
