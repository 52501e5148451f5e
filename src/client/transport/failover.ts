// Reads from several nodes without waiting for a timeout. A read is hedged: it also goes to the next node, and the first
// answer wins.
import { Attempts } from './attempts.ts'
import { Downloads } from './downloads.ts'
import { hedgeMs } from './endpoints.ts'
import { ClientError, cancelled, isWithheld, worstOf } from './errors.ts'
import { forNode, type CallContext, type OneNode } from './options.ts'
import { untilFrozen } from './probes.ts'
import { childOf, sleep } from './signals.ts'

export interface Hedging {
  /** As in `readOrder`. */
  readonly startAt?: number | undefined
  /** Resolves when the next node should be asked too, or when `signal` aborts. By default after `hedgeMs`. */
  readonly patience?: ((node: string, signal: AbortSignal) => Promise<unknown>) | undefined
  /** Called for each failure of a node. It may throw to end the race. */
  readonly onFailure?: ((error: ClientError) => void) | undefined
  /** Makes the race poll: it is called after each round without an answer, and may pause or throw. A node that is still
   *  working on an earlier round is not asked again, and can still win. */
  readonly betweenRounds?: ((round: Round, signal: AbortSignal) => Promise<void>) | undefined
}

interface Round extends Outcome<never> {
  /** Whether a node is still sending its answer. */
  readonly isFlowing: boolean
  /** Reports the failures since its last call. Call it unless the round ends the race with an error. */
  readonly reportFailures: () => void
}

export interface Outcome<T> {
  readonly answer?: T
  /** The errors of the nodes whose latest attempt failed. If all have, the caller throws the worst; the others are reported. */
  readonly errors: readonly ClientError[]
  /** Whether a node responded that it has no answer. */
  readonly hasNothing: boolean
}

/** Asks the nodes in turn, until one has an answer or all have been asked.
 *  @param ask resolves to undefined if the node has no answer. A `ClientError` counts as a failure of that node.
 *  @throws ClientError if the call is cancelled. */
export async function firstAnswer<T>(
  context: CallContext,
  ask: (context: OneNode) => Promise<T | undefined>,
  { startAt, patience = (_, signal) => sleep(hedgeMs, signal), onFailure, betweenRounds }: Hedging = {},
): Promise<Outcome<T>> {
  const { endpoints } = context
  const race = childOf(context.signal)
  /** In the order in which they were started. */
  const running = new Map<string, AbortController>()
  const downloads = new Downloads(endpoints.lostTrials)
  const results = new Map<string, ClientError | 'nothing'>()
  const attempts = new Attempts(context)
  const reportFailures = (): void => attempts.report()
  let end: { readonly answer: T } | { readonly thrown: unknown } | undefined
  const outcome = (): Outcome<never> => ({
    errors: [...results.values()].filter((result) => result !== 'nothing'),
    hasNothing: [...results.values()].includes('nothing'),
  })
  const attempt = async (node: string, signal: AbortSignal): Promise<void> => {
    try {
      const answer = await downloads.run(node, signal, (link) => ask({ ...forNode(context, node), ...link }))
      if (race.signal.aborted) return
      if (answer === undefined) return void results.set(node, 'nothing')
      const started = [...running.keys()]
      for (const loser of started.slice(0, started.indexOf(node))) endpoints.stalled(loser)
      end = { answer }
    } catch (error) {
      if (race.signal.aborted) return
      if (!(error instanceof ClientError)) throw error
      if (!isWithheld(error)) endpoints.failed(node)
      results.set(node, attempts.add(error))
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
      const nodes = endpoints.readOrder(context.nodes, startAt)
      if (running.size === nodes.length) await sleep(hedgeMs, running.values().next().value?.signal)
      for (const node of nodes)
        if (!running.has(node) && !race.signal.aborted) await patience(node, start(node))
      if (!race.signal.aborted)
        await betweenRounds?.({ ...outcome(), isFlowing: downloads.isFlowing, reportFailures }, race.signal)
    } while (betweenRounds !== undefined && !race.signal.aborted)
    // A slow node may be the only one with an answer. A frozen one is awaited only if no other has responded.
    while (running.size > 0 && !outcome().hasNothing && !race.signal.aborted)
      await Promise.race([...running.values()].map(({ signal }) => sleep(Infinity, signal)))
    await Promise.all([...running].map(([node, { signal }]) => untilFrozen(context, node, signal)))
  } catch (thrown) {
    end = { thrown }
  } finally {
    race.abort()
  }
  if (end !== undefined && 'thrown' in end) {
    attempts.report(end.thrown)
    throw end.thrown
  }
  const result = { ...outcome(), ...end }
  const isCancelled = end === undefined && context.signal?.aborted === true
  attempts.report(end !== undefined || result.hasNothing || isCancelled ? undefined : worstOf(result.errors))
  if (isCancelled) throw cancelled(context.nodes[0] ?? '', context.signal)
  return result
}
