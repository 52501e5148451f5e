// Model nodes on real sockets, for clients in any language. Each keeps the order in which it acknowledged messages, and
// the test decides whose messages a block takes.
import { EventEmitter, once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { json } from 'node:stream/consumers'
import { defer, type TestScope } from '../support/scope.ts'
import { idOfBlock, prove, trust } from './model-blocks.ts'
import { type Known, knownOf, type Message, ModelChain, type Position } from './model-chain.ts'
import { ModelNode, type Refusal } from './model-node.ts'

type Input = Omit<Message, 'text'> & { readonly data: string }
type State = { readonly id: string; readonly state: string } & Partial<Position>

const notFound = { status: 404, code: 'not-found' }
let networkCount = 0

/** Emits "a accepts", "a refuses" (a write), "a is asked" (for states), "a reports" and "a closes", for each node. */
export class ModelNetwork extends EventEmitter {
  readonly nodes = { a: new ModelNode('a'), b: new ModelNode('b'), c: new ModelNode('c') }
  readonly blocks = new ModelChain()
  /** The nodes that the load balancer takes in turn. */
  balanced: readonly string[] = ['a']
  requestCount = 0
  /** Requests for a proof that nodes hold. */
  longPollCount = 0
  /** By id and by name. */
  readonly #known = new Map<string, Known>()
  readonly #sockets = new Set<Socket>()
  /** Clients resend in the background, and an earlier network may have had the same port. */
  readonly #prefix = `/n${++networkCount}`
  #deaf = new Set<Socket>()
  #turn = 0
  #ports: readonly number[] = []

  /** The second server is the origin to which a node redirects. */
  async listen(test: TestScope): Promise<void> {
    this.setMaxListeners(0)
    const servers = [
      // A client may leave in the middle of its request.
      createServer((request, response) => this.#serve(request, response).catch(() => response.destroy())),
      createServer((_, response) => refuse(response, { status: 401, code: 'unauthorized' })),
    ]
    for (const server of servers) {
      defer(test, () => server.close().closeAllConnections())
      server.on('connection', (socket) => this.#sockets.add(socket))
      await once(server.listen(0, '127.0.0.1'), 'listening')
    }
    this.#ports = servers.map((server) => (server.address() as AddressInfo).port)
  }

  /** The part that all its URLs share. */
  get host(): string {
    return `127.0.0.1:${this.#ports[0]}${this.#prefix}`
  }

  /** Of a node, of "balancer", or of "https", which is node a with the wrong scheme. */
  urlOf(name: string): string {
    return name === 'https' ? `https://${this.host}/a` : `http://${this.host}/${name}`
  }

  /** The connections that are open now stay so, but no longer reach a node. */
  deafen(): void {
    this.#deaf = new Set(this.#sockets)
  }

  /** A block takes the oldest messages of one node. One that is final in a pruned block becomes final again. */
  finalize(node: ModelNode, count = Infinity): void {
    const taken = node.queue.splice(0, count).flatMap((name) => this.#known.get(name) ?? [])
    const fresh = taken.filter(({ id }) => this.blocks.positionOf(id, node.minSince) === undefined)
    if (fresh.length > 0) this.#addBlock(fresh)
  }

  /** A block takes the messages of another client. */
  finalizeOthers(messages: readonly Message[]): void {
    this.#addBlock(messages.map((each) => this.#register(each)))
  }

  /** Adds empty blocks. */
  grow(height: number): void {
    while (this.blocks.height < height) this.#addBlock([])
  }

  /** Restores every node from a backup of this height. */
  rollBack(height: number): void {
    this.blocks.rollBack(height)
    for (const node of Object.values(this.nodes))
      Object.assign(node, { instance: `${node.instance}x`, queue: [], heard: [] })
    this.emit('change')
  }

  #addBlock(messages: readonly Known[]): void {
    this.blocks.add(messages)
    const isFinal = (name: string) => messages.some((each) => each.name === name)
    const isExpired = (name: string) => (this.#known.get(name)?.expiresAt ?? Infinity) <= this.blocks.height
    for (const node of Object.values(this.nodes).filter(({ tip }) => tip === null)) {
      node.expired.push(...node.queue.filter((name) => !isFinal(name) && isExpired(name)))
      node.queue = node.queue.filter((name) => !isFinal(name) && !isExpired(name))
      node.heard = node.heard.filter((name) => !isFinal(name))
    }
    this.emit('change')
  }

  #register(message: Message): Known {
    const known = knownOf(message)
    this.#known.set(known.id, known).set(known.name, known)
    return known
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (this.#deaf.has(request.socket)) return
    const url = new URL(request.url ?? '', 'http://node')
    const [, prefix, address, route = ''] = /^(\/\w+)\/(\w+)\/v1\/(.*)/.exec(url.pathname) ?? []
    if (prefix !== this.#prefix) return void response.destroy()
    this.requestCount++
    const node =
      this.nodes[address === 'balancer' ? this.balanced[this.#turn++ % this.balanced.length] : address]
    const body = request.method === 'POST' ? await json(request) : undefined
    if (node.fault === 'down') {
      response.destroy()
      return void this.emit(`${node.name} closes`)
    }
    if (node.fault === 'frozen') return this.#hold(node, response, () => false)
    if (node.fault === 'redirects')
      return void response
        .writeHead(307, { location: `http://127.0.0.1:${this.#ports[1]}${request.url}` })
        .end()
    const refusal = admit(node, route, request, response)
    if (refusal) return refuse(response, refusal)
    return this.#route(node, response, { route, query: url.searchParams, body })
  }

  async #route(
    node: ModelNode,
    response: ServerResponse,
    { route, query, body }: { route: string; query: URLSearchParams; body: unknown },
  ): Promise<void> {
    const waitMs = Number(query.get('waitMs'))
    const [, id, isProof] = /^messages\/([\da-f]{64})(\/proof)?$/.exec(route) ?? []
    if (route === 'status') return this.#report(node, response)
    if (route === 'messages') return this.#submit(node, response, body as Input[], query)
    if (id !== undefined) return this.#lookUpOne(node, response, id, isProof !== undefined)
    if (route.startsWith('messages/'))
      return this.#lookUp(node, response, (body as { ids: string[] }).ids, waitMs, route.endsWith('proofs'))
    if (route === 'headers' && node.height === 0)
      return this.#header(node, response, Number(query.get('from')))
    if (node.height > 0 && (await prove(node.height, route, query, response))) return
    this.longPollCount++
    await this.#hold(node, response, () => waitMs === 0, waitMs)
    this.longPollCount--
    refuse(response, notFound)
  }

  async #report(node: ModelNode, response: ServerResponse): Promise<void> {
    await this.#hold(node, response, () => !node.holdsStatus)
    const stall = node.fault === 'stalled' && { isReady: false, reasonCode: 'disk-stalled' }
    const { height, id } = this.#statedTipOf(node)
    const tip = {
      finalHeight: height,
      finalBlockId: id,
      firstHeight: Math.max(node.minSince, node.minProven),
    }
    this.#nameSettled(node, response)
    reply(response, 200, { isReady: true, ...tip, ...node.status, ...stall })
    this.emit(`${node.name} reports`)
  }

  #header(node: ModelNode, response: ServerResponse, height: number): void {
    if (height < 1 || height > this.#statedTipOf(node).height) refuse(response, notFound)
    else if (height < node.minSince) refuse(response, { status: 410, code: 'pruned' })
    else reply(response, 200, this.blocks.headerProof(height))
  }

  async #submit(
    node: ModelNode,
    response: ServerResponse,
    inputs: readonly Input[],
    query: URLSearchParams,
  ): Promise<void> {
    const { fault } = node
    const [isGroup, since] = [query.has('group'), query.has('since') ? Number(query.get('since')) : null]
    const messages = inputs.map(({ data, ...rest }) => this.#register({ text: atob(data), ...rest }))
    const [ids, names] = [messages.map(({ id }) => id), messages.map(({ name }) => name)]
    const states = ids.map((id) => this.#stateOf(node, id))
    if (fault === 'stalled') return this.#hold(node, response, () => false)
    if (fault === 'repeats') return reply(response, 202, node.lastAcknowledgement)
    const refusal =
      deliveryRefusalOf(node, since, states) ??
      inputs.flatMap(({ namespace = '' }) => node.namespaces[namespace] ?? [])[0] ??
      this.#invalidityOf(node, messages, states, isGroup)
    if (refusal) {
      refuse(response, refusal)
      node.hasRefused = true
      return void this.emit(`${node.name} refuses`)
    }
    const isRepeat = (at: number) => !isNew(states[at]) || ids.indexOf(ids[at] ?? '') < at
    const duplicates = [...ids.keys()].filter(
      (at) => node.claims === 'duplicate' || (node.claims !== 'new' && isRepeat(at)),
    )
    const minHeight = Math.min(this.#tipOf(node) + 1, ...states.flatMap(({ height }) => height ?? []))
    node.requests.push(names)
    if (isGroup) node.lastGroup = names
    for (const name of names) node.sinces[name] ??= since
    if (fault !== 'drops')
      node.queue = [...new Set([...node.queue, ...names.filter((_, at) => states[at]?.state !== 'final')])]
    node.tickets[node.instance] ??= []
    const ticket = node.tickets[node.instance]?.push(ids) ?? 0
    this.emit(`${node.name} accepts`)
    if (fault === 'loses-reply') return void response.destroy()
    if (fault === 'retried') {
      if (response.req.headers['diseq-request']) response.setHeader('diseq-repeated', 'true')
      return this.#submit(node, response, inputs, query)
    }
    if (fault === 'reposted')
      return refuse(response.setHeader('diseq-node', 'other'), { status: 412, code: 'other-node' })
    if (fault === 'slow') await this.#hold(node, response, () => false, 2_000)
    await this.#hold(node, response, () => node.fault !== 'holds')
    response.setHeader('diseq-min-height', minHeight)
    if (node.hasTickets) response.setHeader('diseq-ticket', ticket)
    this.#nameSettled(node, response)
    node.lastAcknowledgement = { ids, ...(duplicates.length > 0 && { duplicates }) }
    reply(response, 202, node.lastAcknowledgement)
  }

  #invalidityOf(node: ModelNode, messages: readonly Known[], states: readonly State[], isGroup: boolean) {
    const invalid = messages.findIndex(({ name }) => node.invalid.includes(name))
    if (invalid >= 0) return { status: 422, code: 'invalid-body', index: invalid }
    const late = messages.findIndex(
      ({ expiresAt }, at) => expiresAt <= this.#tipOf(node) && isNew(states[at]),
    )
    if (late >= 0) return { status: 422, code: 'expired', index: late }
    const finalCount = states.filter(({ state }) => state === 'final').length
    const isPartlyFinal = finalCount > 0 && finalCount < states.length
    const isSplit = isPartlyFinal || messages.some(({ name }) => node.heard.includes(name))
    return isGroup && isSplit ? { status: 409, code: 'not-a-group' } : undefined
  }

  async #lookUp(node: ModelNode, response: ServerResponse, ids: string[], waitMs: number, isProof: boolean) {
    const saysBehind = node.saysBehind || node.isBehind
    const states = () => ids.map((id) => this.#statedStateOf(node, id))
    const areSettled = () => states().every(({ state }) => state !== 'pending' && state !== 'unknown')
    this.#noteLookup(node)
    await this.#hold(node, response, () => waitMs === 0 || saysBehind || areSettled(), waitMs)
    const messages = states()
    const code = waitMs > 0 ? 'not-ready' : 'no-validator'
    if (saysBehind && messages.some(({ state }) => state === 'unknown'))
      return refuse(response, { status: 503, code, reasonCode: 'catching-up' })
    const final = messages.filter((each): each is State & Position => each.state === 'final')
    const provable = final.filter(({ height }) => height >= node.minProven)
    if (isProof && provable.length === 0 && final.length > 0)
      return refuse(response, { status: 410, code: 'pruned' })
    const byHeight = [...Map.groupBy(provable, ({ height }) => height)].sort(([a], [b]) => a - b)
    const proofOf = ([height, some]: (typeof byHeight)[number]) =>
      this.blocks.positionsProof(
        height,
        some.map(({ index }) => index),
      )
    this.#nameSettled(node, response)
    reply(response, 200, { messages, ...(isProof && { blocks: byHeight.map(proofOf) }) })
  }

  #lookUpOne(node: ModelNode, response: ServerResponse, id: string, isProof: boolean): void {
    this.#noteLookup(node)
    const [found, known] = [this.#statedStateOf(node, id), this.#known.get(id)]
    if ('reasonCode' in node.status) response.setHeader('diseq-not-ready', `${node.status.reasonCode}`)
    if (isProof ? found.state !== 'final' : found.state === 'unknown') refuse(response, notFound)
    else reply(response, 200, isProof && known ? this.blocks.finalityProof(known, found as Position) : found)
  }

  #noteLookup(node: ModelNode): void {
    for (const each of Object.values(this.nodes)) if (each.isFinalizing) this.finalize(each)
    this.emit(`${node.name} is asked`)
  }

  /** Resolves once a change makes `isOver` true, the time has passed, or the client has left. */
  async #hold(node: ModelNode, response: ServerResponse, isOver: () => boolean, ms?: number): Promise<void> {
    if (isOver() || response.destroyed) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const check = () => isOver() && resolve()
    const timer = ms === undefined ? undefined : setTimeout(resolve, ms)
    response.once('close', resolve)
    this.on('change', check)
    node.openCount++
    await promise
    node.openCount--
    this.off('change', check)
    clearTimeout(timer)
  }

  #nameSettled(node: ModelNode, response: ServerResponse): void {
    const isHonest = !['watermark', 'settled', 'position', 'tip'].includes(node.claims ?? '')
    let [settled, dropped] = [0, 0]
    for (const ids of node.tickets[node.instance] ?? []) {
      const open = ids.filter((id) => isHonest && !this.blocks.positionOf(id, 1, this.#tipOf(node)))
      if (open.some((id) => this.#stateOf(node, id).state === 'pending')) break
      settled++
      if (open.length > 0) dropped = settled
    }
    const { height, id } = this.#statedTipOf(node)
    response.setHeader('diseq-settled', `${settled}/${height}/${id}/${dropped}`)
  }

  #tipOf(node: ModelNode): number {
    return node.tip ?? this.blocks.height
  }

  #statedTipOf(node: ModelNode): { height: number; id: string } {
    if (node.height > 0) return { height: node.height, id: idOfBlock(node.height) }
    const height = this.#tipOf(node)
    if (node.claims === 'tip') return { height: height + 1_000, id: 'e'.repeat(64) }
    return { height, id: this.blocks.idAt(height) }
  }

  #stateOf(node: ModelNode, id: string): State {
    const name = this.#known.get(id)?.name ?? ''
    const position = this.blocks.positionOf(id, node.minSince, this.#tipOf(node))
    if (position) return { id, state: 'final', ...position }
    if (node.queue.includes(name) || node.heard.includes(name)) return { id, state: 'pending' }
    return { id, state: node.expired.includes(name) ? 'expired' : 'unknown' }
  }

  #statedStateOf(node: ModelNode, id: string): State {
    if (node.claims === 'position') return { id, state: 'final', height: 1, index: 0 }
    if (node.claims === 'watermark') return { id, state: 'pending' }
    return node.claims === 'expired' || node.claims === 'refused'
      ? { id, state: node.claims }
      : this.#stateOf(node, id)
  }
}

function isNew(found: State | undefined): boolean {
  return found?.state !== 'final' && found?.state !== 'pending'
}

/** Adds the node's identity to the response, and returns its reason to refuse any request. */
function admit(node: ModelNode, route: string, { headers }: IncomingMessage, response: ServerResponse) {
  if (route === 'status' && node.isStatusClosed) return { status: 403, body: '<html>' }
  const chain = node.isForeign ? 'f'.repeat(64) : trust.genesis.hash
  response.setHeader('diseq-node', node.id).setHeader('diseq-instance', node.instance)
  response.setHeader('diseq-genesis-hash', chain)
  if ((headers['diseq-genesis-hash'] ?? chain) !== chain) return { status: 409, code: 'other-chain' }
  if (![node.id, `${node.id}/${node.instance}`].includes(String(headers['diseq-node'] ?? node.id)))
    return { status: 412, code: 'other-node' }
  if (node.claims === 'restart' && route.startsWith('messages/')) return { status: 412, code: 'other-node' }
  if (node.fault === 'denies') return { status: 403, code: 'forbidden' }
  return node.fault === 'overloaded' ? { status: 503, code: 'busy', retryAfter: 1 } : undefined
}

/** Why a node takes no write that is valid (protocol CL7 and CL8). */
function deliveryRefusalOf(
  node: ModelNode,
  since: number | null,
  states: readonly State[],
): Refusal | undefined {
  const { fault, isBehind, minSince } = node
  if (states.length > node.maxMessages) return { status: 413, body: '<html>' }
  if (since !== null && !(Number.isSafeInteger(since) && since >= 1))
    return { status: 400, code: 'invalid-parameter', detail: 'since' }
  if (isBehind) return { status: 503, code: 'no-validator', reasonCode: 'catching-up' }
  if (since !== null && since < minSince && states.some(isNew))
    return { status: 410, code: 'pruned', minSince }
  return (typeof fault === 'object' && fault) || undefined
}

function reply(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}

function refuse(
  response: ServerResponse,
  { status, code, detail = code, retryAfter, body, isJson, ...fields }: Refusal,
): void {
  if (retryAfter !== undefined) response.setHeader('retry-after', retryAfter)
  if (body === undefined)
    reply(response, status, { type: `urn:diseq:problem:${code}`, code, detail, ...fields })
  else {
    for (const name of response.getHeaderNames()) if (name.startsWith('diseq-')) response.removeHeader(name)
    response.writeHead(status, isJson ? { 'content-type': 'application/json' } : {}).end(body)
  }
}
