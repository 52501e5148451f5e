// Streams a network's final blocks, with failover between nodes. Every block is delivered exactly once and in order, even if
// individual nodes or their proxies fail.
import type { Hash } from '../../core/types/index.ts'
import { workAround } from '../transport/attempts.ts'
import { Endpoints } from '../transport/endpoints.ts'
import { ClientError, cancelled, isInvalid, isPermanent, requireChain, worstOf } from '../transport/errors.ts'
import { type CallContext, forNode } from '../transport/options.ts'
import { withSignal, isTransient, pause, retry } from '../transport/retries.ts'
import type { FollowedBlock } from '../json/replies.ts'
import { latestOf, otherWithBlock, Shortfall } from './latest.ts'
import { blockIdAt, explainProxyRefusal, formatStreamCursor, type NamedBlock } from './stream-cursor.ts'
import { readUpdates, type StreamUpdate, unreadableEvent } from './node-stream.ts'
import { type FollowOptions, rangeOf, type StreamRange } from './stream-options.ts'

const retryDefaultMs = 1_000
const retryMaxMs = 30_000
/** A node sends a heartbeat after 15 s without an event. */
const heartbeatMaxMs = 20_000

/** Returns the block to yield for one that a node has sent. @throws ClientError, which counts against that node. */
export type BlockCheck = (block: FollowedBlock, node: string) => Promise<FollowedBlock>

/** Yields each block once, in height order, until `signal` aborts. Nodes that go down are retried indefinitely.
 *  @throws ClientError if a node refuses the request, none responds at the start (busy nodes get `busyTimeoutMs`), or
 *  all responses are malformed; `other-chain` if no node on the stream's chain may recover. */
export async function* followBlocks(
  client: CallContext,
  options: FollowOptions,
  check?: BlockCheck,
): AsyncGenerator<FollowedBlock> {
  const range = rangeOf(options)
  const endpoints = endpointsFor(client, range.genesisHash)
  const context = withSignal({ ...client, endpoints }, options)
  const follower = new Follower(context, await withStart(context, range), {
    onProgress: options.onProgress,
    check,
  })
  const startedAtMs = context.now()
  while (!follower.isOver) {
    const node = follower.untried()[0]
    if (node === undefined) {
      // Fail over immediately, and pause only after a full round without a block.
      await pause(context, follower.retryMs)
      follower.round.clear()
      continue
    }
    const error = yield* follower.read(node)
    if (error === undefined || follower.isOver) continue
    const isPatient = context.now() - startedAtMs < context.busyTimeoutMs
    const fatal = isInvalid(error) ? error : follower.verdict({ isPatient })
    if (fatal?.node === node) throw fatal
    endpoints.failed(node)
    if (options.onFailure === undefined) workAround(context, error)
    else options.onFailure(error)
    if (fatal !== undefined) throw fatal
  }
  if (follower.isCutShort) throw cancelled(context.nodes[0] ?? '', context.signal)
}

/** Without a start, a stream begins after the latest block. One node's own may be old, while it is catching up. */
async function withStart(context: CallContext, range: StreamRange): Promise<StreamRange> {
  if (range.start !== undefined || range.since !== undefined) return range
  const pauseAfter = (error: ClientError) =>
    isTransient(error, false) && !(error instanceof Shortfall) ? retryDefaultMs : undefined
  try {
    const { height, status } = await retry(context, () => latestOf(context), pauseAfter)
    return { ...range, start: { height: height + 1, index: 0 }, known: { height, id: status.finalBlockId } }
  } catch (error) {
    if (context.signal?.aborted) return range
    explainProxyRefusal(error)
  }
}

/** A client without a chain would take that of the first node, which may not be the stream's. It must not take the
 *  stream's either, because a program may start again on the nodes' chain. */
function endpointsFor({ nodes, endpoints }: CallContext, genesisHash: string | undefined): Endpoints {
  if (!genesisHash || endpoints.genesisHash !== undefined) return endpoints
  return new Endpoints(nodes, genesisHash, endpoints.reports)
}

