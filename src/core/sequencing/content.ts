// Selects a block's content: batches up to the block limits, and those of their messages that are new, unexpired and
// valid (protocol §3.3, §3.7). Depends only on the batch order and the preceding chain.
import { batchOverheadBytes, isTrailer, minMessageBytes } from '../codec/index.ts'
import type {
  Batch,
  BatchId,
  BlockContent,
  Height,
  Message,
  MessageId,
  ProtocolLimits,
  SequencedMessage,
  ValidatorIndex,
} from '../types/index.ts'
import { type EraPlan, isInItsTime, noEras } from './eras.ts'
import type { OrderedBatch } from './order.ts'
import { evidenceNamespace, evidenceOfMessage, isReserved, validatorsNamespace } from './reserved.ts'

/** A message that the block skips: the batch's index in the block and the message's index in the batch. */
interface SkippedMessage {
  readonly batch: number
  readonly message: number
}

export interface SelectedContent extends BlockContent {
  readonly skipped: readonly SkippedMessage[]
}

export type Selection =
  | { readonly kind: 'content'; readonly content: SelectedContent }
  /** The block may need batches that the caller does not have. Retry once those batches are available. */
  | { readonly kind: 'missing'; readonly batchIds: readonly BatchId[] }

/** Queries on the chain before the block. No answer may depend on the block itself. */
export interface ChainView {
  readonly isInChain: (batchId: BatchId) => boolean
  readonly isMessageInChain: (messageId: MessageId) => boolean
  /** Whether a message in a reserved namespace is valid given genesis and the preceding chain (`checkReservedMessage`).
   *  This file handles conflicts within the block. */
  readonly isReservedValid: (message: Message, id: MessageId) => boolean
}

/** Size of the smallest batch, which has one message without data. */
const minBatchBytes = batchOverheadBytes + minMessageBytes

/** Returns the content of block `height`, or the batches needed to determine it.
 *  @param ordered result of `orderBatches`.
 *  @param batchOf returns the batch if this node has it and it is valid.
 *  @param eras the length and start of the chain's eras, as recorded in the block's validator set. */
export function selectContent({
  ordered,
  batchOf,
  height,
  limits,
  eras = noEras,
  ...chain
}: ChainView & {
  readonly ordered: readonly OrderedBatch[]
  readonly batchOf: (batchId: BatchId) => Batch | undefined
  readonly height: Height
  readonly limits: Pick<ProtocolLimits, 'maxBlockBatches' | 'maxBlockBytes'>
  readonly eras?: EraPlan
}): Selection {
  const { batches, missing } = takeBatches({ ordered, batchOf, limits, isInChain: chain.isInChain })
  if (missing.length > 0) return { kind: 'missing', batchIds: missing }
  const batchIds = batches.map((batch) => batch.id)
  const isDue = (message: Message) => isInItsTime(eras, message, height)
  return { kind: 'content', content: { batchIds, batches, ...takeMessages(batches, isDue, chain) } }
}

/** Selects batches until one would exceed a limit. A missing batch is assumed to have the minimum size, so only batches
 *  that could be in the block are requested. */
function takeBatches({
  ordered,
  batchOf,
  isInChain,
  limits,
}: {
  readonly ordered: readonly OrderedBatch[]
  readonly batchOf: (batchId: BatchId) => Batch | undefined
  readonly isInChain: (batchId: BatchId) => boolean
  readonly limits: Pick<ProtocolLimits, 'maxBlockBatches' | 'maxBlockBytes'>
}): { batches: Batch[]; missing: BatchId[] } {
  const batches: Batch[] = []
  const missing: BatchId[] = []
  let sizeBytes = 0
  for (const { batchId } of ordered) {
    if (isInChain(batchId)) continue
    if (batches.length + missing.length === limits.maxBlockBatches) break
    const batch = batchOf(batchId)
    sizeBytes += batch?.bytes.length ?? minBatchBytes
    if (sizeBytes > limits.maxBlockBytes) break
    if (batch === undefined) missing.push(batchId)
    else batches.push(batch)
  }
  return { batches, missing }
}

function takeMessages(
  batches: readonly Batch[],
  isDue: (message: Message) => boolean,
  chain: ChainView,
): { messages: SequencedMessage[]; skipped: SkippedMessage[] } {
  const messages: SequencedMessage[] = []
  const skipped: SkippedMessage[] = []
  const taken = new Set<MessageId>()
  const once = { accused: new Set<ValidatorIndex>(), hasRequest: false }
  for (const [batchAt, batch] of batches.entries()) {
    // An indexed loop, because `entries` would allocate for each of thousands of messages.
    for (let messageAt = 0; messageAt < batch.messages.length; messageAt += 1) {
      const message = batch.messages[messageAt]
      const id = batch.messageIds[messageAt]
      if (message === undefined || id === undefined)
        throw new Error(`batch ${batch.id} has fewer ids than messages`)
      const isNew = !taken.has(id) && !chain.isMessageInChain(id)
      if (isNew && isDue(message) && isAllowed(message, id, chain, once)) {
        taken.add(id)
        messages.push({ id, message })
      } else {
        skipped.push({ batch: batchAt, message: messageAt })
      }
    }
  }
  return { messages, skipped }
}

/** Tracks the kinds of message of which a block includes only the first valid one. */
interface Once {
  readonly accused: Set<ValidatorIndex>
  hasRequest: boolean
}

/** A message in a reserved namespace must be valid. Within a block, only the first evidence against each validator and
 *  the first validator set change request are valid. */
function isAllowed(message: Message, id: MessageId, chain: ChainView, once: Once): boolean {
  if (!isReserved(message)) return true
  if (isTrailer(message) || !chain.isReservedValid(message, id)) return false
  if (message.namespace === validatorsNamespace) {
    if (once.hasRequest) return false
    once.hasRequest = true
    return true
  }
  if (message.namespace !== evidenceNamespace) return true
  const evidence = evidenceOfMessage(message)
  if (!evidence.ok || once.accused.has(evidence.value.validator)) return false
  once.accused.add(evidence.value.validator)
  return true
}
