// Checks that a network's ports are free before its nodes start, so that the user gets one error instead of a crash
// per node, and finds free ones.
import { randomInt } from 'node:crypto'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { Failure } from '../../errors.ts'

/** @throws Failure naming the first port that is in use. */
export async function requireFreePorts(ports: readonly number[], host: string): Promise<void> {
  for (const port of ports) {
    if (await isFree(port, host)) continue
    throw new Failure(
      `port ${port} on ${host} is in use, possibly by a network that is still running; stop it, or choose other ports for this run with --base-http-port and --base-p2p-port (with npm start, put them after --)`,
    )
  }
}

/** Picks each node's blob API port. The node on the default HTTP port gets Celestia's default port, so that clients
 *  need no configuration. Falls back to any free port. */
export async function blobPortsOf(httpPorts: readonly number[], host: string): Promise<number[]> {
  const ports: number[] = []
  for (const httpPort of httpPorts) {
    const usual = httpPort + celestiaPort - usualHttpPort
    ports.push(usual <= 65_535 && (await isFree(usual, host)) ? usual : await anyFreePort(host))
  }
  return ports
}

const celestiaPort = 26_658
const usualHttpPort = 8_080

/** Blocks of ports below Celestia's, and below those that systems give to outgoing connections. */
const blocks = { firstPort: 20_480, size: 62, count: 99 } as const
export const reservedPortsMax = blocks.size - 1

/** Returns the first of `count` consecutive free ports. Nodes bind them later, or again after a restart, while other
 *  tests run. So this process keeps their whole block until it exits, by listening on the block's first port.
 *  @throws Failure if no block is free. */
export async function reservePorts(count: number, host: string): Promise<number> {
  const start = randomInt(blocks.count)
  for (let at = 0; at < blocks.count; at++) {
    const lockPort = blocks.firstPort + ((start + at) % blocks.count) * blocks.size
    const lock = await listenOn(lockPort, host)
    if (lock === undefined) continue
    const free = await Promise.all(
      Array.from({ length: count }, (_, each) => isFree(lockPort + 1 + each, host)),
    )
    if (!free.includes(false)) return lockPort + 1
    lock.close()
  }
  throw new Failure(
    `no block of ports is free from ${blocks.firstPort} to ${blocks.firstPort + blocks.count * blocks.size - 1}`,
  )
}

function anyFreePort(host: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', reject)
    server.listen({ port: 0, host }, () => {
      const { port } = server.address() as AddressInfo
      server.close(() => resolve(port))
    })
  })
}

async function isFree(port: number, host: string): Promise<boolean> {
  const server = await listenOn(port, host)
  if (server !== undefined) await new Promise((resolve) => server.close(resolve))
  return server !== undefined
}

/** Undefined if the port is in use. */
function listenOn(port: number, host: string): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(undefined)
      else reject(error)
    })
    server.listen({ port, host, exclusive: true }, () => resolve(server))
  })
}
