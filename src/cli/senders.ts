// Formats the sender of a signed message. Sender columns and fields are only ever appended, so the others keep their
// positions.
import {
  type Client,
  parseSenders,
  type Senders,
  type SenderTrust,
  type SenderVerdict,
  type SkipReason,
  verifyListedMessage,
  verifySignedMessage,
} from '../client/index.ts'
import { reloading } from '../client/connect/files.ts'
import { mayBeSplitBlob, withoutRequestHeader } from '../client/consumer/content.ts'
import { decodeEnvelope, senderTrustOf } from '../state/home/senders.ts'
import { readTextFile } from '../state/home/text.ts'
import type { Hash, Message } from '../core/types/index.ts'
import { UsageError } from './errors.ts'
import { formatData, formatText, plural } from './format.ts'
import type { Terminal } from './terminal.ts'

/** Hex digits of a key to display. An attacker could brute-force a key that matches 16. */
const shownDigits = 32

/** For commands that trust their node anyway: uses the genesis hash that the node reports. */
export async function trustOfNode(client: Client, genesisHash?: Hash): Promise<SenderTrust> {
  return senderTrustOf(genesisHash ?? (await client.status()).genesisHash)
}

/** Verifies the senders of one block's messages. Without `genesisHash`, it queries the node's, but only if a message claims
 *  a sender. */
export async function sendersOf(
  client: Client,
  messages: readonly Message[],
  height: number,
  genesisHash: Hash | undefined,
): Promise<SenderVerdict[]> {
  if (messages.every(({ data }) => decodeEnvelope(data) === undefined)) return []
  const trust = await trustOfNode(client, genesisHash)
  return messages.map((message) => verifySignedMessage({ trust, message, height }))
}

/** The content of a validly signed message, and the hash of its request key if it has one. */
function contentColumns(signed: Uint8Array, maxLength: number | undefined): string {
  const { content, requestKeyHash } = withoutRequestHeader(signed)
  return `${formatData(content, maxLength)}${requestKeyHash ? `  request ${requestKeyHash.slice(0, shownDigits)}…` : ''}`
}

/** The trailing columns of a message's line; empty for an unsigned message. */
export function senderColumns(verdict: SenderVerdict | undefined, maxLength?: number): string {
  if (verdict === undefined) return ''
  if (verdict.ok)
    return `  from ${verdict.sender.slice(0, shownDigits)}…  ${contentColumns(verdict.content, maxLength)}`
  return verdict.reason === 'not-signed' ? '' : `  no sender: ${verdict.detail}`
}

/** A message's data and sender. The start of a valid signature's envelope says nothing, so a word takes its column. */
export function dataColumns(
  data: Uint8Array,
  verdict: SenderVerdict | undefined,
  maxLength?: number,
): string {
  return `${verdict?.ok ? 'signed' : formatData(data, maxLength)}${senderColumns(verdict, maxLength)}`
}

/** Table rows for a message's sender; none for an unsigned message. */
export function senderRows(verdict: SenderVerdict | undefined): [string, string][] {
  if (verdict === undefined) return []
  if (!verdict.ok) return verdict.reason === 'not-signed' ? [] : [['sender', `none: ${verdict.detail}`]]
  const { content, requestKeyHash } = withoutRequestHeader(verdict.content)
  const rows: [string, string][] = [
    ['sender', verdict.sender],
    ['content', formatData(content, 1_000)],
  ]
  return requestKeyHash ? [...rows, ['request', requestKeyHash]] : rows
}

/** Extra JSON fields of a signed message, with bytes encoded like its `data`. */
export function senderFields(
  verdict: SenderVerdict | undefined,
  encoding: 'base64' | 'hex' = 'base64',
): object {
  if (!verdict?.ok) return {}
  const { content, ...request } = withoutRequestHeader(verdict.content)
  return { sender: verdict.sender, content: Buffer.from(content).toString(encoding), ...request }
}

