// Checks fair order as clients see it, from acknowledgement to position: no message precedes one that any node had
// acknowledged more than a bound before it was sent. The bound covers batching and gossip, so it depends on the network's
// delays, and holds only while all nodes are honest and online and blocks have room.
import type { MessageId } from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'
import type { ClientRequest } from './requests.ts'

export class FairnessCheck {
  readonly #context: CheckContext
  readonly #boundMs: number
  readonly #pending = new Map<MessageId, { readonly sentMs: number; acknowledgedMs?: number }>()
  /** When the youngest final message was sent. */
  #youngestMs = Number.NEGATIVE_INFINITY

  constructor(context: CheckContext, boundMs: number) {
    this.#context = context
    this.#boundMs = boundMs
  }

  /** Call with every request. @returns the function to call when the node acknowledges it. */
  onRequest({ messages }: ClientRequest): () => void {
    const { nowMs } = this.#context
    for (const { id } of messages) if (!this.#pending.has(id)) this.#pending.set(id, { sentMs: nowMs() })
    return () => {
      for (const times of messages.flatMap(({ id }) => this.#pending.get(id) ?? []))
        times.acknowledgedMs ??= nowMs()
    }
  }

  onBlock({ height, messageIds }: FinalEvent): void {
    for (const id of messageIds) {
      const times = this.#pending.get(id)
      if (times === undefined) continue
      this.#pending.delete(id)
      const lateMs = this.#youngestMs - (times.acknowledgedMs ?? Number.POSITIVE_INFINITY)
      if (lateMs > this.#boundMs) {
        const overtaker = `a message that was sent ${Math.round(lateMs)} ms after its acknowledgement`
        this.#context.report('fair order', `${id.slice(0, 8)} (block ${height}) follows ${overtaker}`)
      }
      this.#youngestMs = Math.max(this.#youngestMs, times.sentMs)
    }
  }
}
