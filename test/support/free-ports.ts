// Ports for the servers of tests. A port may be bound minutes after it was chosen, or again after a restart, while other
// test files run. So a process keeps whole ranges to itself until it ends, each by a listener on its first port, and
// gives no port out twice.
import assert from 'node:assert/strict'
import { createServer, type Server } from 'node:net'

/** Above the ports that browsers and `fetch` refuse. */
const portMin = 10_240
/** Below the ports that `diseq bench` draws, and those of outgoing connections. */
const portMax = 20_000
const rangeSize = 128

/** The unused rest of this process's latest range. */
let rest = { next: 0, end: 0 }

/** First of `count` consecutive free ports. */
export async function freePorts(count: number): Promise<number> {
  assert(count < rangeSize)
  for (;;) {
    while (rest.next + count > rest.end) rest = await reserveRange()
    const first = rest.next
    rest.next += count
    const tried = await Promise.all(Array.from({ length: count }, (_, at) => isFree(first + at)))
    if (!tried.includes(false)) return first
  }
}

/** Begins at a random range, because servers of a process that has just ended may still be stopping. */
async function reserveRange(): Promise<typeof rest> {
  const ranges = Math.floor((portMax - portMin) / rangeSize)
  const start = Math.floor(Math.random() * ranges)
  for (let at = 0; at < ranges; at += 1) {
    const port = portMin + ((start + at) % ranges) * rangeSize
    if ((await listenOn(port)) !== undefined) return { next: port + 1, end: port + rangeSize }
  }
  throw new Error(`no range of ports is free from ${portMin} to ${portMax}`)
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port)
  if (server !== undefined) await new Promise((resolve) => server.ref().close(resolve))
  return server !== undefined
}

function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server.unref()))
  })
}
