// Streams messages as they enter this node's pool, for `/v1/stream` with `pending=true`. Delivery is best effort: a
// slow reader misses some and is told how many.
import { inTurn } from '../budget/read-budget.ts'
import { messageToJson } from '../message-input.ts'
import { bytesOf, jsonPieces, onDemand } from '../pieces.ts'
import type { PoolMessage } from '../ports.ts'
import { eventPieces } from './events.ts'
import type { StreamSink } from './readers.ts'

/** Maximum messages per event. */
const eventMessagesMax = 10_000
/** Maximum data per event. A busy pool receives megabytes per second. */
const eventBytesMax = 256 * 1024

interface PendingReader {
  readonly sink: StreamSink
  readonly namespaces: readonly string[] | undefined
  /** `collecting`: its next event waits for a turn. `sending`: its last event has not left yet. */
  phase: 'idle' | 'collecting' | 'sending'
  collected: PoolMessage[]
  collectedBytes: number
  missedCount: number
}

export class PendingReaders {
  readonly #subscribe: (listener: (messages: readonly PoolMessage[]) => void) => () => void
  readonly #readers = new Set<PendingReader>()
  #unsubscribe: (() => void) | undefined

  /** @param subscribe subscribes to messages entering the pool and returns the unsubscribe function. */
  constructor(subscribe: (listener: (messages: readonly PoolMessage[]) => void) => () => void) {
    this.#subscribe = subscribe
  }

  /** Returns a function that removes the reader.
   *  @param namespaces undefined selects all messages, including those without a namespace. */
  add(sink: StreamSink, namespaces: readonly string[] | undefined): () => void {
    const reader: PendingReader = {
      sink,
      namespaces,
      phase: 'idle',
      collected: [],
      collectedBytes: 0,
      missedCount: 0,
    }
    this.#readers.add(reader)
    this.#unsubscribe ??= this.#subscribe((messages) => {
      for (const each of this.#readers) this.#notify(each, messages)
    })
    return () => {
      this.#readers.delete(reader)
      if (this.#readers.size > 0) return
      this.#unsubscribe?.()
      this.#unsubscribe = undefined
    }
  }

  #notify(reader: PendingReader, messages: readonly PoolMessage[]): void {
    const { namespaces } = reader
    for (const pooled of messages) {
      const { namespace, data } = pooled.message
      if (namespaces !== undefined && (namespace === undefined || !namespaces.includes(namespace))) continue
      const count = reader.collected.length
      const isFull =
        count >= eventMessagesMax || (count > 0 && reader.collectedBytes + data.length > eventBytesMax)
      if (isFull || reader.phase === 'sending') reader.missedCount += 1
      else {
        reader.collected.push(pooled)
        reader.collectedBytes += data.length
      }
    }
    if (reader.phase === 'idle' && reader.collected.length > 0) void this.#send(reader)
  }

  async #send(reader: PendingReader): Promise<void> {
    const { sink } = reader
    reader.phase = 'collecting'
    const bytes = await inTurn(sink.reads.begin('live', 'stream'), (pace) => {
      const messages = onDemand(reader.collected, ({ id, receivedAt, message }) => ({
        id,
        receivedAt,
        ...messageToJson(message),
      }))
      const { missedCount } = reader
      // Messages that arrive meanwhile are collected for the next event.
      Object.assign(reader, { collected: [], collectedBytes: 0, missedCount: 0 })
      return bytesOf(eventPieces('pending', jsonPieces({ messages, missedCount })), pace)
    }).catch(() => undefined)
    if (bytes === undefined || !this.#readers.has(reader)) {
      reader.phase = 'idle'
      return
    }
    reader.phase = 'sending'
    const release = sink.reads.hold(bytes)
    sink.write(bytes, () => {
      release()
      reader.phase = 'idle'
      this.#notify(reader, [])
    })
  }
}
