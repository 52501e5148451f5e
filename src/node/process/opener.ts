// Helps to decrypt sealed messages, which are encrypted until a deadline (docs/protocol.md, Z4 to Z6). A call is a
// message in the chain that asks the validators to open a sealed message. The opener answers each call with this
// validator's key shares. The opener persists nothing and never reads the wall clock: a call carries the whole sealed
// message, and the time of the call's block determines whether the deadline has passed.
import { decodeCall, encodeAnswer, encodeMessage, setOfGenesis } from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { FinalEvent, ChainReplica } from '../replica/index.ts'
import type { Clock, Log } from '../replica/ports.ts'
import { type Committee, committeeOf, isFor, peekSealed } from '../../client/sealed/scheme.ts'
import type { ChainStore } from '../../state/storage/index.ts'
import type { BlockId, Genesis, Message, MessageId, PublicKey } from '../../core/types/index.ts'
import type { OpeningKey } from './signing/opening-key.ts'

export interface OpenerOptions {
  readonly genesis: Genesis
  readonly votingKey: PublicKey
  readonly open: OpeningKey
  readonly replica: Pick<ChainReplica, 'submit' | 'bestKnownHeight' | 'sets'>
  readonly store: Pick<ChainStore, 'readSets' | 'readServedSets'>
  readonly clock: Clock
  readonly log: Log
  /** For metrics. */
  readonly count: (outcome: 'shares' | 'complaint' | 'ignored' | 'dropped', count: number) => void
  readonly onFatal: (error: unknown) => void
}

interface Call {
  /** Id of the sealed message. */
  readonly id: MessageId
  readonly namespace: string
  readonly data: Uint8Array
  readonly blockId: BlockId
}

/** Blocks more than this many heights behind the best known height are skipped: their calls were answered long ago, or
 *  will be repeated. */
const behindMax = 64
const queuedMaxBytes = 16 * 1024 * 1024
/** Added to each queued call's size, so that the byte limit also bounds the number of small calls. */
const entryBytes = 512
/** Rate limit for all validators combined. */
const answersPerSecond = 2_000
/** Calls per request for key shares (`open`). Kept small, because on a remote signer, votes queue behind that
 *  request. */
const callsPerStep = 16
const retryMs = 1_000
const warnEveryMs = 60_000

export class Opener {
  readonly #options: OpenerOptions
  /** One queue per namespace, served round-robin so that a flood in one cannot delay auctions in the others. */
  readonly #queues = new Map<string, Map<MessageId, Call>>()
  #queuedBytes = 0
  /** The holders of key shares, by validator set number. */
  #committees = new Map<number, Committee | string>()
  /** The numbers of the sets that this node's headers name. Former validators may have forged older ones. */
  #tiedNumbers: ReadonlySet<number> = new Set()
  #isWorking = false
  #isStopped = false
  #cancelPause: (() => void) | undefined
  #warnedAtMs = -Infinity

  constructor(options: OpenerOptions) {
    this.#options = options
  }

