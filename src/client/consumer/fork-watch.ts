// Cross-checks a reader's blocks with other nodes (protocol N6). A fork (two final blocks at one height) violates the fault
// model, so reading stops with the evidence.
import { workAround } from '../transport/attempts.ts'
import { Cancelled, ClientError } from '../transport/errors.ts'
import { firstAnswer } from '../transport/failover.ts'
import { forNode, type CallContext, type OneNode } from '../transport/options.ts'
import { type Answer, fetchHeaders } from '../verifying/fetch-proof.ts'
import type { KnownSets } from '../verifying/known-sets.ts'
import {
  type FinalHeaderJson,
  type ForkJson,
  type HeaderChainJson,
  type ProvenHeader,
  proofTypes,
  verifyFork,
} from '../../proofs/index.ts'
import type { BlockId, Height } from '../../core/types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'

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

/** How many recent block ids to keep, for cross-checks with lagging nodes. */
const recentMax = 64

export class ForkWatch {
  /** Evidence of a fork, once one was found. */
  evidence: ForkJson | undefined
  readonly #context: CallContext
  readonly #sets: KnownSets
  readonly #intervalMs: number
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
  #checkedAtMs = Number.NEGATIVE_INFINITY

  constructor(
    context: CallContext,
    sets: KnownSets,
    {
      intervalMs,
      onFailure,
    }: { readonly intervalMs: number; readonly onFailure: (error: ClientError) => void },
  ) {
    this.#context = context
    this.#sets = sets
    this.#intervalMs = intervalMs
    this.#onFailure = onFailure
  }

  /** Records the reader's next page. */
  moveTo(page: Headers): void {
    for (const { id, header } of page.headers.slice(-recentMax)) {
      this.#recent.set(header.height, id)
      this.#head = { height: header.height, id, proof: lastOf(page), servedBy: page.servedBy }
    }
  }

  /** Compares with the node after the one that served the last page. @returns that node, unless it is behind.
   *  @throws ForkError */
  async crossCheckIfDue(signal: AbortSignal): Promise<string | undefined> {
    const { nodes, endpoints, now } = this.#context
    const current = this.#head?.servedBy
    if (current === undefined || now() - this.#checkedAtMs < this.#intervalMs) return undefined
    const node = endpoints.readOrder(nodes, nodes.indexOf(current) + 1).find((each) => each !== current)
    if (node === undefined) return undefined
    this.#checkedAtMs = Number.POSITIVE_INFINITY
    try {
      return (await this.compare(forNode(this.#context, node, signal))) ? node : undefined
    } finally {
      this.#checkedAtMs = now()
    }
  }

  /** Compares our latest block with the node's at that height or, if the node is behind, at its latest height.
   *  @returns whether the node has our latest block. @throws ForkError */
  async compare(context: OneNode): Promise<boolean> {
    const [head, recent] = [this.#head, new Map(this.#recent)]
    if (head === undefined) return false
    const [oldest = head.height] = recent.keys()
    const theirs =
      (await this.#headers(context, { from: head.height, to: head.height })) ??
      (await this.#headers(context, { from: oldest, limit: recentMax }))
    if (theirs === undefined) return false
    const { height } = theirs.block.header
    const ours = recent.get(height)
    if (ours === undefined || ours === theirs.block.id) return height >= head.height
    if (!this.#areQuorumAt(head.height + 1, theirs.block.finality.signers)) {
      const sentence = `${context.node} has another history, signed by validators that have since left`
      this.#skip(new ClientError('bad-proof', sentence, { node: context.node }))
      return false
    }
    const first = ours === head.id ? head.proof : await this.#proofOf(height, ours, context.signal)
    if (first === undefined) return false
    const { sets } = this.#sets.attachTo(theirs.proof) as HeaderChainJson
    const fork: ForkJson = { type: proofTypes.fork, first, second: lastOf(theirs), ...(sets && { sets }) }
    if (!verifyFork({ trust: this.#sets.trust, proof: fork }).ok) return false
    this.evidence = fork
    throw new ForkError(height, fork)
  }

  /** Whether these validators could sign the block at `height`. Former ones must not be able to stop this client. */
  #areQuorumAt(height: Height, signers: readonly number[]): boolean {
    const { trust } = this.#sets
    const { powers, thresholds } = trust.sets.findLast(({ from }) => from <= height) ?? trust
    return signers.reduce((sum, signer) => sum + (powers[signer] ?? 0), 0) >= thresholds.quorum
  }

  /** The finality proof of an earlier block that this client followed. */
  async #proofOf(height: Height, id: BlockId, signal?: AbortSignal): Promise<FinalHeaderJson | undefined> {
    const ask = async (context: OneNode) => {
      const found = await this.#headers(context, { from: height, to: height })
      return found?.block.id === id ? lastOf(found) : undefined
    }
    try {
      return (await firstAnswer({ ...this.#context, signal }, ask)).answer
    } catch (error) {
      if (error instanceof Cancelled) return undefined
      throw error
    }
  }

  /** Undefined if the node fails. */
  async #headers(
    context: OneNode,
    range: Parameters<typeof fetchHeaders>[2],
  ): ReturnType<typeof fetchHeaders> {
    try {
      return await fetchHeaders(context, this.#sets, range)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (context.signal?.aborted) return undefined
      this.#skip(error)
      return undefined
    }
  }

  #skip(error: ClientError): void {
    this.#context.endpoints.failed(error.node)
    workAround(this.#context, error)
    this.#onFailure(error)
  }
}

/** The last header of a verified proof, with its finalization. */
function lastOf({ proof }: Pick<Headers, 'proof'>): FinalHeaderJson {
  const { headers, finalization } = proof as HeaderChainJson
  return { header: headers.at(-1) ?? '', finalization }
}
