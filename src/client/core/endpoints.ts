// What a client has learned about its nodes: which failed recently, and which are frozen. A frozen node accepts
// connections but responds to nothing, so without a probe it looks like one that is slow, or has nothing to send.
// A node whose disk has stalled counts as frozen too: it responds to the probe, but will have no new block.
import { Balancers } from './balancers.ts'
import type { LostTrials } from './downloads.ts'
import { childOf, sleep } from './durations.ts'
import { ClientError } from './errors.ts'
import { exchange, isDiskStalled } from './exchange.ts'

/** The part of a client's options that failover needs. */
export interface Nodes {
  /** Base URLs without credentials or a trailing slash, such as `http://127.0.0.1:8080`. */
  readonly nodes: readonly string[]
  readonly fetch: typeof globalThis.fetch
  readonly health: NodeHealth
  /** Cancels requests. */
  readonly signal?: AbortSignal | undefined
  /** As in `Exchange`. */
  readonly onBytes?: ((sizeBytes: number) => void) | undefined
}

/** How long a node that failed is asked last. */
const demotionMs = 30_000
/** A node is probed after this much silence. It counts as frozen if it has not responded by the time that another node
 *  has, which is asked later by the head start. So a slow link or a busy client makes no node look frozen. */
const silenceMs = 600
const headStartMs = { usual: 800, suspect: 250 } as const
const probeTimeoutMs = 5_000

export class NodeHealth {
  readonly balancers = new Balancers()
  readonly lostTrials: LostTrials = new Map()
  /** The time until which a busy node has asked to be left alone, on the client's clock, and its error. */
  readonly pauses = new Map<string, { readonly untilMs: number; readonly error: ClientError }>()
  readonly #heardAtMs = new Map<string, number>()
  readonly #failedAtMs = new Map<string, number>()
  /** Nodes that have not responded since they kept the client waiting. */
  readonly #suspectedAtMs = new Map<string, number>()
  readonly #probes = new Map<string, Promise<boolean>>()

  /** Whether any node has ever responded. */
  get hasAnswered(): boolean {
    return this.#heardAtMs.size > 0
  }

  /** Records a response, unless it is a proxy's report that the node is gone. */
  heard(node: string, status = 200): void {
    if (status === 502 || status === 504) return
    this.#heardAtMs.set(node, performance.now())
    this.#suspectedAtMs.delete(node)
  }

  failed(node: string): void {
    this.#failedAtMs.set(node, performance.now())
  }

  /** Records that another node responded first, although it was asked later. */
  lost(node: string): void {
    this.failed(node)
    if (!this.isSuspect(node)) this.#suspectedAtMs.set(node, performance.now())
  }

  /** Whether the node has not responded since it last kept the client waiting. */
  isSuspect(node: string): boolean {
    return isRecent(this.#suspectedAtMs.get(node))
  }

  /** The nodes, rotated to begin at index `startAt`, with those that failed recently last. */
  inOrder(nodes: readonly string[], startAt = 0): string[] {
    const rank = (node: string) => Number(isRecent(this.#failedAtMs.get(node)))
    const at = startAt % nodes.length
    return [...new Set([...nodes.slice(at), ...nodes.slice(0, at)])].sort((a, b) => rank(a) - rank(b))
  }

  /** Resolves to true once the node is frozen while another one responds, or to false once `signal` aborts. */
  async untilFrozen(http: Nodes, node: string, signal: AbortSignal): Promise<boolean> {
    if (http.nodes.every((other) => other === node)) await sleep(Infinity, signal)
    let waitMs = this.isSuspect(node) ? 0 : silenceMs
    for (;;) {
      await sleep(waitMs, signal)
      if (signal.aborted) return false
      const isSuspect = this.isSuspect(node)
      waitMs = silenceMs - this.#silentMs(node)
      if (waitMs > 0 && !isSuspect) continue
      const probe = this.#probes.get(node) ?? this.#probe(http, node, isSuspect)
      this.#probes.set(node, probe)
      if (await probe) return !signal.aborted
      waitMs = silenceMs
    }
  }

  #silentMs(node: string): number {
    return performance.now() - (this.#heardAtMs.get(node) ?? -Infinity)
  }

  async #probe({ nodes, fetch }: Nodes, node: string, isSuspect: boolean): Promise<boolean> {
    const done = new AbortController()
    const { signal } = done
    const heardAtMs = this.#heardAtMs.get(node)
    const isHeard = () => this.#heardAtMs.get(node) !== heardAtMs
    const stalled = childOf(signal)
    const ping = async (each: string): Promise<boolean> => {
      if (each !== node) await sleep(isSuspect ? headStartMs.suspect : headStartMs.usual, stalled.signal)
      const { status, body } = await exchange({
        fetch,
        node: each,
        path: '/v1/status',
        timeoutMs: probeTimeoutMs,
        signal,
      }).catch((error: unknown) => ({
        status: error instanceof ClientError ? error.status : undefined,
        body: undefined,
      }))
      if (isDiskStalled({ body })) {
        if (each === node) stalled.abort()
        throw new Error('no verdict')
      }
      if (status !== undefined) this.heard(each, status)
      if (stalled.signal.aborted && status === 200) return true
      if (isHeard() || status === 200) return !isHeard()
      throw new Error('no verdict')
    }
    const isFrozen = await Promise.any(nodes.map(ping)).catch(() => false)
    done.abort()
    this.#probes.delete(node)
    if (isFrozen) this.lost(node)
    return isFrozen
  }
}

function isRecent(atMs = -Infinity): boolean {
  return performance.now() - atMs < demotionMs
}
