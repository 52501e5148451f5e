// Reads verified pages from whichever node has them, and polls the nodes while none has (protocol N6).
import { requireDuration } from '../transport/durations.ts'
import { Cancelled, ClientError, isPruned, worstOf } from '../transport/errors.ts'
import { firstAnswer, type Outcome, type Hedging } from '../transport/failover.ts'
import { forNode, type CallContext, callContextOf, type OneNode } from '../transport/options.ts'
import { type Cancellable, withSignal, pause, pausedMs } from '../transport/retries.ts'
import { childOf, sleep } from '../transport/signals.ts'
import { type KnownBlock, lacking, reportOf } from '../reading/latest.ts'
import { rangeMax, type RangeNode } from '../verifying/fetch-proof.ts'
import { KnownSets } from '../verifying/known-sets.ts'
import type { TrustedBlock } from '../../proofs/index.ts'
import type { Contact } from './contact.ts'
import { ForkWatch, type Headers } from './fork-watch.ts'
import { provenHeight } from './heights.ts'
import { LongPolls } from './long-polls.ts'
import type { FollowerOptions } from './options.ts'
import { PageRequests } from './page-requests.ts'

/** Asks one node for the next page; undefined if it has none. */
export type PageReader<T> = (context: OneNode) => Promise<T | undefined>

/** Given the errors of a round in which every node failed, returns the one to throw, or undefined to keep trying. After
 *  any other round it is called with none. */
export type GiveUp = (errors: readonly ClientError[]) => ClientError | undefined

/** A cross-check that takes longer continues in the background. */
const crossCheckWaitMs = 500

interface Polling {
  readonly signal: AbortSignal | undefined
  readonly giveUp: GiveUp
}

export class PageFetcher {
  readonly context: CallContext
  readonly sets: KnownSets
  readonly forks: ForkWatch
  readonly pageBlocks: number
  readonly #pollMs: number
  readonly #onFailure: (error: ClientError) => void
  /** A node that has passed a cross-check, and serves the next page that has not been requested yet. */
  #checkedNode: string | undefined

