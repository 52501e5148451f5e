// Reads auctions from proofs, so it trusts no node, and asks the validators to open their bids when the deadline has passed.
import { workAround } from '../transport/attempts.ts'
import { requireDuration } from '../transport/durations.ts'
import { failuresOf } from '../transport/errors.ts'
import { guarded } from '../transport/iteration.ts'
import { nameOf } from '../transport/names.ts'
import { type OptionNames, only, requireKnownOptions } from '../transport/option-names.ts'
import { clientOptionNames, callContextOf } from '../transport/options.ts'
import { warn } from '../transport/reports.ts'
import { withSignal, pause } from '../transport/retries.ts'
import {
  Client,
  ClientError,
  type ClientOptions,
  isPruned,
  type OutgoingMessage,
  VerifiedClient,
  type VerifiedClientOptions,
} from '../index.ts'
import { latestOf } from '../reading/latest.ts'
import { isHexOf } from '../../core/codec/index.ts'
import { startOf as positionAt } from '../consumer/cursor.ts'
import { type ReaderAnchor, anchorBefore, anchorOf, provenLatest } from '../consumer/heights.ts'
import { LightClient } from '../consumer/index.ts'
import { stepsAfter } from '../consumer/pages.ts'
import {
  asSpans,
  genesisBlock,
  type SpanBlock,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
  trustOfProof,
  type Verdict,
  verifyNamespace,
  verifySpans,
} from '../../proofs/index.ts'
import { type Announcement, announcementOf } from './announcement.ts'
import { Auctions, type Bid, blocksBeforeWindow, type Round, type SkippedMessage } from './auctions.ts'
import { type Failures, type PendingError, pendingOf } from './pending.ts'
import { roundTermsOf } from './round-terms.ts'
import { peekSealed, type X25519 } from './scheme.ts'
import { committeeAt, requireTime } from './seal.ts'

export interface SealedReaderOptions extends ClientOptions {
  /** Trust in the network's genesis file (`trustGenesis`) or in a checkpoint. */
  readonly trust: Trust
  /** The namespace of the bids. Write a `*` or a comma in its name as `[*]` or `[,]`. */
  readonly namespace: string
  /** Whether a public key may bid in the block at a height. With it, unsigned messages do not count. */
  readonly senders?: ((key: string, height: number) => boolean) | undefined
  /** Called for each message that the reader reads and does not count as a bid, with the reason. */
  readonly onSkip?: (skipped: SkippedMessage) => void
  /** Time after a deadline at which undecided bids cause a `PendingError`; by default no limit. */
  readonly waitTimeoutMs?: number
  /** Stops the reader. */
  readonly signal?: AbortSignal | undefined
  /** Called when a node fails after the first successful read. The reader tries the others, and keeps trying. */
  readonly onFailure?: ((error: ClientError) => void) | undefined
  /** A native X25519. Opening a bid takes one multiplication for each validator. */
  readonly x25519?: X25519
}

export interface AuctionOptions extends SealedReaderOptions {
  /** The deadline, in milliseconds since the Unix epoch. */
  readonly opensAt: number
  /** The first height at which bids count. All readers must use the same. */
  readonly from: number
}

export interface RoundsOptions extends SealedReaderOptions {
  /** Length of a round. Deadlines are its multiples. */
  readonly everyMs: number
  /** A bid counts from the first block that is at most this long before its deadline, and in the two blocks before that
   *  one; by default 10 rounds, and at least a minute. All readers must use the same. */
  readonly windowMs?: number
  /** Only rounds with a later deadline; by default the current time. To resume, pass the last round's `opensAt`. */
  readonly after?: number
  /** Gets each round whose bids are still sealed after `waitTimeoutMs`. The reader skips it instead of throwing.
   *  It still throws if no block has reached the deadline, or no node responds. */
  readonly onPending?: (error: PendingError) => void
}

const optionNames: OptionNames<SealedReaderOptions> = {
  ...clientOptionNames,
  namespace: true,
  senders: true,
  onSkip: true,
  waitTimeoutMs: true,
  signal: true,
  x25519: true,
}

const pageBlocks = 200
const pollMinMs = 20
const pollMaxMs = 1_000

/** `onFailure` hears of the reader's failures, so its other clients need not report theirs. */
function clientOptionsOf(options: SealedReaderOptions): VerifiedClientOptions {
  const onFailure = options.onFailure && (() => undefined)
  return { busyTimeoutMs: 2_000, timeoutMs: 10_000, ...only(options, clientOptionNames), onFailure }
}

