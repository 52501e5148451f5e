// A program for an outsider's host. For each line of input, a list of IP addresses, it tries each node's peer port and HTTP
// port, and prints a line of JSON with what came of it.
import { createInterface } from 'node:readline'
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'

export interface Attempt {
  /** `admitted`: the node answered on a stream, which is all that reading blocks or sending batches takes. */
  readonly peer: 'admitted' | 'refused' | 'down'
  readonly http: 'answered' | 'down'
}

const timeoutMs = 20_000
const node = await createLibp2p({
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: { identify: identify({ runOnConnectionOpen: false }) },
})

async function connect(address: string): Promise<Attempt['peer']> {
  const signal = AbortSignal.timeout(timeoutMs)
  try {
    const connection = await node.dial(multiaddr(`/ip4/${address}/tcp/9080`), { signal, force: true })
    await node.services.identify.identify(connection, { signal }).finally(() => connection.close())
    return 'admitted'
  } catch (error) {
    return signal.aborted || String(error).includes('ECONNREFUSED') ? 'down' : 'refused'
  }
}

async function attempt(address: string): Promise<Attempt> {
  const reply = await fetch(`http://${address}:8080/health/live`).catch(() => undefined)
  return { peer: await connect(address), http: reply === undefined ? 'down' : 'answered' }
}

for await (const line of createInterface({ input: process.stdin }))
  process.stdout.write(`${JSON.stringify(await Promise.all(line.split(' ').map(attempt)))}\n`)
await node.stop()
