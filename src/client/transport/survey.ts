// Asks all of a client's nodes at once, without waiting long for one that hangs.
import { Attempts } from './attempts.ts'
import { hedgeMs } from './endpoints.ts'
import { ClientError, cancelled, worstOf } from './errors.ts'
import { forNode, type CallContext, type OneNode } from './options.ts'
import { childOf, sleep } from './signals.ts'

export interface Survey<T> {
  /** In the order of the nodes. */
  readonly answers: readonly T[]
  /** One for each node that failed or was too slow. If all have, the caller throws the worst; the others are reported. */
  readonly errors: readonly ClientError[]
}

/** How much longer than the first node the others may take, and how much more if no answer so far is reliable. */
const graceMs = { usual: hedgeMs, extra: 2 * hedgeMs } as const
/** A node that has just kept the client waiting gets this share of the grace period. */
const suspectShare = 0.05

/** Asks all nodes at once. A node that hangs delays this by a second, and then hardly at all for 30 s.
 *  @throws ClientError if the call is cancelled. */
export async function askAll<T>(
  context: CallContext,
  ask: (context: OneNode) => Promise<T>,
  isReliable: (answer: T) => boolean = () => true,
): Promise<Survey<T>> {
  const { endpoints } = context
  const firstAnswer = Promise.withResolvers<void>()
  let hasReliable = false
  const giveUp = async (node: string, signal: AbortSignal): Promise<never> => {
    const share = endpoints.of(node).isSuspect ? suspectShare : 1
    await firstAnswer.promise
    await sleep(share * graceMs.usual, signal)
    if (!hasReliable) await sleep(share * graceMs.extra, signal)
    if (!signal.aborted) endpoints.stalled(node)
    throw new ClientError('timeout', `${node} did not respond in time`, { node })
  }
  const attempt = async (node: string): Promise<{ readonly answer: T }> => {
    const own = childOf(context.signal)
    try {
      const asking = endpoints.inTurn(node, own.signal, () => ask(forNode(context, node, own.signal)))
      const answer = await Promise.race([asking, giveUp(node, own.signal)])
      hasReliable ||= isReliable(answer)
      firstAnswer.resolve()
      return { answer }
    } finally {
      own.abort()
    }
  }
  const attempts = new Attempts(context)
  const results = await Promise.all(
    [...new Set(context.nodes)].map((node) => attempts.run(() => attempt(node))),
  )
  const errors = results.filter((result) => result instanceof ClientError)
  attempts.report(errors.length < results.length || context.signal?.aborted ? undefined : worstOf(errors))
  if (context.signal?.aborted) throw cancelled(context.nodes[0] ?? '', context.signal)
  return {
    answers: results.flatMap((result) => (result instanceof ClientError ? [] : [result.answer])),
    errors,
  }
}
