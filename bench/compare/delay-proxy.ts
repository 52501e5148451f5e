// A TCP proxy on loopback that delays both directions, as distance does. It neither limits bandwidth nor loses packets.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

const host = '127.0.0.1'

export class DelayProxy {
  readonly #delayMs: number
  readonly #servers: Server[] = []
  readonly #sockets = new Set<Socket>()

  /** @param delayMs in each direction. */
  constructor(delayMs: number) {
    this.#delayMs = delayMs
  }

  /** Returns a port whose connections lead to `port`; without a delay, `port` itself. */
  async portTo(port: number): Promise<number> {
    if (this.#delayMs === 0) return port
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host, port, noDelay: true })
      this.#forward(near, far)
      this.#forward(far, near)
    })
    this.#servers.push(server)
    await once(server.listen(0, host), 'listening')
    return (server.address() as AddressInfo).port
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Timers of equal length fire in the order in which they were set, so the bytes keep theirs. */
  #forward(from: Socket, to: Socket): void {
    this.#sockets.add(from)
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), this.#delayMs))
    // The `close` that follows ends the other side.
    from.on('error', () => undefined)
    from.on('close', () => {
      this.#sockets.delete(from)
      setTimeout(() => to.end(), this.#delayMs)
    })
  }
}
