// Stands in for the API during a long start: the node is live, but serves nothing yet.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { AllAddresses } from './all-addresses.ts'
import { ApiError, problemText, problemType } from './errors.ts'

// An import of node:http would also load Node's fetch client.
const { createServer } = process.getBuiltinModule('node:http')

/** Leaves the open files to the database. */
const connectionsMax = 64
const timeoutMs = 5_000
/** The errors of all others, such as the original DISEQ's routes, are plain text. */
const problemRoutes = /^\/(v1\/|health\/|metrics$|openapi\.json$|$)/

/** Listens at an address. @param reason one sentence on what the node is doing.
 *  @returns a function that frees the address. @throws listen errors. */
export async function serveStartup(
  at: { readonly host: string; readonly port: number },
  reason: () => string,
): Promise<() => Promise<void>> {
  const server = createServer(({ url = '' }, response) => {
    const [path = ''] = url.split('?')
    response.setHeader('connection', 'close').setHeader('cache-control', 'no-store')
    if (path === '/health/live') {
      response.writeHead(200, { 'content-type': 'application/json; charset=utf-8' }).end('{"status":"live"}')
      return
    }
    if (!problemRoutes.test(path)) {
      response.writeHead(503, { 'content-type': 'text/plain; charset=utf-8' }).end(reason())
      return
    }
    // Clients treat `no-validator` like a node that is down, whereas they retry `not-ready` at the same node.
    const error = new ApiError(path === '/health/ready' ? 'not-ready' : 'no-validator', reason())
    response.writeHead(error.status, { 'content-type': problemType }).end(problemText(error))
  })
  server.maxConnections = connectionsMax
  server.timeout = timeoutMs
  // Every request is answered at once, so the open connections are slow ones. They must not keep a probe out.
  server.on('drop', () => server.closeAllConnections())
  const addresses = new AllAddresses(server)
  const [host, ...others] = await AllAddresses.of(at.host)
  await once(server.listen({ host, port: at.port }), 'listening')
  for (const other of others) await addresses.add(other, (server.address() as AddressInfo).port)
  return async () => {
    const closing = Promise.all([once(server.close(), 'close'), addresses.close()])
    server.closeAllConnections()
    await closing
  }
}
