// Fair-share accounting for backpressure. Tracks the bytes that this node has accepted and that are not final yet, per
// namespace and per client, including the pool's overhead. While a backlog makes the node refuse messages, a client may
// still submit if both the client and the namespace are below their fair shares. Shares per namespace alone would not
// suffice, because a flood can use a new namespace for every message.
//
// `OwnBatches` also uses these counts to decide which messages get separate batches. Mixing namespaces can delay
// messages, because a batch waits for this node's earlier batches in each of its namespaces.
import { chargeOf } from '../../../core/mempool/index.ts'
import type { Batch, BatchId } from '../../../core/types/index.ts'
import { type Pending, sizeOfAll } from './prepared.ts'

/** During a backlog, a namespace gets its own batches if its new messages fill this fraction of a batch. The threshold
 *  keeps the number of batches small. */
const ownBatchPart = 1 / 8

/** Namespaces below that threshold share a batch only if their pending bytes differ by less than this factor. */
const backlogRatio = 4

/** The clients' shares add up to this multiple of the backlog limit. It is above 1 so that a busy client can still
 *  submit to a quiet namespace. It is below 2, where the node accepts only clients with little pending, so that a new
 *  client finds capacity for a large request too. */
const clientsPart = 3 / 2

/** A client with at most this much pending is not the cause of a backlog, unless there are many such clients. */
const littleBytes = 64 * 1024

type Namespace = string | undefined

/** Bytes by name. */
type Sizes<Name> = ReadonlyMap<Name, number>

class Tally<Name> {
  readonly #bytes = new Map<Name, number>()

  add(sizes: Sizes<Name>): void {
    for (const [name, added] of sizes) addTo(this.#bytes, name, added)
  }

  remove(sizes: Sizes<Name>): void {
    for (const [name, removed] of sizes) {
      const left = (this.#bytes.get(name) ?? 0) - removed
      // Floating-point sums do not return exactly to zero.
      if (left < 1) this.#bytes.delete(name)
      else this.#bytes.set(name, left)
    }
  }

  get(name: Name): number {
    return this.#bytes.get(name) ?? 0
  }

  /** Whether `name` is below an equal share of `maxBytes`, counting `name` among those that share it. */
  isBelowShare(name: Name, maxBytes: number): boolean {
    const own = this.#bytes.get(name)
    return (own ?? 0) < maxBytes / (this.#bytes.size + (own === undefined ? 1 : 0))
  }
}

export class WaitingShares {
  readonly #batches = new Map<BatchId, { namespaces: Sizes<Namespace>; clients: Sizes<string> }>()
  readonly #namespaces = new Tally<Namespace>()
  readonly #clients = new Tally<string>()

  /** @param items the clients' messages in the batch. */
  add(batch: Batch, items: readonly Pending[]): void {
    if (this.#batches.has(batch.id)) return
    const overheadBytes =
      items.reduce((left, { sizeBytes }) => left - sizeBytes, chargeOf(batch)) / items.length
    const sizes = { namespaces: new Map<Namespace, number>(), clients: new Map<string, number>() }
    for (const { message, client, sizeBytes } of items) {
      addTo(sizes.namespaces, message.namespace, sizeBytes + overheadBytes)
      if (client !== undefined) addTo(sizes.clients, client, sizeBytes + overheadBytes)
    }
    this.#batches.set(batch.id, sizes)
    this.#namespaces.add(sizes.namespaces)
    this.#clients.add(sizes.clients)
  }

  /** Call when a batch is renewed. Its replacement counts against the same namespaces and clients. */
  replace(old: BatchId, renewed: BatchId): void {
    const sizes = this.#batches.get(old)
    if (sizes === undefined || this.#batches.has(renewed)) return
    this.#batches.delete(old)
    this.#batches.set(renewed, sizes)
  }

  /** Drops batches that are no longer pending. */
  settle(isWaiting: (id: BatchId) => boolean): void {
    for (const [id, { namespaces, clients }] of this.#batches) {
      if (isWaiting(id)) continue
      this.#batches.delete(id)
      this.#namespaces.remove(namespaces)
      this.#clients.remove(clients)
    }
  }

  /** Whether the client is below its fair share, and would still have almost nothing pending with these messages. */
  hasLittlePending(items: readonly Pending[], maxBytes: number): boolean {
    const client = items[0]?.client
    if (client === undefined || this.#hasUsedShare(client, maxBytes)) return false
    return this.#clients.get(client) + sizeOfAll(items) <= littleBytes
  }

  /** Whether the client and every namespace of the messages are below their fair shares. */
  haveRoomFor(items: readonly Pending[], maxBytes: number): boolean {
    const client = items[0]?.client
    if (client !== undefined && this.#hasUsedShare(client, maxBytes)) return false
    const namespaces = new Set(items.map(({ message }) => message.namespace))
    return [...namespaces].every((namespace) => this.#namespaces.isBelowShare(namespace, maxBytes))
  }

  /** Splits messages into lists that never share a batch, so that a flood does not hold up a quiet namespace
   *  (head-of-line blocking). Each atomic group gets its own list, and so does each namespace with many bytes in
   *  `items`. The other namespaces share a list with those that have a similar backlog. Each list preserves order. */
  separate(items: readonly Pending[], batchMaxBytes: number): Pending[][] {
    const newBytes = new Map<Namespace, number>()
    for (const { message, sizeBytes } of items) addTo(newBytes, message.namespace, sizeBytes)
    const listOf = ({ group, message: { namespace } }: Pending) => {
      const bytes = newBytes.get(namespace) ?? 0
      if (group !== undefined || bytes >= batchMaxBytes * ownBatchPart) return group ?? namespace
      return Math.floor(Math.log(bytes + this.#namespaces.get(namespace)) / Math.log(backlogRatio))
    }
    return [...Map.groupBy(items, listOf).values()]
  }

  #hasUsedShare(client: string, maxBytes: number): boolean {
    return !this.#clients.isBelowShare(client, clientsPart * maxBytes)
  }
}

function addTo<Name>(sizes: Map<Name, number>, name: Name, bytes: number): void {
  sizes.set(name, (sizes.get(name) ?? 0) + bytes)
}
