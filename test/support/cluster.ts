// Waits that concern every running node of a network, whether the nodes are child processes or run in this process.
import assert from 'node:assert/strict'
import type { MessageState, NodeStatus } from '../../src/client/index.ts'
import type { PeerReply } from '../../src/client/json/replies.ts'
import type { NodeHttp } from './node-http.ts'
import { waitFor } from './wait.ts'

export interface FinalMessage {
  readonly id: string
  readonly height: number
}

/** Resolves when the started nodes are ready, the started validators sign, and each of those has exchanged statuses
 *  with every other running validator. Readiness alone only means a quorum. */
export async function waitForMesh(started: readonly NodeHttp[], running: readonly NodeHttp[]): Promise<void> {
  for (const node of started)
    await waitFor(`${node.name} is ready and, if it is a validator, signs`, async () => {
      const { isReady, reason, validator, signing } = await node.json<NodeStatus>('/v1/status')
      if (!isReady) throw new Error(reason)
      if (validator !== null && signing?.isSigning === false) throw new Error(signing.reason)
      return true
    })
  const statuses = await Promise.all(
    running.map(async (node) => ({ node, ...(await node.json<NodeStatus>('/v1/status')) })),
  )
  const validators = statuses.filter(({ validator }) => validator !== null)
  for (const { node } of validators) {
    const others = validators.filter(
      (other) => other.node !== node && (started.includes(node) || started.includes(other.node)),
    )
    await waitFor(`${node.name} has the status of ${others.map((other) => other.node.name)}`, async () => {
      const { peers } = await node.json<{ peers: PeerReply[] }>('/v1/peers')
      const known = peers.filter(({ finalHeight }) => finalHeight !== null).map(({ peerId }) => peerId)
      return others.every(({ peerId }) => known.includes(peerId))
    })
  }
}

/** Submits a message at one node, and resolves when all `nodes` have its block. */
export async function finalize(
  message: string | Uint8Array,
  at: NodeHttp | undefined,
  nodes: readonly NodeHttp[],
): Promise<FinalMessage> {
  assert(at !== undefined, 'no node is running')
  const submit = async () => {
    const reply = await at.post('/v1/messages', { data: Buffer.from(message).toString('base64') })
    // After a restart, its own or a validator's, a pruning node refuses writes until it knows that it is near the tip.
    return !(reply.status === 503 && reply.text.includes('if it had to skip blocks')) && reply
  }
  const { status, text } = (await submit()) || (await waitFor(`${at.name} is near the tip`, submit))
  assert.equal(status, 202, text)
  const [id] = (JSON.parse(text) as { ids: [string] }).ids
  const height = await waitFor(
    `message ${id} is final at ${at.name}`,
    async () => (await at.json<MessageState>(`/v1/messages/${id}`)).height,
  )
  await waitForHeight(nodes, height)
  return { id, height }
}

/** Resolves when all `nodes` have the block of this height. */
export async function waitForHeight(nodes: readonly NodeHttp[], height: number): Promise<void> {
  for (const node of nodes)
    await waitFor(
      `${node.name} has block ${height}`,
      async () => (await node.json<NodeStatus>('/v1/status')).finalHeight >= height,
    )
}

/** Resolves when the node at this address reports that it is ready. */
export async function waitForReady(address: string): Promise<void> {
  await waitFor(`${address} is ready`, async () => {
    const reply = await fetch(`${address}/health/ready`)
    const text = await reply.text()
    if (!reply.ok) throw new Error(text)
    return true
  })
}
