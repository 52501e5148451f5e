// An HTTP request and its response, as the parts of the simulation pass them on.

export interface HttpRequest {
  readonly method: string
  /** With the query. */
  readonly path: string
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | undefined
}

/** Receives a response. Nothing follows `end` or `reset`. */
export interface Receiver {
  head(status: number, headers: Readonly<Record<string, string>>): void
  data(bytes: Uint8Array): void
  end(): void
  reset(): void
}

/** Tells the server that the client has gone. */
export type HangUp = () => void

/** Sends a whole response, as a proxy does. */
export function respond(
  receiver: Receiver,
  status: number,
  headers: Readonly<Record<string, string>> = {},
  body = `<html>${status}</html>`,
): HangUp {
  receiver.head(status, { 'content-type': 'text/html', ...headers })
  receiver.data(Buffer.from(body))
  receiver.end()
  return () => undefined
}
