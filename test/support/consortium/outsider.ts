// A program for an outsider's host. Each line of input has a node's key in hex, and IP addresses. With that key, it tries
// each node's peer port and HTTP port, and prints a line of JSON with what came of it.
import { createInterface } from 'node:readline'
import { noise } from '@chainsafe/libp2p-noise'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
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
const startPeer = async (seed: string) =>
  createLibp2p({
    privateKey: await generateKeyPairFromSeed('Ed25519', Buffer.from(seed, 'hex')),
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify({ runOnConnectionOpen: false }) },
  })

type Peer = Awaited<ReturnType<typeof startPeer>>

async function connect(node: Peer, address: string): Promise<Attempt['peer']> {
  const signal = AbortSignal.timeout(timeoutMs)
  try {
    const connection = await node.dial(multiaddr(`/ip4/${address}/tcp/9080`), { signal, force: true })
    // A node drops a peer that sends no status, so the close may fail. That must not turn an admission into a refusal.
    const close = () => connection.close().catch(() => undefined)
    await node.services.identify.identify(connection, { signal }).finally(close)
    return 'admitted'
  } catch (error) {
    process.stderr.write(`${address}: ${error}\n`)
    return signal.aborted || String(error).includes('ECONNREFUSED') ? 'down' : 'refused'
  }
}

async function attempt(node: Peer, address: string): Promise<Attempt> {
  const reply = await fetch(`http://${address}:8080/health/live`).catch(() => undefined)
  return { peer: await connect(node, address), http: reply === undefined ? 'down' : 'answered' }
}

for await (const line of createInterface({ input: process.stdin })) {
  const [seed = '', ...addresses] = line.split(' ')
  const node = await startPeer(seed)
  const attempts = await Promise.all(addresses.map((address) => attempt(node, address)))
  await node.stop()
  process.stdout.write(`${JSON.stringify(attempts)}\n`)
}