interface Hooks {
  readonly onProgress: FollowOptions['onProgress']
  readonly check: BlockCheck | undefined
}

/** A stream's position, across its connections. */
class Follower {
  /** The nodes that have been tried since the last block or pause, with their errors. */
  readonly round = new Map<string, ClientError | undefined>()
  /** The pause that the last node has asked for. */
  retryMs = retryDefaultMs
  readonly #context: CallContext
  readonly #hooks: Hooks
  readonly #range: StreamRange
  /** The height that the client is waiting for. */
  #next: number | undefined
  #genesisHash: string | undefined
  /** The last block whose id is known, and whether the node of the current connection has shown that it has it. */
  #known: NamedBlock | undefined
  #isCompared = false
  #hasAnswered = false
  /** How often each node has been left for another since the last block. */
  readonly #stalls = new Map<string, number>()

  constructor(context: CallContext, range: StreamRange, hooks: Hooks) {
    this.#context = context
    this.#range = range
    this.#hooks = hooks
    this.#next = range.start?.height
    this.#genesisHash = range.genesisHash
    this.#known = range.known
  }

  get isOver(): boolean {
    return this.#context.signal?.aborted === true || (this.#next ?? 0) > this.#range.to
  }

  /** Whether blocks of a range with an end are missing. */
  get isCutShort(): boolean {
    return this.#range.to !== Infinity && (this.#next ?? 0) <= this.#range.to
  }

  untried(): string[] {
    return this.#context.endpoints.readOrder(this.#context.nodes).filter((node) => !this.round.has(node))
  }

