// A seller's signed announcement of an auction's deadline and bidders (docs/protocol.md, Z10).
import { parseSenders, type Senders, type SenderTrust, verifySignedMessage } from '../index.ts'
import { type Decoded, decodeEnvelope, decodeText, parseTime } from '../../core/codec/index.ts'
import type { Message } from '../../core/types/index.ts'

/** The terms of an auction, as its seller signed them. */
export interface Announcement {
  /** The announcement's block. Bids count from the next one. */
  readonly height: number
  /** The deadline, in milliseconds since the Unix epoch. */
  readonly opensAt: number
  /** Undefined if anyone may bid. */
  readonly bidders: Senders | undefined
}

const heading = /^auction deadline\b(.*)/i

/** Undefined unless the seller signed the message and it starts like an announcement; otherwise its terms, or the
 *  reason why it is malformed. */
export function announcementOf(
  trust: SenderTrust,
  { seller, message, height }: { seller: string; message: Message; height: number },
): Decoded<Announcement> | undefined {
  if (decodeEnvelope(message.data)?.sender !== seller) return undefined
  const signed = verifySignedMessage({ trust, message, height })
  const decoded = signed.ok ? decodeText(signed.content) : undefined
  const text = decoded?.ok ? decoded.value.trim() : ''
  const [firstLine, time = ''] = heading.exec(text) ?? []
  if (firstLine === undefined) return undefined
  const deadline = parseTime(time)
  if (!deadline.ok) return { ok: false, reason: `line 1: ${deadline.reason}` }
  if (deadline.value === 0) return { ok: false, reason: 'line 1: the deadline is before 1970' }
  // It keeps the first line break, so the list's errors have the announcement's line numbers.
  const list = text.slice(firstLine.length)
  const bidders = list.trim() === 'anyone' ? undefined : parseSenders(list)
  if (bidders?.ok === false) return bidders
  return { ok: true, value: { height, opensAt: deadline.value, bidders: bidders?.value } }
}