/** The option `senders`. @throws TypeError for the mistakes that would let every key's bid count. */
function sendersOf(options: Pick<SealedReaderOptions, 'senders'>): SealedReaderOptions['senders'] {
  const { senders } = options
  if (senders !== undefined)
    return (key, height) => {
      const isListed: unknown = senders(key, height)
      if (isListed instanceof Promise) throw new TypeError('senders: expected true or false, got a promise')
      return Boolean(isListed)
    }
  const list = ['bidders', 'sendersFile'].find((name) => Reflect.get(options, name) !== undefined)
  if (list === undefined) return undefined
  throw new TypeError(
    `${list}: every key's bid would count; pass senders: (key, height) => senderAt(list, key, height) !== undefined`,
  )
}

/** These readers throw the signal's own reason. */
function withReason<T>(reading: Promise<T>): Promise<T> {
  return reading.catch((error: unknown) =>
    Promise.reject(
      error instanceof ClientError && error.code === 'aborted' ? error.cause : explainPruned(error),
    ),
  )
}

/** A node suggests a later start, which would leave out bids. */
function explainPruned<Thrown>(error: Thrown): Thrown | ClientError {
  if (!(error instanceof ClientError && isPruned(error))) return error
  const { node, status, problemCode } = error
  const sentence = `${node} has pruned blocks that may have bids or the announcement; read from a node that keeps all history`
  return new ClientError('refused', sentence, { node, status, problemCode, cause: error })
}

/** Waits for the deadline and resolves with all bids of an auction, in chain order. Every reader gets the same list, now or later.
 *  @throws PendingError; ClientError if no node answers at the start or has the blocks; the reason of `signal`. */
export async function openAuction(options: AuctionOptions): Promise<readonly Bid[]> {
  const { onSkip, signal } = options
  const senders = sendersOf(options)
  requireKnownOptions('openAuction', options, { ...optionNames, from: true, opensAt: true })
  const opensAt = requireTime('opensAt', options.opensAt)
  const client = new VerifiedClient(clientOptionsOf(options))
  const start = await withReason(startOf(client, options))
  const auctions = new Auctions({ counts: (time) => time === opensAt, senders, onSkip }, start.time)
  auctions.expect(opensAt)
  for await (const { bids } of read(
    { ...options, trust: client.trust },
    { auctions, start, idleMs: pollMaxMs },
  ))
    return bids
  throw signal?.reason
}

/** The first valid announcement that `seller` (a public key) signed in the namespace, from block `from` on; undefined if there is none yet.
 *  `onSkip` gets the sealed messages up to its block, and malformed announcements. @throws ClientError; RangeError for `from` */
export async function findAnnouncement(
  options: Omit<AuctionOptions, 'opensAt' | 'senders'> & { readonly seller: string },
): Promise<Announcement | undefined> {
  requireKnownOptions('findAnnouncement', options, { ...optionNames, from: true, seller: true })
  const { namespace, seller, onSkip, onFailure, signal } = options
  if (!isHexOf(seller, 32)) throw new TypeError('seller: expected 64 lower-case hex digits')
  const client = new VerifiedClient(clientOptionsOf(options))
  const checkpoint = await withReason(startOf(client, options))
  const light = new LightClient({
    ...only(options, clientOptionNames),
    onFailure: onFailure && ((error) => onFailure(explainPruned(error))),
    trust: client.trust,
    checkpoint,
    pageBlocks,
  })
  let stuckAt: TrustedBlock | undefined
  for (;;) {
    signal?.throwIfAborted()
    const blocks = await withReason(light.nextMessages(namespace, { signal }))
    if (blocks.length === 0) {
      const http = { ...callContextOf(clientOptionsOf(options)), signal }
      const { node, height } = await withReason(provenLatest(http, { trust: light.trust, block: light.tip }))
      if (height <= light.tip.height) return undefined
      if (stuckAt === light.tip)
        throw new ClientError('busy', `${node} has block ${height}, but does not serve its messages`, {
          node,
        })
      stuckAt = light.tip
    }
    for (const block of blocks) {
      const first = firstAnnouncementIn(block, { trust: light.trust, seller, onSkip })
      if (first !== undefined) return first
    }
  }
}

