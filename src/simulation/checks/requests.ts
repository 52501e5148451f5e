// A client request as the delivery checks see it. They observe only requests, responses and final blocks.
import { messageIdOf } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import { isReserved } from '../../core/sequencing/index.ts'
import type { Height, Message, MessageId } from '../../core/types/index.ts'

export interface SentMessage {
  readonly id: MessageId
  /** As the client sent it, without the last height that a node adds. */
  readonly message: Message
}

export interface ClientRequest {
  readonly node: number
  /** Excludes duplicates and messages in reserved namespaces, which a block may skip. */
  readonly messages: readonly SentMessage[]
  /** The maximum number of blocks until the messages are final, if the scenario guarantees one. */
  readonly withinBlocks?: number | undefined
}

export function sentMessagesOf(messages: readonly Message[]): SentMessage[] {
  const ordinary = messages.filter((message) => !isReserved(message))
  const byId = new Map(ordinary.map((message) => [messageIdOf(message, sha256), message]))
  return [...byId].map(([id, message]) => ({ id, message }))
}

/** Whether the client's expiry excludes a message from all blocks above a height. */
export function isExpired({ expiresAt }: Message, height: Height): boolean {
  return expiresAt !== undefined && expiresAt <= height
}
