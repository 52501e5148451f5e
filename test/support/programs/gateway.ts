// An HTTP server on loopback in front of nodes of this process. It logs requests, and can stand for a slow line, a slow or
// older node, and a load balancer.
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ApiServer } from '../../../src/node/api/index.ts'
import type { FakeNode } from '../api-node.ts'
import { serverOf } from '../chain-node.ts'

/** A bandwidth that its downloads share equally. */
export class Line {
  bytes = 0
  readonly #bytesPerMs: number
  #freeAtMs = 0

  constructor(bytesPerMs = Infinity) {
    this.#bytesPerMs = bytesPerMs
  }

  async carry(body: Buffer, response: ServerResponse): Promise<void> {
    const step = Math.min(body.length, 40 * this.#bytesPerMs)
    for (let at = 0; at < body.length && !response.destroyed; at += step) {
      const part = body.subarray(at, at + step)
      this.#freeAtMs = Math.max(this.#freeAtMs, performance.now()) + part.length / this.#bytesPerMs
      await sleep(Math.max(0, this.#freeAtMs - performance.now()))
      this.bytes += part.length
      response.write(part)
    }
    response.end()
  }
}

export interface Route {
  /** They take turns. */
  readonly nodes: readonly FakeNode[]
  readonly line?: Line
  /** The number of requests for a proof that get 503 first, with a Retry-After of 3 s. */
  busyCount?: number
}

export interface Logged {
  readonly name: string
  readonly path: string
  readonly query: URLSearchParams
  readonly atMs: number
  status?: number
}

const apps = new WeakMap<FakeNode, ApiServer['app']>()

/** The first segment of a path names the route. */
export async function aGateway(t: TestContext, routes: Readonly<Record<string, Route>>) {
  const log: Logged[] = []
  for (const node of Object.values(routes).flatMap(({ nodes }) => nodes))
    if (!apps.has(node)) await apps.set(node, serverOf(node).app).get(node)?.ready()
  const server = createServer(async (request, response) => {
    const [, name = '', url = ''] = /^\/(\w+)(.*)/.exec(request.url ?? '') ?? []
    const route = routes[name] as Route
    const { pathname: path, searchParams: query } = new URL(url, 'http://node')
    const node = route.nodes[log.filter((each) => each.name === name).length % route.nodes.length] as FakeNode
    const logged: Logged = { name, path, query, atMs: performance.now() }
    log.push(logged)
    if (path !== '/v1/status' && route.busyCount && route.busyCount-- > 0) logged.status = 503
    if (logged.status !== undefined)
      return void response.writeHead(logged.status, { 'retry-after': '3' }).end()
    const payload = Buffer.concat(await Array.fromAsync(request))
    const { method, headers } = request as { method: 'GET'; headers: Record<string, string> }
    const reply = await apps.get(node)?.inject({ method, url, headers, payload })
    if (reply === undefined) return
    logged.status = reply.statusCode
    response.writeHead(reply.statusCode, reply.headers)
    await (route.line ?? new Line()).carry(reply.rawPayload, response)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return { log, urls: Object.keys(routes).map((name) => `http://127.0.0.1:${port}/${name}`) }
}
