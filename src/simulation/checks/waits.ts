// Checks that no accepted message starves, however long the load lasts. A backlog may delay a message by any number of
// blocks, so the check counts only blocks that include nothing as old as the message. A request may also carry its own
// bound.
import type { Height, MessageId } from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'
import { type ClientRequest, isExpired, type SentMessage } from './requests.ts'

/** Messages accepted within this window count as the same age. It allows for gossip and a handover (protocol K4). */
const sameAgeMs = 2_000
/** The maximum number of blocks that may include only younger messages, or none, while a message waits. */
const passingBlocksMax = 12

interface Waiting extends SentMessage {
  readonly node: number
  /** The chain's height when it was accepted. */
  readonly height: Height
  /** Time of acceptance, or the start of the check if that is later. */
  readonly sinceMs: number
  readonly withinBlocks: number | undefined
  passingBlocks: number
}

export class WaitCheck {
  readonly #context: CheckContext
  readonly #fromMs: number
  readonly #waiting = new Map<MessageId, Waiting>()
  readonly #final = new Set<MessageId>()
  #height: Height = 0
  #checkedCount = 0

  /** @param fromMs time from which all nodes are online and connected, and none is Byzantine. */
  constructor(context: CheckContext, fromMs: number) {
    this.#context = context
    this.#fromMs = fromMs
  }

  get checkedCount(): number {
    return this.#checkedCount
  }

  onAccepted({ node, messages, withinBlocks }: ClientRequest): void {
    const sinceMs = Math.max(this.#context.nowMs(), this.#fromMs)
    for (const sent of messages) {
      if (this.#waiting.has(sent.id) || this.#final.has(sent.id)) continue
      this.#checkedCount += 1
      this.#waiting.set(sent.id, {
        ...sent,
        node,
        height: this.#height,
        sinceMs,
        withinBlocks,
        passingBlocks: 0,
      })
    }
  }

  onBlock({ height, messageIds }: FinalEvent): void {
    this.#height = height
    let oldestMs = this.#context.nowMs()
    for (const id of messageIds) {
      oldestMs = Math.min(oldestMs, this.#waiting.get(id)?.sinceMs ?? oldestMs)
      this.#waiting.delete(id)
      this.#final.add(id)
    }
    for (const waiting of this.#waiting.values()) {
      const { id, node, message, sinceMs, withinBlocks = Number.POSITIVE_INFINITY } = waiting
      if (isExpired(message, height)) continue
      if (oldestMs > sinceMs + sameAgeMs) waiting.passingBlocks += 1
      const blocks = height - waiting.height
      if (blocks < withinBlocks && waiting.passingBlocks <= passingBlocksMax) continue
      this.#context.report(
        'wait',
        `message ${id.slice(0, 8)} of node ${node}, namespace ${message.namespace ?? '(none)'}, has waited for ${blocks} blocks, of which ${waiting.passingBlocks} included nothing as old`,
      )
      return
    }
  }
}
