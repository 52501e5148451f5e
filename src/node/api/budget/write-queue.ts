// A server's entry to the node's write budget. Large requests wait in arrival order, unparsed, so that votes, probes and
// small writes get their turn. Their bodies count against the server's memory meanwhile, which bounds the queue.
import type { Message } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { TokenBucket } from '../../../util/token-bucket.ts'
import type { Submission, SubmitRefusal } from '../ports.ts'
import { type ServerName, type WriteBudget, windowBytes } from './write-budget.ts'

/** Cost of one JSON array, object or field, expressed in bytes. */
const bytesPerPart = 64
/** A usual message has three parts. */
export const messageCostBytes = 3 * bytesPerPart
/** A request up to this cost waits only for earlier ones on its connection. */
export const smallBytes = 4 * 1024
const refusedClientsMax = 10_000

/** What a JSON text costs in time and memory: many small values cost as much as a large body. */
export function costOfJson(sizeBytes: number, parts: number): number {
  return Math.max(sizeBytes, parts * bytesPerPart)
}

export function costOfMessages(messages: readonly Message[]): number {
  return messages.reduce((sum, { data }) => sum + Math.max(data.length, messageCostBytes), 0)
}

export interface WriteTurn {
  /** Resolves when the work may start; undefined if it may start at once. */
  readonly due: Promise<void> | undefined
  /** Call once the work is done or has failed. Further calls have no effect. */
  end(): void
}

const freeTurn: WriteTurn = { due: undefined, end: () => undefined }

export class WriteQueue {
  readonly #budget: WriteBudget
  readonly #server: ServerName
  /** Number of waiting requests by connection. */
  readonly #connections = new Map<object | undefined, number>()
  /** Clients whose last large submission found the pool full. */
  readonly #refused = new BoundedMap<string, SubmitRefusal>(refusedClientsMax)
  /** Work that may be wasted on them. It is not zero, because a request may only repeat accepted messages. */
  readonly #waste: TokenBucket

  constructor(budget: WriteBudget, server: ServerName) {
    this.#budget = budget
    this.#server = server
    this.#waste = new TokenBucket({ perSecond: windowBytes, capacity: windowBytes }, budget.now())
  }

  /** @param connection requests that share one start in order, whatever their cost. */
  take(costBytes: number, connection?: object): WriteTurn {
    if (costBytes <= smallBytes && (connection === undefined || !this.#connections.has(connection)))
      return freeTurn
    const due = this.#budget.tryEnter(costBytes) ? undefined : this.#wait(costBytes, connection)
    let hasEnded = false
    const end = (): void => {
      if (!hasEnded) this.#budget.leave(costBytes)
      hasEnded = true
    }
    return { due, end }
  }

  /** Waits for a turn for work that is done before the event loop's next iteration. */
  async pass(costBytes: number, connection?: object): Promise<void> {
    const turn = this.take(costBytes, connection)
    await turn.due
    turn.end()
  }

  /** Submits messages in a turn of their own. */
  async submit(costBytes: number, client: string, submit: () => Promise<Submission>): Promise<Submission> {
    const turn = this.take(costBytes)
    try {
      if (turn.due !== undefined) await turn.due
      return this.knownRefusal(costBytes, client) ?? this.note(costBytes, client, await submit())
    } finally {
      turn.end()
    }
  }

  /** The refusal for a large request that is not worth reading, because the pool keeps refusing its client. */
  knownRefusal(costBytes: number, client: string): SubmitRefusal | undefined {
    const refusal = costBytes > smallBytes ? this.#refused.get(client) : undefined
    return refusal !== undefined && this.#waste.balance(this.#budget.now()) < 0 ? refusal : undefined
  }

  /** Records the outcome of a submission, and returns it. */
  note(costBytes: number, client: string, submission: Submission): Submission {
    if (costBytes <= smallBytes) return submission
    if (submission.kind === 'accepted') this.#refused.delete(client)
    else if (submission.code === 'pool-full') {
      this.#refused.set(client, { kind: 'refused', code: 'pool-full', reason: submission.reason })
      this.#waste.charge(Math.min(costBytes, windowBytes), this.#budget.now())
    }
    return submission
  }

  #wait(costBytes: number, connection: object | undefined): Promise<void> {
    this.#count(connection, 1)
    return new Promise((resolve) => {
      const start = (): void => {
        this.#count(connection, -1)
        resolve()
      }
      this.#budget.enqueue(this.#server, { costBytes, start })
    })
  }

  #count(connection: object | undefined, change: number): void {
    const count = (this.#connections.get(connection) ?? 0) + change
    if (count === 0) this.#connections.delete(connection)
    else this.#connections.set(connection, count)
  }
}
