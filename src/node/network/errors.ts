// Network errors that callers may need to handle. Invalid data from a peer is never thrown: it is counted, and
// the peer is penalized (peer-scores.ts).
import type { PeerId } from '../../core/types/index.ts'
import { RequestFailed } from '../../util/errors.ts'

export type NetworkFailure =
  /** The network was not started, or it was stopped. */
  | { readonly code: 'not-started' }
  /** A listen address is in use or does not belong to this machine. `reason` says what to do. */
  | { readonly code: 'cannot-listen'; readonly address: string; readonly reason: string }
  /** There is no connection to that peer. Requests do not dial. */
  | { readonly code: 'not-connected'; readonly peer: PeerId }
  /** The request timed out; the peer may be busy. */
  | { readonly code: 'timeout'; readonly peer: PeerId; readonly timeoutMs: number }
  /** The stream broke, or the request exceeded the peer's limits, or the peer does not support the protocol. */
  | { readonly code: 'broken'; readonly peer: PeerId }
  /** The peer's response was invalid, and the peer was penalized. */
  | { readonly code: 'bad-reply'; readonly peer: PeerId; readonly reason: string }
  /** The request exceeds its protocol's size limit. */
  | { readonly code: 'too-large'; readonly sizeBytes: number; readonly maxBytes: number }

export type NetworkErrorCode = NetworkFailure['code']

/** Callers branch on `code`. */
export class NetworkError extends RequestFailed {
  readonly code: NetworkErrorCode
  readonly failure: NetworkFailure

  constructor(failure: NetworkFailure, cause?: unknown) {
    super(describe(failure), { cause })
    this.name = 'NetworkError'
    this.code = failure.code
    this.failure = failure
  }
}

/** Code of a failed network call; undefined if the error is not a `NetworkError`. */
export function networkErrorCode(error: unknown): NetworkErrorCode | undefined {
  return error instanceof NetworkError ? error.code : undefined
}

/** Formats a library error for logs. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? `${error.name}: ${error.message}` : String(error)
}

function describe(failure: NetworkFailure): string {
  switch (failure.code) {
    case 'not-started':
      return 'the network is not started'
    case 'cannot-listen':
      return `cannot listen for peers on ${failure.address}: ${failure.reason}`
    case 'not-connected':
      return `not connected to ${failure.peer}`
    case 'timeout':
      return `${failure.peer} did not respond within ${failure.timeoutMs} ms`
    case 'broken':
      return `the stream to ${failure.peer} broke or was refused`
    case 'bad-reply':
      return `${failure.peer} sent an invalid response: ${failure.reason}`
    case 'too-large':
      return `a request of ${failure.sizeBytes} bytes exceeds the limit of ${failure.maxBytes}`
  }
}
