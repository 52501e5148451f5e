// Handles `Expect: 100-continue`. The server sends 100 Continue only just before it reads the body, so a client that
// is refused for its path, content type or declared size never uploads it.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'

const waiting = new WeakMap<IncomingMessage, ServerResponse>()

export function answerExpectations(server: Server): void {
  server.on('checkContinue', (request: IncomingMessage, response: ServerResponse) => {
    waiting.set(request, response)
    server.emit('request', request, response)
  })
  // The server ignores other expectations, as RFC 9110, 10.1.1 allows.
  server.on('checkExpectation', (request, response) => server.emit('request', request, response))
}

/** Call before reading a body. */
export function askForBody(request: IncomingMessage): void {
  if (request.headers.expect === undefined) return
  waiting.get(request)?.writeContinue()
  waiting.delete(request)
}
