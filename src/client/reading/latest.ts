// The one definition of "the latest block" (protocol N7): the highest that any of a client's nodes has. A node cannot
// always tell that it is behind, so no single one is asked. Every reader decides here whether a node is behind, by two rules:
// it says so (`CatchUp`), or it lacks a block that is known to be final (`lacking`).
import { tolerate } from '../transport/attempts.ts'
import { hedgeMs } from '../transport/endpoints.ts'
import { ClientError, worstOf } from '../transport/errors.ts'
import { bodyOf, problemDetail, type Reply } from '../transport/exchange.ts'
import type { CallContext, OneNode } from '../transport/options.ts'
import { unlessFrozen } from '../transport/probes.ts'
import { mostInformativeReply, requestJson } from '../transport/requests.ts'
import { pollMs, retry } from '../transport/retries.ts'
import { sleep } from '../transport/signals.ts'
import { askAll, type Survey } from '../transport/survey.ts'
import type { NodeStatus } from '../json/replies.ts'

/** The blocks that a node has. */
export interface Report {
  readonly node: string
  readonly firstHeight: number
  readonly height: number
  readonly status: NodeStatus & { readonly isBehind?: boolean; readonly isAtTip?: boolean }
}

/** @throws ClientError */
export async function reportOf(context: OneNode): Promise<Report> {
  const { node } = context
  const status = bodyOf<NodeStatus>(await requestJson(context, { path: '/v1/status' }), 'finalHeight')
  const { firstHeight = 1, finalHeight: height } = status
  if ([firstHeight, height].every((each) => Number.isSafeInteger(each) && each >= 0))
    return { node, firstHeight, height, status }
  throw new ClientError('bad-reply', `${node} reports a height that is not valid`, { node })
}

export function survey(context: CallContext): Promise<Survey<Report>> {
  return askAll(context, reportOf, ({ status }) => status.isReady)
}

/** Why an answer would be incomplete. */
export class Shortfall extends ClientError {
  /** Whether the missing blocks are known to exist, so that a long wait can pay off. */
  readonly isCertain: boolean

  /** @param problem completes the sentence that starts with the node. */
  constructor(node: string, problem: string, certainty: 'certain' | 'uncertain') {
    super('busy', `${node} ${problem}`, { node })
    this.isCertain = certainty === 'certain'
  }
}

/** Whether the node says that it knows of blocks that it lacks. One that merely reaches no validator does not count, because
 *  the chain may be halted, and must remain readable then. */
export function isCatchingUp({ status }: Report): boolean {
  return status.reasonCode === 'catching-up' || status.isBehind === true
}

/** Whether the node is neither behind nor cut off, by its own word. */
export function isReady(report: Report): boolean {
  return report.status.isReady !== false && !isCatchingUp(report)
}

/** One call's wait for nodes that are catching up. It begins if one of the nodes that are furthest ahead is, and none of
 *  them is ready. A node that stops or restarts no longer says that it is behind, so only a ready node with at least that
 *  node's blocks ends the wait. */
export class CatchUp {
  #awaited: Report | undefined

