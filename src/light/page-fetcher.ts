// Reads verified pages from whichever node has them, and cross-checks the nodes for forks. A fork (two final blocks at
// one height) violates the fault model, so reading stops with the evidence.
import { requireDuration } from '../client/core/durations.ts'
import { Cancelled, ClientError, isPruned, worstOf } from '../client/core/errors.ts'
import { firstAnswer, type Outcome, type Race } from '../client/core/failover.ts'
import type { OptionNames } from '../client/core/option-names.ts'
import {
  at,
  clientOptionNames,
  type ClientOptions,
  type HttpOptions,
  httpOptionsOf,
  type OneNode,
} from '../client/core/options.ts'
import { type Cancellable, cancellable, pause, pausedMs } from '../client/core/retries.ts'
import { childOf, sleep } from '../client/core/signals.ts'
import { type KnownBlock, lacking, reportOf } from '../client/reading/latest.ts'
import { type Answer, fetchHeaders, rangeMax, type RangeNode } from '../client/verifying/fetch-proof.ts'
import { KnownSets } from '../client/verifying/known-sets.ts'
import { LongPolls } from './long-polls.ts'
import {
  type FinalHeaderJson,
  type ForkJson,
  type HeaderChainJson,
  type ProvenHeader,
  proofTypes,
  type Trust,
  type TrustedBlock,
  verifyFork,
} from '../proofs/index.ts'
import type { BlockId, Height } from '../types/index.ts'
import { BoundedMap } from '../util/bounded-map.ts'
import { provenHeight } from './heights.ts'
import { PageRequests } from './page-requests.ts'

export interface FollowerOptions extends ClientOptions {
  /** The result of `trustGenesis` for the network's genesis file, or of `trustCheckpoint`. */
  readonly trust: Trust
  /** Blocks per request. A span proof may cover more. */
  readonly pageBlocks?: number
  /** While there are no new blocks, one node holds a request open. The others, and older nodes, are polled at this
   *  interval, and the others less often once the reader has been idle for a while. */
  readonly pollMs?: number
  /** Interval between cross-checks of a block with another node. */
  readonly crossCheckMs?: number
  /** Called with the reason whenever a node is skipped. Without it, warnings are printed as by `Client`. */
  readonly onFailure?: ((error: ClientError) => void) | undefined
}

export const followerOptionNames: OptionNames<FollowerOptions> = {
  ...clientOptionNames,
  pageBlocks: true,
  pollMs: true,
  crossCheckMs: true,
}

/** More validators were Byzantine than the network tolerates. Operators must decide which branch to follow. */
export class ForkError extends Error {
  override readonly name = 'ForkError'
  readonly code = 'fork'
  readonly evidence: ForkJson

  constructor(height: number, evidence: ForkJson) {
    super(`fork: two blocks are final at height ${height}; the evidence shows who signed both`)
    this.evidence = evidence
  }
}

/** A verified proof whose last header carries the finalization. */
export type Headers = Answer<{ readonly headers: readonly ProvenHeader[] }>

/** Asks one node for the next page; undefined if it has none. */
export type PageReader<T> = (http: OneNode) => Promise<T | undefined>

/** Given the errors of a round in which every node failed, returns the one to throw, or undefined to keep trying. After
 *  any other round it is called with none. */
export type GiveUp = (errors: readonly ClientError[]) => ClientError | undefined

/** How many recent block ids to keep, for cross-checks with lagging nodes. */
const recentMax = 64
/** A cross-check that takes longer continues in the background. */
const crossCheckWaitMs = 500

interface Polling {
  readonly signal: AbortSignal | undefined
  readonly giveUp: GiveUp
}

