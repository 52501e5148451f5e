// Reads the chains of running nodes over HTTP and compares them.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { encodeMessage } from '../../src/core/codec/index.ts'
import type { NodeHttp } from './node-http.ts'

/** The part of a block of `/v1/blocks` that tests read. */
export interface BlockSummary {
  readonly height: number
  readonly id: string
  readonly header: { readonly leader: number; readonly view: number }
  readonly messages: readonly { readonly id: string }[]
  readonly commitments: readonly { readonly validator: number }[]
  readonly finalization: {
    readonly view: number
    readonly signatures: readonly { readonly validator: number }[]
  }
}

interface Status {
  readonly finalHeight: number
  readonly finalBlockId: string
  readonly stateRoot: string
  readonly validator: number | null
  readonly peerCount: number
  readonly pool: { readonly messageCount: number }
}

const pageLimit = 100

export function statusOf(node: NodeHttp): Promise<Status> {
  return node.json<Status>('/v1/status')
}

export async function heightOf(node: NodeHttp): Promise<number> {
  return (await statusOf(node)).finalHeight
}

/** Final blocks from a height on, without genesis. */
export async function blocksOf(node: Pick<NodeHttp, 'json'>, from = 1): Promise<BlockSummary[]> {
  const blocks: BlockSummary[] = []
  let next: number | null = from
  while (next !== null) {
    const path = `/v1/blocks?from=${next}&limit=${pageLimit}`
    const page: { blocks: BlockSummary[]; next: number | null } = await node.json(path)
    blocks.push(...page.blocks)
    next = page.next
  }
  return blocks
}

/** Returns a function that becomes true when a block from height `from` on fits. Each block is read once. */
export function sighting(
  node: NodeHttp,
  from: number,
  isSuch: (block: BlockSummary) => boolean,
): () => Promise<boolean> {
  let next = from
  let isSeen = false
  return async () => {
    for (const block of isSeen ? [] : await blocksOf(node, next)) {
      next = block.height + 1
      isSeen ||= isSuch(block)
    }
    return isSeen
  }
}

export function hasFinalized(validator: number): (block: BlockSummary) => boolean {
  return ({ finalization }) => finalization.signatures.some((signature) => signature.validator === validator)
}

export function hasListed(validator: number): (block: BlockSummary) => boolean {
  return ({ commitments }) => commitments.some((commitment) => commitment.validator === validator)
}

/** All message ids of the chain, in its order. */
export function sequenceOf(blocks: readonly BlockSummary[]): string[] {
  return blocks.flatMap(({ messages }) => messages.map(({ id }) => id))
}

/** Whether all nodes have the same tip, at least at `height`, and no pending messages. */
export async function isSettled(nodes: readonly NodeHttp[], height = 0): Promise<boolean> {
  const statuses = await Promise.all(nodes.map(statusOf))
  const tips = new Set(statuses.map(({ finalBlockId }) => finalBlockId))
  return (
    tips.size === 1 &&
    statuses.every(({ finalHeight, pool }) => finalHeight >= height && pool.messageCount === 0)
  )
}

/** Checks that settled nodes have one sequence with each of `ids` exactly once, and one root. Returns the blocks.
 *  @param ids may be left out, but not be empty: a load whose requests have all failed proves nothing. */
export async function assertOneSequence(
  nodes: readonly NodeHttp[],
  ids?: Iterable<string>,
): Promise<BlockSummary[]> {
  const chains = await Promise.all(nodes.map((node) => blocksOf(node)))
  const [first] = chains
  assert.ok(first !== undefined && first.length > 0, 'no block is final')
  for (const chain of chains) {
    assert.deepEqual(
      chain.map(({ id }) => id),
      first.map(({ id }) => id),
    )
    assert.deepEqual(sequenceOf(chain), sequenceOf(first))
  }
  const sequence = sequenceOf(first)
  const places = new Set(sequence)
  assert.equal(places.size, sequence.length, 'a message is in the sequence twice')
  const expected = [...(ids ?? [])]
  assert.ok(ids === undefined || expected.length > 0, 'no message was accepted')
  const missing = expected.filter((id) => !places.has(id))
  assert.deepEqual(missing, [], 'messages that were accepted and are not in the sequence')
  const roots = await Promise.all(nodes.map((node) => node.get('/get/state_root_hash')))
  // Errors would be equal too.
  for (const { status, text } of roots) assert.equal(status, 200, `a node has no state root: ${text}`)
  assert.equal(new Set(roots.map(({ text }) => text)).size, 1, 'state roots differ')
  return first
}

/** Id of a message submitted by the original's route. */
export function idOf(data: Uint8Array, timestamp = 0): string {
  return createHash('sha256').update(encodeMessage({ data, timestamp })).digest('hex')
}

/** Indexes of the validators among the node's peers. */
export async function validatorsKnownTo(node: NodeHttp): Promise<number[]> {
  const { peers } = await node.json<{ peers: { validator: number | null }[] }>('/v1/peers')
  return peers.flatMap(({ validator }) => validator ?? []).sort()
}
