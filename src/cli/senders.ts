// Formats the sender of a signed message. Sender columns and fields are only ever appended, so `data` keeps its
// meaning.
import { type Client, type SenderTrust, type SenderVerdict, verifySignedMessage } from '../client/index.ts'
import { decodeEnvelope, senderTrustOf } from '../home/senders.ts'
import type { Hash, Message } from '../types/index.ts'
import { formatData, formatText, plural } from './format.ts'
import type { Terminal } from './terminal.ts'

/** Hex digits of a key to display. An attacker could brute-force a key that matches 16. */
const shownDigits = 32

/** For commands that trust their node anyway: uses the genesis hash that the node reports. */
export async function trustOfNode(client: Client, genesisHash?: Hash): Promise<SenderTrust> {
  return senderTrustOf(genesisHash ?? (await client.status()).genesisHash)
}

/** Verifies the senders of one block's messages. Queries the node's genesis hash only if a message claims a sender. */
export async function sendersOf(
  client: Client,
  messages: readonly Message[],
  height: number,
): Promise<SenderVerdict[]> {
  if (messages.every(({ data }) => decodeEnvelope(data) === undefined)) return []
  const trust = await trustOfNode(client)
  return messages.map((message) => verifySignedMessage({ trust, message, height }))
}

/** The trailing columns of a message's line; empty for an unsigned message. */
export function senderColumns(verdict: SenderVerdict | undefined): string {
  if (verdict === undefined) return ''
  if (verdict.ok) return `  from ${verdict.sender.slice(0, shownDigits)}…  ${formatData(verdict.content)}`
  return verdict.reason === 'not-signed' ? '' : `  no sender: ${verdict.detail}`
}

/** Table rows for a message's sender; none for an unsigned message. */
export function senderRows(verdict: SenderVerdict | undefined): [string, string][] {
  if (verdict === undefined) return []
  if (!verdict.ok) return verdict.reason === 'not-signed' ? [] : [['sender', `none: ${verdict.detail}`]]
  return [
    ['sender', verdict.sender],
    ['content', formatData(verdict.content, 1_000)],
  ]
}

/** Extra JSON fields of a signed message, with bytes encoded like its `data`. */
export function senderFields(
  verdict: SenderVerdict | undefined,
  encoding: 'base64' | 'hex' = 'base64',
): object {
  return verdict?.ok
    ? { sender: verdict.sender, content: Buffer.from(verdict.content).toString(encoding) }
    : {}
}

/** Selects the messages that `diseq follow` prints: all of them, or only those from listed senders. */
export class SenderFilter {
  readonly #names: ReadonlyMap<string, string> | undefined
  #skipped = 0

  constructor(names: ReadonlyMap<string, string> | undefined) {
    this.#names = names
  }

  /** The columns after a message's namespace, and its extra JSON fields; undefined if it is filtered out. */
  show(
    trust: SenderTrust,
    message: Message,
    height: number,
  ): { columns: string; fields: object } | undefined {
    const verdict = verifySignedMessage({ trust, message, height })
    const fields = senderFields(verdict)
    if (this.#names === undefined)
      return { columns: `${formatData(message.data)}${senderColumns(verdict)}`, fields }
    const senderName = verdict.ok ? this.#names.get(verdict.sender) : undefined
    if (verdict.ok && senderName !== undefined)
      return {
        columns: `${formatText(senderName)}  ${formatData(verdict.content)}`,
        fields: { ...fields, senderName },
      }
    this.#skipped += 1
    return undefined
  }

  noteSkipped(terminal: Terminal): void {
    if (this.#skipped > 0)
      terminal.note(`Skipped ${plural(this.#skipped, 'message')} not signed by a listed sender.`)
  }
}