/** @throws UsageError if the file is not a list of senders; also throws read errors. */
export function readSenders(path: string): Senders {
  return sendersIn(path, readTextFile(path))
}

function sendersIn(path: string, text: string): Senders {
  const senders = parseSenders(text)
  if (!senders.ok) throw new UsageError(`${path}: ${senders.reason}`)
  return senders.value
}

/** The columns after a message's namespace, and its extra JSON fields. */
export interface Shown {
  /** Data is cut only on a terminal, because a file or a pipe may be the only record of what was read. */
  readonly columns: (terminal: Terminal) => string
  readonly fields: object
  /** What was sent: the data, without a valid signature's envelope and a request's header. */
  readonly content: Uint8Array
  readonly mayBeSplitBlob: boolean
}

export function shownOf(
  message: Message,
  verdict: SenderVerdict & { readonly senderName?: string | undefined },
): Shown {
  const { data } = message
  const { senderName } = verdict
  const isMarker = mayBeSplitBlob(message)
  const columns = (terminal: Terminal) => {
    const maxLength = terminal.columns === undefined ? Infinity : undefined
    return verdict.ok && senderName !== undefined
      ? `${formatText(senderName)}  ${contentColumns(verdict.content, maxLength)}`
      : `${dataColumns(data, verdict, maxLength)}${isMarker ? '  may be a split blob' : ''}`
  }
  return {
    columns,
    fields: { ...senderFields(verdict), senderName, ...(isMarker && { mayBeSplitBlob: true }) },
    content: verdict.ok ? withoutRequestHeader(verdict.content).content : data,
    mayBeSplitBlob: isMarker,
  }
}

const skipWords: Readonly<Record<SkipReason, string>> = {
  'not-signed': 'unsigned',
  'bad-expiry': 'with a bad expiry',
  'bad-signature': 'with a bad signature',
  unlisted: 'from an unlisted key',
  'outside-validity': 'from a key that is not valid at that height',
}

/** Selects the messages that `diseq follow` prints: all of them, or only those from listed senders. */
export class SenderFilter {
  /** Returns the list as its file has it now; undefined without one. */
  readonly senders: (() => Senders) | undefined
  #current: Senders | undefined
  readonly #skipped = new Map<string, number>()

  /** @throws as `readSenders` */
  constructor(path: string | undefined) {
    this.senders =
      path === undefined
        ? undefined
        : reloading(
            path,
            () => readTextFile(path),
            (text) => sendersIn(path, text),
          )
    this.reload()
  }

  /** Applies an edit of the list to the following calls of `show`. */
  reload(): void {
    this.#current = this.senders?.()
  }

  /** Undefined if the message is filtered out. */
  show(trust: SenderTrust, message: Message, height: number): Shown | undefined {
    const senders = this.#current
    if (senders === undefined) return shownOf(message, verifySignedMessage({ trust, message, height }))
    const verdict = verifyListedMessage({ trust, senders, message, height })
    return verdict.ok ? shownOf(message, verdict) : void this.skip(verdict.reason)
  }

  skip(reason: SkipReason): void {
    this.#skipped.set(reason, (this.#skipped.get(reason) ?? 0) + 1)
  }

  noteSkipped(terminal: Terminal): void {
    noteSkipped(terminal, this.#skipped)
  }
}

/** Reports how many messages a command left out, by reason.
 *  @param moreWords describes the reasons that are not about senders. */
export function noteSkipped(
  terminal: Terminal,
  counts: ReadonlyMap<string, number>,
  moreWords: Readonly<Record<string, string>> = {},
): void {
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0)
  const parts = Object.entries({ ...skipWords, ...moreWords }).flatMap(([reason, words]) =>
    counts.has(reason) ? `${counts.get(reason)} ${words}` : [],
  )
  if (total > 0) terminal.note(`Skipped ${plural(total, 'message')}: ${parts.join(', ')}.`)
}
