// Encodes final blocks as Server-Sent Events. Each event is encoded once and shared, so a thousand readers cost a
// thousand writes but only one encoding.
import type { Height } from '../../types/index.ts'
import { blockText, idOfBlock } from '../block-json.ts'
import { messageToJson } from '../message-input.ts'
import type { BlockView } from '../ports.ts'

/** Undefined selects whole blocks. */
export type Namespaces = readonly string[] | undefined

/** An encoded event. Readers of the same block share the object, so events are compared by identity. */
export interface StreamEvent {
  readonly bytes: Buffer
  /** The block has no messages in the namespaces, so the event only advances the reader's position. */
  readonly isQuiet: boolean
  /** The block's time; 0 for genesis. */
  readonly time: number
}

/** Cache size for events that several readers need at about the same time. */
const cachedBytesMax = 32 * 1024 * 1024
const cachedEventsMax = 4_096
/** Maximum concurrent block reads, so that readers of old blocks do not delay consensus. */
const readsAtOnceMax = 4

/** Event cache by height and namespaces, filled on demand. */
export class StreamEvents {
  readonly #readBlock: (height: Height) => Promise<BlockView | undefined>
  readonly #events = new Map<string, StreamEvent>()
  readonly #blocks = new Map<Height, Promise<BlockView | undefined>>()
  readonly #waiting: (() => void)[] = []
  #reading = 0
  #cachedBytes = 0

  constructor(readBlock: (height: Height) => Promise<BlockView | undefined>) {
    this.#readBlock = readBlock
  }

  /** Returns the event if it is cached. */
  known(height: Height, namespaces: Namespaces): StreamEvent | undefined {
    return this.#events.get(keyOf(height, namespaces))
  }

  /** Undefined if there is no such final block. */
  async of(height: Height, namespaces: Namespaces): Promise<StreamEvent | undefined> {
    const known = this.known(height, namespaces)
    if (known !== undefined) return known
    const view = await this.#block(height)
    if (view === undefined) return undefined
    // Another reader may have cached it in the meantime.
    return (
      this.known(height, namespaces) ??
      this.#keep(keyOf(height, namespaces), eventOf(view, height, namespaces))
    )
  }

  #keep(key: string, event: StreamEvent): StreamEvent {
    this.#events.set(key, event)
    this.#cachedBytes += event.bytes.length
    for (const [oldest, { bytes }] of this.#events) {
      if (this.#cachedBytes <= cachedBytesMax && this.#events.size <= cachedEventsMax) break
      this.#events.delete(oldest)
      this.#cachedBytes -= bytes.length
    }
    return event
  }

  /** Concurrent requests for a block share one read. */
  #block(height: Height): Promise<BlockView | undefined> {
    const underWay = this.#blocks.get(height)
    if (underWay !== undefined) return underWay
    const read = this.#read(height).finally(() => this.#blocks.delete(height))
    this.#blocks.set(height, read)
    return read
  }

  async #read(height: Height): Promise<BlockView | undefined> {
    if (this.#reading >= readsAtOnceMax) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    else this.#reading += 1
    try {
      return await this.#readBlock(height)
    } finally {
      // Hand the slot to the next waiter, or free it.
      const next = this.#waiting.shift()
      if (next === undefined) this.#reading -= 1
      else next()
    }
  }
}

/** A namespace may contain any character, so no separator would keep lists apart. */
function keyOf(height: Height, namespaces: Namespaces): string {
  return namespaces === undefined ? String(height) : `${height} ${JSON.stringify(namespaces)}`
}

function eventOf(view: BlockView, height: Height, namespaces: Namespaces): StreamEvent {
  const time = view.kind === 'genesis' ? 0 : view.block.header.time
  const text = namespaces === undefined ? blockText(view) : namespacesText(view, height, namespaces)
  if (text === undefined) return { bytes: Buffer.from(`id: ${height}\n\n`), isQuiet: true, time }
  return { bytes: encode(height, 'block', text), isQuiet: false, time }
}

/** Characters that some languages treat as line terminators. JSON already escapes the others. */
const foreignLineEnds = ['\u0085', '\u2028', '\u2029']

function encode(height: Height, event: string, json: string): Buffer {
  return encodeEvent(event, json, `id: ${height}\n`)
}

/** Keeps the JSON on one `data` line, whatever the client treats as a line terminator. */
export function encodeEvent(event: string, json: string, id = ''): Buffer {
  let line = json
  // A regular expression would take longer than serializing the block.
  for (const end of foreignLineEnds)
    line = line.replaceAll(end, `\\u${end.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return Buffer.from(`${id}event: ${event}\ndata: ${line}\n\n`)
}

/** Serializes a block's messages in these namespaces, with their indexes; undefined if there are none. */
function namespacesText(view: BlockView, height: Height, namespaces: readonly string[]): string | undefined {
  if (view.kind === 'genesis') return undefined
  const messages = view.messages.flatMap(({ id, message }, index) =>
    message.namespace !== undefined && namespaces.includes(message.namespace)
      ? [{ index, id, ...messageToJson(message) }]
      : [],
  )
  if (messages.length === 0) return undefined
  const { header } = view.block
  const [namespace] = namespaces
  const about = namespaces.length === 1 ? { namespace } : { namespaces }
  return JSON.stringify({ height, id: idOfBlock(view), time: header.time, ...about, messages })
}