export class PageFetcher {
  readonly http: HttpOptions
  readonly sets: KnownSets
  readonly pageBlocks: number
  /** Evidence of a fork, once one was found. */
  evidence: ForkJson | undefined
  readonly #pollMs: number
  readonly #crossCheckMs: number
  readonly #onFailure: (error: ClientError) => void
  /** The latest verified block, with its finality proof. */
  #head:
    | {
        readonly height: Height
        readonly id: BlockId
        readonly proof: FinalHeaderJson
        readonly servedBy: string
      }
    | undefined
  /** Ids of that block and the ones before it, by height, oldest first. */
  readonly #recent = new BoundedMap<Height, BlockId>(recentMax)
  /** A node that has passed a cross-check, and serves the next page that has not been requested yet. */
  #checkedNode: string | undefined
  #crossCheckedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: FollowerOptions) {
    const { trust, pageBlocks, pollMs, crossCheckMs, onFailure } = options
    // `onFailure` hears of every failure, so it needs no reports on top.
    this.http = httpOptionsOf({ busyTimeoutMs: 2_000, ...options, onFailure: onFailure && (() => undefined) })
    this.sets = new KnownSets(trust)
    this.pageBlocks = pageBlocksOf(pageBlocks ?? 200)
    this.#pollMs = requireDuration('pollMs', pollMs ?? 500)
    this.#crossCheckMs = requireDuration('crossCheckMs', crossCheckMs ?? 10_000)
    this.#onFailure = onFailure ?? (() => undefined)
  }

  /** The first valid page after block `tip`; undefined if no node has one.
   *  @throws ForkError; ClientError if all nodes fail, or the page exists and none serves it. */
  async next<T extends Headers>(
    read: PageReader<T>,
    tip: TrustedBlock,
    call?: Cancellable,
  ): Promise<T | undefined> {
    const http = cancellable(this.http, call)
    const race = { onFailure: this.#onFailure }
    const { answer, errors, hasNothing } = await firstAnswer(http, this.#checked(read), race)
    if (answer !== undefined) this.#moveTo(answer)
    else if (!hasNothing) throw worstOf(errors)
    else for (const { node } of errors.filter(isPruned)) await this.#requireNotAhead(at(http, node), tip)
    return answer
  }

  /** A node that claims to have pruned the next block must prove a later one, or it could stop this client. */
  async #requireNotAhead(http: OneNode, block: TrustedBlock): Promise<void> {
    const { node } = http
    const height = await reportOf(http)
      .then((report) => provenHeight(http, { trust: this.sets.trust, block }, report))
      .catch((error: unknown) =>
        error instanceof ClientError && !(error instanceof Cancelled) ? 0 : Promise.reject(error),
      )
    if (height <= block.height) return
    const sentence = `${node} has pruned block ${block.height + 1}, and the other nodes are behind it`
    throw new ClientError('busy', sentence, { node })
  }

  /** Polls the nodes until one has an answer; undefined once `signal` aborts.
   *  @param polling.isPauseSkipped called after each round in which a node had nothing. */
  async poll<T extends Pick<Headers, 'servedBy'>>(
    read: PageReader<T>,
    {
      signal,
      giveUp,
      patience,
      isPauseSkipped,
    }: Polling & Pick<Race, 'patience'> & { readonly isPauseSkipped?: () => Promise<boolean> },
  ): Promise<T | undefined> {
    const { nodes, endpoints } = this.http
    const unlessPaused: PageReader<T> = (http) =>
      pausedMs(http, http.node) > 0 ? Promise.reject(endpoints.of(http.node).pause?.error) : read(http)
    const race = firstAnswer({ ...this.http, signal }, unlessPaused, {
      patience,
      onFailure: this.#onFailure,
      betweenRounds: async ({ errors, hasNothing, isFlowing }, over) => {
        const error = giveUp(errors.length === new Set(nodes).size ? errors : [])
        if (error !== undefined) throw error
        if (!(hasNothing && !isFlowing && (await isPauseSkipped?.())))
          await pause({ ...this.http, signal: over }, this.#pollMs, errors)
      },
    })
    const answer = await answerUnlessAborted(race)
    giveUp([])
    if (answer !== undefined) endpoints.prefer(answer.servedBy)
    return answer
  }

  /** Yields page after page until `signal` aborts, and once undefined: when no node has had a page for the first time.
   *  @throws ForkError, or the error from `giveUp`.
   *  @param polling.to the last block that `read` will ask for.
   *  @param polling.isQuiet whether a page has nothing that the reader is waiting for. */
  async *follow<T extends Headers>(
    read: PageReader<T>,
    {
      signal,
      giveUp,
      to = Infinity,
      isQuiet,
    }: Polling & { readonly to?: number; readonly isQuiet?: (page: T) => boolean },
  ): AsyncGenerator<T | undefined> {
    const stop = childOf(signal)
    const requests = new PageRequests(to, stop.signal)
    let failure: { readonly error: unknown } | undefined
    const crossCheck = () =>
      this.#crossCheckIfDue(stop.signal).catch((error: unknown) => {
        failure = { error }
        stop.abort()
      })
    const afterRound: GiveUp = (errors) => {
      void crossCheck()
      return giveUp(errors)
    }
    const polls = new LongPolls(this.http.timeoutMs)
    const polling = {
      signal: stop.signal,
      giveUp: afterRound,
      patience: (_node: string, asked: AbortSignal) => polls.patience(asked),
      isPauseSkipped: () => polls.start(),
    }
    const isStaying = () => this.#checkedNode === undefined
    const readHeld = (http: OneNode, waitMs: number) => {
      const node: RangeNode = {
        ...http,
        requestRange: (own, range) => requests.request(own, range, { waitMs, isStaying }),
      }
      return read(node)
    }
    try {
      for (;;) {
        if (requests.nodeAhead === undefined && this.#checkedNode !== undefined) {
          this.http.endpoints.prefer(this.#checkedNode)
          this.#checkedNode = undefined
        }
        const polled = this.poll(this.#checked(polls.readerOf(readHeld)), polling)
        if (await polls.startsBefore(polled)) {
          yield undefined
          polls.resume()
        }
        const page = await polled
        if (page !== undefined) {
          if (!isQuiet?.(page)) polls.noteActivity()
          this.#moveTo(page)
          const wait = new AbortController()
          void crossCheck().then(() => wait.abort())
          await sleep(crossCheckWaitMs, wait.signal)
        }
        if (failure !== undefined) throw failure.error
        if (page === undefined) return
        yield page
      }
    } finally {
      stop.abort()
    }
  }

  /** Compares our latest block with the node's at that height or, if the node is behind, at its latest height.
   *  @returns whether the node has our latest block. @throws ForkError */
  async compare(http: OneNode): Promise<boolean> {
    const [head, recent] = [this.#head, new Map(this.#recent)]
    if (head === undefined) return false
    const [oldest = head.height] = recent.keys()
    const theirs =
      (await this.#headers(http, { from: head.height, to: head.height })) ??
      (await this.#headers(http, { from: oldest, limit: recentMax }))
    if (theirs === undefined) return false
    const { height } = theirs.block.header
    const ours = recent.get(height)
    if (ours === undefined || ours === theirs.block.id) return height >= head.height
    if (!this.#areQuorumAt(head.height + 1, theirs.block.finality.signers)) {
      const sentence = `${http.node} has another history, signed by validators that have since left`
      this.#skip(new ClientError('bad-proof', sentence, { node: http.node }))
      return false
    }
    const first = ours === head.id ? head.proof : await this.#proofOf(height, ours, http.signal)
    if (first === undefined) return false
    const { sets } = this.sets.attachTo(theirs.proof) as HeaderChainJson
    const fork: ForkJson = { type: proofTypes.fork, first, second: lastOf(theirs), ...(sets && { sets }) }
    if (!verifyFork({ trust: this.sets.trust, proof: fork }).ok) return false
    this.evidence = fork
    throw new ForkError(height, fork)
  }

  /** Whether these validators could sign the block at `height`. Former ones must not be able to stop this client. */
  #areQuorumAt(height: Height, signers: readonly number[]): boolean {
    const { trust } = this.sets
    const { powers, thresholds } = trust.sets.findLast(({ from }) => from <= height) ?? trust
    return signers.reduce((sum, signer) => sum + (powers[signer] ?? 0), 0) >= thresholds.quorum
  }

  /** A node that sends a bad proof may be on a fork. */
  #checked<T>(read: PageReader<T>): PageReader<T> {
    return (http) =>
      read(http).catch(async (error: unknown) => {
        if (error instanceof ClientError && error.code === 'bad-proof') await this.compare(http)
        throw error
      })
  }

  #moveTo(page: Headers): void {
    for (const { id, header } of page.headers.slice(-recentMax)) {
      this.#recent.set(header.height, id)
      this.#head = { height: header.height, id, proof: lastOf(page), servedBy: page.servedBy }
    }
    this.http.endpoints.prefer(page.servedBy)
  }

  /** Cross-checks with the next node and then reads from it, unless it is behind. The current one may serve a fork, or be
   *  slow. */
  async #crossCheckIfDue(signal: AbortSignal): Promise<void> {
    const { nodes, endpoints, now } = this.http
    const current = this.#head?.servedBy
    if (current === undefined || now() - this.#crossCheckedAtMs < this.#crossCheckMs) return
    const node = endpoints.readOrder(nodes, nodes.indexOf(current) + 1).find((each) => each !== current)
    if (node === undefined) return
    this.#crossCheckedAtMs = Number.POSITIVE_INFINITY
    try {
      if (await this.compare(at(this.http, node, signal))) this.#checkedNode = node
    } finally {
      this.#crossCheckedAtMs = now()
    }
  }

  /** The finality proof of an earlier block that this client followed. */
  async #proofOf(height: Height, id: BlockId, signal?: AbortSignal): Promise<FinalHeaderJson | undefined> {
    return answerUnlessAborted(
      firstAnswer({ ...this.http, signal }, async (http) => {
        const found = await this.#headers(http, { from: height, to: height })
        return found?.block.id === id ? lastOf(found) : undefined
      }),
    )
  }

  /** Undefined if the node fails. */
  async #headers(http: OneNode, range: Parameters<typeof fetchHeaders>[2]): ReturnType<typeof fetchHeaders> {
    try {
      return await fetchHeaders(http, this.sets, range)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (http.signal?.aborted) return undefined
      this.#skip(error)
      return undefined
    }
  }

  #skip(error: ClientError): void {
    this.http.endpoints.failed(error.node)
    this.http.endpoints.reports.tolerate([error])
    this.#onFailure(error)
  }
}

