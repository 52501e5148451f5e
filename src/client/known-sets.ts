// The client's cache of verified validator sets. When a proof refers to a later set, the client fetches the changes
// from the node that sent it. Each change is proven by the previous set, so the node need not be trusted.
import { newestHeaderOf, withLinks } from '../proofs/attach-sets.ts'
import { type SetChainJson, type SetLinkJson, type Trust, type Verdict, verifySets } from '../proofs/index.ts'
import { ClientError } from './errors.ts'
import { type HttpOptions, requestJson } from './http.ts'
import { setsPath } from './paths.ts'

export class KnownSets {
  #trust: Trust
  readonly #http: HttpOptions
  /** The verified links, each with the first height of its set. */
  readonly #links: { readonly from: number; readonly link: SetLinkJson }[] = []

  constructor(trust: Trust, http: HttpOptions) {
    this.#trust = trust
    this.#http = http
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
    node: string,
    check: () => Verdict<T> | undefined,
  ): Promise<Verdict<T> | undefined> {
    const before = this.#trust
    const verdict = check()
    if (verdict === undefined || verdict.ok || verdict.reason !== 'other-validators') return verdict
    await this.learn(node)
    return this.#trust === before ? verdict : check()
  }

  /** Fetches and verifies a node's changes after the latest known set. Does nothing if it has none or its proof is
   *  invalid. */
  async learn(node: string): Promise<void> {
    for (;;) {
      const before = this.#trust
      const from = before.sets.at(-1)?.from ?? 1
      const proof = await this.#changesAfter(node, from - 1)
      // A concurrent request may have fetched some of them.
      if (this.#trust !== before) continue
      if (proof === undefined) return
      const verdict = verifySets({ trust: before, proof })
      if (!verdict.ok) return
      this.#trust = verdict.trust
      for (const [at, link] of (proof as SetChainJson).links.entries())
        this.#links.push({ from: verdict.sets[at]?.from ?? 0, link })
    }
  }

  /** Undefined if there are none, or if the request fails. */
  async #changesAfter(node: string, height: number): Promise<unknown> {
    try {
      const { status, body } = await requestJson({ ...this.#http, nodes: [node] }, { path: setsPath(height) })
      return status === 404 || typeof body !== 'object' ? undefined : body
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return undefined
    }
  }
}
