// The anchor is the latest final block that a sender has seen (protocol CL8). It serves two purposes. The sender uses
// only nodes that have this block, so it stops if the chain is rolled back. And a message that is first sent now can
// only be in a later block, which tells a node how far back to look for a duplicate.
//
// With a genesis file, the anchor is always a verified block. A faulty node therefore cannot raise it beyond the real
// chain, which would make the sender reject every honest node.
import { sha256Hex } from '#crypto'
import { fromBase64 } from '../../core/codec/index.ts'
import { ClientError, isPruned } from '../transport/errors.ts'
import { bodyOf, type Reply } from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import { headersPath } from '../json/paths.ts'
import type { NodeStatus } from '../json/replies.ts'
import { fetchHeaders } from '../verifying/fetch-proof.ts'
import type { KnownSets } from '../verifying/known-sets.ts'

export interface BlockName {
  readonly height: number
  /** Undefined if a node has reported only the height. */
  readonly id?: string | undefined
}

/** The node responds, but has not reached the anchor. */
export class LacksAnchor extends ClientError {}

export class SenderAnchor {
  /** Present if the client has a genesis file. */
  readonly sets: KnownSets | undefined
  /** The block, and the node instance that reported it. That instance need not be checked for the block again: a
   *  rollback requires a restart, which changes the `nodeId`. */
  #block: BlockName & { readonly nodeId?: string | undefined } = { height: 0 }

  constructor(sets: KnownSets | undefined) {
    this.sets = sets
  }

  get height(): number {
    return this.#block.height
  }

  /** Moves the anchor to a block without verifying it, unless the anchor is already later. */
  accept({ nodeId }: OneNode, { height, id }: BlockName): void {
    const isNewer = height > this.height || (height === this.height && this.#block.id === undefined)
    if (isNewer) this.#block = { height, id, nodeId }
  }

  /** Moves the anchor to a block that a node reports as final. With a genesis file, the node must first prove the
   *  block.
   *  @throws ClientError if it does not. */
  async reach(context: OneNode, block: BlockName): Promise<void> {
    const { node } = context
    if (this.sets === undefined) return this.accept(context, block)
    if (block.height <= this.height) return
    const proven = await fetchHeaders(context, this.sets, { from: block.height, limit: 1 })
    if (proven === undefined)
      throw new ClientError('bad-proof', `${node} cannot prove the final height that it reports`, { node })
    this.accept(context, { height: proven.block.header.height, id: proven.block.id })
  }

  /** Reads a node's status, checks that the node has the anchor, and moves the anchor to the node's latest block.
   *  @param avoided the ids of nodes to skip. At a load balancer, the request is repeated to reach another, up to a limit.
   *  @throws ClientError `busy` if the node is behind the anchor, and `other-chain` if it has another block at that
   *  height. */
  async update(context: OneNode, avoided: ReadonlySet<string | undefined> = new Set()): Promise<Reply> {
    const { node, endpoints } = context
    const anchor = this.#block
    const read = () => requestJson(context, { path: '/v1/status' })
    const isUsable = (reply: Reply) => tipOf(reply).height >= anchor.height && !avoided.has(reply.nodeId)
    const reason = avoided.size > 0 ? 'avoided' : 'other-node'
    const reply = await endpoints.balancers.askUntil(node, read, isUsable, reason)
    const [tip, own] = [tipOf(reply), { ...context, nodeId: reply.nodeId }]
    if (tip.height < anchor.height) {
      const sentence = `${node} lacks final block ${anchor.height}: it is behind, or the chain was rolled back`
      throw new LacksAnchor('busy', sentence, { node })
    }
    if (
      anchor.height > 0 &&
      anchor.id !== undefined &&
      anchor.id !== tip.id &&
      anchor.nodeId !== reply.nodeId
    ) {
      const id = tip.height === anchor.height ? tip.id : await blockIdAt(own, anchor.height)
      const sentence = `${node} has another block ${anchor.height} than this client has seen: the chain was rolled back, so connect again, and check which messages are final`
      if (id !== undefined && id !== anchor.id) throw new ClientError('other-chain', sentence, { node })
    }
    await this.reach(own, tip)
    return reply
  }
}

export function tipOf(reply: Reply): BlockName {
  const { finalHeight, finalBlockId } = bodyOf<Partial<NodeStatus>>(reply)
  return Number.isSafeInteger(finalHeight)
    ? { height: finalHeight as number, id: finalBlockId }
    : { height: 0 }
}

/** The id of the node's block at a height; undefined if the node has pruned it. No proof is needed, because this check
 *  only has to detect an honest node whose chain was rolled back. */
async function blockIdAt(context: OneNode, from: number): Promise<string | undefined> {
  const { node } = context
  try {
    const reply = await requestJson(context, { path: headersPath({ from, limit: 1 }) })
    return sha256Hex(fromBase64(bodyOf<{ headers: [string] }>(reply, 'headers').headers[0]))
  } catch (cause) {
    if (!(cause instanceof ClientError))
      throw new ClientError('bad-reply', `${node} sent an invalid header`, { node, cause })
    if (isPruned(cause)) return undefined
    throw cause
  }
}
