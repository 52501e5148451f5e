// The proxy's upstream nodes: tracks which are up, and the order in which to try them.
import { setTimeout as pause } from 'node:timers/promises'
import { forNode, type CallContext, callContextOf } from '../../../client/transport/options.ts'
import type { Height } from '../../../core/types/index.ts'
import { Upstream, withoutQuery } from './upstream.ts'

export interface ProxyLog {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
}

const startGraceMs = 1_000
/** How long a node's head counts after it has gone down, so that the others can reach it. */
const headGraceMs = 5_000

export class Upstreams {
  /** Has the nodes' chain, which is that of the first that responded, their order and their connections. */
  readonly http: CallContext
  readonly #upstreams: ReadonlyMap<string, Upstream>
  readonly #log: ProxyLog
  readonly #stopping = new AbortController()
  readonly #listeners = new Set<() => void>()
  /** The highest head of the nodes that are up, or were up last; undefined until one has responded. A false head ends
   *  soon after its node stops reporting it. */
  tip: Height | undefined
  /** As logs and errors name them. */
  readonly urls: readonly string[]

  constructor(urls: readonly string[], log: ProxyLog) {
    this.urls = urls.map(withoutQuery)
    const http = callContextOf({ nodes: urls })
    this.http = http
    this.#upstreams = new Map(
      http.nodes.map((node, index) => [node, new Upstream(urls[index] ?? node, forNode(http, node))]),
    )
    this.#log = log
  }

  /** In order of preference. */
  get #nodes(): Upstream[] {
    return this.http.endpoints.writeOrder.flatMap((node) => this.#upstreams.get(node) ?? [])
  }

  /** Returns the URLs of two reachable nodes that are on different chains, if there are any. */
  async conflict(): Promise<readonly [string, string] | undefined> {
    const hashes = await Promise.all(
      this.#nodes.map((node) => node.genesisHash(this.#stopping.signal).catch(() => undefined)),
    )
    const first = hashes.findIndex((hash) => hash !== undefined)
    const other = hashes.findIndex((hash) => hash !== undefined && hash !== hashes[first])
    const [one, another] = [this.#nodes[first], this.#nodes[other]]
    return one && another && [one.url, another.url]
  }

  /** Starts the health checks. Resolves when every node has had one, or a second after the first is up, so that a node
   *  that is behind does not set the tip just by answering first. */
  async start(): Promise<void> {
    const anyUp = Promise.withResolvers<void>()
    const checks = this.#nodes.map(
      (node) => new Promise<void>((checked) => this.#watch(node, () => checked(anyUp.resolve()), checked)),
    )
    await Promise.race([
      anyUp.promise.then(() => pause(startGraceMs, undefined, { ref: false })),
      Promise.all(checks),
    ])
  }

  stop(): void {
    this.#stopping.abort()
  }

  /** The nodes that are up: those known to have the block first, then in order of preference. */
  candidates(height: Height): readonly Upstream[] {
    const lag = ({ tip }: Upstream) => Math.max(0, height - tip)
    return this.#nodes.filter(({ isUp }) => isUp).sort((a, b) => lag(a) - lag(b))
  }

  /** Moves a node that failed a call to the end of the preference order. */
  demote({ node }: Upstream): void {
    this.http.endpoints.moveWrites(node, 'last')
  }

  /** Records a final height that a node has reported. A client may use a result's height before the next health check. */
  noteFinal(node: Upstream, height: Height): void {
    node.noteFinal(height)
    this.#updateTip()
  }

  #updateTip(): void {
    const sinceMs = performance.now() - headGraceMs
    const tips = this.#nodes.filter(({ isUp, downAtMs }) => isUp || downAtMs > sinceMs).map(({ tip }) => tip)
    if (tips.length === 0) return
    const before = this.tip ?? -1
    this.tip = Math.max(...tips)
    if (this.tip > before) for (const listener of this.#listeners) listener()
  }

  /** Calls `listener` whenever `tip` increases. @returns the unsubscribe function. */
  onTip(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  #watch(node: Upstream, passed: () => void, failed: () => void): void {
    /** The state last logged for this node. */
    let logged: string | undefined
    const onUp = () => {
      if (logged !== 'up') this.#log.info({ upstream: node.url, height: node.tip }, 'upstream is up')
      logged = 'up'
      passed()
      this.#updateTip()
    }
    const onDown = (reason: string) => {
      if (logged !== reason) this.#log.warn({ upstream: node.url, reason }, 'upstream is down')
      logged = reason
      this.#updateTip()
      failed()
    }
    void node.watch({ onUp, onDown }, this.#stopping.signal)
  }
}