/** Returns a wrapper for page readers. A node that lacks a block which the reader knows then fails with a sentence that
 *  says so, instead of looking like one with nothing new. */
export function lagWatch(known: KnownBlock): <T>(read: PageReader<T>) => PageReader<T> {
  const current = new Set<string>()
  return (read) => async (http) => {
    const { node } = http
    const page = await read(http)
    if (page === undefined && known.height > 0 && !current.has(node)) {
      const report = await reportOf(http).catch((error: unknown) =>
        error instanceof ClientError ? undefined : Promise.reject(error),
      )
      const shortfall = report && lacking(report, known)
      if (shortfall !== undefined) throw shortfall
    }
    current.add(node)
    return page
  }
}

/** A reader ends without an error at its signal. */
function answerUnlessAborted<T>(race: Promise<Outcome<T>>): Promise<T | undefined> {
  return race.then(
    ({ answer }) => answer,
    (error: unknown) => (error instanceof Cancelled ? undefined : Promise.reject(error)),
  )
}

/** The last header of a verified proof, with its finalization. */
function lastOf({ proof }: Pick<Headers, 'proof'>): FinalHeaderJson {
  const { headers, finalization } = proof as HeaderChainJson
  return { header: headers.at(-1) ?? '', finalization }
}

/** Clamps the page size to an integer between 1 and the nodes' per-request limit. */
function pageBlocksOf(count: number): number {
  if (typeof count === 'number' && count >= 0) return Math.max(1, Math.floor(Math.min(count, rangeMax)))
  throw new RangeError(`pageBlocks: expected a number of blocks, got ${String(count)}`)
}
