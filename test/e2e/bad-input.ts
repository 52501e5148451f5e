// Three nodes, an outsider that follows no rules, and every fault that a frame can have.
import assert from 'node:assert/strict'
import { after, before } from 'node:test'
import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { encodeFrame, encodeStatus, type Frame } from '../../src/core/codec/index.ts'
import { sha256 } from '../../src/core/crypto/native/index.ts'
import { channelOf, topicOf } from '../../src/node/network/frames/topics.ts'
import { gossipOptions } from '../../src/node/network/gossip/gossip-options.ts'
import { createNode, type Libp2pNode } from '../../src/node/network/transport/libp2p.ts'
import { readRecords, sendRecord } from '../../src/node/network/transport/streams.ts'
import type { PeerId } from '../../src/core/types/index.ts'
import { waitFor } from '../support/wait.ts'
import { aBlockId, aChain, type Chain, flipped, seedOf } from '../unit/node/network/signed-frames.ts'
import { canPublish, isFullMesh, startedNodes, stopAll, type TestNode } from './network-nodes.ts'

export const chain = aChain()
/** The same keys with another genesis. */
export const otherChain = aChain({ salt: 1 })
export const { chainId } = chain.genesis
export const final = 10
export const here = final + 1
const past = final - 1
const farAhead = 2 ** 52
export const MiB = 1024 * 1024
export let nodes: TestNode[] = []
let outsiders = 0

before(async () => {
  // These tests are about the guards behind the time budget, which would slow a sender down before they act.
  nodes = await startedNodes(chain, 3, { settings: { untrustedCpuPercent: 100 } })
  for (const { handler } of nodes) handler.final = final
  await waitFor('three nodes are connected', () => isFullMesh(nodes))
})

after(() => stopAll(nodes))

export function victim(): TestNode {
  const [node] = nodes
  assert.ok(node)
  return node
}

type GossipKind = keyof typeof channelOf
export const gossipKinds = Object.keys(channelOf) as GossipKind[]

/** A valid frame of each kind that gossip carries. The number distinguishes frames of one kind. */
export const frameOf: Record<GossipKind, (at: { chain?: Chain; height?: number; number: number }) => Frame> =
  {
    batch: ({ chain: of = chain, number }) => ({
      kind: 'batch',
      batch: of.batch({ text: `batch ${number}` }),
    }),
    proposal: ({ chain: of = chain, height = here, number }) => {
      const block = of.block({ height, view: number })
      return { kind: 'proposal', proposal: of.proposal({ block }) }
    },
    'pool-commitment': ({ chain: of = chain, height = here, number }) => ({
      kind: 'pool-commitment',
      commitment: of.commitment({ height, time: 100 + number }),
    }),
    vote: ({ chain: of = chain, height = here, number }) => ({
      kind: 'vote',
      vote: of.vote({ kind: 'notarize', height, view: number, blockId: aBlockId }),
    }),
    certificate: ({ chain: of = chain, height = here, number }) => ({
      kind: 'certificate',
      certificate: of.certificate({ kind: 'nullify', height, view: number }),
    }),
    evidence: ({ chain: of = chain, height = here, number }) => ({
      kind: 'evidence',
      evidence: of.evidence(number % 4, height),
    }),
  }

/** The frame with an unknown validator as its sender. Anybody may be the author of a batch, so that has none. */
function ofNoValidator(frame: Frame): Frame | undefined {
  const validator = 4
  switch (frame.kind) {
    case 'proposal': {
      const { block: _, ...alone } = frame.proposal
      return { kind: 'proposal', proposal: { ...alone, leader: validator } }
    }
    case 'pool-commitment':
      return { kind: 'pool-commitment', commitment: { ...frame.commitment, validator } }
    case 'vote':
      return { kind: 'vote', vote: { ...frame.vote, validator } }
    case 'certificate': {
      const [a, b, c] = frame.certificate.signatures
      assert.ok(a && b && c)
      return {
        kind: 'certificate',
        certificate: { ...frame.certificate, signatures: [a, b, { ...c, validator }] },
      }
    }
    case 'evidence':
      return { kind: 'evidence', evidence: { ...frame.evidence, validator } }
    default:
      return undefined
  }
}

/** The frame with one bit of a signature flipped. */
function withBadSignature(frame: Frame): Uint8Array {
  if (frame.kind !== 'proposal') {
    const bytes = encodeFrame(frame)
    return flipped(bytes, bytes.length - 1)
  }
  const { proposal } = frame
  return encodeFrame({
    kind: 'proposal',
    proposal: { ...proposal, signature: flipped(proposal.signature, 40) },
  })
}

/** Power counts in a certificate. A later set may have the validator that evidence names, so nobody is blamed. */
const noValidatorCounters: Partial<Record<GossipKind, string>> = {
  certificate: 'rejected_no-quorum',
  evidence: 'ignored_unknown-set',
}

interface Fault {
  readonly what: string
  /** The counter that has to change. */
  readonly counter: string
  readonly bytes: Uint8Array
}

