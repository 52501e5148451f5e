// Routes a client's messages to nodes, and preserves their order across failover and fanout (protocol O5).
//
// A node preserves the order of the messages that it acknowledges. The client adds one rule: before a node gets a new
// submission, it gets every earlier acknowledged one that may still be pending. Each node then holds a prefix of the
// same sequence, so it does not matter whose batches reach a block first.
import type { MessageId } from '../../types/index.ts'
import { Affinity } from './affinity.ts'
import { ClientError, isInvalid, OverQuota } from '../core/errors.ts'
import type { Reply } from '../core/exchange.ts'
import { at, unlessFrozen } from '../core/failover.ts'
import type { ClientOptions, HttpOptions } from '../core/requests.ts'
import { resend, statusOf } from './resend.ts'
import { type Entry, SentLog } from './sent-log.ts'
import { type Submission, submitTo } from './submission.ts'
import { mayHaveArrived } from '../core/unreachable.ts'
import { retryDuringRestart, overdueMs, type ResendHook, statesOf } from './finality.ts'

/** With `fanout`: how long to wait for the other nodes after the first acknowledgement, and for how long after a
 *  failure a node is left out of the fanout. */
const copyGraceMs = 1_000
const copyPauseMs = 10_000

/** Per-node state. Reset after a failure, because the node may have lost its messages. */
interface Lane {
  readonly node: string
  readonly failedAtMs: number
  /** The node has all log entries before this position, plus those at the positions in `ahead`. */
  next: number
  readonly ahead: Set<number>
  catchingUp?: Promise<void> | undefined
}

/** Validates a node's response. @param isRepeated the node may already have the messages through another node, so its
 *  `duplicates` are meaningless. @throws ClientError, which counts as a failure of that node. */
type Reader<T> = (reply: Reply, isRepeated: boolean) => T & { readonly ids: readonly MessageId[] }

interface Sent<T> {
  readonly answer: ReturnType<Reader<T>>
  readonly node: string
  readonly resendHook: ResendHook | undefined
  /** Call once none of the messages is pending. */
  readonly onSettled: () => void
}

/** What the failed requests of one submission have shown. */
interface Failures {
  /** Whether one may have delivered the messages. */
  mayExist: boolean
  /** Of the node whose quota refills first. */
  overQuota?: OverQuota | undefined
}

export class Outbox {
  readonly isSpread: boolean
  readonly #http: HttpOptions
  readonly #fanout: number
  readonly #log = new SentLog()
  /** By address; none if the order does not matter. */
  readonly #affinities: ReadonlyMap<string, Affinity>
  /** In failover order. */
  #lanes: Lane[]

  /** @throws RangeError for an invalid `fanout`. */
  constructor(http: HttpOptions, { isSpread, fanout = 1 }: ClientOptions) {
    if (!(fanout >= 1 && (Number.isInteger(fanout) || fanout === Infinity)))
      throw new RangeError(`fanout: expected a positive number of nodes, got ${fanout}`)
    this.isSpread = isSpread === true
    this.#http = http
    this.#affinities = new Map(this.isSpread ? [] : http.nodes.map((node) => [node, new Affinity()]))
    this.#lanes = [...new Set(http.nodes)].map((node) => laneOf(node, -Infinity))
    this.#fanout = Math.min(fanout, this.#lanes.length)
  }

