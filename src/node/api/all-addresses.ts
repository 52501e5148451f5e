// Makes an HTTP server listen on every address of a host name: `localhost` usually has an IPv4 and an IPv6 address,
// and clients may try either. Connections on the extra addresses are handed to the main server, so its timeouts,
// connection limit and shutdown apply to all of them.
import { lookup } from 'node:dns/promises'
import type { Server } from 'node:http'
import { createServer, type Server as NetServer, type Socket } from 'node:net'

export class AllAddresses {
  readonly #server: Server
  readonly #others: NetServer[] = []
  #openCount = 0

  constructor(server: Server) {
    this.#server = server
    server.on('connection', (socket: Socket) => this.#count(socket))
  }

  /** Resolves a host's addresses, with the system's preferred one first. */
  static async of(host: string): Promise<readonly [string, ...string[]]> {
    if (host !== 'localhost') return [host]
    const found = await lookup(host, { all: true }).catch(() => [])
    const [first = host, ...others] = new Set(found.map(({ address }) => address))
    return [first, ...others]
  }

  /** Listens on an additional address. Does nothing if the address is unavailable or the port is in use. */
  async add(host: string, port: number): Promise<void> {
    // The same socket options as `node:http`. Without `noDelay`, a response sent in two writes is delayed by 40 ms.
    const other = createServer({ noDelay: true, allowHalfOpen: true }, (socket) =>
      this.#server.emit('connection', socket),
    )
    const isListening = await new Promise<boolean>((resolve) => {
      other.once('error', () => resolve(false)).listen({ host, port }, () => resolve(true))
    })
    if (isListening) this.#others.push(other)
  }

  /** Stops accepting connections on the extra addresses, and resolves when the open ones have closed. */
  async close(): Promise<void> {
    await Promise.all(
      this.#others.map((other) => new Promise<void>((resolve) => void other.close(() => resolve()))),
    )
  }

  /** Enforces the connection limit across all addresses; the built-in limit is per listener. */
  #count(socket: Socket): void {
    if (this.#openCount >= this.#server.maxConnections) {
      socket.destroy()
      this.#server.emit('drop')
      return
    }
    this.#openCount += 1
    socket.once('close', () => {
      this.#openCount -= 1
    })
  }
}
