// The client's cache of verified validator sets. When a proof refers to a later set, the client fetches the changes
// from the node that sent it. Each change is proven by the previous set, so the node need not be trusted.
import { newestHeaderOf, withLinks } from '../../proofs/attach-sets.ts'
import { hasNextSet, withHeader } from '../../proofs/anchor.ts'
import {
  type SetChainJson,
  type SetLinkJson,
  type Trust,
  type TrustedBlock,
  type Verdict,
  verifySets,
} from '../../proofs/index.ts'
import { Cancelled, ClientError } from '../transport/errors.ts'
import type { Reply } from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import { headersPath, setsPath } from '../json/paths.ts'

/** A verified link, with the first height of its set. */
interface KnownLink {
  readonly from: number
  readonly link: SetLinkJson
}

export class KnownSets {
  #trust: Trust
  readonly #links: KnownLink[] = []
  /** The latest anchor. It saves a request if a caller passes the same block without its `nextValidatorsHash`. */
  #anchor: TrustedBlock | undefined
  /** Height of the last anchor that links have led to. Only later links are fetched: forged ones may have started the
   *  anchor's set too early, and the real link to that set would then be refused. */
  #knownUpTo = 0

  constructor(trust: Trust) {
    this.#trust = trust
  }

  get trust(): Trust {
    return this.#trust
  }

  /** Attaches to a verified proof the links needed to verify it against the initial trust root. */
  attachTo(proof: unknown): unknown {
    const height = this.#links.length === 0 ? 0 : (newestHeaderOf(proof)?.height ?? 0)
    return withLinks(
      proof,
      this.#links.flatMap(({ from, link }) => (from <= height ? [link] : [])),
    )
  }

  /** Runs a check. If it fails on an unknown validator set, fetches the changes from the node and runs it again.
   *  @param check must read `trust` on every call. */
  async checkWithUpdates<T extends object>(
    context: OneNode,
    check: () => Verdict<T> | undefined,
  ): Promise<Verdict<T> | undefined> {
    const before = this.#trust
    const verdict = check()
    if (verdict === undefined || verdict.ok || verdict.reason !== 'other-validators') return verdict
    await this.learn(context)
    return this.#trust === before ? verdict : check()
  }

  /** Makes a block the anchor of a request to a node: learns which set it names for the next block, and that set.
   *  Undefined if the node does not have the block yet. @throws ClientError if the node fails or contradicts it. */
  async anchorAt(context: OneNode, block: TrustedBlock): Promise<TrustedBlock | undefined> {
    const anchor = await this.#withNextSet(context, block)
    if (anchor === undefined) return undefined
    if (!hasNextSet(this.#trust, anchor)) await this.learn(context, anchor)
    if (hasNextSet(this.#trust, anchor)) {
      this.#anchor = anchor
      return anchor
    }
    if ((await this.#headerAt(context, block.height)) === undefined) return undefined
    throw new ClientError(
      'bad-proof',
      `${context.node} cannot prove the validator set that follows block ${block.height}`,
      { node: context.node },
    )
  }

  /** Fetches and verifies a node's changes after the latest known set, up to the first invalid page.
   *  @param anchor the changes count only if they lead to the set that this block names.
   *  @returns the node's response that it has no more changes, or else why it did not come to that. */
  async learn(context: OneNode, anchor?: TrustedBlock): Promise<Reply | ClientError> {
    const { node } = context
    const invalid = () =>
      new ClientError('bad-proof', `${node} cannot prove its validator set changes`, { node })
    let [before, trust] = [this.#trust, this.#trust]
    let links: KnownLink[] = []
    for (;;) {
      const after = Math.max((trust.sets.at(-1)?.from ?? 1) - 1, this.#knownUpTo)
      const reply = await this.#changesAfter(context, after)
      // A concurrent request may have fetched some of them.
      if (this.#trust !== before) {
        ;[before, trust, links] = [this.#trust, this.#trust, []]
        continue
      }
      if (reply instanceof ClientError || reply.status === 404) return reply
      const proof = reply.body
      const verdict = typeof proof === 'object' ? verifySets({ trust, proof }) : undefined
      if (verdict?.ok !== true) return invalid()
      trust = verdict.trust
      for (const [at, link] of (proof as SetChainJson).links.entries())
        links.push({ from: verdict.sets[at]?.from ?? 0, link })
      if (anchor === undefined || hasNextSet(trust, anchor)) {
        this.#links.push(...links.splice(0))
        this.#knownUpTo = anchor?.height ?? this.#knownUpTo
        ;[before, this.#trust] = [trust, trust]
      } else if ((trust.sets.at(-1)?.from ?? 1) > anchor.height) return invalid()
    }
  }

  /** Release 0.2.0 stored blocks without `nextValidatorsHash`. The id authenticates the header that has it. */
  async #withNextSet(context: OneNode, block: TrustedBlock): Promise<TrustedBlock | undefined> {
    const { height, id } = block
    if (block.nextValidatorsHash !== undefined || height <= (this.#trust.checkpoint?.height ?? 0))
      return block
    if (id === this.#anchor?.id) return this.#anchor
    const header = await this.#headerAt(context, height)
    if (header === undefined) return undefined
    const anchor = withHeader(this.#trust, block, header)
    if (anchor !== undefined) return anchor
    throw new ClientError(
      'bad-proof',
      `${context.node} sent an invalid proof: not-after-trusted at height ${height}`,
      { node: context.node },
    )
  }

  /** A node's encoded header, unverified; undefined if it has none at that height. */
  async #headerAt(context: OneNode, from: number): Promise<unknown> {
    const path = headersPath({ from, limit: 1 })
    const { status, body } = await requestJson(context, { path })
    return status === 404 ? undefined : ((body as { headers?: unknown[] } | null)?.headers?.[0] ?? null)
  }

  async #changesAfter(context: OneNode, height: number): Promise<Reply | ClientError> {
    try {
      return await requestJson(context, { path: setsPath(height) })
    } catch (error) {
      if (!(error instanceof ClientError) || error instanceof Cancelled) throw error
      return error
    }
  }
}
