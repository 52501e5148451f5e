// Classifies and reads what was thrown, which need not be an Error.

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

export function errorStack(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}

/** The `code` of a system or library error, such as `ENOENT`. */
export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined
}

export function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}

/** A request to a peer got no usable reply. Transports reject with nothing else, so any other error is a local one. */
export class RequestFailed extends Error {}

export const lowPortRefusal =
  'permission denied; choose a port above 1023, or see "Ports below 1024" in docs/run/service.md'