/** The block's first valid announcement. Reports the block's other announcements and its sealed messages as skipped. */
function firstAnnouncementIn(
  { height, messages }: SpanBlock,
  {
    trust,
    seller,
    onSkip,
  }: { readonly trust: Trust; readonly seller: string; readonly onSkip: AuctionOptions['onSkip'] },
): Announcement | undefined {
  let first: Announcement | undefined
  for (const each of messages) {
    const found = announcementOf(trust, { seller, message: each.message, height })
    const opensAt = peekSealed(each.message)?.opensAt
    if (opensAt !== undefined) onSkip?.({ ...each, height, opensAt, reason: 'before-announcement' })
    else if (found?.ok === false)
      onSkip?.({ ...each, height, reason: 'bad-announcement', detail: found.reason })
    else if (found !== undefined && first !== undefined) onSkip?.({ ...each, height, reason: 'not-sealed' })
    else first ??= found?.value
  }
  return first
}

/** Yields each round that has bids, in order, until `signal` aborts. It reads every block once. A round has the same bids for every
 *  reader, wherever it started. @throws as `openAuction` */
export function followRounds(options: RoundsOptions): AsyncGenerator<Round> {
  return guarded(readRounds(options))
}

async function* readRounds(options: RoundsOptions): AsyncGenerator<Round> {
  const senders = sendersOf(options)
  requireKnownOptions('followRounds', options, {
    ...optionNames,
    everyMs: true,
    windowMs: true,
    after: true,
    onPending: true,
  })
  if (options.onPending !== undefined && options.waitTimeoutMs === undefined)
    throw new TypeError('onPending: also pass waitTimeoutMs')
  const { everyMs, windowMs } = roundTermsOf(options)
  const { after = Date.now() } = options
  const firstOpensAt = (Math.floor(requireTime('after', after) / everyMs) + 1) * everyMs
  const { trust, block: start, from } = await startOfRounds(options, firstOpensAt - windowMs)
  const counts = (opensAt: number) => opensAt % everyMs === 0 && opensAt > after
  const report = options.onSkip ?? earlyBidWarning()
  // Earlier rounds were read before, so their bids are not missing.
  const onSkip = (skipped: SkippedMessage) => (skipped.opensAt ?? Infinity) > after && report(skipped)
  // Without the window, a bid sent long ahead would count only for the readers that were already running.
  const auctions = new Auctions({ counts, windowMs, senders, onSkip }, start.time)
  if (from <= start.height) await addUpToCheckpoint(auctions, options, { from, to: start.height })
  yield* read(
    { ...options, trust },
    { auctions, start, idleMs: Math.min(everyMs / 4, pollMaxMs), onPending: options.onPending },
  )
}

/** Warns once, because a slow clock would otherwise void honest bids without a trace. */
function earlyBidWarning(): (skipped: SkippedMessage) => void {
  let hasWarned = false
  return ({ reason, height, index }) => {
    if (reason !== 'too-early' || hasWarned) return
    hasWarned = true
    const remedy = "if it was sent in time, check the validators' clocks, or raise windowMs"
    warn({
      message: `the bid at ${height}/${index} is too early for its round; ${remedy}. onSkip reports all such bids`,
    })
  }
}

/** The bids of an auction, offline, from consecutive span or namespace proofs (text or parsed) that start at its first height.
 *  @throws RangeError if a proof is invalid or they leave a gap; PendingError if they end too early. */
export function verifyAuction({
  proofs,
  ...options
}: Pick<AuctionOptions, 'trust' | 'namespace' | 'opensAt' | 'from' | 'senders' | 'onSkip' | 'x25519'> & {
  readonly proofs: readonly unknown[]
}): readonly Bid[] {
  const { opensAt, onSkip, x25519 } = options
  const namespace = nameOf(options.namespace)
  const senders = sendersOf(options)
  const auctions = new Auctions({ counts: (time) => time === opensAt, senders, onSkip }, 0)
  auctions.expect(requireTime('opensAt', opensAt))
  let from = Math.max(1, options.from)
  let trusted: TrustedBlock | undefined
  for (const [at, proof] of proofs.entries()) {
    const ensure = <T extends object>(verdict: Verdict<T>): T => {
      if (verdict.ok) return verdict
      throw new RangeError(`proofs[${at}]: ${verdict.reason} ${verdict.detail ?? ''}`.trim())
    }
    const claim = { trust: options.trust, proof, namespace, from, trusted }
    const spans = verifySpans(claim)
    const isOtherType = !spans.ok && spans.reason === 'other-type'
    const { blocks, block: last } = isOtherType ? asSpans(ensure(verifyNamespace(claim))) : ensure(spans)
    const { trust } = ensure(trustOfProof({ trust: options.trust, proof }))
    // The last block may be the only one that shows that the deadline has passed.
    for (const block of [...blocks, { ...last.header, messages: [] }])
      auctions.add({ ...trust, x25519 }, block, 0)
    from = last.header.height + 1
    trusted = trustedBlockOf(trust, last)
  }
  const round = auctions.takeComplete()
  if (round === undefined) throw pendingOf(auctions, options.trust, 'offline')
  return round.bids
}