  constructor(options: FollowerOptions) {
    const { trust, pageBlocks, pollMs, crossCheckMs, onFailure } = options
    // `onFailure` hears of every failure, so it needs no reports on top.
    this.context = callContextOf({
      busyTimeoutMs: 2_000,
      ...options,
      onFailure: onFailure && (() => undefined),
    })
    this.sets = new KnownSets(trust)
    this.pageBlocks = pageBlocksOf(pageBlocks ?? 200)
    this.#pollMs = requireDuration('pollMs', pollMs ?? 500)
    this.#onFailure = onFailure ?? (() => undefined)
    const intervalMs = requireDuration('crossCheckMs', crossCheckMs ?? 10_000)
    this.forks = new ForkWatch(this.context, this.sets, { intervalMs, onFailure: this.#onFailure })
  }

  /** The first valid page after block `tip`; undefined if no node has one.
   *  @throws ForkError; ClientError if all nodes fail, or the page exists and none serves it. */
  async next<T extends Headers>(
    read: PageReader<T>,
    tip: TrustedBlock,
    call?: Cancellable,
  ): Promise<T | undefined> {
    const context = withSignal(this.context, call)
    const race = { onFailure: this.#onFailure }
    const { answer, errors, hasNothing } = await firstAnswer(context, this.#checked(read), race)
    if (answer !== undefined) this.#moveTo(answer)
    else if (!hasNothing) throw worstOf(errors)
    else
      for (const { node } of errors.filter(isPruned)) await this.#requireNotAhead(forNode(context, node), tip)
    return answer
  }

  /** A node that claims to have pruned the next block must prove a later one, or it could stop this client. */
  async #requireNotAhead(context: OneNode, block: TrustedBlock): Promise<void> {
    const { node } = context
    const height = await reportOf(context)
      .then((report) => provenHeight(context, { trust: this.sets.trust, block }, report))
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
    }: Polling & Pick<Hedging, 'patience'> & { readonly isPauseSkipped?: () => Promise<boolean> },
  ): Promise<T | undefined> {
    const { nodes, endpoints } = this.context
    const unlessPaused: PageReader<T> = (context) =>
      pausedMs(context, context.node) > 0
        ? Promise.reject(endpoints.of(context.node).pause?.error)
        : read(context)
    const race = firstAnswer({ ...this.context, signal }, unlessPaused, {
      patience,
      onFailure: this.#onFailure,
      betweenRounds: async ({ errors, hasNothing, isFlowing, reportFailures }, over) => {
        const error = giveUp(errors.length === new Set(nodes).size ? errors : [])
        if (error !== undefined) throw error
        reportFailures()
        if (!(hasNothing && !isFlowing && (await isPauseSkipped?.())))
          await pause({ ...this.context, signal: over }, this.#pollMs)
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
      contact,
    }: Polling & {
      readonly to?: number
      readonly isQuiet?: (page: T) => boolean
      readonly contact?: Contact | undefined
    },
  ): AsyncGenerator<T | undefined> {
    const stop = childOf(signal)
    const requests = new PageRequests(to, stop.signal)
    let failure: { readonly error: unknown } | undefined
    // The current node may be slow, so the reader moves on to one that has passed.
    const crossCheck = () =>
      this.forks.crossCheckIfDue(stop.signal).then(
        (passed) => {
          this.#checkedNode = passed ?? this.#checkedNode
        },
        (error: unknown) => {
          failure = { error }
          stop.abort()
        },
      )
    const afterRound: GiveUp = (errors) => {
      void crossCheck()
      return giveUp(errors)
    }
    const polls = new LongPolls(this.context.timeoutMs)
    const polling = {
      signal: stop.signal,
      giveUp: afterRound,
      patience: (_node: string, asked: AbortSignal) => polls.patience(asked),
      isPauseSkipped: () => polls.start(),
    }
    const isStaying = () => this.#checkedNode === undefined
    const readHeld = (context: OneNode, holdMs: number) => {
      // A held request would hide that a node is back.
      const waitMs = contact?.hasNode === false ? 0 : holdMs
      const node: RangeNode = {
        ...context,
        requestRange: (own, range) => requests.request(own, range, { waitMs, isStaying }),
      }
      return contact?.watch(context, read(node), waitMs) ?? read(node)
    }
    try {
      for (;;) {
        if (requests.nodeAhead === undefined && this.#checkedNode !== undefined) {
          this.context.endpoints.prefer(this.#checkedNode)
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
        contact?.report()
      }
    } finally {
      stop.abort()
    }
  }

  /** A node that sends a bad proof may be on a fork. */
  #checked<T>(read: PageReader<T>): PageReader<T> {
    return (context) =>
      read(context).catch(async (error: unknown) => {
        if (error instanceof ClientError && error.code === 'bad-proof') await this.forks.compare(context)
        throw error
      })
  }

  #moveTo(page: Headers): void {
    this.forks.moveTo(page)
    this.context.endpoints.prefer(page.servedBy)
  }
}

/** Returns a wrapper for page readers. A node that lacks a block which the reader knows then fails with a sentence that
 *  says so, instead of looking like one with nothing new. */
export function lagWatch(known: KnownBlock): <T>(read: PageReader<T>) => PageReader<T> {
  const current = new Set<string>()
  return (read) => async (context) => {
    const { node } = context
    const page = await read(context)
    if (page === undefined && known.height > 0 && !current.has(node)) {
      const report = await reportOf(context).catch((error: unknown) =>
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

/** Clamps the page size to an integer between 1 and the nodes' per-request limit. */
function pageBlocksOf(count: number): number {
  if (typeof count === 'number' && count >= 0) return Math.max(1, Math.floor(Math.min(count, rangeMax)))
  throw new RangeError(`pageBlocks: expected a number of blocks, got ${String(count)}`)
}
