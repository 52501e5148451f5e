// A log in memory, and connections to it. The test decides what each block holds, and how many blocks a page has.
import { createHash } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { decodeEnvelope, encodeEnvelope } from '../../src/core/codec/index.ts'
import type { Connection, ConsumerOptions, MessageInput } from '../../src/client/connect/index.ts'
import type { PublicKey } from '../../src/core/types/index.ts'

const bytesOf = ({ data = '' }: MessageInput) => Buffer.from(data)
const idOf = (message: MessageInput) =>
  createHash('sha256')
    .update(`${message.timestamp} ${message.expiresAt} `)
    .update(bytesOf(message))
    .digest('hex')

export class ModelLog {
  readonly blocks: (readonly MessageInput[])[] = []
  /** Every message of `send`, including repeated ones. */
  readonly sent: MessageInput[] = []
  pageBlocks = 100
  /** How far ahead `sign` sets the expiry. */
  lifeBlocks = 3
  /** By default a new message gets a block of its own. */
  onSend = (message: MessageInput): unknown =>
    this.blocks.flat().some((each) => idOf(each) === idOf(message)) || this.add(message)
  readonly #changes = new EventEmitter().setMaxListeners(0)

  /** Appends a block. Its time is its height in seconds. */
  add(...messages: readonly (string | MessageInput)[]): void {
    this.blocks.push(messages.map((data) => (typeof data === 'string' ? { namespace: 'app', data } : data)))
    this.#changes.emit('block')
  }

  /** @param digit repeated, it is the sender's key. */
  connect(digit = 'a'): Connection {
    const sender = digit.repeat(64) as PublicKey
    return {
      sender: { publicKey: sender },
      consume: (options: ConsumerOptions) => this.#consume(options),
      sign: async (message: MessageInput) => {
        const data = encodeEnvelope({ sender, signature: new Uint8Array(64), content: bytesOf(message) })
        const signed = { expiresAt: this.blocks.length + this.lifeBlocks, ...message, data }
        return { ...signed, id: idOf(signed) }
      },
      send: async (message: MessageInput) => {
        this.sent.push(message)
        await this.onSend(message)
        const at = this.blocks.findIndex((block) => block.some((each) => idOf(each) === idOf(message)))
        return { height: at < 0 ? Infinity : at + 1 }
      },
    } as unknown as Connection
  }

  async *#consume({ cursor: stored, from: first = 1, signal, ...subject }: ConsumerOptions) {
    const from = first === 'latest' ? this.blocks.length + 1 : first
    const start = { checkpoint: {}, ...subject, from, number: 1, height: from - 1 }
    let cursor = (stored ?? start) as typeof start
    while (!signal?.aborted) {
      const height = Math.min(this.blocks.length, cursor.height + this.pageBlocks)
      const all = this.blocks
        .slice(0, height)
        .flatMap((block, at) => block.map((message, index) => ({ ...message, height: at + 1, index })))
        .filter((each) => each.height >= from)
      for (const message of all.slice(cursor.number - 1)) {
        const { number } = cursor
        cursor = { ...cursor, number: number + 1, height: message.height - 1 }
        const envelope = decodeEnvelope(bytesOf(message))
        const content = Buffer.from(envelope?.content ?? bytesOf(message))
        yield {
          ...message,
          kind: 'message',
          id: idOf(message),
          number,
          time: 1_000 * message.height,
          ...(envelope && { sender: envelope.sender }),
          content,
          text: content.toString(),
          cursor,
        }
      }
      cursor = { ...cursor, height: Math.max(cursor.height, height) }
      yield { kind: 'progress', height, lag: this.blocks.length - height, cursor }
      if (height === this.blocks.length && subject.to === 'latest') return
      if (height === this.blocks.length) await once(this.#changes, 'block', { signal }).catch(() => undefined)
    }
  }
}