/** Faults that a frame of a kind can have on every channel. */
export function faultsOf(kind: GossipKind): Fault[] {
  let number = 0
  const fresh = (at: { chain?: Chain; height?: number } = {}) => {
    number += 1
    return frameOf[kind]({ ...at, number })
  }
  const whole = encodeFrame(fresh())
  const faults: Fault[] = [
    { what: 'cut short', counter: 'rejected_malformed', bytes: whole.slice(0, -1) },
    { what: 'with a byte too many', counter: 'rejected_malformed', bytes: Uint8Array.of(...whole, 0) },
    { what: 'nothing but its tag', counter: 'rejected_malformed', bytes: whole.slice(0, 1) },
    {
      what: 'of another chain',
      counter: 'rejected_bad-signature',
      bytes: encodeFrame(fresh({ chain: otherChain })),
    },
    { what: 'with a bad signature', counter: 'rejected_bad-signature', bytes: withBadSignature(fresh()) },
  ]
  const foreign = ofNoValidator(fresh())
  if (foreign !== undefined)
    faults.push({
      what: 'by no validator',
      counter: noValidatorCounters[kind] ?? 'rejected_unknown-validator',
      bytes: encodeFrame(foreign),
    })
  if (kind === 'batch') return faults
  faults.push({
    what: 'far ahead',
    counter: 'ignored_ahead',
    bytes: encodeFrame(fresh({ height: farAhead })),
  })
  // Evidence stays useful until the chain has it.
  if (kind !== 'evidence')
    faults.push({ what: 'of the past', counter: 'ignored_old', bytes: encodeFrame(fresh({ height: past })) })
  return faults
}

/** A libp2p node that follows no rules. It sends a status like a node of the chain, so that it is not disconnected. */
export async function withOutsider(
  act: (outsider: { node: Libp2pNode; peer: PeerId; connection: Connection }) => Promise<void>,
): Promise<void> {
  outsiders += 1
  const node = await createNode({
    identitySeed: seedOf(outsiders, 8),
    listen: [],
    announce: [],
    maxConnections: 10,
    pingIntervalMs: 10_000,
    gossip: gossipOptions({ chainId, sha256, pointsOf: () => 0 }),
    gater: {},
  })
  await node.start()
  try {
    await answer(node, 'status', () => [status()])
    for (const channel of ['messages', 'proposals', 'commitments'] as const)
      node.services.pubsub.subscribe(topicOf(chainId, channel))
    const [address = ''] = victim().network.addresses()
    const connection = await node.dial(multiaddr(address))
    const peer = node.peerId.toString() as PeerId
    await waitFor('it is greeted', () => victim().network.chainPeers().includes(peer))
    await waitFor('it has gossip', () => canPublish(node, topicOf(chainId, 'messages')))
    await act({ node, peer, connection })
  } finally {
    await node.stop()
  }
}

/** Answers every request of a protocol with the records that `replyTo` returns for it. */
export async function answer(
  node: Libp2pNode,
  name: string,
  replyTo: (request: Uint8Array) => readonly Uint8Array[],
): Promise<void> {
  await node.unhandle(`/diseq/${chainId}/${name}/1`)
  await node.handle(`/diseq/${chainId}/${name}/1`, async (stream) => {
    for await (const request of readRecords(stream, { maxBytes: 5 * MiB })) {
      for (const record of replyTo(request)) sendRecord(stream, record)
      break
    }
    await stream.close()
  })
}

export function countOf(counter: string): number {
  return victim().network.counters()[counter] ?? 0
}

/** Checks that an act raises a counter by one and delivers no frame. */
export async function assertCounted(what: string, counter: string, act: () => unknown): Promise<void> {
  const count = countOf(counter)
  const { frames, pushed } = victim().handler
  const [framesBefore, pushedBefore] = [frames.length, pushed.length]
  await act()
  await waitFor(`${what}: counted as ${counter}`, () => countOf(counter) > count)
  assert.equal(countOf(counter), count + 1, what)
  assert.deepEqual([frames.length, pushed.length], [framesBefore, pushedBefore], `${what}: handed on`)
}

export async function assertUnharmed(): Promise<void> {
  const isConnected = ({ network }: TestNode) =>
    nodes.every((other) => other.network === network || network.chainPeers().includes(other.network.peerId))
  assert.ok(nodes.every(isConnected))
  outsiders += 1
  const batch = chain.batch({ author: 1, text: `still here ${outsiders}` })
  nodes[1]?.network.publish({ kind: 'batch', batch })
  const has = ({ handler }: TestNode) =>
    handler.frames.some(({ frame }) => frame.kind === 'batch' && frame.batch.id === batch.id)
  await waitFor('honest frames arrive', () => nodes.every((node) => node === nodes[1] || has(node)))
  for (const { network } of nodes.slice(1)) {
    const blamed = Object.keys(network.counters()).filter((name) => /rejected|invalid|cut_off/.test(name))
    assert.deepEqual(blamed, [], 'something bad was forwarded')
  }
}

export const holding = { height: here, view: 0, commitments: [], views: [] }
export const status = () =>
  encodeStatus({
    genesisHash: chain.genesis.hash,
    finalHeight: final,
    finalBlockId: aBlockId,
    holding,
  })
