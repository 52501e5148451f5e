// Routes a client's messages to nodes, and preserves their order across failover and fanout (protocol O5).
//
// A node preserves the order of the messages that it acknowledges. The client adds one rule: before a node gets a new
// submission, it gets every earlier acknowledged one that may still be pending. Each node then holds a prefix of the
// same sequence, so it does not matter whose batches reach a block first.
import type { MessageId } from '../../types/index.ts'
import { attempting, tolerate } from '../core/attempts.ts'
import { Busy, Cancelled, type ClientError, OverQuota, TooOldToResend } from '../core/errors.ts'
import { forNode, type ClientOptions, type CallContext, type OneNode } from '../core/options.ts'
import { unlessFrozen } from '../core/probes.ts'
import { retry, retryDuringRestart } from '../core/retries.ts'
import { isSettled, overdueMs, type ResendHook, statesOf } from './finality.ts'
import { answeredCopy, Copies, oldestOf, sinceOf } from './copies.ts'
import { Destinations } from './destinations.ts'
import { FirstRefusal } from './resend.ts'
import { type Entry, SentLog } from './sent-log.ts'
import { readStatus } from './status.ts'
import type { Submission } from './submission.ts'
import { type Accepted, type AcknowledgementParser, WriteRound } from './write-round.ts'

interface Sent<T> extends Accepted<T> {
  readonly resendHook: ResendHook
  /** Call once none of the messages is pending. */
  readonly onSettled: () => void
}

interface Overdue {
  readonly entry: Entry
  readonly ids: readonly MessageId[]
  readonly onStates: Parameters<ResendHook>[2]
  /** Whether this is the address that acknowledged the messages, and all others have failed. */
  readonly isLastResort: boolean
}

/** The result of offering overdue messages to a node. `done`: they are settled, or the node has now been given them. Otherwise,
 *  their state at that node. */
type ResendResult = 'done' | 'pending' | 'unknown'

export class Outbox {
  readonly isSpread: boolean
  readonly #fanout: number
  readonly #log = new SentLog()
  readonly #destinations: Destinations

