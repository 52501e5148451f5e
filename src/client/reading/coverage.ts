// Decides whether a node's answer covers the range that was asked for (protocol N8), and finds a node whose answer
// does. A node that lags or has pruned answers for the blocks that it has, which looks like a complete answer.
import { isDenied, worstOf } from '../transport/errors.ts'
import { firstAnswer } from '../transport/failover.ts'
import type { CallContext, OneNode } from '../transport/options.ts'
import { requireValid } from '../transport/requests.ts'
import { CatchUp, lacking, type Report, Shortfall, survey, unlessOverruled, untilCaughtUp } from './latest.ts'

/** The two ends of a range of blocks. */
export type End = 'oldest' | 'newest'

/** One node's answer, with the blocks that it is based on. */
export interface Candidate<T> {
  readonly answer: T
  /** The oldest block that the node retains, if that limits the answer. */
  readonly firstHeight?: number
  /** The newest block that the answer reflects. */
  readonly height: number
  /** The response's `diseq-not-ready` header. */
  readonly notReady: string | undefined
  /** The ends of the range that the answer claims to reach. */
  readonly ends: readonly End[]
  /** The same answer without its claim to reach one end, if it is still of use then. */
  readonly partial?: { readonly lacks: End; readonly answer: T } | undefined
}

export interface Bounds {
  /** The newest block of the range; by default the latest. */
  readonly last?: number | undefined
  /** A block that is known to be final. */
  readonly reached?: number | undefined
}

/** What one read has learned about the chain's extent. */
export class Coverage {
  readonly #context: CallContext
  /** The highest report of each address. It still counts after the node has failed. */
  readonly #reports = new Map<string, Report>()
  /** The addresses that were load balancers at any time of this read. Their reports may be from a node that has since stopped. */
  readonly #balanced = new Set<string>()
  readonly #denying = new Set<string>()
  /** The highest answer whose node said that it was catching up, which shows that there are later blocks. */
  #catchingUpAt = -1
  readonly #catchUp = new CatchUp()
  #surveying: Promise<void> | undefined
  /** The widest range of the answers so far. */
  #seen = { firstHeight: Infinity, height: 0 }

  constructor(context: CallContext) {
    this.#context = context
  }

