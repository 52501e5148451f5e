// A TCP relay on loopback whose directions a test can hold, to count round trips without a clock.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { defer, type TestScope } from './scope.ts'

const host = '127.0.0.1'

/** One direction of a connection. */
export class Valve {
  /** Bytes that have entered, held or not. */
  bytes = 0
  readonly #to: Socket
  #held: Buffer[] | undefined

  constructor(from: Socket, to: Socket) {
    this.#to = to
    from.on('data', (chunk: Buffer) => {
      this.bytes += chunk.length
      if (this.#held === undefined) to.write(chunk)
      else this.#held.push(chunk)
    })
    // A `close` follows.
    from.on('error', () => undefined)
    from.on('close', () => to.end())
  }

  hold(): void {
    this.#held ??= []
  }

  release(): void {
    for (const chunk of this.#held ?? []) this.#to.write(chunk)
    this.#held = undefined
  }
}

export interface Relayed {
  /** From the side that dialled. */
  readonly there: Valve
  readonly back: Valve
  readonly isOpen: () => boolean
  readonly cut: () => void
}

export interface Relay {
  /** The multiaddr to dial instead. */
  readonly address: string
  /** In the order in which they were dialled. */
  readonly connections: readonly Relayed[]
}

/** Relays to a multiaddr on loopback until the test ends. */
export async function aRelay(test: TestScope, target: string): Promise<Relay> {
  const port = Number(/\/tcp\/(\d+)/.exec(target)?.[1])
  const connections: Relayed[] = []
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port, noDelay: true })
    const cut = () => {
      near.destroy()
      far.destroy()
    }
    const isOpen = () => !near.destroyed && !far.destroyed
    connections.push({ there: new Valve(near, far), back: new Valve(far, near), isOpen, cut })
  })
  await once(server.listen(0, host), 'listening')
  defer(test, () => {
    server.close()
    for (const { cut } of connections) cut()
  })
  const own = (server.address() as AddressInfo).port
  return { address: target.replace(`/tcp/${port}`, `/tcp/${own}`), connections }
}
