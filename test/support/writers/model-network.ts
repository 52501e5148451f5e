// Model nodes on real sockets, for clients in any language. Each keeps the order in which it acknowledged messages, and
// the test decides whose messages a block takes.
import { createHash } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { messageIdOf } from '../../../src/codec/index.ts'
import { defer, type TestScope } from '../scope.ts'

/** A message, which its first 12 characters name. Nodes refuse one that is called "invalid". */
export type Text = string | { readonly text: string; readonly expiresAt: number }

export type Fault =
  /** Closes connections. */
  | 'down'
  | 'frozen'
  /** Responds to reads, but is not ready and holds every write. */
  | 'stalled'
  /** Holds every write for two seconds. */
  | 'slow'
  | 'denies'
  /** Acknowledges messages, and keeps none. */
  | 'drops'
  /** Keeps messages, and closes the connection. */
  | 'loses-reply'
  | { readonly status: number; readonly code: string; readonly retryAfter?: number }

export class ModelNode {
  fault: Fault | undefined
  /** Acknowledged messages that are not final, oldest first. */
  queue: string[] = []
  /** Messages of other nodes' batches. */
  readonly heard = new Set<string>()
  /** Accepted requests, such as "1 2", or "[1 2]" for a group. */
  readonly requests: string[] = []
  status: object = {}
  /** Called before each response to a request for states, and after each refused write. */
  onAsked: (() => void) | undefined
}

interface Input {
  readonly data: string
  readonly expiresAt?: number | null
}

const sha256 = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest()
const idOfInput = ({ data, expiresAt }: Input): string =>
  messageIdOf({ data: Buffer.from(data, 'base64'), timestamp: 0, ...(expiresAt && { expiresAt }) }, sha256)

export function idOf(message: Text): string {
  const { text, ...rest } = typeof message === 'string' ? { text: message } : message
  return idOfInput({ data: btoa(text), ...rest })
}

export class ModelNetwork {
  readonly nodes = [new ModelNode(), new ModelNode(), new ModelNode()] as const
  readonly chain: string[] = []
  /** The node to which the load balancer leads. */
  balanced = 0
  readonly #names = new Map<string, string>()
  readonly #blocks = new EventEmitter().setMaxListeners(0)

  /** The URLs of the nodes, and that of a load balancer. */
  async listen(test: TestScope): Promise<{ readonly nodes: string[]; readonly balancer: string }> {
    const server = createServer((request, response) => {
      // A client may leave in the middle of its request.
      this.#serve(request, response).catch(() => response.destroy())
    }).listen(0, '127.0.0.1')
    defer(test, () => server.close().closeAllConnections())
    await once(server, 'listening')
    const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return { nodes: this.nodes.map((_, at) => `${base}/${at}`), balancer: `${base}/any` }
  }

  /** A block takes the oldest messages of one node. */
  finalize(node: ModelNode, count = Infinity): void {
    const names = node.queue.splice(0, count).filter((name) => !this.chain.includes(name))
    this.chain.push(...new Set(names))
    if (names.length > 0) this.#blocks.emit('block')
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://node')
    const [, address, route] = /^\/(\w+)\/v1\/(.*)/.exec(pathname) ?? []
    const at = address === 'any' ? this.balanced : Number(address)
    const node = this.nodes[at] as ModelNode
    const body = request.method === 'POST' ? await json(request) : undefined
    response.setHeader('diseq-node', `node${at}`)
    if (node.fault === 'down') return void response.destroy()
    if (node.fault === 'frozen') return
    if (node.fault === 'denies') return refuse(response, { status: 403, code: 'forbidden' })
    const stall = node.fault === 'stalled' && { isReady: false, reasonCode: 'disk-stalled' }
    if (route === 'status') return reply(response, 200, { isReady: true, ...node.status, ...stall })
    if (route === 'messages') {
      if ((request.headers['diseq-node'] ?? `node${at}`) !== `node${at}`)
        return refuse(response, { status: 412, code: 'other-node' })
      return this.#submit(node, response, body as Input[], searchParams.has('group'))
    }
    const ids = (body as { ids: string[] } | undefined)?.ids ?? [route?.split('/')[1] ?? '']
    const messages = await this.#states(node, ids, Number(searchParams.get('waitMs')))
    if (body !== undefined) return reply(response, 200, { messages })
    if (messages[0]?.state === 'unknown') return refuse(response, { status: 404, code: 'not-found' })
    reply(response, 200, messages[0])
  }

  #submit(node: ModelNode, response: ServerResponse, inputs: readonly Input[], isGroup: boolean): void {
    const { fault } = node
    const names = inputs.map(({ data }) => atob(data.slice(0, 16)).trim())
    const isPendingElsewhere =
      isGroup && names.some((name) => node.heard.has(name) && !this.chain.includes(name))
    const refusal =
      (typeof fault === 'object' && fault) ||
      (names.includes('invalid') && { status: 422, code: 'invalid-body' }) ||
      (isPendingElsewhere && { status: 409, code: 'not-a-group' })
    if (fault === 'stalled') return
    if (refusal) {
      refuse(response, refusal)
      node.onAsked?.()
      return
    }
    const ids = inputs.map(idOfInput)
    for (const [at, id] of ids.entries()) this.#names.set(id, names[at] ?? '')
    const duplicates = [...ids.keys()].filter((at) => this.#stateOf(node, ids[at] ?? '').state !== 'unknown')
    node.requests.push(isGroup ? `[${names.join(' ')}]` : names.join(' '))
    if (fault !== 'drops') node.queue.push(...names)
    if (fault === 'loses-reply') response.destroy()
    else setTimeout(reply, fault === 'slow' ? 2_000 : 0, response, 202, { ids, duplicates })
  }

  async #states(node: ModelNode, ids: readonly string[], waitMs: number) {
    const states = () => ids.map((id) => this.#stateOf(node, id))
    const signal = AbortSignal.timeout(waitMs)
    node.onAsked?.()
    while (waitMs > 0 && !signal.aborted && states().some(({ state }) => state !== 'final'))
      await once(this.#blocks, 'block', { signal }).catch(() => undefined)
    return states()
  }

  #stateOf(node: ModelNode, id: string) {
    const name = this.#names.get(id) ?? ''
    if (this.chain.includes(name)) return { id, state: 'final', height: 1, index: this.chain.indexOf(name) }
    return { id, state: node.queue.includes(name) || node.heard.has(name) ? 'pending' : 'unknown' }
  }
}

function reply(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}

function refuse(response: ServerResponse, { status, code, retryAfter }: Extract<Fault, object>): void {
  if (retryAfter !== undefined) response.setHeader('retry-after', retryAfter)
  reply(response, status, { type: `urn:diseq:problem:${code}`, detail: code })
}
