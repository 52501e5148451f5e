// Routes a client's messages to nodes, and preserves their order across failover and fanout (protocol O5).
//
// A node preserves the order of the messages that it acknowledges. The client adds one rule: before a node gets a new
// submission, it gets every earlier acknowledged one that may still be pending. Each node then holds a prefix of the
// same sequence, so it does not matter whose batches reach a block first.
import type { MessageId } from '../../types/index.ts'
import { Cancelled, ClientError, isInvalid, OverQuota } from '../core/errors.ts'
import { at, type ClientOptions, type HttpOptions, type OneNode } from '../core/options.ts'
import { unlessFrozen } from '../core/probes.ts'
import { pause, retry, retryDuringRestart, isDown } from '../core/retries.ts'
import { childOf } from '../core/signals.ts'
import { overdueMs, type ResendHook, statesOf } from './finality.ts'
import { Lane, type LaneStart } from './lane.ts'
import { statusOf } from './resend.ts'
import { type Entry, SentLog } from './sent-log.ts'
import type { Acknowledgement, Submission } from './submission.ts'

/** With `fanout`: how long to wait for the other nodes after the first acknowledgement, and for how long after a
 *  failure a node is left out of the fanout. */
const copyGraceMs = 1_000
const copyPauseMs = 10_000

/** Validates a node's response. @param isRepeated the node may already have the messages through another attempt, so its
 *  `duplicates` are meaningless. @throws ClientError, which counts as a failure of that node. */
type Reader<T> = (
  acknowledgement: Acknowledgement,
  isRepeated: boolean,
) => T & { readonly ids: readonly MessageId[] }

interface Accepted<T> extends Acknowledgement {
  readonly answer: ReturnType<Reader<T>>
  readonly lane: Lane
}

interface Sent<T> extends Accepted<T> {
  readonly resendHook: ResendHook
  /** Call once none of the messages is pending. */
  readonly onSettled: () => void
}

export class Outbox {
  readonly isSpread: boolean
  readonly #http: HttpOptions
  readonly #fanout: number
  readonly #log = new SentLog()
  /** By address. */
  readonly #lanes = new Map<string, Lane>()

  /** @throws RangeError for an invalid `fanout`. */
  constructor(http: HttpOptions, { isSpread, fanout = 1 }: ClientOptions) {
    if (!(fanout >= 1 && (Number.isInteger(fanout) || fanout === Infinity)))
      throw new RangeError(`fanout: expected a positive number of nodes, got ${fanout}`)
    this.isSpread = isSpread === true
    this.#http = http
    this.#fanout = Math.min(fanout, http.endpoints.writeOrder.length)
  }