  /** The error that ends the stream, if every node has failed in this round and a retry cannot help. */
  verdict({ isPatient }: { readonly isPatient: boolean }): ClientError | undefined {
    const errors = [...this.round.values()].filter((error) => error !== undefined)
    const worst = errors.length < new Set(this.#context.nodes).size ? undefined : worstOf(errors)
    if (worst === undefined || isPermanent(worst)) return worst
    if (errors.every(({ code }) => ['bad-reply', 'bad-proof', 'other-chain', 'refused'].includes(code)))
      return worst
    return this.#hasAnswered || (isPatient && errors.some((each) => isTransient(each, false)))
      ? undefined
      : worst
  }

  /** Yields one node's blocks, until its stream ends or another node is ahead. @returns that node's error, if any. */
  async *read(node: string): AsyncGenerator<FollowedBlock, ClientError | undefined> {
    const { since, to, names } = this.#range
    const wanted = { names, from: this.#next, since, to }
    let failure: ClientError | undefined
    /** The height that the stream was waiting for at the last heartbeat. Only that shows progress, whatever else a node sends. */
    let awaited: number | undefined = -1
    // On a slow link, a large block looks like a stall, so each further attempt at a node gets twice the time.
    const heartbeatMs = () => heartbeatMaxMs * 2 ** (this.#stalls.get(node) ?? 0)
    this.retryMs = retryDefaultMs
    try {
      for await (const update of readUpdates(this.#context, node, wanted, heartbeatMs)) {
        this.#hasAnswered = true
        if (update.kind === 'heartbeat') {
          if (awaited === this.#next && (await this.#findAhead(node))) break
          awaited = this.#next
        }
        yield* this.#apply(node, update)
        if (this.isOver) break
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      failure = error
    }
    this.round.set(node, failure)
    return failure
  }

  async *#apply(node: string, update: StreamUpdate): AsyncGenerator<FollowedBlock> {
    if (update.kind === 'open') {
      requireChain(node, update.genesisHash, this.#genesisHash)
      this.#genesisHash ??= update.genesisHash
      this.#isCompared = false
    } else if (update.kind === 'retry') this.retryMs = Math.min(update.ms, retryMaxMs)
    else if (update.kind === 'position') await this.#skipTo(node, update.height)
    else if (update.kind === 'block') yield* this.#take(node, update.block)
  }

  async #skipTo(node: string, height: number): Promise<void> {
    const { start, to } = this.#range
    const { onProgress, check } = this.#hooks
    const isAdvance = height >= (this.#next ?? Infinity)
    // A skipped block would escape the check.
    if (isAdvance && check !== undefined) throw unreadableEvent(node, `it skips block ${this.#next}`)
    await this.#compare(node, isAdvance)
    const last = Math.max((this.#next ?? 0) - 1, height)
    // A rollback may fill the blocks that were quiet, so the last of those is the one to compare later.
    if ((onProgress !== undefined || (isAdvance && last < to)) && last > (this.#known?.height ?? 0)) {
      const found = await blockIdAt(forNode(this.#context, node, this.#context.signal), last)
      if (typeof found === 'object') [this.#known, this.#isCompared] = [{ height: last, id: found.id }, true]
    }
    this.#next = last + 1
    // A program that resumed from this report would get the messages before its start.
    if (!(this.#next === start?.height && start.index > 0)) await this.#report(last)
  }

  async *#take(node: string, sent: FollowedBlock): AsyncGenerator<FollowedBlock> {
    const [{ height }, next, genesisHash] = [sent, this.#next, this.#genesisHash]
    if (this.#range.names === undefined && height > (next ?? height))
      throw unreadableEvent(node, `block ${next} is missing before block ${height}`)
    // A correct node never repeats a height, but nodes are not trusted here.
    if (height < (next ?? 0)) return
    await this.#compare(node, true)
    const whole = (await this.#hooks.check?.(sent, node)) ?? sent
    this.#next = height + 1
    this.#known = { height, id: whole.id }
    this.round.clear()
    this.#stalls.clear()
    const block = wantedOf(whole, this.#range)
    if (block !== undefined)
      yield genesisHash === undefined ? block : { ...block, genesisHash: genesisHash as Hash }
    await this.#report(height)
  }

  /** Checks once per connection that the node has the last known block, and not another at its height.
   *  @param isDue whether the stream is about to advance, so that the node must have a block there. @throws ClientError */
  async #compare(node: string, isDue: boolean): Promise<void> {
    const known = this.#known
    if (!this.#isCompared && known !== undefined && known.height > 0) {
      const found = await blockIdAt(forNode(this.#context, node, this.#context.signal), known.height)
      if (found === 'absent' && !isDue) return
      if (found === 'absent')
        throw new Shortfall(node, `is behind: it lacks block ${known.height}`, 'certain')
      if (found !== 'pruned' && found.id !== known.id) {
        const sentence = `${node} has another history, as after a rollback: its block ${known.height} is not the one that this stream has read`
        throw new ClientError('other-chain', sentence, { node })
      }
    }
    this.#isCompared = true
  }

  async #report(height: number): Promise<void> {
    const [genesisHash, block] = [this.#genesisHash, this.#known]
    await this.#hooks.onProgress?.({
      height,
      id: block?.height === height ? block.id : undefined,
      genesisHash,
      cursor: formatStreamCursor({ genesisHash, height, block, since: this.#range.since }),
    })
  }

  /** Prefers another node if one has the next block. A node that is partitioned from the validators keeps responding and
   *  sending heartbeats indefinitely, and a faulty one may send anything but that block. */
  async #findAhead(node: string): Promise<boolean> {
    const ahead = await otherWithBlock(this.#context, node, this.#next ?? Infinity)
    if (ahead === undefined) return false
    this.#context.endpoints.prefer(ahead)
    this.#stalls.set(node, (this.#stalls.get(node) ?? 0) + 1)
    this.round.clear()
    return true
  }
}

/** The part of a block that is in the requested range; undefined if there is none. */
function wantedOf(block: FollowedBlock, { start, since = 0, names }: StreamRange): FollowedBlock | undefined {
  if (block.time < since) return undefined
  if (block.height !== start?.height || start.index === 0) return block
  const messages = block.messages.filter(({ index }) => index >= start.index)
  return messages.length > 0 || names === undefined ? { ...block, messages } : undefined
}
