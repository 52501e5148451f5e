// The interface between the server and whatever responds to its calls: a node's chain, or a proxy's upstream nodes.
import type { Lane } from '../api/budget/read-budget.ts'
import type { Submitter } from '../api/ports.ts'
import type { Height } from '../../core/types/index.ts'
import type { Pace } from '../../util/steps.ts'
import type { Turns } from './turns.ts'

/** The methods for blobs whose first parameter is the height of the block that they read. */
export const blockReads = ['blob.Get', 'blob.GetAll', 'blob.GetProof', 'blob.Included']

export interface Call extends Submitter {
  readonly method: string
  /** The Authorization header, or the token of the query in that form. */
  readonly authorization?: string | undefined
  readonly params: readonly unknown[]
  /** Aborts when the response is no longer awaited. */
  readonly signal: AbortSignal
  /** Shared by calls whose blobs must stay in order. */
  readonly turns?: Turns
  /** Absent: the call is outside any budget. */
  readonly reading?: Reading
}

/** A call's access to the node's read budget. */
export interface Reading {
  /** Waits until the call may read. The turn lasts until its result, or its subscription's next value, is serialized,
   *  or until it begins another. @throws ReadRefused */
  begin(lane: Lane): Promise<Pace>
  laneFrom(from: Height, tipHeight: Height): Lane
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
