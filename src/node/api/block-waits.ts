// Long polling for proofs: holds a request until a block has something for its reader, who then gets it at once.
import type { FastifyReply } from 'fastify'
import { matchesOf, type Selection } from '../../proofs/selection.ts'
import { compareNamespaces } from '../../core/sequencing/roots.ts'
import type { Height } from '../../core/types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import type { RateLimit } from './options.ts'
import type { ApiPorts } from './ports.ts'
import { Waits } from './waiting.ts'

interface Wanted {
  readonly from: Height
  readonly to: Height
  /** Without it, any block ends the wait. */
  readonly selection?: Selection
  readonly waitMs: number
}

/** Blocks without a message of the selection end a wait only after this time, so that a quiet namespace of a busy chain
 *  does not cost a request for every block. */
const quietMinMs = 500
/** A client with many waiting requests gets such answers less often: together they use this share of its rate limit. */
const quietShare = 1 / 4
/** On a busy chain, a reader that has caught up is behind again when its next request arrives. So a request is also held
 *  if up to this many of its blocks are already final. */
const missedMax = 16

type SortedNames = readonly { readonly namespace: string }[]

type Source = Pick<ApiPorts, 'tipHeight' | 'onFinalBlock' | 'block'>

export class BlockWaits {
  readonly #source: Source
  readonly #room: () => number
  readonly #waits = new Waits(() => Number.POSITIVE_INFINITY)
  readonly #quietMsPerWait: number
  /** The number of held requests, by client. */
  readonly #heldCounts = new Map<string, number>()
  /** The namespaces of the newest blocks that requests have waited for. */
  readonly #newest = new BoundedMap<Height, Promise<SortedNames>>(2 * missedMax)

  /** @param room how many requests may be held now. Further ones are answered at once. */
  constructor(source: Source, room: () => number, { requestsPerSecond }: RateLimit) {
    this.#source = source
    this.#room = room
    this.#quietMsPerWait = 1_000 / (quietShare * requestsPerSecond)
  }

  get count(): number {
    return this.#waits.count
  }

  /** Whether one more connection may be held open, by a long poll or by a stream. */
  get hasRoom(): boolean {
    return this.#waits.count < this.#room()
  }

  /** Resolves when the request should be answered, whether or not its block is final by then. */
  async hold({ raw: response, request }: FastifyReply, wanted: Wanted): Promise<void> {
    const { from, to, selection, waitMs } = wanted
    const answerAt = selection === undefined ? from : Math.min(to, from + missedMax)
    if (waitMs === 0 || !this.hasRoom || this.#source.tipHeight() >= Math.max(from, answerAt)) return
    const client = request.clientAddress
    const quietMs = Math.max(quietMinMs, this.#count(client, 1) * this.#quietMsPerWait)
    try {
      await this.#waits.run({ response, timeoutMs: waitMs }, (signal) => this.#wait(wanted, quietMs, signal))
    } finally {
      this.#count(client, -1)
    }
  }

  /** Ends all waits and refuses new ones. */
  close(): void {
    this.#waits.close()
  }

  /** Changes the number of a client's held requests, and returns it. */
  #count(client: string, change: number): number {
    const count = (this.#heldCounts.get(client) ?? 0) + change
    if (count === 0) this.#heldCounts.delete(client)
    else this.#heldCounts.set(client, count)
    return count
  }

  async #wait({ from, to, selection }: Wanted, quietMs: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    let isAnyWanted = selection === undefined
    const timer = setTimeout(() => {
      isAnyWanted = true
      if (this.#source.tipHeight() >= from) resolve()
    }, quietMs)
    const unsubscribe = this.#source.onFinalBlock(({ height, messageIds }) => {
      if (height < from) return
      if (isAnyWanted || height >= to) resolve()
      else if (messageIds.length > 0)
        void this.#namespacesAt(height).then((all) => hasMatch(all, selection) && resolve())
    })
    signal.addEventListener('abort', () => resolve())
    void this.#hasFinalMatch(from, selection).then((isFound) => isFound && resolve())
    await promise
    clearTimeout(timer)
    unsubscribe()
  }

  /** Whether a block that is already final has a message of the selection. */
  async #hasFinalMatch(from: Height, selection: Selection | undefined): Promise<boolean> {
    const tip = this.#source.tipHeight()
    for (let height = from; height <= tip; height++)
      if (hasMatch(await this.#namespacesAt(height), selection)) return true
    return false
  }

  /** Empty if the block cannot be read; the proof then reports that. */
  #namespacesAt(height: Height): Promise<SortedNames> {
    const known = this.#newest.get(height)
    if (known !== undefined) return known
    const namespaces = this.#source.block(height).then(
      (view) => {
        const names = new Set(
          view?.kind === 'final' ? view.messages.map(({ message }) => message.namespace) : [],
        )
        const named = [...names].filter((name) => name !== undefined)
        return named.sort(compareNamespaces).map((namespace) => ({ namespace }))
      },
      () => [],
    )
    this.#newest.set(height, namespaces)
    return namespaces
  }
}

function hasMatch(names: SortedNames, selection: Selection = []): boolean {
  return selection.map((pattern) => matchesOf(pattern, names)).some(({ first, end }) => first < end)
}
