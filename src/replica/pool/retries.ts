// A message that the next block could not include may be a retry of one that is final or pending. Refusing it would make
// its sender sign a second message, so a node first looks it up (protocol E4 and CL7).
import { messageIdOf } from '../../codec/index.ts'
import { sha256 } from '../../crypto/native/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { mayHaveForgotten } from '../../sequencing/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Message, MessageId } from '../../types/index.ts'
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
  readonly mempool: Pick<Mempool, 'pinnedHasMessage'>
}

/** Like `prepare`, but passes every message that the node holds. Call it only after a refusal: it reads the disk. */
export async function prepareRetry(
  messages: readonly Message[],
  options: RetryOptions,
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
    const areHeld = ids.map((id) => final.has(id) || mempool.pinnedHasMessage(id))
    const prepared = prepare(messages, options, areHeld)
    if (!('kind' in prepared) || prepared.code !== 'expired') return prepared
    const { expiresAt = Infinity } = messages[prepared.index ?? 0] ?? {}
    if (expiresAt > height || !mayHaveForgotten(set, store.firstHeight, expiresAt)) return prepared
    const reason = `expiresAt ${expiresAt} has passed, and this node has pruned blocks that may contain the message; ask an archive node before you replace it`
    return refused('pruned', reason, prepared.index)
  }
}
