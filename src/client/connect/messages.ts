// Messages and results as a connection takes and gives them, and their conversion from and to those of `client` and `light`.
import type { MessageState, OutgoingMessage } from '../json/replies.ts'
import { withBytes } from '../json/outgoing.ts'
import type { Item, MessageItem, ProgressItem, SkippedItem } from '../consumer/index.ts'
import type { MessageId } from '../../core/types/index.ts'
import { type Json, jsonErrorOf, readJson } from './json.ts'

export interface MessageInput {
  /** Bytes, or text, which is sent as UTF-8. A message has either this or `json`. */
  readonly data?: string | Uint8Array
  /** A value that readers get as `entry.json`. Its bytes are those of `JSON.stringify`, also in Python. A value that would
   *  not arrive unchanged is refused, such as `NaN`, a `Map`, a `BigInt` or a number beyond ±(2⁵³ − 1). */
  readonly json?: unknown
  /** 1 to 64 bytes of UTF-8. */
  readonly namespace?: string
  /** A 32-bit nonce that is part of the message, 0 by default. It is not a time, and is too short to identify an event: put
   *  an id in the data instead. */
  readonly timestamp?: number
  /** The last height whose block may include it. */
  readonly expiresAt?: number
}

export interface SignedMessage extends OutgoingMessage {
  readonly id: MessageId
  readonly timestamp: number
  readonly expiresAt: number
}

export interface Sent {
  /** The hash of the message. */
  readonly id: MessageId
  /** Whether an identical message was sent before. The two are then one message. */
  readonly isDuplicate: boolean
}

export interface MessagePosition {
  /** The hash of the message. */
  readonly id: MessageId
  /** The height of its block. */
  readonly height: number
  /** Its index in that block. */
  readonly index: number
}

/** An item of the kind `message`. */
export interface Entry extends MessageItem {
  /** `data` without the envelope of a valid signature and a request's header. `sender` says whether it is signed. */
  readonly content: Uint8Array
  /** `content` as UTF-8, with U+FFFD for invalid bytes. */
  readonly text: string
  /** `readJson(content)`: the same value in every language, or null. It is parsed at each access, and not enumerable. */
  readonly json?: unknown
  /** Why `json` is null, such as a number that is too large; undefined if the content is accepted. It is not enumerable. */
  readonly jsonError?: string | undefined
}

export type ConsumedItem = Entry | SkippedItem | ProgressItem

/** A byte order mark is part of a message, as in Python. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

/** @throws TypeError, RangeError for text or `json` that cannot be encoded. */
export function outgoingOf(message: MessageInput): OutgoingMessage {
  if (typeof message !== 'object' || message === null)
    throw new TypeError('message: expected an object such as { namespace, data }')
  return withBytes(message)
}

export function sentOf(state: MessageState): Sent {
  const isDuplicate = state.isDuplicate === true
  return state.state === 'pending' ? { id: state.id, isDuplicate } : { ...positionOf(state), isDuplicate }
}

/** @param state that of a final message. */
export function positionOf(state: MessageState): MessagePosition {
  return { id: state.id, height: state.height as number, index: state.index as number }
}

/** Only a program that reads `text` pays for decoding it. */
export const textProperty = {
  configurable: true,
  enumerable: true,
  get(this: Entry): string {
    return decoder.decode(this.content)
  },
}

const jsonProperty = {
  configurable: true,
  get(this: Entry): Json {
    return readJson(this.content)
  },
  set: replacing('json'),
}

const jsonErrorProperty = {
  configurable: true,
  get(this: Entry): string | undefined {
    return jsonErrorOf(this.content)
  },
  set: replacing('jsonError'),
}

/** A program may replace a computed property with a field of its own. */
function replacing(name: string) {
  return function (this: Entry, value: unknown): void {
    Object.defineProperty(this, name, { value, writable: true, enumerable: true })
  }
}

export function consumedOf(item: Item, text: PropertyDescriptor = textProperty): ConsumedItem {
  if (item.kind !== 'message') return item
  const entry = Object.assign(item, { content: item.content ?? item.data })
  Object.defineProperty(entry, 'json', jsonProperty)
  Object.defineProperty(entry, 'jsonError', jsonErrorProperty)
  return Object.defineProperty(entry, 'text', text) as Entry
}
