// Times transfers over the benchmark's links, in a network namespace of its own, and prints the milliseconds as JSON.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { isInOwnNamespace, rerunInOwnNamespace, TcpLinks } from '../../../bench/compare/tcp-links.ts'

const host = '127.0.0.1'

/** Sends bytes, and awaits the byte with which the other end confirms them. */
async function timeToSend(socket: Socket, sizeBytes: number): Promise<number> {
  const startedMs = performance.now()
  socket.write(Buffer.alloc(sizeBytes).fill(1, sizeBytes - 1))
  await once(socket, 'data')
  return performance.now() - startedMs
}

async function measure(delay: number, bandwidth: number, sizes: readonly number[]): Promise<number> {
  const links = await TcpLinks.open({ delay, bandwidth, tcp: 'cubic' })
  const server = createServer((socket) =>
    socket.on('data', (chunk: Buffer) => chunk.at(-1) === 1 && socket.write('.')),
  )
  await once(server.listen(0, host), 'listening')
  const port = await links.portTo((server.address() as AddressInfo).port)
  const sockets = sizes.map(() => connect({ host, port, noDelay: true }))
  await Promise.all(sockets.map((socket) => timeToSend(socket, 1)))
  const times = await Promise.all(sockets.map((socket, at) => timeToSend(socket, sizes[at] ?? 1)))
  for (const socket of sockets) socket.destroy()
  server.close()
  await links.close()
  return Math.max(...times)
}

if (isInOwnNamespace()) {
  const byte = await measure(50, 1_000, [1])
  const slowStart = await measure(50, 1_000, [200_000])
  const shared = await measure(1, 8, [200_000, 200_000])
  console.log(JSON.stringify({ byte, slowStart, shared }))
} else process.exitCode = rerunInOwnNamespace()
