// Ports for the machines of the manual. Many are bound only minutes after they were chosen, so they lie above those that
// other tests draw, and below those of outgoing connections. A listener on the first port of a range keeps it for one test.
import assert from 'node:assert/strict'
import { createServer, type Server } from 'node:net'

const portMin = 30_200
const portMax = 32_768
const rangeSize = 128

/** Reserves `count` consecutive ports until `release` is called. */
export async function reservePorts(count: number): Promise<{ first: number; release: () => void }> {
  assert(count < rangeSize)
  for (let port = portMin; port + rangeSize <= portMax; port += rangeSize) {
    const keeper = await listenOn(port)
    if (keeper === undefined) continue
    const others = await Promise.all(Array.from({ length: count }, (_, at) => listenOn(port + 1 + at)))
    for (const server of others) server?.close()
    if (!others.includes(undefined)) return { first: port + 1, release: () => keeper.close() }
    keeper.close()
  }
  throw new Error(`no ${count} ports are free from ${portMin} to ${portMax}`)
}

function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer().unref()
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}
