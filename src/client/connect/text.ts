// A message as text, for a sender that must store it and send the same message again after a crash.
// python/diseq/_messages.py writes and reads the same text.
import { checkMessage, idOf, messageToJson } from '../json/outgoing.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import { fromCanonicalBase64 } from '../../core/codec/index.ts'
import type { MessageId } from '../../core/types/index.ts'
import { type MessageInput, outgoingOf } from './messages.ts'

/** One line of JSON with all of a message's fields and its id, such as the result of `sign` or `seal`. Python's
 *  `Message.from_text` reads it too. @throws TypeError, RangeError for an invalid message. */
export function messageToText(message: MessageInput): string {
  const outgoing = outgoingOf(message)
  checkMessage(outgoing)
  const id = idOf(outgoing)
  if (id === undefined) throw new RangeError('message: its namespace, timestamp or expiresAt is invalid')
  return JSON.stringify({ id, ...messageToJson(fieldsOf(outgoing)) })
}

/** Reads the result of `messageToText` or of Python's `Message.to_text`: as text, or parsed, as drivers return a JSON
 *  column. @throws RangeError if it is damaged, so that its fields no longer match its id. */
export function messageFromText(text: string | object): OutgoingMessage & { readonly id: MessageId } {
  const { id, data, ...others } = Object(typeof text === 'string' ? parsed(text) : text)
  const bytes = typeof data === 'string' ? fromCanonicalBase64(data) : undefined
  if (typeof id !== 'string' || bytes === undefined)
    throw new RangeError('text: expected the result of messageToText')
  const message = fieldsOf({ ...others, data: bytes })
  if (idOf(message) !== id) throw new RangeError('text: the message no longer matches its id')
  return { ...message, id: id as MessageId }
}

/** Leaves out the fields that a node would read as missing. */
function fieldsOf({ data, namespace, timestamp, expiresAt }: OutgoingMessage): OutgoingMessage {
  return {
    data,
    ...(typeof namespace === 'string' && { namespace }),
    timestamp: timestamp ?? 0,
    ...(Number.isFinite(expiresAt) && { expiresAt: expiresAt as number }),
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