  /** Only enqueues, because consensus waits for this method. Signatures are verified later, at a bounded rate. */
  onFinal({ height, final: { block }, messages }: Pick<FinalEvent, 'height' | 'final' | 'messages'>): void {
    const { replica, votingKey, onFatal } = this.#options
    if (replica.sets.indexOf(votingKey) === undefined || height + behindMax < replica.bestKnownHeight) return
    for (const { message } of messages) {
      const called = decodeCall(message.data)
      // Check before enqueueing, or an invalid call could replace a valid one.
      if (called?.namespace === undefined || called.namespace !== message.namespace) continue
      if ((peekSealed(called)?.opensAt ?? Infinity) > block.header.time) continue
      const id = sha256Hex(encodeMessage(called)) as string as MessageId
      const queue = this.#queues.get(called.namespace) ?? new Map<MessageId, Call>()
      if (!queue.has(id)) this.#queuedBytes += message.data.length + entryBytes
      // A copy, because a view would keep its whole batch in memory.
      queue.set(id, {
        id,
        namespace: called.namespace,
        data: new Uint8Array(message.data),
        blockId: block.id,
      })
      this.#queues.set(called.namespace, queue)
    }
    this.#trim()
    if (!this.#isWorking && this.#queues.size > 0)
      this.#work().catch((error: unknown) => this.#isStopped || onFatal(error))
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelPause?.()
  }

  async #work(): Promise<void> {
    const { replica, clock } = this.#options
    this.#isWorking = true
    // Lets the next height start first.
    await this.#pause(0)
    while (this.#queues.size > 0 && !this.#isStopped) {
      const startedAtMs = clock.elapsedMs()
      const calls = this.#take()
      await this.#submit(await this.#answersTo(calls))
      const validators = replica.sets.next.powers.filter((power) => power > 0).length
      await this.#pause(
        startedAtMs + (1_000 * calls.length * validators) / answersPerSecond - clock.elapsedMs(),
      )
    }
    this.#isWorking = false
  }

  async #answersTo(calls: readonly Call[]): Promise<Message[]> {
    const { replica, votingKey, open, count } = this.#options
    await this.#loadCommittees()
    const validator = replica.sets.indexOf(votingKey) ?? -1
    const due = calls.flatMap((call) => {
      const called = decodeCall(call.data)
      const sealed = called && peekSealed(called)
      const committee = sealed && this.#committees.get(sealed.setNumber)
      if (called === undefined || sealed === undefined || typeof committee !== 'object') return []
      const { first = 0, count = 0 } = committee.members[validator] ?? {}
      const isOurs = count > 0 && isFor(committee, { ...sealed, sizeBytes: encodeMessage(called).length })
      return isOurs
        ? { ...call, setNumber: sealed.setNumber, request: { call: call.data, first, count } }
        : []
    })
    count('ignored', calls.length - due.length)
    if (due.length === 0) return []
    const replies = await open(due.map(({ request }) => request)).catch((error: Error) => this.#warn(error))
    return due.flatMap(({ id, blockId, namespace, setNumber }, at) => {
      const reply = replies?.[at]
      // Shares that match their checks are right whatever the set. A complaint is right only if the set is (Z5).
      if (reply === undefined || reply === null || !('shares' in reply || this.#tiedNumbers.has(setNumber))) {
        count(replies === undefined ? 'dropped' : 'ignored', 1)
        return []
      }
      count('shares' in reply ? 'shares' : 'complaint', 1)
      return { namespace, timestamp: 0, data: encodeAnswer({ ...reply, id, blockId, validator }) }
    })
  }

  /** Submits the answers like any other client, retrying while the mempool is full. */
  async #submit(answers: readonly Message[]): Promise<void> {
    while (answers.length > 0 && !this.#isStopped) {
      const result = await this.#options.replica.submit(answers, { client: 'sealed messages' })
      if (result.kind === 'accepted' || result.code !== 'pool-full') return
      await this.#pause(retryMs)
    }
  }

  /** Reads from the store, because `ValidatorSets` evicts old sets and a sealed message may refer to any set. */
  async #loadCommittees(): Promise<void> {
    const { genesis, replica, store } = this.#options
    if (this.#committees.has(replica.sets.next.set.number)) return
    const tied = [setOfGenesis(genesis), ...(await store.readSets()).map(({ set }) => set)]
    // Where two sets have one number, the later in this list counts.
    const sets = [...(await store.readServedSets()).map(({ set }) => set), ...tied]
    const newest = tied.at(-1)?.number ?? 0
    const byNumber = new Map(sets.filter(({ number }) => number <= newest).map((set) => [set.number, set]))
    this.#committees = new Map(
      [...byNumber].map(([number, set]) => [number, committeeOf(set, genesis.faultModel)]),
    )
    this.#tiedNumbers = new Set(tied.map(({ number }) => number))
  }

  /** Dequeues the oldest call of each namespace, round-robin. */
  #take(): Call[] {
    const calls: Call[] = []
    // The iteration also visits the entries that it moves to the end.
    for (const [namespace, queue] of this.#queues) {
      if (calls.length === callsPerStep) break
      const [call] = queue.values()
      if (call === undefined) continue
      calls.push(call)
      this.#remove(call)
      if (this.#queues.delete(namespace)) this.#queues.set(namespace, queue)
    }
    return calls
  }

  /** Drops the oldest calls of the busiest namespaces. Clients send unanswered calls again. */
  #trim(): void {
    if (this.#queuedBytes <= queuedMaxBytes) return
    for (const queue of [...this.#queues.values()].sort((a, b) => b.size - a.size))
      for (const call of queue.values()) {
        if (this.#queuedBytes <= queuedMaxBytes) return
        this.#remove(call)
        this.#options.count('dropped', 1)
      }
  }

  #remove({ namespace, id, data }: Call): void {
    const queue = this.#queues.get(namespace)
    queue?.delete(id)
    if (queue?.size === 0) this.#queues.delete(namespace)
    this.#queuedBytes -= data.length + entryBytes
  }

  /** Never resolves after `stop`. */
  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isStopped) this.#cancelPause = this.#options.clock.schedule(Math.max(0, ms), resolve)
    })
  }

  #warn({ message: reason }: Error): undefined {
    const { clock, log } = this.#options
    if (clock.elapsedMs() - this.#warnedAtMs < warnEveryMs || this.#isStopped) return
    this.#warnedAtMs = clock.elapsedMs()
    log.warn({ reason }, 'cannot help to open sealed messages')
  }
}
