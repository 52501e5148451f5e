// The anchor is the latest final block that a sender has heard of. The sender uses only nodes that have it, so a rollback stops
// the sender, and a new message cannot be in a block up to the anchor (protocol CL8). With a genesis file, the anchor is always
// a verified block, so a faulty node cannot raise it above the tips of the honest ones.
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
  /** Unknown if a node has stated only a height. */
  readonly id?: string | undefined
}

/** The node responds, but has not reached the anchor. */
export class LacksAnchor extends ClientError {}

export class Anchor {
  /** Present if the client has a genesis file. */
  readonly sets: KnownSets | undefined
  /** With the node that it came from. That node needs no check, because a rollback restarts it. */
  #block: BlockName & { readonly nodeId?: string | undefined } = { height: 0 }

  constructor(sets: KnownSets | undefined) {
    this.sets = sets
  }

  get height(): number {
    return this.#block.height
  }

  /** Moves to a block that needs no further proof, unless that is older. */
  accept({ nodeId }: OneNode, { height, id }: BlockName): void {
    const isNewer = height > this.height || (height === this.height && this.#block.id === undefined)
    if (isNewer) this.#block = { height, id, nodeId }
  }

  /** Moves to a block that a node reports as final. @throws ClientError if the node must prove it, and does not. */
  async reach(context: OneNode, block: BlockName): Promise<void> {
    const { node } = context
    if (this.sets === undefined) return this.accept(context, block)
    if (block.height <= this.height) return
    const proven = await fetchHeaders(context, this.sets, { from: block.height, limit: 1 })
    if (proven === undefined)
      throw new ClientError('bad-proof', `${node} cannot prove the final height that it reports`, { node })
    this.accept(context, { height: proven.block.header.height, id: proven.block.id })
  }

  /** Reads a node's status, checks that the node has the anchor, and moves the anchor to its tip.
   *  @param isWanted selects among the nodes behind a load balancer.
   *  @throws ClientError `busy` if the node is behind the anchor, and `other-chain` if it has another block there. */
  async update(context: OneNode, isWanted: (status: Reply) => boolean = () => true): Promise<Reply> {
    const { node, endpoints } = context
    const anchor = this.#block
    const read = () => requestJson(context, { path: '/v1/status' })
    const isUsable = (reply: Reply) => tipOf(reply).height >= anchor.height && isWanted(reply)
    const reply = await endpoints.balancers.askUntil(node, read, isUsable)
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

/** Undefined if the node has pruned the block. The header needs no proof: only an honest node is meant to fail this check. */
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