  /** The first answer that covers the range, or failing that a partial one. Waits for nodes that are behind.
   *  @throws ClientError `busy` if they stay behind, or the error of a node if none answers. */
  async first<T>(ask: (context: OneNode) => Promise<Candidate<T>>, bounds: Bounds = {}): Promise<T> {
    this.#seen.height = Math.max(
      this.#seen.height,
      bounds.reached ?? 0,
      this.#context.endpoints.writtenHeight,
    )
    const { node, candidate, answer } = await untilCaughtUp(this.#context, () => this.#round(ask, bounds))
    const { firstHeight = Infinity, height } = candidate
    this.#seen = {
      firstHeight: Math.min(this.#seen.firstHeight, firstHeight),
      height: Math.max(this.#seen.height, height),
    }
    this.#context.endpoints.prefer(node)
    return answer
  }

  async #round<T>(ask: (context: OneNode) => Promise<Candidate<T>>, bounds: Bounds): Promise<Accepted<T>> {
    let partial: Accepted<T> | undefined
    let shortfall: Shortfall | undefined
    const attempt = async (context: OneNode): Promise<Accepted<T> | undefined> => {
      const { node } = context
      // Both requests are in flight together, so the check costs no round trip.
      const asking = ask(context)
      if (bounds.last === undefined) this.#survey().catch(() => undefined)
      const candidate = await this.#repeatIfBehind(node, await asking, () => ask(context), bounds.last)
      this.#noteIfBalanced(node)
      if (candidate.notReady === 'catching-up')
        this.#catchingUpAt = Math.max(this.#catchingUpAt, candidate.height)
      const lacks: End[] = []
      for (const end of candidate.ends) {
        const found = await (end === 'oldest'
          ? this.#beforeOldest(node, candidate)
          : this.#afterNewest(node, candidate, bounds.last))
        if (found === undefined) continue
        shortfall ??= found
        lacks.push(end)
      }
      if (lacks.length === 0) return { node, candidate, answer: candidate.answer }
      if (lacks.length === 1 && candidate.partial !== undefined && candidate.partial.lacks === lacks[0])
        partial ??= { node, candidate, answer: candidate.partial.answer }
      return undefined
    }
    const { answer, errors } = await firstAnswer(this.#context, attempt, { onFailure: requireValid })
    for (const { node } of errors.filter(isDenied)) this.#denying.add(node)
    // A node that was catching up may be ready by the next round.
    if (answer === undefined) this.#surveying = undefined
    const result = answer ?? partial
    if (result === undefined) throw shortfall ?? worstOf(errors)
    return result
  }

  /** Behind a load balancer, the address's report may be that of a node that is ahead of the one that has answered. */
  async #repeatIfBehind<T>(
    node: string,
    first: Candidate<T>,
    ask: () => Promise<Candidate<T>>,
    last = Infinity,
  ): Promise<Candidate<T>> {
    const reaches = ({ ends, height }: Candidate<T>, end: number) => !ends.includes('newest') || height >= end
    if (reaches(first, last)) return first
    await this.#survey()
    const end = Math.min(last, this.#reports.get(node)?.height ?? 0)
    const { balancers } = this.#context.endpoints
    if (reaches(first, end) || !balancers.isBalanced(node)) return first
    return balancers.askUntil(node, ask, (candidate) => reaches(candidate, end))
  }

  async #beforeOldest(node: string, { firstHeight = 1 }: Candidate<unknown>): Promise<Shortfall | undefined> {
    if (firstHeight <= 1) return undefined
    const others = (await this.#readable()).filter((report) => report.node !== node)
    const oldest = Math.min(this.#seen.firstHeight, ...others.map((report) => report.firstHeight))
    if (firstHeight <= oldest) return undefined
    const problem = `has pruned the blocks before ${firstHeight}, and no node that retains block ${oldest} could answer`
    return new Shortfall(node, problem, 'uncertain')
  }

  async #afterNewest(
    node: string,
    { height }: Candidate<unknown>,
    last = Infinity,
  ): Promise<Shortfall | undefined> {
    if (height >= last) return undefined
    const reports = await this.#readable()
    const reported = this.#catchUp.shortfallOf(reports)
    // A single node's report may be a block newer than its answer, and both are from after the start of the read.
    const isSingle = !this.#balanced.has(node)
    const known = Math.max(
      this.#seen.height,
      ...reports.map((each) => (isSingle && each.node === node ? 0 : each.height)),
    )
    const behind =
      lacking({ node, height }, { height: known }) ??
      reported ??
      (height <= this.#catchingUpAt ? unlessOverruled(node, this.#catchingUpAt, reports) : undefined)
    // No chain can reach that height, so it is another way to write `Infinity`.
    if (behind !== undefined || last >= Number.MAX_SAFE_INTEGER) return behind
    const problem = `is behind, or block ${last} is not final yet: it has blocks up to ${height}; to read up to the latest block, omit that bound`
    return new Shortfall(node, problem, 'uncertain')
  }

  /** The reports of the nodes that the client may read from. */
  async #readable(): Promise<Report[]> {
    await this.#survey()
    return [...this.#reports.values()].filter(({ node }) => !this.#denying.has(node))
  }

  #noteIfBalanced(node: string): void {
    if (this.#context.endpoints.balancers.isBalanced(node)) this.#balanced.add(node)
  }

  #survey(): Promise<void> {
    this.#surveying ??= survey(this.#context).then(({ answers }) => {
      for (const report of answers) {
        this.#noteIfBalanced(report.node)
        if (report.height >= (this.#reports.get(report.node)?.height ?? 0))
          this.#reports.set(report.node, report)
      }
    })
    return this.#surveying
  }
}

interface Accepted<T> {
  readonly node: string
  readonly candidate: Candidate<T>
  readonly answer: T
}
