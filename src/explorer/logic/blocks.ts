// Verifies a block against its signed header. A block can hold 10,000 messages, so this runs in the worker and returns
// only the messages on screen.
import { type BlockReply, fromBase64 } from '../../client/index.ts'
import { messageIdOf } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/portable/index.ts'
import { type Trust, verifyHeaders } from '../../proofs/index.ts'
import { sequenceRoot } from '../../core/sequencing/roots.ts'
import type { MessageId } from '../../core/types/index.ts'
import type { Rejection } from './rejection.ts'

export interface ShownBlock {
  readonly block: BlockReply
  /** Total number of messages; `block` may contain a subset. */
  readonly messageCount: number
}

export type VerifiedBlock = ({ readonly ok: true } & ShownBlock) | (Rejection & ShownBlock)

/** @param text the node's `Block` response, unparsed.
 *  @param proof the header of the block at `height`, and its finalization. Genesis has neither.
 *  @param isShown selects the messages to return, by index. */
export function verifyBlock(
  trust: Trust,
  {
    height,
    text,
    proof,
    isShown,
  }: { height: number; text: string; proof: unknown; isShown: (index: number) => boolean },
): VerifiedBlock {
  const block = blockOf(text)
  const rejection = height === 0 ? undefined : rejectionOf(trust, block, { height, proof })
  const shown = {
    block: { ...block, messages: block.messages.filter((_, index) => isShown(index)) },
    messageCount: block.messages.length,
  }
  return { ...(rejection ?? { ok: true }), ...shown }
}

function blockOf(text: string): BlockReply {
  const { messages, ...block } = JSON.parse(text) as BlockReply
  return {
    ...block,
    messages: messages.map((each, index) => ({ ...each, index, data: fromBase64(`${each.data}`) })),
  }
}

function rejectionOf(
  trust: Trust,
  block: BlockReply,
  { height, proof }: { height: number; proof: unknown },
): Rejection | undefined {
  const verdict = verifyHeaders({ trust, proof, from: height, to: height })
  if (!verdict.ok) return verdict
  const [proven] = verdict.headers
  if (proven?.id !== block.id) return { ok: false, reason: 'the proof is for a different block' }
  if (proven.header.time !== block.time)
    return { ok: false, reason: 'the time does not match the signed header' }
  const ids = block.messages.map(idOf)
  const doIdsMatch = ids.every((id, index) => id !== undefined && id === block.messages[index]?.id)
  if (doIdsMatch && sequenceRoot(ids as MessageId[], sha256) === proven.header.sequenceRoot) return undefined
  return { ok: false, reason: 'the messages do not match the signed header' }
}

/** Undefined if the message cannot be encoded. */
function idOf(message: BlockReply['messages'][number]): MessageId | undefined {
  try {
    return messageIdOf(message, sha256)
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}
