// The next height of each node, as that node last stated it in a status or an acknowledgement (protocol CL8). A node cannot
// sequence a new message below it, whether or not the node is ready. The heights are kept per running node and not per client,
// because a restore can roll the chain back. A restore also restarts the node, which gives it a new id.
import { BoundedMap } from '../../util/bounded-map.ts'

/** An old height is safe, but a pruning node may refuse a resend that names it. This is far less than the two eras that every
 *  node keeps. */
const freshMs = 10_000

export class NextHeights {
  /** Heights matter only on a chain with eras, because no other chain prunes the ids of messages. */
  hasEras = true
  readonly #listeners = new Set<(height: number) => void>()
  readonly #byNode = new BoundedMap<string | undefined, { height: number | undefined; atMs: number }>(256)
  #latest: number | undefined

  /** The height that this node has stated, if any. */
  statedBy(nodeId: string | undefined): number | undefined {
    return this.#byNode.get(nodeId)?.height
  }

  /** Like `statedBy`, but falls back on the latest height of any node. A node behind a load balancer, or behind a proxy that
   *  allows only writes, may get a request before it has stated anything. */
  assumedFor(nodeId: string | undefined): number | undefined {
    return this.statedBy(nodeId) ?? this.#latest
  }

  /** Whether to read the node's status before the next write. */
  isStale(nodeId: string | undefined): boolean {
    const known = this.#byNode.get(nodeId)
    return known === undefined || (this.hasEras && performance.now() - known.atMs > freshMs)
  }

  /** Calls the listener with the next height of every status that the client reads, for whatever purpose.
   *  @returns a function that removes it. */
  onStatus(listener: (height: number) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Reports a status to the listeners. A client cannot tell a lagging node from one whose chain was rolled back. */
  announce(status: unknown): void {
    const { finalHeight } = Object(status)
    if (Number.isSafeInteger(finalHeight) && finalHeight >= 0)
      for (const listener of this.#listeners) listener(finalHeight + 1)
  }

  /** Records a response. One without a valid height keeps the earlier height. */
  note(nodeId: string | undefined, height = 0): void {
    const isValid = Number.isSafeInteger(height) && height >= 1
    if (isValid) this.#latest = height
    this.#byNode.set(nodeId, { height: isValid ? height : this.statedBy(nodeId), atMs: performance.now() })
  }
}
