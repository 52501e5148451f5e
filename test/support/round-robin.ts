// A load balancer on loopback that gives each request to the next node, and checks no node's health.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { defer, type TestScope } from './scope.ts'

/** Balances until the test ends. @param onAccepted called with each node that acknowledges messages. @returns its URL. */
export async function aRoundRobin<Node extends { readonly url: string }>(
  test: TestScope,
  nodes: readonly Node[],
  onAccepted: (node: Node) => void,
): Promise<string> {
  let turn = 0
  const server = createServer((incoming, response) => {
    const node = nodes[turn++ % nodes.length] as Node
    const { method, url = '', headers } = incoming
    const onward = request(node.url + url, { method, headers }, (reply) => {
      const { statusCode = 502 } = reply
      if (method === 'POST' && /^\/v1\/messages(\?|$)/.test(url) && statusCode < 300) onAccepted(node)
      pipeline(reply, response.writeHead(statusCode, reply.headers), () => undefined)
    })
    onward.on('error', () => (response.headersSent ? response.destroy() : response.writeHead(502).end()))
    response.on('close', () => response.writableFinished || onward.destroy())
    incoming.pipe(onward)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(test, () => {
    server.close()
    server.closeAllConnections()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
