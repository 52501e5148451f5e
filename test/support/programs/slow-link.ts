// A relay on loopback that delays all bytes to and from one node, and can stop them as a frozen process would.
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface SlowLink {
  readonly port: number
  /** Stops all bytes. Connections stay open. */
  freeze(): void
  close(): void
}

/** @param port the node's port on loopback. @param delayMs the delay in each direction. */
export async function slowLink(port: number, delayMs: number): Promise<SlowLink> {
  const sockets = new Set<Socket>()
  let isFrozen = false
  const pass = (from: Socket, to: Socket) => {
    sockets.add(from)
    from.setNoDelay(true)
    from.on('data', (bytes) =>
      setTimeout(() => {
        if (!isFrozen && to.writable) to.write(bytes)
      }, delayMs),
    )
    from.on('error', () => from.destroy())
    from.on('close', () => {
      sockets.delete(from)
      setTimeout(() => to.destroy(), delayMs)
    })
  }
  const server = createServer((near) => {
    const far = connect({ host: '127.0.0.1', port })
    pass(near, far)
    pass(far, near)
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject).listen({ host: '127.0.0.1', port: 0 }, resolve)
  })
  return {
    port: (server.address() as AddressInfo).port,
    freeze: () => {
      isFrozen = true
    },
    close: () => {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
