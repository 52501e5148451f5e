// Everything that a client knows about its nodes: the chain that they must be on (protocol CL1), their health, and the order
// in which to ask them. An endpoint is an address. Several nodes may share one behind a load balancer.
import { Balancers } from './balancers.ts'
import type { LostTrials } from './downloads.ts'
import { type Busy, cancelled, requireChain } from './errors.ts'
import type { FailureReports } from './reports.ts'
import { sleep, unlessAborted } from './signals.ts'

/** If a node has not answered a read within this time, the next node is asked too. */
export const hedgeMs = 1_000
/** How long a node stays last in the read order after `failed`, first after `prefer`, and suspect after `stalled`. These
 *  marks expire so that a node that has recovered gets its configured position back. */
const memoryMs = 30_000

/** The health of one address. Times are those of `performance.now`. */
export class Endpoint {
  readonly origin: string
  /** Whether the last request got its response from a node of the client's chain. */
  isOnChain = false
  heardAtMs = -Infinity
  /** The start of the oldest request since the last response. */
  askedAtMs: number | undefined
  /** Whether a connection has worked since the last one failed. */
  isConnected = false
  /** The latest block that a response has named. It is not verified. */
  finalHeight: number | undefined
  /** The block that the node's last 404 named as final, or 0 if it named none. The height is not verified. */
  awaitedHeight: number | undefined
  /** Whether the node's last 404 had the header `diseq-not-ready`. */
  wasNotReady?: boolean
  /** The time until which a busy node has asked to be left alone, on the client's own clock, and its error. */
  pause: { readonly untilMs: number; readonly error: Busy } | undefined
  #suspectedAtMs = -Infinity

  constructor(node: string) {
    this.origin = new URL(node).origin
  }

  /** Whether the node has recently kept the client waiting, and has not responded since. */
  get isSuspect(): boolean {
    return isRecent(this.#suspectedAtMs)
  }

  heard(): void {
    this.heardAtMs = performance.now()
    this.askedAtMs = undefined
    this.isConnected = true
    this.#suspectedAtMs = -Infinity
  }

  suspect(): void {
    if (!this.isSuspect) this.#suspectedAtMs = performance.now()
  }
}

export class Endpoints {
  readonly balancers = new Balancers()
  readonly lostTrials: LostTrials = new Map()
  readonly reports: FailureReports
  /** The last block in which a message of this client is final. "The latest block" is never below it, even if a load
   *  balancer passes a read to a node that lags. */
  writtenHeight = 0
  #genesisHash: string | undefined
  /** Whether a node has responded. One that is too old to name its chain leaves the client without one. */
  #hasMetNode = false
  /** While the client's first request is in flight: resolves to whether that is overdue. */
  #firstRequest: Promise<boolean> | undefined
  #endTurn: (() => void) | undefined
  readonly #endpoints = new Map<string, Endpoint>()
  /** When each node last failed, earliest first. `readOrder` asks the failed nodes in this order. */
  readonly #failedAtMs = new Map<string, number>()
  #preferred = { node: '', atMs: -Infinity }
  #writeOrder: readonly string[]

  constructor(nodes: readonly string[], genesisHash: string | undefined, reports: FailureReports) {
    this.#writeOrder = [...new Set(nodes)]
    this.#genesisHash = genesisHash
    this.reports = reports
  }

  of(node: string): Endpoint {
    if (!this.#endpoints.has(node)) this.#endpoints.set(node, new Endpoint(node))
    return this.#endpoints.get(node) as Endpoint
  }

  /** The client's chain: the one that it was given, or else the first that it saw. */
  get genesisHash(): string | undefined {
    return this.#genesisHash
  }

  /** @param height of a block in which a message of this client is final. */
  noteWritten(height = 0): void {
    this.writtenHeight = Math.max(this.writtenHeight, height)
  }

  /** Whether any node has ever responded. */
  get hasAnswered(): boolean {
    return [...this.#endpoints.values()].some(({ heardAtMs }) => heardAtMs > -Infinity)
  }

  /** Records a response. @throws ClientError `other-chain` */
  responded(node: string, status: number, genesisHash: string | undefined): void {
    this.#genesisHash ??= genesisHash
    this.of(node).isOnChain = status < 500 && (genesisHash ?? this.#genesisHash) === this.#genesisHash
    requireChain(node, genesisHash, this.#genesisHash, status)
    // These statuses come from a proxy that cannot reach the node, so they are no sign of life.
    if (status === 502 || status === 504) return
    this.of(node).heard()
    if (status >= 300 && status !== 404) return
    if (status < 300) this.noteNode()
    this.reports.recovered(node)
  }

  /** Records a response of a node itself. Other requests need not wait while the first one is retried there. */
  noteNode(): void {
    this.#hasMetNode = true
    this.#endTurn?.()
    this.#endTurn = undefined
  }

  /** Runs one of several concurrent requests. A client without a chain makes them one at a time, or the fastest node
   *  would decide its chain, and messages could reach two. After `hedgeMs`, all go ahead. */
  async inTurn<T>(node: string, signal: AbortSignal | undefined, ask: () => Promise<T>): Promise<T> {
    const isSettled = () => this.#genesisHash !== undefined || this.#hasMetNode
    for (let turns = 0; this.#firstRequest !== undefined && !isSettled(); turns++) {
      if (turns === this.#writeOrder.length) return ask()
      if (await unlessAborted(this.#firstRequest, signal, (aborted) => cancelled(node, aborted))) return ask()
    }
    if (isSettled()) return ask()
    const ended = new AbortController()
    this.#endTurn = () => ended.abort()
    this.#firstRequest = sleep(hedgeMs, ended.signal).then(() => {
      this.#firstRequest = undefined
      return !ended.signal.aborted
    })
    try {
      return await ask()
    } finally {
      ended.abort()
    }
  }

  /** The order for reads: as configured, starting at index `startAt` or else at the preferred node. Those that failed
   *  recently come last. */
  readOrder(nodes: readonly string[], startAt?: number): string[] {
    const { node, atMs } = this.#preferred
    const at = (startAt ?? Math.max(0, isRecent(atMs) ? nodes.indexOf(node) : 0)) % nodes.length
    const failed = [...this.#failedAtMs].flatMap(([each, failedAtMs]) => (isRecent(failedAtMs) ? each : []))
    const rotated = new Set([...nodes.slice(at), ...nodes.slice(0, at)])
    return [...rotated].sort((a, b) => failed.indexOf(a) - failed.indexOf(b))
  }

  /** Makes later reads start at this node. */
  prefer(node: string): void {
    this.#preferred = { node, atMs: performance.now() }
    this.#failedAtMs.delete(node)
  }

  /** Records a failure, so that later reads go to this node last. */
  failed(node: string): void {
    this.#failedAtMs.delete(node)
    this.#failedAtMs.set(node, performance.now())
  }

  /** Records that the node has kept the client waiting. */
  stalled(node: string): void {
    this.failed(node)
    this.of(node).suspect()
  }

  /** The order for writes. A change of node costs a resend, so it never reverts by itself, and reads do not affect it. */
  get writeOrder(): readonly string[] {
    return this.#writeOrder
  }

  /** Moves a node to one end of the order for writes. */
  moveWrites(node: string, to: 'first' | 'last'): void {
    const others = this.#writeOrder.filter((other) => other !== node)
    this.#writeOrder = to === 'first' ? [node, ...others] : [...others, node]
  }
}

function isRecent(atMs: number): boolean {
  return performance.now() - atMs < memoryMs
}
