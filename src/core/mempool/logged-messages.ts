// Messages that this node has acknowledged, and that are in no batch yet (protocol O6). They count as pending, but no
// other node sees them. Their last height is set with their batch, so until then only `expiresAt` ends them.
import type { Height, Message, MessageId, SequencedMessage, TimeMs } from '../types/index.ts'

interface LoggedMessage extends SequencedMessage {
  readonly receivedAt: TimeMs
}

export class LoggedMessages {
  readonly #messages = new Map<MessageId, LoggedMessage>()

  get count(): number {
    return this.#messages.size
  }

  has(id: MessageId): boolean {
    return this.#messages.has(id)
  }

  /** Oldest first. */
  all(): LoggedMessage[] {
    return [...this.#messages.values()]
  }

  add(messages: readonly SequencedMessage[], receivedAt: TimeMs): void {
    for (const { id, message } of messages) this.#messages.set(id, { id, message, receivedAt })
  }

  clear(): void {
    this.#messages.clear()
  }

  /** The messages that no block from `nextHeight` on may include. */
  expiringBy(nextHeight: Height): MessageId[] {
    const hasExpired = ({ expiresAt = Number.POSITIVE_INFINITY }: Message) => expiresAt < nextHeight
    return this.all().flatMap(({ id, message }) => (hasExpired(message) ? id : []))
  }

  /** Drops the messages of a final block, and those that expire with it. */
  settle(finalIds: readonly MessageId[], nextHeight: Height): void {
    if (this.count === 0) return
    for (const id of [...finalIds, ...this.expiringBy(nextHeight)]) this.#messages.delete(id)
  }
}