  /** @throws RangeError for an invalid `fanout`. */
  constructor(context: CallContext, { isSpread, fanout = 1 }: ClientOptions) {
    if (!(fanout >= 1 && (Number.isInteger(fanout) || fanout === Infinity)))
      throw new RangeError(`fanout: expected a positive number of nodes, got ${fanout}`)
    this.isSpread = isSpread === true
    this.#destinations = new Destinations(context, this.#log, { isSpread: this.isSpread })
    this.#fanout = Math.min(fanout, context.endpoints.writeOrder.length)
    context.endpoints.nextHeights.onStatus((height) => this.#log.noteStatus(height))
  }

  /** Resolves once a node has acknowledged the messages. @throws ClientError if no node accepts them. */
  async send<T>(
    context: CallContext,
    submission: Submission,
    read: AcknowledgementParser<T>,
  ): Promise<Sent<T>> {
    let last: WriteRound<T> | undefined
    const round = () =>
      attempting(context, (attempts) => {
        const plan = { submission, read, fanout: this.#fanout, isSpread: this.isSpread, end: this.#log.end }
        last = new WriteRound(this.#destinations, { ...plan, attempts })
        return last.run(context)
      })
    const pauseAfter = (error: ClientError) => {
      if (error instanceof FirstRefusal) return 0
      if (!(error instanceof Busy)) return undefined
      const overQuota = last?.errors.filter((each) => each instanceof OverQuota) ?? []
      const [soonest] = overQuota.sort((a, b) => a.waitMs - b.waitMs)
      if (error === soonest && submission.onOverQuota !== undefined) {
        submission.onOverQuota(error)
        return error.waitMs
      }
      const isQuotaSpent = error.status === 429 && error.askedMs > context.busyTimeoutMs
      return last?.isCutShort && !isQuotaSpent ? error.waitMs : undefined
    }
    const hasAwaitedRestart = submission.content().calls.every((call) => call.hasAwaitedRestart)
    const attempt = hasAwaitedRestart ? round : () => retryDuringRestart(context, round)
    const accepted = await retry(context, attempt, pauseAfter, Infinity)
    return this.#record(accepted, submission, context.now())
  }

  /** Call when a node reports a message as settled. It then needs no resend, and no report. */
  noteSettled(id: string): void {
    this.#log.close(id as MessageId)
  }

  /** The resend hook for `wait(id)`. It does nothing if this client did not send the message or no longer has it. */
  resendHookOf(id: string): ResendHook {
    let resendHook: ResendHook | undefined
    return async (context, ...rest) => {
      const entry = resendHook === undefined ? this.#log.find(id) : undefined
      if (entry !== undefined) resendHook = this.#createResendHook(entry)
      return (await resendHook?.(context, ...rest)) ?? false
    }
  }

  #record<T>(all: readonly [Accepted<T>, ...Accepted<T>[]], { isGroup }: Submission, nowMs: number): Sent<T> {
    const [first] = all
    const since = sinceOf(oldestOf(first.calls), nowMs)
    const entry = this.#log.add({
      json: first.json,
      isGroup,
      ids: first.answer.ids,
      namespaces: first.calls.flatMap((call) => call.namespaces),
      holders: all.map(({ reply: { node, nodeId } }) => ({ node, nodeId })),
      // With `-Infinity`, every resend of this entry counts as old (`mayBePruned`). A node that cannot check the age
      // of a resend must then show that it has every block.
      copies: new Copies().add({ ...answeredCopy(since), unansweredAtMs: -Infinity }),
      refusers: new Set(),
    })
    for (const { destination, reply } of all) destination.add(entry, reply)
    return { ...first, resendHook: this.#createResendHook(entry), onSettled: () => this.#log.delete(entry) }
  }

  /** Each call asks the nodes in turn, and resends the messages to the first that does not know them. One that has them pending
   *  may be cut off. The address that has acknowledged them comes last: it may lead to another node, or to a restored one. */
  #createResendHook(entry: Entry): ResendHook {
    let round = 0
    return async (call, ids, onStates, isLost) => {
      const { endpoints } = call
      const context = { ...call, timeoutMs: Math.min(call.timeoutMs, overdueMs) }
      const holder = entry.holders[0]?.node ?? ''
      const others = endpoints.writeOrder.filter((node) => node !== holder)
      const last = isLost || endpoints.balancers.mayBeBalanced(holder) ? [holder] : []
      const results: (ResendResult | ClientError)[] = []
      for (const node of [...endpoints.readOrder(others, round++), ...last]) {
        const isLastResort = node === holder && results.every((result) => typeof result !== 'string')
        const result = await tolerate(context, () =>
          this.#spreadTo(context, node, { entry, ids, onStates, isLastResort }),
        )
        if (result === 'done') return true
        if (result instanceof Cancelled) throw result
        results.push(result)
      }
      const isGone = isLost && results.every((result) => result === 'unknown')
      if (isGone && ids.some((id) => this.#log.closeReasonOf(id) === 'too-old'))
        throw new TooOldToResend(holder, Infinity)
      return results.some((result) => result === 'pending' || result instanceof FirstRefusal)
    }
  }

  /** Resends the entry to a node at this address that does not know it. */
  async #spreadTo(
    context: CallContext,
    node: string,
    { entry, ids, onStates, isLastResort }: Overdue,
  ): Promise<ResendResult> {
    const { balancers } = context.endpoints
    let found: ResendResult = 'unknown'
    for (
      let repeats = 0;
      repeats === 0 || balancers.isWorthRepeating(node, 'other-node', repeats);
      repeats++
    ) {
      const { states, nodeId } = await unlessFrozen(context, node, (own) => statesOf(own, ids, { waitMs: 0 }))
      onStates?.(states)
      if (states.every(isSettled)) return 'done'
      const unknown = states.filter(({ state }) => state === 'unknown')
      if (unknown.length === 0) found = 'pending'
      // A node that has dropped the messages gets a second chance, only if no other node has responded.
      const drops = entry.holders.filter((each) => each.node === node && each.nodeId === nodeId).length
      if (unknown.length === 0 || drops > Number(isLastResort)) continue
      await this.#moveTo(forNode(context, node), entry, nodeId)
      return unknown.every(({ id }) => (this.#log.closeReasonOf(id) ?? 'settled') === 'settled')
        ? 'done'
        : found
    }
    return found
  }

  /** Resends an entry to a node, preserving order. If that node is ready, it also becomes the first choice for new
   *  messages. */
  async #moveTo(context: OneNode, entry: Entry, nodeId: string | undefined): Promise<void> {
    const { node, endpoints } = context
    const isLogged = !this.isSpread && this.#log.get(entry.at) !== undefined
    const destination = this.#destinations.at(node, nodeId, isLogged ? entry : undefined)
    if (!isLogged) await destination.resend(context, [entry], [])
    if (!isLogged && !this.isSpread) {
      const open = entry.ids.filter((id) => this.#log.isOpen(id))
      endpoints.reports.noteUnordered(node, open)
    }
    await destination.catchUp(context, this.#log.end)
    const suspects = entry.holders.flatMap((other) => (other.node === node ? [] : other.node))
    entry.holders.push({ node, nodeId })
    if (this.isSpread || !entry.ids.some((id) => this.#log.isOpen(id))) return
    if ((await readStatus(context, (status) => status.nodeId === nodeId)).isReady === false) return
    for (const suspect of suspects) this.#destinations.demote(suspect, this.#destinations.of(suspect))
    endpoints.moveWrites(node, 'first')
  }
}
