// Long polling for proofs: holds a request whose first block is not final yet, so that a reader gets it at once.
import type { FastifyReply } from 'fastify'
import { matchesOf, type Selection } from '../proofs/selection.ts'
import { compareNamespaces } from '../sequencing/roots.ts'
import type { Height } from '../types/index.ts'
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

type SortedNames = readonly { readonly namespace: string }[]

type Source = Pick<ApiPorts, 'tipHeight' | 'onFinalBlock' | 'block'>

export class BlockWaits {
  readonly #source: Source
  readonly #waits: Waits
  readonly #quietMsPerWait: number
  /** The number of held requests, by client. */
  readonly #heldCounts = new Map<string, number>()
  /** The namespaces of the newest block that a request has waited for. */
  #newest: { readonly height: Height; readonly namespaces: Promise<SortedNames> } | undefined

  /** @param maxWaiting further requests are not held. */
  constructor(source: Source, maxWaiting: number, { requestsPerSecond }: RateLimit) {
    this.#source = source
    this.#waits = new Waits(maxWaiting)
    this.#quietMsPerWait = 1_000 / (quietShare * requestsPerSecond)
  }

  /** Resolves when the request should be answered, whether or not its block is final by then. */
  async hold({ raw: response, request }: FastifyReply, wanted: Wanted): Promise<void> {
    if (wanted.waitMs === 0 || this.#source.tipHeight() >= wanted.from) return
    const client = request.clientAddress
    const quietMs = Math.max(quietMinMs, this.#count(client, 1) * this.#quietMsPerWait)
    try {
      await this.#waits.run({ response, timeoutMs: wanted.waitMs }, (signal) =>
        this.#wait(wanted, quietMs, signal),
      )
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
    await promise
    clearTimeout(timer)
    unsubscribe()
  }

  /** Empty if the block cannot be read; the proof then reports that. */
  #namespacesAt(height: Height): Promise<SortedNames> {
    if (this.#newest?.height === height) return this.#newest.namespaces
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
    this.#newest = { height, namespaces }
    return namespaces
  }
}

function hasMatch(names: SortedNames, selection: Selection = []): boolean {
  return selection.map((pattern) => matchesOf(pattern, names)).some(({ first, end }) => first < end)
}
