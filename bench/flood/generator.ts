// The process with all flooding peers. flood.ts sends it a plan, waits for "ready", and sends commands. It ends with its
// parent.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { TopicValidatorResult } from '@libp2p/gossipsub'
import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import {
  decodeFinalBlock,
  decodingLimits,
  encodeBlocksRequest,
  encodeFrame,
} from '../../src/core/codec/index.ts'
import { sha256, sha256OfAll } from '../../src/core/crypto/native/index.ts'
import { gossipChannels, topicOf } from '../../src/node/network/frames/topics.ts'
import { gossipOptions } from '../../src/node/network/gossip/gossip-options.ts'
import { createNode, type Libp2pNode } from '../../src/node/network/transport/libp2p.ts'
import { readRecords, sendRecord } from '../../src/node/network/transport/streams.ts'
import type { Genesis } from '../../src/core/types/index.ts'
import { type Chain, type InputName, inputs, type Link, statusOf } from './inputs.ts'

export interface Plan {
  readonly genesis: Genesis
  readonly height: number
  /** Multiaddrs of the validators. */
  readonly addresses: readonly string[]
  /** The input of each peer. */
  readonly peers: readonly InputName[]
}

/** `served` is answered with the number of links that have finished a round of the flood, and each other with the number
 *  of peers at the validator that has the fewest. */
export type Command = 'listen' | 'flood' | 'count' | 'served'

/** Keeps a peer below the rate of requests at which it would be disconnected. */
const roundMinMs = 15
const retryMs = 250

process.on('disconnect', () => process.exit(0))
const [plan] = (await once(process, 'message')) as [Plan]
const { genesis } = plan
const protocolOf = (name: string) => `/diseq/${genesis.chainId}/${name}/1`

async function startPeer(): Promise<Libp2pNode> {
  const gossip = gossipOptions({ chainId: genesis.chainId, sha256, pointsOf: () => 0 })
  const node = await createNode({
    ...{
      identitySeed: randomBytes(32),
      listen: [],
      announce: [],
      maxConnections: 1_000,
      pingIntervalMs: 600_000,
    },
    gossip: { ...gossip, heartbeatInterval: 60_000 },
    gater: {},
  })
  await node.handle(protocolOf('status'), async (stream) => {
    try {
      sendRecord(stream, statusOf(genesis))
      await stream.close()
    } catch {
      // The validator has given up.
    }
  })
  await node.start()
  for (const channel of gossipChannels) {
    const topic = topicOf(genesis.chainId, channel)
    // It accepts all gossip, and forwards none.
    node.services.pubsub.topicValidators.set(topic, () => TopicValidatorResult.Ignore)
    node.services.pubsub.subscribe(topic)
  }
  return node
}

function linkOf(
  node: Libp2pNode,
  address: string,
  onRecord: (record: Uint8Array) => void = () => {},
): Link & { isOpen(): boolean } {
  let connection: Connection | undefined
  return {
    ask: async (name, request) => {
      if (connection?.status !== 'open') connection = await node.dial(multiaddr(address))
      const stream = await connection.newStream(protocolOf(name), { negotiateFully: false })
      try {
        sendRecord(stream, request)
        for await (const record of readRecords(stream, { maxBytes: 2 ** 24 })) onRecord(record)
        await stream.close()
      } finally {
        stream.abort(new Error('request ended'))
      }
    },
    isOpen: () => connection?.status === 'open',
    hangUp: async () => connection?.close(),
  }
}

/** Fetches a block, for frames with real signatures. */
async function chainOf(node: Libp2pNode): Promise<Chain> {
  const signedFrames: Uint8Array[] = []
  const link = linkOf(node, plan.addresses[0] ?? '', (record) => {
    const final = decodeFinalBlock(record, { ...decodingLimits(genesis), sha256, sha256OfAll })
    if (!final.ok) throw new Error(final.reason)
    signedFrames.push(encodeFrame({ kind: 'certificate', certificate: final.value.finalization }))
  })
  await link.ask('blocks', encodeBlocksRequest({ from: plan.height, count: 1 }))
  await node.stop()
  return { genesis, height: plan.height, signedFrames }
}

const chain = await chainOf(await startPeer())
const links: {
  name: InputName
  address: string
  link: ReturnType<typeof linkOf>
  send: (link: Link) => Promise<void>
}[] = []
for (const name of plan.peers) {
  const [node, send] = [await startPeer(), inputs[name](chain)]
  for (const address of plan.addresses) links.push({ name, address, link: linkOf(node, address), send })
}
let isFlooding = false
/** Links that have finished a round of the flood. A peer that repeats handshakes is connected only for moments. */
const served = new Set<Link>()

async function keepSending({ link, send }: (typeof links)[number]): Promise<void> {
  while (!isFlooding) {
    if (!link.isOpen()) await link.ask('peers', new Uint8Array(0)).catch(() => undefined)
    await pause(retryMs)
  }
  for (;;)
    await Promise.all([
      send(link).then(
        () => served.add(link),
        () => pause(retryMs),
      ),
      pause(roundMinMs),
    ])
}

process.on('message', (command: Command) => {
  if (command === 'listen') links.forEach(keepSending)
  if (command === 'flood') isFlooding = true
  const connected = links.filter(
    ({ name, link }) => link.isOpen() || (name === 'handshakes' && served.has(link)),
  )
  const counts = plan.addresses.map((at) => connected.filter(({ address }) => address === at).length)
  process.send?.(command === 'served' ? served.size : Math.min(...counts))
})
process.send?.('ready')
