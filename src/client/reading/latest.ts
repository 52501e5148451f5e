// The one definition of "the latest block" (protocol N7): the highest that any of a client's nodes has. A node cannot
// always tell that it is behind, so no single one is asked.
import { childOf, sleep } from '../core/durations.ts'
import { ClientError, worstOf } from '../core/errors.ts'
import { bodyOf } from '../core/exchange.ts'
import { at, hedgeMs } from '../core/failover.ts'
import { type HttpOptions, type OneNode, requestJson } from '../core/requests.ts'
import type { NodeStatus } from '../json/replies.ts'

export interface Survey<T> {
  /** In the order of the nodes. */
  readonly answers: readonly T[]
  /** One for each node that failed or was too slow. */
  readonly errors: readonly ClientError[]
}

/** How much longer than the first node the others may take, and how much more if no answer so far is reliable. */
const graceMs = { usual: hedgeMs, extra: 2 * hedgeMs } as const
/** A node that has just kept the client waiting gets this share of the grace period. */
const suspectShare = 0.05

/** Asks all nodes at once. A node that hangs delays this by a second, and then hardly at all for 30 s. */
export async function askAll<T>(
  http: HttpOptions,
  ask: (http: OneNode) => Promise<T>,
  isReliable: (answer: T) => boolean = () => true,
): Promise<Survey<T>> {
  const firstAnswer = Promise.withResolvers<void>()
  let hasReliable = false
  const giveUp = async (node: string, signal: AbortSignal): Promise<never> => {
    const share = http.health.isSuspect(node) ? suspectShare : 1
    await firstAnswer.promise
    await sleep(share * graceMs.usual, signal)
    if (!hasReliable) await sleep(share * graceMs.extra, signal)
    if (!signal.aborted) http.health.lost(node)
    throw new ClientError('timeout', `${node} did not respond in time`, { node })
  }
  const attempt = async (node: string): Promise<{ readonly answer: T } | ClientError> => {
    const own = childOf(http.signal)
    try {
      const answer = await Promise.race([ask(at(http, node, own.signal)), giveUp(node, own.signal)])
      hasReliable ||= isReliable(answer)
      firstAnswer.resolve()
      return { answer }
    } catch (error) {
      if (error instanceof ClientError) return error
      throw error
    } finally {
      own.abort()
    }
  }
  const results = await Promise.all([...new Set(http.nodes)].map(attempt))
  return {
    answers: results.flatMap((result) => (result instanceof ClientError ? [] : [result.answer])),
    errors: results.filter((result) => result instanceof ClientError),
  }
}

/** The blocks that a node has. */
export interface Report {
  readonly node: string
  readonly firstHeight: number
  readonly height: number
  readonly status: NodeStatus
}

/** @throws ClientError */
export async function reportOf(http: OneNode): Promise<Report> {
  const { node } = http
  const status = bodyOf<NodeStatus>(await requestJson(http, { path: '/v1/status' }), 'finalHeight')
  const { firstHeight = 1, finalHeight: height } = status
  if ([firstHeight, height].every((each) => Number.isSafeInteger(each) && each >= 0))
    return { node, firstHeight, height, status }
  throw new ClientError('bad-reply', `${node} reports a height that is not valid`, { node })
}

export function survey(http: HttpOptions): Promise<Survey<Report>> {
  return askAll(http, reportOf, ({ status }) => status.isReady)
}

/** Why an answer would be incomplete. */
export interface Shortfall {
  readonly node: string
  /** Completes the sentence that starts with the node. */
  readonly problem: string
  /** Whether the missing blocks are known to exist, so that a long wait can pay off. */
  readonly isCertain: boolean
}

/** Defined if even the nodes that are furthest ahead know of blocks that they lack. A node that merely reaches no
 *  validator does not count, because the chain may be halted, and must remain readable then. */
