// Errors that a Celestia node's clients recognize. They match on the text, so the strings below must not change.

import type { Height } from '../../core/types/index.ts'

/** The standard JSON-RPC codes, and 1 for application errors, of which clients show only the text. Only a call that has
 *  declined to wait for its quota gets `overQuota`. */
export const rpcCodes = {
  parse: -32700,
  request: -32600,
  method: -32601,
  params: -32602,
  failed: 1,
  overQuota: 429,
} as const

export class RpcError extends Error {
  override readonly name = 'RpcError'
  readonly code: number

  constructor(message: string, code: number = rpcCodes.failed) {
    super(message)
    this.code = code
  }
}

export const blobNotFound = 'blob: not found'
export const headerNotFound = 'header: not found'
export const overSizeLimit = 'blob: over size limit'
export const timedOut = 'timed out waiting for tx to be included in a block'
export const noBlobs = 'state: no blobs provided'
export const nodeFailed = "internal error; see the node's log"
export const tooManyRequests = 'too many concurrent requests; retry shortly'
export const inTheFuture = 'given height is from the future'

/** For blocks that are not final yet. */
export function fromTheFuture(tip: Height, height: Height): RpcError {
  return new RpcError(`${inTheFuture}: networkHeight: ${tip}, requestedHeight: ${height}`)
}

/** For answers that may be in blocks that this node knows it lacks. */
export function syncing(tip: Height, reason: string): RpcError {
  return new RpcError(`header: syncing in progress: this node is behind, at block ${tip} (${reason})`)
}

/** For blocks that this node has pruned. */
export function belowTail(height: Height, tail: Height): RpcError {
  return new RpcError(`requested header (${height}) is below Tail (${tail})`)
}

/** Returned whenever a client requests a block's shares or samples. */
export const noSampling =
  'DISEQ does not use data availability sampling: every node stores all block data, and blob.GetProof proves that a blob is final'

export function wrongParams(sentence: string): RpcError {
  return new RpcError(sentence, rpcCodes.params)
}

/** For a submission that must not be repeated as it is. A proxy tries another node after any other code. */
export function finalFailure(sentence: string): RpcError {
  return new RpcError(sentence, rpcCodes.params)
}

/** Whether every node would return this error: the call is invalid or has failed for good, or the block has no such blob. */
export function isFinal(error: unknown): boolean {
  return error instanceof RpcError && (error.code === rpcCodes.params || error.message === blobNotFound)
}