  /** Resolves once a node has acknowledged the messages. @throws ClientError for a refusal, or the last node's
   *  error.
   *  @param namespaces of each message. */
  async send<T>(
    submission: Submission,
    namespaces: readonly (string | undefined)[],
    read: Reader<T>,
  ): Promise<Sent<T>> {
    const { answer, reply, lanes } = await this.#submitWithQuota(submission, read)
    const { node, genesisHash } = reply
    if (this.#lanes.length === 1) return { answer, node, resendHook: undefined, onSettled: () => undefined }
    const holders = lanes.map((lane) => lane.node)
    const atMs = this.#http.now()
    const { json, isGroup } = submission
    const lastOf = new Map(namespaces.map((namespace, at) => [namespace, at]))
    const entry = this.#log.add({ json, isGroup, ids: answer.ids, lastOf, holders, genesisHash, atMs })
    if (!this.isSpread) for (const lane of lanes) lane.ahead.add(entry.at)
    return {
      answer,
      node,
      resendHook: this.#createResendHook(entry),
      onSettled: () => this.#log.delete(entry),
    }
  }

  /** The resend hook for `wait(id)`. It does nothing if this client did not send the message or no longer has it. */
  resendHookOf(id: string): ResendHook {
    let resendHook: ResendHook | undefined
    return async (ids, busyTimeoutMs) => {
      const entry = resendHook === undefined ? this.#log.find(id) : undefined
      if (entry !== undefined) resendHook = this.#createResendHook(entry)
      return (await resendHook?.(ids, busyTimeoutMs)) ?? false
    }
  }

  /** With `onOverQuota`, a submission that no node accepts waits for any node that only lacks quota. */
  async #submitWithQuota<T>(submission: Submission, read: Reader<T>) {
    const copies: Failures = { mayExist: false }
    for (;;) {
      try {
        return await retryDuringRestart(this.#http, () => this.#submit(submission, read, copies))
      } catch (error) {
        const { overQuota } = copies
        const mayPass = error instanceof ClientError && !isInvalid(error)
        if (!mayPass || overQuota === undefined || submission.onOverQuota === undefined) throw error
        copies.overQuota = undefined
        submission.onOverQuota(overQuota)
        await this.#http.sleep(overQuota.waitMs)
      }
    }
  }

  /** Sends a submission to `fanout` nodes, failing over to further nodes until one acknowledges it. */
  async #submit<T>(submission: Submission, read: Reader<T>, copies: Failures) {
    const http = this.#http
    const end = this.#log.end
    const tried = new Set<string>()
    const acknowledged: { answer: ReturnType<Reader<T>>; reply: Reply; lane: Lane }[] = []
    const running = new Set<Lane>()
    let failure: unknown
    const work = async (): Promise<void> => {
      while (acknowledged.length === 0 && !isInvalid(failure)) {
        const lane = this.#lanes.find(({ node }) => !tried.has(node))
        if (lane === undefined) break
        tried.add(lane.node)
        running.add(lane)
        try {
          // The last node is awaited even if it is frozen.
          const nodes = [lane.node, ...http.nodes.filter((node) => !tried.has(node))]
          const reply = await unlessFrozen({ ...http, nodes }, lane.node, async (own) => {
            if (this.#lacks(lane, end)) await this.#catchUp(lane, end, own)
            const submit = (one: HttpOptions) => submitTo(one, lane.node, submission, copies.mayExist)
            return this.#affinities.get(lane.node)?.inOrder(own, submit) ?? submit(own)
          })
          const answer = read(reply, copies.mayExist || this.#fanout > 1)
          acknowledged.push({ answer, reply, lane })
        } catch (error) {
          if (!isInvalid(failure)) failure = error
          if (!(error instanceof ClientError) || isInvalid(error)) break
          noteFailure(copies, error)
          this.#demote(lane)
        } finally {
          running.delete(lane)
        }
      }
      if (acknowledged.length === 0) throw failure
    }
    const eligible = this.#lanes.filter(({ failedAtMs }) => http.now() - failedAtMs >= copyPauseMs)
    const workers = Array.from({ length: Math.max(1, Math.min(this.#fanout, eligible.length)) }, work)
    if (this.isSpread) this.#lanes.push(...this.#lanes.splice(0, 1))
    await Promise.any(workers).catch(() => undefined)
    const [first] = acknowledged
    if (first === undefined) throw failure
    if (running.size > 0) {
      const grace = new AbortController()
      await Promise.race([Promise.allSettled(workers), http.sleep(copyGraceMs, grace.signal)])
      grace.abort()
      for (const lane of running) this.#demote(lane)
    }
    return { ...first, lanes: acknowledged.map(({ lane }) => lane) }
  }

  /** Whether the node may be missing an entry before `end`. */
  #lacks(lane: Lane, end: number): boolean {
    if (this.isSpread) return false
    if (lane.next < this.#log.start && lane.ahead.size === 0) lane.next = this.#log.start
    while (lane.next < this.#log.end && (lane.ahead.delete(lane.next) || !this.#log.get(lane.next)))
      lane.next++
    return lane.next < end
  }

  /** Resends the entries before `end` that the node is missing. Concurrent calls are coalesced. */
  async #catchUp(lane: Lane, end: number, http: HttpOptions): Promise<void> {
    while (this.#lacks(lane, end)) {
      lane.catchingUp ??= this.#resendAll(lane, http).finally(() => {
        lane.catchingUp = undefined
      })
      await lane.catchingUp
    }
  }

  async #resendAll(lane: Lane, http: HttpOptions): Promise<void> {
    const { end, evicted } = this.#log
    const sent: Entry[] = []
    for (let at = lane.next; at < end; at++) {
      const entry = this.#log.get(at)
      if (entry !== undefined && !lane.ahead.has(at)) sent.push(entry)
    }
    try {
      await resend(http, lane.node, { sent, before: evicted })
    } catch (error) {
      if (!(error instanceof ClientError) || !isInvalid(error)) throw error
      // The refusal concerns earlier messages, so another node may still accept the new ones.
      throw new ClientError('failed', error.message, { node: lane.node, cause: error })
    }
    for (const { at } of sent) if (at >= lane.next) lane.ahead.add(at)
  }

  /** Each call asks the next node whether it has seen the messages, and resends them there if not. */
  #createResendHook(entry: Entry): ResendHook {
    const { holders } = entry
    const others = this.#lanes.map(({ node }) => node).filter((node) => node !== holders[0])
    return async (ids, busyTimeoutMs) => {
      const timeoutMs = Math.min(this.#http.timeoutMs, overdueMs)
      const http = { ...this.#http, timeoutMs, busyTimeoutMs }
      for (const node of http.health.inOrder(others)) {
        others.push(...others.splice(0, others.indexOf(node) + 1))
        try {
          const { states } = await unlessFrozen(http, node, (own) =>
            statesOf(own, ids, { startAt: 0, waitMs: 0 }),
          )
          if (states.every(({ state }) => state !== 'unknown')) return true
          if (holders.includes(node)) continue
          await this.#moveTo(node, entry, at(http, node))
          return true
        } catch (error) {
          if (!(error instanceof ClientError)) throw error
        }
      }
      return false
    }
  }

  /** Resends an entry to a node, preserving order. If that node is ready, it also becomes the first choice for new
   *  messages. */
  async #moveTo(node: string, entry: Entry, http: HttpOptions): Promise<void> {
    const lane = this.#lanes.find((each) => each.node === node)
    if (lane === undefined) return
    if (this.isSpread || this.#log.get(entry.at) === undefined)
      await resend(http, node, { sent: [entry], before: [] })
    await this.#catchUp(lane, this.#log.end, http)
    const suspects = this.#lanes.filter((other) => other !== lane && entry.holders.includes(other.node))
    entry.holders.push(node)
    if (this.isSpread || (await statusOf(http)).isReady === false) return
    for (const suspect of suspects) this.#demote(suspect)
    this.#lanes.sort((a, b) => Number(b === lane) - Number(a === lane))
  }

  /** Moves a node to the end of the failover order, unless a concurrent call already has. */
  #demote(lane: Lane): void {
    if (this.isSpread || !this.#lanes.includes(lane)) return
    this.#lanes = [...this.#lanes.filter((other) => other !== lane), laneOf(lane.node, this.#http.now())]
  }
}

function noteFailure(failures: Failures, error: ClientError): void {
  failures.mayExist ||= mayHaveArrived(error)
  if (error instanceof OverQuota && error.waitMs <= (failures.overQuota?.waitMs ?? Infinity))
    failures.overQuota = error
}

function laneOf(node: string, failedAtMs: number): Lane {
  return { node, failedAtMs, next: 0, ahead: new Set() }
}
