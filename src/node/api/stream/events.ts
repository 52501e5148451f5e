// Encodes final blocks as Server-Sent Events. Each event is encoded once and shared, so a thousand readers cost a
// thousand writes but only one encoding.
import type { Height, SequencedMessage } from '../../../core/types/index.ts'
import { brieflyMs, SharedCache } from '../../../util/shared-cache.ts'
import type { Pace } from '../../../util/steps.ts'
import { blockPieces, idOfBlock } from '../block-json.ts'
import { blockMessageText } from '../message-input.ts'
import { bytesOf, jsonPieces, onDemand } from '../pieces.ts'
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
/** Charged for each event in addition to its bytes. */
const eventOverheadBytes = 1024

type ReadBlock = (height: Height, pace: Pace) => Promise<BlockView | undefined>

/** Event cache by height and namespaces, filled on demand. */
export class StreamEvents {
  readonly #readBlock: ReadBlock
  readonly #events = new SharedCache<string, StreamEvent>(
    cachedBytesMax,
    ({ bytes }) => bytes.length + eventOverheadBytes,
    brieflyMs,
  )

  constructor(readBlock: ReadBlock) {
    this.#readBlock = readBlock
  }

  /** Returns the event if it is cached. */
  known(height: Height, namespaces: Namespaces): StreamEvent | undefined {
    return this.#events.known(keyOf(height, namespaces))
  }

  /** Undefined if there is no such final block. */
  of(height: Height, namespaces: Namespaces, pace: Pace): Promise<StreamEvent | undefined> {
    return this.#events.of(keyOf(height, namespaces), async () => {
      const view = await this.#readBlock(height, pace)
      if (view === undefined) return undefined
      if (pace.isDue()) await pace.pause()
      const time = view.kind === 'genesis' ? 0 : view.block.header.time
      const json = namespaces === undefined ? blockPieces(view) : namespacesPieces(view, height, namespaces)
      if (json === undefined)
        return { bytes: unpooled(Buffer.from(`id: ${height}\n\n`)), isQuiet: true, time }
      return {
        bytes: unpooled(await bytesOf(eventPieces('block', json, `id: ${height}\n`), pace)),
        isQuiet: false,
        time,
      }
    })
  }
}

/** A small buffer would keep a whole slab of Node's pool in memory. */
function unpooled(bytes: Buffer): Buffer {
  return bytes.length === bytes.buffer.byteLength ? bytes : Buffer.from(new Uint8Array(bytes).buffer)
}

/** A namespace may contain any character, so no separator would keep lists apart. */
function keyOf(height: Height, namespaces: Namespaces): string {
  return namespaces === undefined ? String(height) : `${height} ${JSON.stringify(namespaces)}`
}

/** Characters that some languages treat as line terminators. JSON already escapes the others. */
const foreignLineEnds = ['\u0085', '\u2028', '\u2029']

/** Keeps the JSON on one `data` line, whatever the client treats as a line terminator. */
export function* eventPieces(event: string, json: Iterable<string>, id = ''): Generator<string, void> {
  yield `${id}event: ${event}\ndata: `
  for (let piece of json) {
    // A regular expression would take longer than serializing the block.
    for (const end of foreignLineEnds)
      if (piece.includes(end))
        piece = piece.replaceAll(end, `\\u${end.charCodeAt(0).toString(16).padStart(4, '0')}`)
    yield piece
  }
  yield '\n\n'
}

/** Serializes a block's messages in these namespaces, with their indexes; undefined if there are none. */
function namespacesPieces(
  view: BlockView,
  height: Height,
  namespaces: readonly string[],
): Iterable<string> | undefined {
  if (view.kind === 'genesis') return undefined
  const wanted = new Set<string | undefined>(namespaces)
  const own: (SequencedMessage & { readonly index: number })[] = []
  view.messages.forEach(({ id, message }, index) => {
    if (wanted.has(message.namespace)) own.push({ index, id, message })
  })
  if (own.length === 0) return undefined
  const messages = onDemand(own, (each) => blockMessageText(each, each.index))
  const { header } = view.block
  const [namespace] = namespaces
  const about = namespaces.length === 1 ? { namespace } : { namespaces }
  return jsonPieces({ height, id: idOfBlock(view), time: header.time, ...about, messages })
}
