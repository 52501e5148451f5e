// Decides on a message that may have been sent before: a resend, which says how old it is, or one that the next block could not
// include. Refusing the latter if it is final or pending would make its sender sign a second one (protocol E4, CL7 and CL8).
import { messageIdOf } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { firstWithIds, mayHaveForgotten } from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Height, Message, MessageId } from '../../../core/types/index.ts'
import {
  type CheckOptions,
  hasGoodNamespace,
  type Pending,
  prepare,
  refused,
  type SubmitRefusal,
} from './prepared.ts'

interface RetryOptions extends CheckOptions {
  readonly store: ChainStore
  readonly mempool: Pick<Mempool, 'hasMessage' | 'pinnedHasMessage'>
}

/** Like `prepare`, but passes every message that the node holds. It reads the disk. @param since as in `Sender`. */
export async function prepareRetry(
  messages: readonly Message[],
  options: RetryOptions,
  since?: Height,
): Promise<Pending[] | SubmitRefusal> {
  const { store, head, mempool } = options
  const end = messages.findIndex((message) => !hasGoodNamespace(message))
  const ids = messages
    .slice(0, end < 0 ? undefined : end)
    .map((message): MessageId => messageIdOf(message, sha256))
  // These are not looked up again after a new block, because reading their positions can take longer than a block.
  const final = new Set<MessageId>()
  for (;;) {
    const { set, height } = head.state
    const open = ids.filter((id) => !final.has(id))
    const positions = await store.messagePositions(open)
    for (const [at, id] of open.entries()) if (positions[at] !== undefined) final.add(id)
    if (height !== head.state.height) continue
    const isDuplicate = (id: MessageId) => mempool.hasMessage(id) || final.has(id)
    const tooOld = ids.every(isDuplicate) ? undefined : ageRefusal(options, since)
    if (tooOld !== undefined) return tooOld
    const areHeld = ids.map((id) => final.has(id) || mempool.pinnedHasMessage(id))
    const prepared = prepare(messages, options, areHeld)
    if (!('kind' in prepared) || prepared.code !== 'expired') return prepared
    const { expiresAt = Infinity } = messages[prepared.index ?? 0] ?? {}
    if (expiresAt > height || !mayHaveForgotten(set, store.firstHeight, expiresAt)) return prepared
    const reason = `expiresAt ${expiresAt} has passed, and this node has pruned blocks that may contain the message; ask an archive node before you replace it`
    return refused('pruned', reason, prepared.index)
  }
}

/** Refuses a resend that may be in a block whose ids this node lacks. Call it after the lookup: pruning first advances the
 *  first height, and then deletes. */
export function ageRefusal(
  { store, head }: RetryOptions,
  since: Height | undefined,
): SubmitRefusal | undefined {
  const minSince = firstWithIds(head.state.set, store.firstHeight)
  if (since === undefined || since >= minSince) return undefined
  const reason = `the messages may be in a block from ${since} on, and this node has pruned those before ${minSince}; look them up at an archive node`
  return { ...refused('pruned', reason), minSince }
}