interface Reading {
  readonly auctions: Auctions
  readonly start: TrustedBlock
  readonly idleMs: number
  readonly onPending?: RoundsOptions['onPending']
}

async function* read(
  options: SealedReaderOptions,
  { auctions, start, idleMs, onPending }: Reading,
): AsyncGenerator<Round> {
  const { namespace, signal, onFailure, x25519 } = options
  const http = withSignal(callContextOf(clientOptionsOf(options)), options)
  const { now } = http
  const waitTimeoutMs = requireDuration('waitTimeoutMs', options.waitTimeoutMs ?? Infinity)
  if (options.trust.genesis.faultModel === 'synchronous')
    throw new RangeError(String(committeeAt(options.trust, Infinity)))
  const startedAt = Date.now()
  let hasRead = false
  const isTransient = (error: unknown): boolean =>
    hasRead &&
    error instanceof ClientError &&
    failuresOf(error).some((each) => each.code !== 'other-chain' && !isPruned(each))
  const light = new LightClient({
    ...only(options, clientOptionNames),
    checkpoint: start,
    pageBlocks,
    onFailure: onFailure && ((error) => isTransient(error) && onFailure(error)),
  })
  // Calls go to the nodes in turn, so that one that drops them cannot keep a bid sealed.
  // Every reader of an auction makes the same calls.
  const caller = new Client({
    ...clientOptionsOf(options),
    isSpread: options.fanout === undefined,
    repeatsAreRetries: true,
  })
  const errors: ClientError[] = []
  const failures: Failures = {}
  const verified = new VerifiedClient(clientOptionsOf(options))
  /** The rest of a page that a failed request has interrupted. */
  const unread: SpanBlock[] = []
  /** Resolves to whether there was a page. */
  const addPage = async (): Promise<boolean> => {
    try {
      if (unread.length === 0)
        for (const block of await light.nextMessages(namespace, { signal })) unread.push(block)
      hasRead = true
      const hasPage = unread.length > 0
      const trust = { ...light.trust, x25519 }
      while (unread.length > 0) auctions.add(trust, await takeNext(unread, auctions, verified, signal), now())
      failures.read = undefined
      return hasPage
    } catch (error) {
      if (!signal?.aborted && !isTransient(error)) throw explainPruned(error)
      failures.read = error as ClientError
      errors.push(failures.read)
      return false
    }
  }
  const noteFailure = (error: unknown): void => {
    if (!(error instanceof ClientError)) throw error
    errors.push(error)
    failures.call = error
    if (!signal?.aborted) onFailure?.(error)
  }
  // Even a refusal does not end the reader, because any other reader's call opens the bids too.
  const send = async (messages: readonly OutgoingMessage[]): Promise<void> => {
    if (messages.length === 0) return
    failures.call = undefined
    await caller.send(messages, { signal }).catch(noteFailure)
  }
  const giveUpFirst = (): void => {
    const pending = pendingOf(auctions, light.trust, failures)
    if (onPending === undefined || failures.read !== undefined || auctions.takeClosed() === undefined)
      throw pending
    onPending(pending)
  }
  for (;;) {
    const before = light.tip.height
    const hasPage = await addPage()
    if (signal?.aborted) return
    // The timeout is judged as of this read, because bids may open while the program handles a round.
    const readAtMs = now()
    for (let round = auctions.takeComplete(); round !== undefined; round = auctions.takeComplete())
      yield round
    // The validators' answers may be in the next page, so read it before sending calls. Even a short page may not be
    // the last, because nodes shorten pages of large blocks.
    if (light.tip.height - before >= pageBlocks || (hasPage && light.tip.time < startedAt)) continue
    const maxMessageBytes = light.trust.sets.at(-1)?.set.limits.maxMessageBytes ?? 0
    const calls = auctions.takeCalls({ wallMs: Date.now(), nowMs: now(), maxMessageBytes })
    // The chain skips duplicate messages, so an identical call sent before the deadline would suppress this one. Taking
    // the timestamp from the latest block id prevents that, because nobody can predict the id.
    const timestamp = Number.parseInt(light.tip.id.slice(0, 8), 16)
    await send(calls.map((data) => ({ namespace: nameOf(namespace), data, timestamp })))
    const { opensAt = Infinity, dueAtMs } = auctions.first ?? {}
    if (dueAtMs !== undefined && readAtMs - dueAtMs > waitTimeoutMs) {
      giveUpFirst()
      continue
    }
    const waitMs = dueAtMs === undefined ? opensAt - Date.now() : Math.max(pollMinMs, (now() - dueAtMs) / 10)
    for (const error of errors.splice(0)) workAround(http, error)
    await pause(http, Math.max(1, Math.min(waitMs, Math.max(idleMs, pollMinMs))))
  }
}

