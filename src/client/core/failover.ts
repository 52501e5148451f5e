// Fails over between nodes without waiting for a timeout. A read is hedged: it also goes to the next node, and the
// first answer wins. A write stays with its node until that node fails or is frozen.
import { Downloads } from './downloads.ts'
import { childOf, sleep } from './durations.ts'
import { ClientError, isWithheld } from './errors.ts'
import type { Nodes } from './endpoints.ts'

/** A client's options, narrowed to one node. */
export type At<H extends Nodes> = H & { readonly node: string }

/** A node that has not answered after this time is no longer the only one asked. */
export const hedgeMs = 1_000

export function at<H extends Nodes>(http: H, node: string, signal = http.signal): At<H> {
  return { ...http, nodes: [node], node, signal }
}

/** Runs requests to one node, and cancels them if it is frozen while another of `http.nodes` responds.
 *  @throws ClientError `timeout` in that case. */
export function unlessFrozen<H extends Nodes, T>(
  http: H,
  node: string,
  ask: (http: At<H>) => Promise<T>,
): Promise<T> {
  if (http.nodes.length < 2) return ask(at(http, node))
  const watch = childOf(http.signal)
  return new Promise<T>((resolve, reject) => {
    ask(at(http, node, watch.signal)).then(resolve, reject)
    void http.health.untilFrozen(http, node, watch.signal).then((isFrozen) => {
      if (isFrozen) reject(new ClientError('timeout', `${node} has stopped responding`, { node }))
    })
  }).finally(() => watch.abort())
}

export interface Race {
  /** Index of the node to ask first, unless it failed recently. */
  readonly startAt?: number | undefined
  /** Resolves when the next node should be asked too, or when `signal` aborts. By default after `hedgeMs`. */
  readonly patience?: ((node: string, signal: AbortSignal) => Promise<unknown>) | undefined
  /** Called for each failure of a node. It may throw to end the race. */
  readonly onFailure?: ((error: ClientError) => void) | undefined
  /** Makes the race poll: it is called after each round without an answer, and may pause or throw. A node that is still
   *  working on an earlier round is not asked again, and can still win. */
  readonly betweenRounds?: ((outcome: Outcome<never>, signal: AbortSignal) => Promise<void>) | undefined
}

export interface Outcome<T> {
  readonly answer?: T
  /** The errors of the nodes whose latest attempt failed. */
  readonly errors: readonly ClientError[]
  /** Whether a node responded that it has no answer. */
  readonly hasNothing: boolean
}

/** Asks the nodes in turn, until one has an answer, all have been asked, or `http.signal` aborts.
 *  @param ask resolves to undefined if the node has no answer. A `ClientError` counts as a failure of that node. */
export async function firstAnswer<H extends Nodes, T>(
  http: H,
  ask: (http: At<H>) => Promise<T | undefined>,
  { startAt, patience = (_, signal) => sleep(hedgeMs, signal), onFailure, betweenRounds }: Race = {},
): Promise<Outcome<T>> {
  const { health } = http
  const race = childOf(http.signal)
  /** In the order in which they were started. */
  const running = new Map<string, AbortController>()
  const downloads = new Downloads(health.lostTrials)
  const results = new Map<string, ClientError | 'nothing'>()
  let end: { readonly answer: T } | { readonly thrown: unknown } | undefined
  const outcome = (): Outcome<never> => ({
    errors: [...results.values()].filter((result) => result !== 'nothing'),
    hasNothing: [...results.values()].includes('nothing'),
  })
  const attempt = async (node: string, signal: AbortSignal): Promise<void> => {
    try {
      const answer = await downloads.run(node, signal, (link) => ask({ ...at(http, node), ...link }))
      if (race.signal.aborted) return
      if (answer === undefined) return void results.set(node, 'nothing')
      const started = [...running.keys()]
      for (const loser of started.slice(0, started.indexOf(node))) health.lost(loser)
      end = { answer }
    } catch (error) {
      if (race.signal.aborted) return
      if (!(error instanceof ClientError)) throw error
      if (!isWithheld(error)) health.failed(node)
      results.set(node, error)
      onFailure?.(error)
    }
  }
  /** Starts an attempt, and returns a signal that aborts when it ends. */
  const start = (node: string): AbortSignal => {
    const controller = new AbortController()
    running.set(node, controller)
    results.delete(node)
    void attempt(node, controller.signal)
      .catch((thrown: unknown) => {
        end ??= { thrown }
      })
      .then(() => {
        if (end !== undefined) race.abort()
        controller.abort()
        running.delete(node)
      })
    return controller.signal
  }
  race.signal.addEventListener('abort', () => {
    for (const controller of running.values()) controller.abort()
  })
  try {
    do {
      const nodes = health.inOrder(http.nodes, startAt)
      if (running.size === nodes.length) await sleep(hedgeMs, running.values().next().value?.signal)
      for (const node of nodes)
        if (!running.has(node) && !race.signal.aborted) await patience(node, start(node))
      if (!race.signal.aborted) await betweenRounds?.(outcome(), race.signal)
    } while (betweenRounds !== undefined && !race.signal.aborted)
    // A slow node may be the only one with an answer. A frozen one is awaited only if no other has responded.
    while (running.size > 0 && !outcome().hasNothing && !race.signal.aborted)
      await Promise.race([...running.values()].map(({ signal }) => sleep(Infinity, signal)))
    await Promise.all([...running].map(([node, { signal }]) => health.untilFrozen(http, node, signal)))
  } finally {
    race.abort()
  }
  if (end !== undefined && 'thrown' in end) throw end.thrown
  return { ...outcome(), ...end }
}
