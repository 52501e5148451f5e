// Searches a namespace for the answers that open its sealed messages. The explorer never sends a request to open.
import { decodeAnswer, type SealedAnswer } from '../../core/codec/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Opening, OpeningJob } from '../logic/opening.ts'
import { nodeNow } from './clock.ts'
import { finalHeight } from './feed.ts'
import { readMessages } from './namespaces.ts'
import { syncValidatorSets, verify } from './verifier.ts'

/** Messages that one search reads. */
export const searchedMax = 10_000

/** The answers in a namespace from some point on. All bids with the same starting point share one search. */
class Search {
  readonly answers = new Map<string, SealedAnswer[]>()
  #query: Record<string, string>
  readonly #namespace: string
  readonly #until: number
  #count = 0
  /** The node's height when the search last reached the end of the namespace. */
  #endHeight = -1
  #reading: Promise<void> | undefined

  /** @param until the block time at which the search ends. */
  constructor(namespace: string, start: Record<string, string>, until: number) {
    this.#namespace = namespace
    this.#query = start
    this.#until = until
  }

  get isExhausted(): boolean {
    return this.#count >= searchedMax
  }

  /** Reads the next page; false if there is none. */
  async advance(): Promise<boolean> {
    if (this.isExhausted || this.#endHeight >= finalHeight.peek()) return false
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined
    })
    await this.#reading
    return true
  }

  async #read(): Promise<void> {
    const height = finalHeight.peek()
    const limit = String(Math.min(1_000, 100 + this.#count))
    const { messages, next, isEnd } = await readMessages(this.#namespace, { ...this.#query, limit })
    for (const { data } of messages) {
      const answer = decodeAnswer(data)
      if (answer === undefined) continue
      if (!this.answers.has(answer.id)) this.answers.set(answer.id, [])
      this.answers.get(answer.id)?.push(answer)
    }
    this.#count += messages.length
    if (next !== null) this.#query = { from: next }
    if (isEnd || messages.length === 0) this.#endHeight = height
    if ((messages.at(-1)?.time ?? 0) >= this.#until) this.#endHeight = Infinity
  }
}

const searches = new BoundedMap<string, Search>(256)

function searchOf(namespace: string, start: Record<string, string>, until = Infinity): Search {
  const key = JSON.stringify([namespace, start, until])
  const search = searches.get(key) ?? new Search(namespace, start, until)
  searches.set(key, search)
  return search
}

export type FoundOpening = Opening & { readonly isExhausted?: boolean }

/** Returns a function that gives the current state of a final sealed message. Each call continues the search. */
export function watchOpening(
  bid: Omit<OpeningJob, 'answers'> & { readonly id: string; readonly opensAt: number },
): () => Promise<FoundOpening> {
  const { id, height, opensAt, message } = bid
  const { namespace = '' } = message
  let opening: Opening | undefined
  let usedCount = 0
  return async () => {
    if (opening === undefined) {
      await syncValidatorSets(height)
      opening = await verify({ kind: 'opening', ...bid, answers: [] })
    }
    if (opening.verdict !== 'pending' || nodeNow() < opensAt) return opening
    // Validators answer after the deadline. But a sender can publish the shares earlier, and then nobody asks them to.
    const both = [
      searchOf(namespace, { since: String(opensAt) }),
      searchOf(namespace, { from: String(height + 1) }, opensAt),
    ]
    for (const search of both)
      do {
        const answers = both.flatMap((each) => each.answers.get(id) ?? [])
        if (answers.length !== usedCount) opening = await verify({ kind: 'opening', ...bid, answers })
        usedCount = answers.length
        if (opening.verdict !== 'pending') return opening
      } while (await search.advance())
    return { ...opening, isExhausted: both.some(({ isExhausted }) => isExhausted) }
  }
}