/** Takes the next block of a page, unless the auctions first need the time of one that the page has left out. */
async function takeNext(
  page: SpanBlock[],
  auctions: Auctions,
  client: VerifiedClient,
  signal: AbortSignal | undefined,
): Promise<SpanBlock> {
  const height = auctions.heightNeededBefore(page[0] as SpanBlock)
  if (height === undefined) return page.shift() as SpanBlock
  const block = await blockAt(client, height, signal)
  if (block !== undefined) return { ...block, messages: [] }
  throw new ClientError('busy', `no node proves block ${height}`, { node: client.nodes[0] ?? '' })
}

/** The proven block before an auction's first. */
async function startOf(
  client: VerifiedClient,
  options: SealedReaderOptions & Pick<AuctionOptions, 'from'>,
): Promise<TrustedBlock> {
  const { from, signal } = options
  const first = client.trust.checkpoint ?? genesisBlock(client.trust)
  if (!Number.isSafeInteger(from) || from < 0 || (from <= first.height && first.height > 0))
    throw new RangeError(`from: expected a height of at least ${first.height + 1}, got ${String(from)}`)
  const found = from - 1 <= first.height ? first : await blockAt(client, from - 1, signal)
  if (found !== undefined) return found
  // Nodes that are catching up cannot tell that the block is not final.
  await latestOf(withSignal(callContextOf(clientOptionsOf(options)), options))
  const start = await blockAt(client, from - 1, signal)
  if (start === undefined)
    throw new RangeError(`the auction cannot start at block ${from}: block ${from - 1} is not final`)
  return start
}

async function blockAt(
  client: VerifiedClient,
  height: number,
  signal: AbortSignal | undefined,
): Promise<TrustedBlock | undefined> {
  const block = (await client.headers({ from: height, to: height, signal }))?.block
  return block && trustedBlockOf(client.trust, block)
}

/** The first height at which a bid can count if its window starts at `time` or later, and a proven block before that
 *  height. That block is the trusted checkpoint if there is no later one, even if it is not before that height. */
async function startOfRounds(
  options: SealedReaderOptions,
  time: number,
): Promise<ReaderAnchor & { readonly from: number }> {
  const first = anchorOf(options.trust)
  if (first.block.height > 0 && first.block.time >= time)
    throw new RangeError('after: bids of the first round may be older than the trusted checkpoint')
  const http = withSignal(callContextOf(clientOptionsOf(options)), options)
  try {
    const { trust, block } = await anchorBefore(http, first, { from: 0, since: time })
    const from = Math.max(1, block.height + 1 - blocksBeforeWindow)
    return { ...(await anchorBefore(http, { trust, block: first.block }, { from, since: 0 })), from }
  } catch (error) {
    if (options.signal?.aborted) return { ...first, from: Infinity }
    throw error
  }
}

/** Adds the last blocks up to the trusted checkpoint, as the consumer reads them: they count only if they lead to it. */
async function addUpToCheckpoint(
  auctions: Auctions,
  options: SealedReaderOptions,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<void> {
  const { trust, namespace, signal, x25519 } = options
  const reader = { ...only(options, clientOptionNames), signal, to }
  for await (const { page } of stepsAfter(
    positionAt(trust, { namespace: nameOf(namespace) }, from),
    reader,
    false,
  ))
    if (page !== undefined) for (const block of page.blocks) auctions.add({ ...page.trust, x25519 }, block, 0)
}