  /** Defined while the call must wait. @param reports the nodes' newest. */
  shortfallOf(reports: readonly Report[]): Shortfall | undefined {
    const highest = Math.max(this.#awaited?.height ?? 0, ...reports.map(({ height }) => height))
    const behind = reports.find((report) => report.height === highest && isCatchingUp(report))
    this.#awaited = behind ?? this.#awaited
    if (this.#awaited === undefined) return undefined
    const { node, height, status } = this.#awaited
    if (reports.some((report) => report.height >= height && isReady(report))) {
      this.#awaited = undefined
      return undefined
    }
    const problem = `is behind: it has blocks up to ${height}, and is not ready (${status.reason})`
    return new Shortfall(node, problem, 'certain')
  }
}

/** For a node's answer from up to `height`, where some node has said that it is catching up. Only a ready node at the same
 *  height overrules that. */
export function unlessOverruled(
  node: string,
  height: number,
  reports: readonly Report[],
): Shortfall | undefined {
  if (reports.some((report) => report.height === height && isReady(report))) return undefined
  return new Shortfall(
    node,
    `is behind: it has blocks up to ${height}, but a node knows of later ones`,
    'certain',
  )
}

/** A node can be a few blocks behind without knowing it. */
const uncertainWaitMs = 3_000

/** Repeats a read after a `Shortfall`: for up to `catchUpTimeoutMs`, or 3 s if nothing shows that the missing blocks exist. */
export function untilCaughtUp<T>(context: CallContext, read: () => Promise<T>): Promise<T> {
  const lastAtMs = context.now() + uncertainWaitMs - pollMs
  return retry(
    context,
    read,
    (error) =>
      error instanceof Shortfall && (error.isCertain || context.now() <= lastAtMs) ? pollMs : undefined,
    context.catchUpTimeoutMs,
  )
}

/** Repeats a lookup while its result is negative, no node that says so is ready, and one has said that it is behind
 *  (protocol CL7). That statement holds for the whole call, because the node may stop, or restart and forget it. As in
 *  `CatchUp`, a node that merely reaches no validator may answer otherwise.
 *  @param lookUp passes the nodes' negative responses to `requireCaughtUp` before it concludes that the chain lacks something.
 *  @throws ClientError `busy` after `catchUpTimeoutMs`. */
export function lookUpInChain<T>(
  context: CallContext,
  lookUp: (requireCaughtUp: (replies: readonly Reply[]) => void) => Promise<T>,
): Promise<T> {
  let earlier: Reply[] = []
  return untilCaughtUp(context, () =>
    lookUp((replies) => {
      const best = mostInformativeReply([...replies, ...earlier])
      if (best?.notReady !== 'catching-up') return
      earlier = [best]
      throw new Shortfall(
        best.node,
        `is behind: ${problemDetail(best.body) ?? 'it is catching up'}`,
        'certain',
      )
    }),
  )
}

/** A block that the caller knows to be final. */
export interface KnownBlock {
  readonly height: number
  /** Where it knows that from, such as "the cursor". Absent if a node has shown the block in this call. */
  readonly source?: string
}

/** Defined if a node lacks a known block. One from an earlier call may have been rolled back, so it is uncertain. */
export function lacking(
  { node, height }: Pick<Report, 'node' | 'height'>,
  known: KnownBlock | undefined,
): Shortfall | undefined {
  if (known === undefined || height >= known.height) return undefined
  const [own, { source }] = [`it has blocks up to ${height}`, known]
  return source === undefined
    ? new Shortfall(node, `is behind: ${own}, but block ${known.height} is final`, 'certain')
    : new Shortfall(
        node,
        `is behind ${source}: ${own}, but ${source} is at block ${known.height}`,
        'uncertain',
      )
}

export interface Latest extends Report {
  /** The oldest block that any node retains. */
  readonly oldestHeight: number
  /** The nodes that responded, the one that is furthest ahead first. */
  readonly nodes: readonly string[]
  /** Why the other nodes were left out. */
  readonly errors: readonly ClientError[]
}

/** The report of the node that is furthest ahead, whether or not it is current.
 *  @throws ClientError if there is no report. */
export function highestOf({ answers, errors }: Survey<Report>): Latest & { readonly reports: Report[] } {
  const reports = answers.toSorted(
    (a, b) => b.height - a.height || Number(b.status.isReady) - Number(a.status.isReady),
  )
  const [top] = reports
  if (top === undefined) throw worstOf(errors)
  const oldestHeight = Math.min(...reports.map(({ firstHeight }) => firstHeight))
  return { ...top, oldestHeight, nodes: reports.map(({ node }) => node), errors, reports }
}

/** The latest block. Waits while the nodes are catching up, or lack the `known` block.
 *  @param ask the source of the reports, for callers that verify them.
 *  @param catchUp for callers that repeat this after an error, and must not forget what they were waiting for.
 *  @throws ClientError `busy` if they stay behind, or the error of a node if none responds. */
export function latestOf(
  context: CallContext,
  known?: KnownBlock,
  ask: typeof survey = survey,
  catchUp: CatchUp = new CatchUp(),
): Promise<Latest> {
  return untilCaughtUp(context, async () => {
    const latest = highestOf(await ask(context))
    const written = { height: context.endpoints.writtenHeight, source: "this client's last write" }
    const shortfall =
      catchUp.shortfallOf(latest.reports) ?? lacking(latest, known) ?? lacking(latest, written)
    if (shortfall !== undefined) throw shortfall
    return latest
  })
}

const statusTimeoutMs = 5_000

/** Another node that has the block at `height`, if one responds. They take turns, so that two faulty ones cannot pass a
 *  reader back and forth. */
export async function otherWithBlock(
  context: CallContext,
  node: string,
  height: number,
): Promise<string | undefined> {
  const quick = { ...context, busyTimeoutMs: 0, timeoutMs: statusTimeoutMs }
  const nodes = [...new Set(context.nodes)]
  const others = [...nodes.slice(nodes.indexOf(node) + 1), ...nodes.slice(0, nodes.indexOf(node))]
  const reports = await Promise.all(
    others.map((other) => tolerate(quick, () => unlessFrozen(quick, other, reportOf))),
  )
  return reports.find((report) => !(report instanceof ClientError) && report.height >= height)?.node
}

/** Resolves to true once the node is still below a block that another had a second earlier. Resolves to false if it
 *  is not, or when `context.signal` aborts. It asks nothing during the first second. */
export async function isLagging(context: CallContext, node: string): Promise<boolean> {
  if (context.nodes.every((other) => other === node)) return false
  let wanted = 0
  for (const isSecondLook of [false, true]) {
    await sleep(hedgeMs, context.signal)
    const latest = await tolerate(context, async () => highestOf(await survey(context)))
    const answers = latest instanceof ClientError ? [] : latest.reports
    const own = answers.find((report) => report.node === node)
    if (own === undefined) return false
    if (!isSecondLook) wanted = Math.max(...answers.map(({ height }) => height))
    if (own.height >= wanted) return false
  }
  return true
}
