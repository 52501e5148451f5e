// A light client: follows a network from genesis or a trusted checkpoint, using only finalized headers. It trusts no
// node, keeps a few kilobytes of state, and works with any node that responds.
import { isPermanent, worstOf } from '../transport/errors.ts'
import { guarded } from '../transport/iteration.ts'
import { checkCall, requireKnownOptions } from '../transport/option-names.ts'
import { nameOf } from '../transport/names.ts'
import { forNode, type OneNode } from '../transport/options.ts'
import { type Cancellable, withSignal, requireNotAborted } from '../transport/retries.ts'
import { fetchHeaders, fetchNamespace } from '../verifying/fetch-proof.ts'
import {
  type CheckpointJson,
  checkpointAt,
  type ForkJson,
  genesisBlock,
  type NamespaceBlock,
  type ProvenHeader,
  type SpanBlock,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
} from '../../proofs/index.ts'
import { PageFetcher, type GiveUp, lagWatch, type PageReader } from './page-fetcher.ts'
import type { Headers } from './fork-watch.ts'
import { type FollowerOptions, followerOptionNames } from './options.ts'
import { readPage } from './pages.ts'

export interface LightClientOptions extends FollowerOptions {
  /** The block to resume from, such as an earlier `tip`. Defaults to the block at which `trust` starts. */
  readonly checkpoint?: TrustedBlock
}

type Blocks<T> = PageReader<Headers & { readonly headers: readonly T[] }>

/** Retrying cannot help if every node is on another chain or withholds the next block. */
const giveUp: GiveUp = (errors) => {
  const worst = worstOf(errors)
  return worst !== undefined && isPermanent(worst) ? worst : undefined
}

/** Follows headers or whole blocks. To process a namespace's messages, use `consume`. */
export class LightClient {
  readonly #fetcher: PageFetcher
  #tip: TrustedBlock

  constructor({ checkpoint, ...options }: LightClientOptions) {
    requireKnownOptions('LightClient', options, followerOptionNames)
    const { trust, timeoutMs = 10_000, pollMs = 1_000 } = options
    this.#fetcher = new PageFetcher({ ...options, timeoutMs, pollMs })
    this.#tip = checkpoint ?? trust.checkpoint ?? genesisBlock(trust)
  }

  /** The trusted genesis file and the validator sets proven since. */
  get trust(): Trust {
    return this.#fetcher.sets.trust
  }

  /** The last block that this client has returned or yielded; another can resume from it as `checkpoint`. */
  get tip(): TrustedBlock {
    return this.#tip
  }

  /** The tip and the validator set after it, to store or to share as a starting point (`trustCheckpoint`).
   *  @throws RangeError if the client resumed from a `tip` and has not yet fetched that set. */
  get checkpoint(): CheckpointJson {
    return checkpointAt(this.trust, this.#tip)
  }

  /** Evidence of a fork (two final blocks at one height), if the client has seen one. */
  get evidence(): ForkJson | undefined {
    return this.#fetcher.forks.evidence
  }

  /** Returns the next final headers and advances the tip to the last; empty if no node has more.
   *  @throws ForkError; ClientError if no node gives a valid response. */
  async nextHeaders(call?: Cancellable): Promise<readonly ProvenHeader[]> {
    return this.#next((context) => this.#headers(context), checkCall('nextHeaders', call))
  }

  /** Like `nextHeaders`, with a namespace's complete contents in these blocks. */
  async nextBlocks(namespace: string, call?: Cancellable): Promise<readonly NamespaceBlock[]> {
    return this.#next((context) => this.#blocks(context, namespace), checkCall('nextBlocks', call))
  }

  /** Like `nextBlocks`, but uses span proofs where the chain has them. So it returns no headers, and may leave out blocks
   *  without messages, except the last. */
  async nextMessages(namespace: string, call?: Cancellable): Promise<readonly SpanBlock[]> {
    checkCall('nextMessages', call)
    const { sets, pageBlocks } = this.#fetcher
    const query = { ...this.#range(), namespace: nameOf(namespace), to: Infinity, pageBlocks }
    const page = await this.#fetcher.next((context) => readPage(context, sets, query), this.#tip, call)
    this.#tip = page?.last ?? this.#tip
    return page?.blocks ?? []
  }

  /** Yields every final header after the tip, exactly once and in order, until `signal` aborts. Retries indefinitely
   *  while nodes are unreachable.
   *  @throws ForkError; ClientError `other-chain` if all nodes are on another chain */
  followHeaders(signal?: AbortSignal): AsyncGenerator<ProvenHeader> {
    return guarded(this.#follow((context) => this.#headers(context), signal))
  }

  /** Yields every block after the tip with all its messages in a namespace, including blocks that have none.
   *  @throws as `followHeaders` */
  followNamespace(namespace: string, signal?: AbortSignal): AsyncGenerator<NamespaceBlock> {
    return guarded(this.#follow((context) => this.#blocks(context, namespace), signal))
  }

  /** Asks every node for the latest verified block, or its own latest. @throws ForkError if a node has a different
   *  final block. */
  async crossCheck(call?: Cancellable): Promise<void> {
    const context = withSignal(this.#fetcher.context, checkCall('crossCheck', call))
    await Promise.all(context.nodes.map((node) => this.#fetcher.forks.compare(forNode(context, node))))
    requireNotAborted(context)
  }

  #range() {
    return { from: this.#tip.height + 1, limit: this.#fetcher.pageBlocks, trusted: this.#tip }
  }

  #headers(context: OneNode) {
    return fetchHeaders(context, this.#fetcher.sets, this.#range())
  }

  async #blocks(context: OneNode, namespace: string) {
    const page = await fetchNamespace(context, this.#fetcher.sets, nameOf(namespace), this.#range())
    return page && { ...page, headers: page.blocks }
  }

  async #next<T extends ProvenHeader>(read: Blocks<T>, call: Cancellable | undefined): Promise<readonly T[]> {
    const blocks: readonly T[] = (await this.#fetcher.next(read, this.#tip, call))?.headers ?? []
    const last = blocks.at(-1)
    if (last !== undefined) this.#tip = trustedBlockOf(this.trust, last)
    return blocks
  }

  async *#follow<T extends ProvenHeader>(
    read: Blocks<T>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<T> {
    const watched = lagWatch({ height: this.#tip.height, source: 'the checkpoint' })
    for await (const page of this.#fetcher.follow(watched(read), { signal, giveUp })) {
      const blocks: readonly T[] = page?.headers ?? []
      for (const block of blocks) {
        if (signal?.aborted) return
        this.#tip = trustedBlockOf(this.trust, block)
        yield block
      }
    }
  }
}