export function catchingUp(reports: readonly Report[]): Shortfall | undefined {
  const height = Math.max(...reports.map((report) => report.height))
  const ahead = reports.filter((report) => report.height === height)
  const [first] = ahead
  if (first === undefined || ahead.some(({ status }) => status.reasonCode !== 'catching-up')) return undefined
  const problem = `is behind: it has blocks up to ${height}, and is not ready (${first.status.reason})`
  return { node: first.node, problem, isCertain: true }
}

const pollMs = 250
/** A node can be a few blocks behind without knowing it. */
const uncertainWaitMs = 3_000

/** Returns a function that pauses between attempts: for up to `busyTimeoutMs` in all, or 3 s if nothing shows that the
 *  missing blocks exist. Then it throws a ClientError `busy`. */
export function waiterOf(http: HttpOptions): (shortfall: Shortfall) => Promise<void> {
  const startedAt = http.now()
  return async ({ node, problem, isCertain }) => {
    const limitMs = Math.min(http.busyTimeoutMs, isCertain ? Infinity : uncertainWaitMs)
    if (http.now() + pollMs - startedAt > limitMs || http.signal?.aborted)
      throw new ClientError('busy', `${node} ${problem}`, { node })
    await http.sleep(pollMs, http.signal)
  }
}

/** A block that the caller knows to be final. */
export interface KnownBlock {
  readonly height: number
  /** Where it knows that from, such as "the cursor". */
  readonly source: string
}

/** Defined if a node lacks a known block. */
export function lacking({ node, height }: Report, known: KnownBlock | undefined): Shortfall | undefined {
  if (known === undefined || height >= known.height) return undefined
  const problem = `is behind ${known.source}: it has blocks up to ${height}, but ${known.source} is at block ${known.height}`
  return { node, problem, isCertain: false }
}

export interface Latest extends Report {
  /** The oldest block that any node retains. */
  readonly oldestHeight: number
  /** The nodes that responded, the one that is furthest ahead first. */
  readonly nodes: readonly string[]
  /** Why the other nodes were left out. */
  readonly errors: readonly ClientError[]
}

/** The report of the node that is furthest ahead, whether or not it is current. Leaves out nodes that are not on the
 *  chain of the first. @throws ClientError if there is no report. */
export function highestOf({ answers, errors }: Survey<Report>): Latest & { readonly reports: Report[] } {
  const reports = answers
    .filter(({ status }) => status.genesisHash === answers[0]?.status.genesisHash)
    .sort((a, b) => b.height - a.height || Number(b.status.isReady) - Number(a.status.isReady))
  const [top] = reports
  if (top === undefined) throw worstOf(errors)
  const oldestHeight = Math.min(...reports.map(({ firstHeight }) => firstHeight))
  return { ...top, oldestHeight, nodes: reports.map(({ node }) => node), errors, reports }
}

/** The latest block. Waits while the nodes are catching up, or lack the `known` block.
 *  @param ask the source of the reports, for callers that verify them.
 *  @throws ClientError `busy` if they stay behind, or the error of a node if none responds. */
export async function latestOf(
  http: HttpOptions,
  known?: KnownBlock,
  ask: typeof survey = survey,
): Promise<Latest> {
  const wait = waiterOf(http)
  for (;;) {
    const latest = highestOf(await ask(http))
    const shortfall = catchingUp(latest.reports) ?? lacking(latest, known)
    if (shortfall === undefined) return latest
    await wait(shortfall)
  }
}

/** Resolves to true once the node is still below a block that another had a second earlier. Resolves to false if it
 *  is not, or when `http.signal` aborts. It asks nothing during the first second. */
export async function isLagging(http: HttpOptions, node: string): Promise<boolean> {
  if (http.nodes.every((other) => other === node)) return false
  let wanted = 0
  for (const isSecondLook of [false, true]) {
    await sleep(hedgeMs, http.signal)
    if (http.signal?.aborted) return false
    const { answers } = await survey(http)
    const own = answers.find((report) => report.node === node)
    if (own === undefined) return false
    if (!isSecondLook) wanted = highestOf({ answers: [own, ...answers], errors: [] }).height
    if (own.height >= wanted) return false
  }
  return true
}
