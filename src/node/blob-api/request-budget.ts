// Applies the node's write budget to the blob API's requests. A request counts from its first byte until it is
// answered, because a `blob.Submit` keeps its blobs while it waits for room in the pool and for finality.
import type { BodyBudget, WriteBudget } from '../api/budget/write-budget.ts'
import { costOfJson, WriteQueue } from '../api/budget/write-queue.ts'
import { weighJson } from '../../core/codec/index.ts'
import { RpcError, tooManyRequests } from './errors.ts'
import { LargeRequest } from './large-request.ts'
import { errorText, isBatch, noId, overSizeText, parseRequests, refusalText } from './rpc.ts'

/** Smaller requests are exempt from the budget, so uploads cannot make reads fail. `maxCalls` bounds them. */
export const smallBodyBytes = 8_192
/** Calls in progress on all connections together, counting each member of a batch. One that waits takes 3 to 11 KB. */
export const maxCalls = 25_000
/** Maximum JSON arrays, objects and fields in a call or batch; enough for ten thousand blobs. */
const maxParts = 100_000

/** A request or batch, which counts until it is released, or the response that refuses it. */
type Parsed = { readonly value: unknown; readonly release: () => void } | { readonly response: string }

export class RequestBudget {
  readonly #bodies: BodyBudget
  readonly #queue: WriteQueue
  #callCount = 0

  constructor(budget: WriteBudget, maxBytes: number) {
    this.#bodies = budget.addServer('blob', maxBytes)
    this.#queue = new WriteQueue(budget, 'blob')
  }

  /** Returns whether there was room. @param totalBytes the request's size, including `addedBytes`. */
  take(addedBytes: number, totalBytes = addedBytes): boolean {
    if (totalBytes > smallBodyBytes && !this.#bodies.hasRoom(addedBytes)) return false
    this.#bodies.take(addedBytes)
    return true
  }

  give(sizeBytes: number): void {
    this.#bodies.give(sizeBytes)
  }

  /** Charges for a request's items, and parses it in its turn. @throws RpcError if it is not JSON. */
  async parse(bytes: Buffer, connection: object): Promise<Parsed> {
    const { parts, excess } = weighJson(bytes, maxParts)
    if (excess !== undefined) return { response: overSizeText(bytes, excess) }
    // Any allowed request fits on its own.
    const costBytes = Math.min(costOfJson(bytes.length, parts), this.#bodies.maxBytes)
    const heldBytes = costBytes > smallBodyBytes ? costBytes : 0
    if (!this.take(heldBytes))
      return { response: errorText(new LargeRequest().add(bytes).id ?? noId, new RpcError(tooManyRequests)) }
    try {
      await this.#queue.pass(costBytes, connection)
      return this.#count(parseRequests(bytes), heldBytes)
    } catch (error) {
      this.give(heldBytes)
      throw error
    }
  }

  #count(value: unknown, heldBytes: number): Parsed {
    const count = isBatch(value) ? value.length : 1
    const release = (): void => {
      this.#callCount -= count
      this.give(heldBytes)
    }
    this.#callCount += count
    if (this.#callCount <= maxCalls) return { value, release }
    release()
    const error = new RpcError(tooManyRequests)
    return { response: refusalText(value, error) ?? errorText(noId, error) }
  }
}
