// The interface between the server and whatever responds to its calls: a node's chain, or a proxy's upstream nodes.
import type { Turns } from './turns.ts'

export interface Call {
  readonly method: string
  readonly params: readonly unknown[]
  /** The client's. */
  readonly address: string
  /** Aborts when nobody waits for the answer any more. */
  readonly signal: AbortSignal
  /** Shared by calls whose blobs keep their order. */
  readonly turns?: Turns
}

export interface CallHandler {
  /** Called when the server listens, and when it has closed. */
  start?(): void
  stop?(): void
  /** @throws RpcError */
  answer(call: Call): Promise<unknown>
  /** The values of a subscription; undefined for a method with one answer. @throws RpcError for wrong parameters. */
  channel(call: Call): AsyncIterable<unknown> | undefined
}
