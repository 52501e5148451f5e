// What a client reaches at one origin: a node, or a load balancer in front of several.
import type { Random } from '../../../src/simulation/world/random.ts'
import { type HangUp, type HttpRequest, type Receiver, respond } from './exchange.ts'
import type { Host } from './host.ts'
import type { Balancing } from './scenario.ts'

/** A fault's part in a request. It may respond by itself, or call `pass` with another receiver. */
export type Interference = (
  request: HttpRequest,
  receiver: Receiver,
  pass: (receiver: Receiver) => HangUp,
) => HangUp

export interface Connection {
  /** A `dead` connection passes nothing, and a `half-open` one only requests. Neither recovers, or tells the client. */
  state: 'open' | 'dead' | 'half-open' | 'closed'
  /** Closes it, and fails its requests. */
  reset(): void
}

export class Address {
  readonly origin: string
  readonly connections = new Set<Connection>()
  readonly interferences = new Set<Interference>()
  /** While it has any entry, all packets are lost. */
  readonly outages = new Set<object>()
  /** Nodes that take the place of the usual one, or join those of a load balancer. */
  readonly intruders: Host[] = []
  /** How a connection fails while no node is listening. */
  connectError = 'ECONNREFUSED'
  readonly #hosts: readonly Host[]
  readonly #balancing: Balancing | undefined
  readonly #random: Random
  readonly #hostOf = new WeakMap<Connection, Host>()
  #turn = 0

  constructor(origin: string, hosts: readonly Host[], balancing: Balancing | undefined, random: Random) {
    this.origin = origin
    this.#hosts = hosts
    this.#balancing = balancing
    this.#random = random
    if (balancing === undefined) hosts[0]?.onDown.push(() => this.resetConnections())
  }

  get isListening(): boolean {
    return this.#balancing !== undefined || this.#candidates().length > 0
  }

  resetConnections(): void {
    for (const connection of this.connections) if (connection.state === 'open') connection.reset()
  }

  serve(request: HttpRequest, receiver: Receiver, connection: Connection): HangUp {
    const passFrom = (rest: readonly Interference[]) => (to: Receiver) =>
      rest[0]?.(request, to, passFrom(rest.slice(1))) ?? this.#forward(request, to, connection)
    return passFrom([...this.interferences])(receiver)
  }

  #forward(request: HttpRequest, receiver: Receiver, connection: Connection): HangUp {
    const host = this.#choose(connection)
    if (this.#balancing === undefined) {
      if (host === undefined) receiver.reset()
      return host?.serve(request, receiver) ?? (() => undefined)
    }
    if (host === undefined) return respond(receiver, 502)
    let hasHead = false
    return host.serve(request, {
      ...receiver,
      head: (status, headers) => {
        hasHead = true
        receiver.head(status, headers)
      },
      reset: () => (hasHead ? receiver.reset() : respond(receiver, 502)),
    })
  }

  #candidates(): Host[] {
    const all = [...this.intruders, ...this.#hosts]
    return (this.#balancing === undefined ? all.slice(0, 1) : all).filter(({ isUp }) => isUp)
  }

  #choose(connection: Connection): Host | undefined {
    const hosts = this.#candidates()
    if (hosts.length < 2 || this.#balancing === 'first') return hosts[0]
    if (this.#balancing === 'random') return this.#random.pick(hosts)
    const last = this.#balancing === 'by-connection' ? this.#hostOf.get(connection) : undefined
    const host = last !== undefined && hosts.includes(last) ? last : hosts[this.#turn++ % hosts.length]
    if (host !== undefined) this.#hostOf.set(connection, host)
    return host
  }
}
