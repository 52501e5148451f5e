// Floods the ports of a node with requests, connections and bytes, as fast as it takes them, until stopped.
import { randomBytes } from 'node:crypto'
import { Agent, request } from 'node:http'
import { connect } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { topicOf } from '../../../src/node/network/frames/topics.ts'
import { gossipOptions } from '../../../src/node/network/gossip/gossip-options.ts'
import { createNode } from '../../../src/node/network/transport/libp2p.ts'
import { sendRecord } from '../../../src/node/network/transport/streams.ts'

export interface Flood {
  /** Results so far by kind: replies by status, and cut connections. */
  readonly counts: ReadonlyMap<string, number>
  /** Resolves when nothing of the flood is left. */
  stop(): Promise<void>
}

const httpConnections = 32
const rawConnections = 32
/** Looks like another machine to a node that trusts its proxy. */
const floodAddress = '203.0.113.9'

class Counts {
  readonly counts = new Map<string, number>()
  isStopped = false

  note(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }
}

/** Sends valid and invalid requests of every size over many connections, each with the next request as soon as the last
 *  is answered.
 *  @param url of a node that trusts `X-Forwarded-For` from this machine. */
export function floodHttp(url: string): Flood {
  const flood = new Counts()
  const agent = new Agent({ keepAlive: true, maxSockets: httpConnections })
  const message = (size: number) => JSON.stringify({ data: randomBytes(size).toString('base64') })
  const bodies: readonly (readonly [method: string, path: string, body: string | undefined])[] = [
    ['POST', '/v1/messages', message(100)],
    ['POST', '/v1/messages', message(200_000)],
    ['POST', '/v1/messages', '['.repeat(10_000)],
    ['POST', '/schedule', '{"data":[1,2,3],"timestamp":0,"more":1}'],
    ['POST', '/merkle_proof', '[true]'],
    ['GET', '/v1/blocks?from=0&limit=100', undefined],
    ['GET', '/get/pool', undefined],
  ]
  const sender = async (index: number) => {
    for (let sent = index; !flood.isStopped; sent++) {
      const [method, path, body] = bodies[sent % bodies.length] ?? ['GET', '/', undefined]
      flood.note(await reply(url + path, { agent, method, body }))
    }
  }
  const senders = Array.from({ length: httpConnections }, (_, index) => sender(index))
  return {
    counts: flood.counts,
    stop: async () => {
      flood.isStopped = true
      await Promise.all(senders)
      agent.destroy()
    },
  }
}

function reply(
  url: string,
  { agent, method, body }: { agent: Agent; method: string; body: string | undefined },
): Promise<string> {
  return new Promise((resolve) => {
    const headers = { 'content-type': 'application/json', 'x-forwarded-for': floodAddress }
    const sent = request(url, { agent, method, headers }, (answer) => {
      answer.resume()
      answer.on('close', () => resolve(String(answer.statusCode)))
    })
    sent.on('error', () => resolve('cut'))
    sent.end(body)
  })
}

/** Attacks the libp2p port: sockets that send noise instead of a handshake, and outsiders that send garbage by gossip
 *  and direct streams. When they are disconnected they return under another name. */
export function floodP2p(address: string, chainId: string): Flood {
  const flood = new Counts()
  const [, host = '', port = ''] = /^\/ip4\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? []
  const rawSender = async () => {
    while (!flood.isStopped) flood.note(await noise(host, Number(port)))
  }
  const outsider = async () => {
    while (!flood.isStopped) flood.note(await garbage(address, chainId, () => flood.isStopped))
  }
  const senders = [
    ...Array.from({ length: rawConnections }, rawSender),
    ...Array.from({ length: 2 }, outsider),
  ]
  return {
    counts: flood.counts,
    stop: async () => {
      flood.isStopped = true
      await Promise.all(senders)
    },
  }
}

function noise(host: string, port: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port })
    socket.on('connect', () => socket.write(randomBytes(16 * 1024)))
    socket.on('error', () => undefined)
    socket.on('close', () => resolve('noise cut'))
  })
}

async function garbage(address: string, chainId: string, isStopped: () => boolean): Promise<string> {
  const outsider = await createNode({
    identitySeed: randomBytes(32),
    listen: [],
    announce: [],
    maxConnections: 10,
    pingIntervalMs: 10_000,
    gossip: gossipOptions({ chainId, sha256, pointsOf: () => 0 }),
    gater: {},
  })
  await outsider.start()
  try {
    const connection = await outsider.dial(multiaddr(address))
    const stream = await connection.newStream(`/diseq/${chainId}/direct/1`)
    const topic = topicOf(chainId, 'messages')
    outsider.services.pubsub.subscribe(topic)
    while (!isStopped() && outsider.getConnections().length > 0) {
      sendRecord(stream, randomBytes(2_000))
      await outsider.services.pubsub.publish(topic, randomBytes(2_000))
      await new Promise((resolve) => setImmediate(resolve))
    }
    return outsider.getConnections().length === 0 ? 'outsider cut off' : 'outsider stopped'
  } catch {
    // Refused at the start, or disconnected later.
    return 'outsider cut off'
  } finally {
    await outsider.stop()
  }
}
