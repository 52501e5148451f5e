// Checks that a network's ports are free before its nodes start, so that the user gets one error instead of a crash
// per node.
import { type AddressInfo, createServer } from 'node:net'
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

function anyFreePort(host: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', reject)
    server.listen({ port: 0, host }, () => {
      const { port } = server.address() as AddressInfo
      server.close(() => resolve(port))
    })
  })
}

function isFree(port: number, host: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(false)
      else reject(error)
    })
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(true)))
  })
}
