// Failures that callers of this room may have to handle. Bad bytes of a peer are never errors: they are counted, and
// the peer is punished (peer-scores.ts).
import type { PeerId } from '../types/index.ts'

export type NetworkFailure =
  /** The network was not started, or it was stopped. */
  | { readonly code: 'not-started' }
  /** An address to listen on is taken, or does not belong to this machine. `reason` says what to do. */
  | { readonly code: 'cannot-listen'; readonly address: string; readonly reason: string }
  /** There is no connection to that peer. Requests do not dial. */
  | { readonly code: 'not-connected'; readonly peer: PeerId }
  /** The peer took too long; it may be busy. */
  | { readonly code: 'timeout'; readonly peer: PeerId; readonly timeoutMs: number }
  /** The stream broke, or the peer refused (its limits) or does not speak the protocol. */
  | { readonly code: 'broken'; readonly peer: PeerId }
  /** The peer's answer was invalid, which was counted against it. */
  | { readonly code: 'bad-reply'; readonly peer: PeerId; readonly reason: string }
  /** The request does not fit the limit of its protocol. */
  | { readonly code: 'too-large'; readonly sizeBytes: number; readonly maxBytes: number }

export type NetworkErrorCode = NetworkFailure['code']

/** Callers branch on `code`. */
export class NetworkError extends Error {
  readonly code: NetworkErrorCode
  readonly failure: NetworkFailure

  constructor(failure: NetworkFailure, cause?: unknown) {
    super(describe(failure), { cause })
    this.name = 'NetworkError'
    this.code = failure.code
    this.failure = failure
  }
}

/** Code of a failed network call; undefined for errors that are no `NetworkError`. */
export function networkErrorCode(error: unknown): NetworkErrorCode | undefined {
  return error instanceof NetworkError ? error.code : undefined
}

/** Message of a library's error, for logs. */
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
