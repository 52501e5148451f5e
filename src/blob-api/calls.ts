// The interface between the server and whatever responds to its calls: a node's chain, or a proxy's upstream nodes.
import type { Submitter } from '../api/ports.ts'
import type { Turns } from './turns.ts'

export interface Call extends Submitter {
  readonly method: string
  readonly params: readonly unknown[]
  /** Aborts when the response is no longer awaited. */
  readonly signal: AbortSignal
  /** Shared by calls whose blobs must stay in order. */
  readonly turns?: Turns
}

export interface CallHandler {
  /** Called when the server starts listening, and after it has closed. */
  start?(): void
  stop?(): void
  /** @throws RpcError */
  answer(call: Call): Promise<unknown>
  /** Returns a subscription's values; undefined for a request-response method.
   *  @throws RpcError for invalid parameters. */
  channel(call: Call): AsyncIterable<unknown> | undefined
}
