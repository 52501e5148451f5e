// The real HTTP server of one simulated node, on sockets in memory. It dies and restarts with the node's process.
import { Duplex } from 'node:stream'
import { Accounts, tokenHashOf } from '../../../src/state/accounts/index.ts'
import { type ApiPorts, type ApiServer, createServer } from '../../../src/node/api/index.ts'
import { chargeWrites } from '../../../src/node/process/accounts/client-writes.ts'
import type { SimulatedNode } from '../../../src/simulation/node.ts'
import type { PeerId } from '../../../src/core/types/index.ts'
import { assert } from '../../../src/util/assert.ts'
import type { Chain } from './chain.ts'
import type { HangUp, HttpRequest, Receiver } from './exchange.ts'
import { portsOf } from './ports.ts'

interface HostOptions {
  readonly name: string
  readonly chain: Chain
  readonly node: SimulatedNode
  readonly peerId: PeerId
  /** It gives no tickets, like a node that has too many open ones. */
  readonly lacksTickets: boolean
}

export class Host {
  readonly name: string
  readonly node: SimulatedNode
  /** Called when the process dies. */
  readonly onDown: (() => void)[] = []
  readonly #options: HostOptions
  readonly #accounts = new Accounts({ now: () => Date.now(), validatorCount: () => 1 })
  readonly #open = new Set<() => void>()
  #ports: ApiPorts | undefined
  #server: Promise<ApiServer> | undefined
  #freezes = 0
  /** What a frozen process will do when it continues. */
  #held: (() => void)[] = []

  constructor(options: HostOptions) {
    this.name = options.name
    this.node = options.node
    this.#options = options
  }

  get isUp(): boolean {
    return this.node.replica !== undefined
  }

  /** What `diseq status` would show; undefined while the node is down or frozen. */
  status(): ReturnType<ApiPorts['status']> | undefined {
    return this.#freezes === 0 ? this.#ports?.status() : undefined
  }

  /** From now on, the node serves only clients with this token. */
  requireToken(token: string): void {
    this.#accounts.replace({
      anonymousClients: { read: 'none', bytesPerDay: 0 },
      accounts: { user: { tokens: [tokenHashOf(token)], read: 'all' } },
    })
  }

  /** Requests queue up, as in the kernel's buffers, until the returned function is called. */
  freeze(): () => void {
    this.#freezes += 1
    return () => {
      this.#freezes -= 1
      for (const action of this.#held.splice(0)) this.#unlessFrozen(action)
    }
  }

  /** Call when the node's process has started or died. */
  noteChange(): void {
    const { chain, node, peerId } = this.#options
    this.#ports = this.isUp ? chain.watch(portsOf(chain, node, peerId), node) : undefined
    if (this.isUp) return
    this.#server = undefined
    this.#held = []
    for (const reset of this.#open) reset()
    for (const listener of this.onDown) listener()
  }

  serve(request: HttpRequest, receiver: Receiver): HangUp {
    let hasHead = false
    const finish = (how: 'end' | 'reset') => {
      if (!this.#open.delete(reset)) return
      socket.destroy()
      receiver[how]()
    }
    const reset = () => finish('reset')
    const onBytes = (bytes: Buffer) => {
      if (!this.#open.has(reset)) return
      const body = hasHead ? bytes : readHead(bytes, receiver, this.#options.lacksTickets)
      hasHead = true
      if (body.length > 0) receiver.data(body)
    }
    const socket = new Duplex({
      read: () => undefined,
      write: (bytes: Buffer, _, done) => {
        this.#unlessFrozen(() => onBytes(bytes))
        done()
      },
      final: (done) => {
        this.#unlessFrozen(() => finish('end'))
        done()
      },
    })
    socket.on('close', () => this.#unlessFrozen(reset))
    this.#open.add(reset)
    this.#server ??= this.#start()
    const started = this.#server
    this.#unlessFrozen(async () => {
      const { app } = await started
      if (socket.destroyed) return
      app.server.emit('connection', Object.assign(socket, { remoteAddress: '192.0.2.1' }))
      socket.push(this.#textOf(request))
    })
    // The server reads a request that has arrived, even if its client has left since.
    return () => this.#unlessFrozen(() => setTimeout(reset, 1))
  }

  #unlessFrozen(action: () => unknown): void {
    if (this.#freezes > 0) this.#held.push(action)
    else action()
  }

  async #start(): Promise<ApiServer> {
    const [ports, node] = [this.#ports, this.node]
    assert(ports !== undefined && node.replica !== undefined, 'the node has started')
    const submitMessages = chargeWrites(ports, this.#accounts, node.replica.head)
    const server = createServer({ ...ports, submitMessages }, { accounts: this.#accounts })
    await server.app.ready()
    return server
  }

  /** HTTP/1.0, whose responses are not chunked. */
  #textOf({ method, path, headers, body = '' }: HttpRequest): string {
    const lines = Object.entries({ ...headers, 'content-length': Buffer.byteLength(body) }).map(
      ([name, value]) => `${name}: ${value}\r\n`,
    )
    return `${method} ${path} HTTP/1.0\r\n${lines.join('')}\r\n${body}`
  }
}

/** Passes on the head, which Node writes in one piece, and returns the rest. */
function readHead(bytes: Buffer, receiver: Receiver, lacksTickets: boolean): Buffer {
  const end = bytes.indexOf('\r\n\r\n')
  const [first = '', ...lines] = bytes.subarray(0, end).toString().split('\r\n')
  const headers = lines.map((line) => {
    const colon = line.indexOf(':')
    return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()]
  })
  const known = headers.filter(([name]) => !(lacksTickets && name === 'diseq-ticket'))
  receiver.head(Number(first.split(' ')[1]), Object.fromEntries(known))
  return bytes.subarray(end + 4)
}
