// A light client: follows a network from genesis or a trusted checkpoint, using only finalized headers. It trusts no
// node, keeps a few kilobytes of state, and works with any node that responds. A fork (two final blocks at one height)
// violates the fault model: the client keeps the evidence and stops.
import { requireDuration, sleep } from '../client/durations.ts'
import { isWithheld } from '../client/errors.ts'
import { ClientError, type ClientOptions, VerifiedClient } from '../client/index.ts'
import {
  type CheckpointJson,
  checkpointAt,
  type FinalHeaderJson,
  type ForkJson,
  genesisBlock,
  type HeaderChainJson,
  type NamespaceBlock,
  type ProvenHeader,
  proofTypes,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
  verifyFork,
} from '../proofs/index.ts'
import type { BlockId, Height } from '../types/index.ts'
import { BoundedMap } from '../util/bounded-map.ts'

export interface LightClientOptions extends ClientOptions {
  /** The result of `trustGenesis` for the network's genesis file. */
  readonly trust: Trust
  /** The block to resume from, such as an earlier `tip`. Defaults to the block at which `trust` starts. */
  readonly checkpoint?: TrustedBlock
  /** Headers per request. */
  readonly pageBlocks?: number
  /** Polling interval while there are no new blocks. */
  readonly pollMs?: number
  /** Interval between cross-checks of a block with another node. */
  readonly crossCheckMs?: number
  /** Called with the reason when a node is skipped. */
  readonly onFailure?: (error: ClientError) => void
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

const pageBlocksDefault = 200
const pageBlocksMax = 1_000
/** How many recent block ids to keep, for cross-checks with lagging nodes. */
const recentMax = 64
const pollMsDefault = 1_000
const crossCheckMsDefault = 10_000

export class LightClient {
  readonly #client: VerifiedClient
  readonly #options: Required<Pick<LightClientOptions, 'pageBlocks' | 'pollMs' | 'crossCheckMs'>>
  readonly #onFailure: (error: ClientError) => void
  readonly #now: () => number
  #tip: TrustedBlock
  /** The tip's finality proof; undefined for genesis or a checkpoint. */
  #tipProof: FinalHeaderJson | undefined
  /** Ids of the tip and the blocks before it, by height, oldest first. */
  readonly #recent = new BoundedMap<Height, BlockId>(recentMax)
  #evidence: ForkJson | undefined
  #turn = 0
  #crossCheckedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: LightClientOptions) {
    const { trust, checkpoint, pageBlocks, pollMs, crossCheckMs, onFailure, ...http } = options
    this.#client = new VerifiedClient({ trust, busyTimeoutMs: 2_000, timeoutMs: 10_000, ...http })
    this.#options = {
      pageBlocks: pageBlocksOf(pageBlocks ?? pageBlocksDefault),
      pollMs: requireDuration('pollMs', pollMs ?? pollMsDefault),
      crossCheckMs: requireDuration('crossCheckMs', crossCheckMs ?? crossCheckMsDefault),
    }
    this.#onFailure = onFailure ?? (() => undefined)
    this.#now = options.now ?? (() => performance.now())
    this.#tip = checkpoint ?? trust.checkpoint ?? genesisBlock(trust)
  }

  /** The trusted genesis file and the validator sets proven since. */
  get trust(): Trust {
    return this.#client.trust
  }

  /** The latest verified block; another light client can resume from it as `checkpoint`. The `follow` methods yield
   *  blocks one at a time and may lag behind it. */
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
    return this.#evidence
  }

  /** Returns the next final headers and advances the tip to the last; empty if no node has more.
   *  @throws ForkError; ClientError if no node gives a valid response. */
  async nextHeaders(): Promise<readonly ProvenHeader[]> {
    const range = { from: this.#tip.height + 1, limit: this.#options.pageBlocks, trusted: this.#tip }
    const answer = await this.#fromAny((node) => this.#client.headers({ ...range, node }))
    if (answer === undefined) return []
    this.#moveTo(answer.headers, lastOf(answer.proof))
    return answer.headers
  }

  /** Like `nextHeaders`, with a namespace's complete contents in these blocks. */
  async nextBlocks(namespace: string): Promise<readonly NamespaceBlock[]> {
    const range = { from: this.#tip.height + 1, limit: this.#options.pageBlocks, trusted: this.#tip }
    const answer = await this.#fromAny((node) => this.#client.namespace(namespace, { ...range, node }))
    if (answer === undefined) return []
    this.#moveTo(answer.blocks, lastOf(answer.proof))
    return answer.blocks
  }

  /** Yields every final header after the tip, exactly once and in order, until `signal` aborts. Retries indefinitely
   *  while nodes are unreachable.
   *  @throws ForkError; ClientError `other-chain` if the nodes that respond are on another chain */
  followHeaders(signal?: AbortSignal): AsyncGenerator<ProvenHeader> {
    return this.#follow(() => this.nextHeaders(), signal)
  }

  /** Yields every block after the tip with all its messages in a namespace, including blocks that have none.
   *  @throws as `followHeaders` */
  followNamespace(namespace: string, signal?: AbortSignal): AsyncGenerator<NamespaceBlock> {
    return this.#follow(() => this.nextBlocks(namespace), signal)
  }

  /** Asks every node for the block at the tip's height, or its latest. @throws ForkError if a node has a different
   *  final block. */
  async crossCheck(): Promise<void> {
    for (const node of this.#client.nodes) await this.#compareTip(node)
  }

  async *#follow<T>(next: () => Promise<readonly T[]>, signal?: AbortSignal): AsyncGenerator<T> {
    while (!isAborted(signal)) {
      let items: readonly T[] = []
      try {
        items = await next()
        await this.#crossCheckNow()
      } catch (error) {
        // Retrying cannot help if the nodes are on another chain or all withhold the next block.
        const isOver = error instanceof ClientError && (error.code === 'other-chain' || isWithheld(error))
        if (isOver || !(error instanceof ClientError)) throw error
        this.#onFailure(error)
      }
      for (const item of items) {
        if (isAborted(signal)) return
        yield item
      }
      if (items.length === 0) await sleep(this.#options.pollMs, signal)
    }
  }

  /** Returns the first valid, non-empty response. A node that sends a bad proof is checked for a fork. */
  async #fromAny<T>(ask: (node: string) => Promise<T | undefined>): Promise<T | undefined> {
    const { nodes } = this.#client
    let failure: ClientError | undefined
    let answeredCount = 0
    for (let tried = 0; tried < nodes.length; tried += 1) {
      const node = nodes[(this.#turn + tried) % nodes.length] ?? ''
      try {
        const answer = await ask(node)
        answeredCount += 1
        if (answer === undefined) continue
        this.#turn = (this.#turn + tried) % nodes.length
        return answer
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        // Choose the error to report: `other-chain` takes precedence. A withheld block ranks last, because a node
        // that did not respond may still serve it.
        if (failure === undefined || (failure.code !== 'other-chain' && !isWithheld(error))) failure = error
        this.#onFailure(error)
        if (error.code === 'bad-proof') await this.#compareTip(node)
      }
    }
    if (failure !== undefined && answeredCount === 0) throw failure
    return undefined
  }

  #moveTo(blocks: readonly ProvenHeader[], proof: FinalHeaderJson): void {
    for (const block of blocks) {
      this.#tip = trustedBlockOf(this.trust, block)
      this.#recent.set(block.header.height, block.id)
    }
    this.#tipProof = proof
  }

  /** Cross-checks with the next node in rotation, because the previous one may have served a fork. */
  async #crossCheckNow(): Promise<void> {
    const { nodes } = this.#client
    if (nodes.length < 2 || this.#now() - this.#crossCheckedAtMs < this.#options.crossCheckMs) return
    this.#crossCheckedAtMs = this.#now()
    this.#turn = (this.#turn + 1) % nodes.length
    await this.#compareTip(nodes[this.#turn] ?? '')
  }

  /** Compares our block with the node's at the tip's height or, if the node is behind, at its latest height. */
  async #compareTip(node: string): Promise<void> {
    const [oldest] = this.#recent.keys()
    if (oldest === undefined) return
    try {
      const { height } = this.#tip
      const answer =
        (await this.#client.headers({ from: height, to: height, node })) ??
        (await this.#client.headers({ from: oldest, limit: recentMax, node }))
      if (answer === undefined) return
      const ours = this.#recent.get(answer.block.header.height)
      if (ours === undefined || ours === answer.block.id) return
      if (!this.#areNextQuorum(answer.block.finality.signers))
        throw new ClientError(
          'bad-proof',
          `${node} has another history, signed by validators that have since left`,
          { node },
        )
      const first = await this.#proofOf(answer.block.header.height, ours)
      if (first === undefined) return
      const { sets } = answer.proof as HeaderChainJson
      const fork: ForkJson = {
        type: proofTypes.fork,
        first,
        second: lastOf(answer.proof),
        ...(sets && { sets }),
      }
      if (!verifyFork({ trust: this.trust, proof: fork }).ok) return
      this.#evidence = fork
      throw new ForkError(answer.block.header.height, fork)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      this.#onFailure(error)
    }
  }

  /** Whether these validators could sign the block after the tip. Former ones must not be able to stop this client. */
  #areNextQuorum(signers: readonly number[]): boolean {
    const { powers, thresholds } =
      this.trust.sets.findLast(({ from }) => from <= this.#tip.height + 1) ?? this.trust
    return signers.reduce((sum, signer) => sum + (powers[signer] ?? 0), 0) >= thresholds.quorum
  }

  /** The finality proof of a block that this client followed. The tip's is cached; earlier ones are fetched. */
  async #proofOf(height: Height, id: BlockId): Promise<FinalHeaderJson | undefined> {
    if (id === this.#tip.id) return this.#tipProof
    for (const node of this.#client.nodes) {
      try {
        const answer = await this.#client.headers({ from: height, to: height, node })
        if (answer?.block.id === id) return lastOf(answer.proof)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#onFailure(error)
      }
    }
    return undefined
  }
}

/** The last header of a verified proof, with its finalization. */
function lastOf(proof: unknown): FinalHeaderJson {
  const { headers, finalization } = proof as Pick<HeaderChainJson, 'headers' | 'finalization'>
  return { header: headers.at(-1) ?? '', finalization }
}

/** Clamps the page size to an integer between 1 and the nodes' per-request limit. */
function pageBlocksOf(count: number): number {
  if (typeof count === 'number' && count >= 0) return Math.max(1, Math.floor(Math.min(count, pageBlocksMax)))
  throw new RangeError(`pageBlocks: expected a number of blocks, got ${String(count)}`)
}

function isAborted(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true
}