  /** Resolves once a node has acknowledged the messages. @throws ClientError for a refusal, or the last node's error. */
  async send<T>(http: HttpOptions, submission: Submission, read: Reader<T>): Promise<Sent<T>> {
    let errors: ClientError[] = []
    const round = () => {
      errors = []
      return this.#round(http, submission, { read, errors })
    }
    // With `onOverQuota`, a submission that no node accepts waits for any node that only lacks quota.
    const untilQuota = (error: ClientError) => {
      const [first] = errors.filter((each) => each instanceof OverQuota).sort((a, b) => a.waitMs - b.waitMs)
      if (isInvalid(error) || first === undefined || submission.onOverQuota === undefined) return undefined
      submission.onOverQuota(first)
      return first.waitMs
    }
    try {
      return this.#record(
        await retry(http, () => retryDuringRestart(http, round), untilQuota, Infinity),
        submission,
      )
    } catch (error) {
      // That the client's own nodes are down explains less than that the others are of another network.
      const foreign = isDown(error) ? errors.find(({ code }) => code === 'other-chain') : undefined
      if (foreign !== undefined) http.endpoints.reports.tolerate([error as ClientError])
      throw foreign ?? error
    }
  }

  /** The resend hook for `wait(id)`. It does nothing if this client did not send the message or no longer has it. */
  resendHookOf(id: string): ResendHook {
    let resendHook: ResendHook | undefined
    return async (http, ids) => {
      const entry = resendHook === undefined ? this.#log.find(id) : undefined
      if (entry !== undefined) resendHook = this.#createResendHook(entry)
      return (await resendHook?.(http, ids)) ?? false
    }
  }

  #record<T>(all: readonly [Accepted<T>, ...Accepted<T>[]], { isGroup }: Submission): Sent<T> {
    const [first] = all
    const entry = this.#log.add({
      json: first.json,
      isGroup,
      ids: first.answer.ids,
      namespaces: first.calls.flatMap((call) => call.namespaces),
      holders: all.map(({ reply: { node, nodeId } }) => ({ node, nodeId })),
      atMs: this.#http.now(),
    })
    for (const { lane, reply } of all) lane.add(entry, reply)
    return { ...first, resendHook: this.#createResendHook(entry), onSettled: () => this.#log.delete(entry) }
  }

  /** Sends a submission to `fanout` nodes, failing over to further nodes until one acknowledges it.
   *  @param round.errors gets the nodes' errors. */
  async #round<T>(
    call: HttpOptions,
    submission: Submission,
    { read, errors }: { readonly read: Reader<T>; readonly errors: ClientError[] },
  ): Promise<[Accepted<T>, ...Accepted<T>[]]> {
    const { endpoints } = call
    const copies = this.#fanout > 1 ? childOf(call.signal) : undefined
    const http = copies === undefined ? call : { ...call, signal: copies.signal }
    const end = this.#log.end
    const accepted: Accepted<T>[] = []
    const tried = new Set<string>()
    const running = new Map<string, Lane>()
    /** An error that ends the round, because it is not one node's. */
    let fatal: unknown
    const work = async (): Promise<void> => {
      while (accepted.length === 0 && fatal === undefined) {
        const node = endpoints.writeOrder.find((each) => !tried.has(each))
        if (node === undefined) break
        tried.add(node)
        running.set(node, this.#laneOf(node))
        try {
          // The last node is awaited even if it is frozen.
          const nodes = [node, ...http.nodes.filter((each) => !tried.has(each))]
          const deliver = (own: OneNode) =>
            this.#inLane(own, async (lane) => {
              running.set(node, lane)
              const acknowledgement = await lane.deliver(own, submission, end)
              return {
                ...acknowledgement,
                lane,
                answer: read(acknowledgement, submission.copyCount > 1 || this.#fanout > 1),
              }
            })
          accepted.push(
            await endpoints.inTurn(node, http.signal, () => unlessFrozen({ ...http, nodes }, node, deliver)),
          )
        } catch (error) {
          const isOfNode = error instanceof ClientError && !(error instanceof Cancelled) && !isInvalid(error)
          if (isOfNode) errors.push(error)
          else fatal ??= error
          if (isOfNode || (error instanceof Cancelled && endpoints.of(node).isSuspect))
            this.#demote(node, running.get(node))
        } finally {
          running.delete(node)
        }
      }
      if (accepted.length === 0) throw fatal
    }
    const eligible = endpoints.writeOrder.filter(
      (node) => http.now() - this.#laneOf(node).failedAtMs >= copyPauseMs,
    )
    const workers = Array.from({ length: Math.max(1, Math.min(this.#fanout, eligible.length)) }, work)
    if (this.isSpread) endpoints.moveWrites(endpoints.writeOrder[0] ?? '', 'last')
    await Promise.any(workers).catch(() => undefined)
    if (running.size > 0) await Promise.race([Promise.allSettled(workers), pause(http, copyGraceMs)])
    if (!call.signal?.aborted) for (const [node, lane] of running) this.#demote(node, lane)
    copies?.abort()
    const [first, ...others] = accepted
    const worst = first
      ? undefined
      : (fatal ?? errors.findLast(({ code }) => code !== 'other-chain') ?? errors[0])
    endpoints.reports.tolerate(errors.filter((error) => error !== worst))
    if (first === undefined) throw worst
    return [first, ...others]
  }

  #laneOf(node: string): Lane {
    return this.#lanes.get(node) ?? this.#newLane(node, 'first')
  }

  #newLane(node: string, start: LaneStart): Lane {
    const lane = new Lane(this.#log, { isOrdered: !this.isSpread, start, nowMs: this.#http.now() })
    this.#lanes.set(node, lane)
    return lane
  }

  /** Uses an address's lane, and a new one whenever the address turns out to lead to another node. */
  #inLane<T>(http: OneNode, use: (lane: Lane) => Promise<T>): Promise<T> {
    const { node } = http
    const attempt = async (): Promise<T> => {
      const lane = this.#laneOf(node)
      try {
        return await use(lane)
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'refused' || error.status !== 412) throw error
        if (this.#laneOf(node) === lane) this.#newLane(node, 'handover')
        throw new ClientError('busy', `${node} leads to another node at each request`, { node, status: 412 })
      }
    }
    return retry(http, attempt, ({ code, status }) => (code === 'busy' && status === 412 ? 0 : undefined))
  }

  /** Moves a node that has failed to the end of the order, unless a concurrent call already has. It may have lost its
   *  messages, and it misses those that now go to another node, so its lane starts anew. */
  #demote(node: string, lane: Lane | undefined): void {
    const { endpoints } = this.#http
    if (endpoints.writeOrder.length === 1 || lane !== this.#laneOf(node)) return
    this.#newLane(node, this.isSpread ? 'first' : 'failure')
    if (!this.isSpread) endpoints.moveWrites(node, 'last')
  }

  /** Each call asks the next node whether it has seen the messages, and resends them there if not. */
  #createResendHook(entry: Entry): ResendHook {
    let round = 0
    return async (call, ids) => {
      const { endpoints } = call
      const http = { ...call, timeoutMs: Math.min(call.timeoutMs, overdueMs) }
      const holder = entry.holders[0]?.node
      const others = endpoints.writeOrder.filter(
        (node) => node !== holder || endpoints.balancers.isBalanced(node),
      )
      for (const node of endpoints.readOrder(others, round++)) {
        try {
          const { states, nodeId } = await unlessFrozen(http, node, (own) =>
            statesOf(own, ids, { waitMs: 0 }),
          )
          if (states.every(({ state }) => state !== 'unknown')) return true
          if (entry.holders.some((each) => each.node === node && each.nodeId === nodeId)) continue
          await this.#moveTo(at(http, node), entry, nodeId)
          return true
        } catch (error) {
          if (!(error instanceof ClientError) || error instanceof Cancelled) throw error
          endpoints.reports.tolerate([error])
        }
      }
      return false
    }
  }

  /** Resends an entry to a node, preserving order. If that node is ready, it also becomes the first choice for new
   *  messages. */
  async #moveTo(http: OneNode, entry: Entry, nodeId: string | undefined): Promise<void> {
    const { node, endpoints } = http
    const isLogged = !this.isSpread && this.#log.get(entry.at) !== undefined
    if (isLogged && this.#laneOf(node).has(entry)) this.#newLane(node, 'first')
    await this.#inLane(http, async (lane) => {
      if (!isLogged) await lane.resend(http, [entry], [])
      await lane.catchUp(http, this.#log.end)
    })
    const suspects = entry.holders.flatMap((other) => (other.node === node ? [] : other.node))
    entry.holders.push({ node, nodeId })
    if (this.isSpread || (await statusOf(http)).isReady === false) return
    for (const suspect of suspects) this.#demote(suspect, this.#laneOf(suspect))
    endpoints.moveWrites(node, 'first')
  }
}
