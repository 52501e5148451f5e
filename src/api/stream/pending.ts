// Streams messages as they enter this node's pool, for `/v1/stream` with `pending=true`. Delivery is best effort: a
// slow reader misses some and is told how many.
import { messageToJson } from '../message-input.ts'
import type { PoolMessage } from '../ports.ts'
import { encodeEvent } from './events.ts'
import type { StreamSink } from './readers.ts'

/** Maximum data per event. A busy pool receives megabytes per second. */
const eventBytesMax = 256 * 1024

interface PendingReader {
  readonly sink: StreamSink
  readonly namespaces: readonly string[] | undefined
  isBusy: boolean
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
    const reader: PendingReader = { sink, namespaces, isBusy: false, missedCount: 0 }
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
    const wanted = messages.filter(
      ({ message: { namespace } }) =>
        namespaces === undefined || (namespace !== undefined && namespaces.includes(namespace)),
    )
    if (wanted.length === 0) return
    const shown: object[] = []
    let sizeBytes = 0
    for (const { id, receivedAt, message } of reader.isBusy ? [] : wanted) {
      sizeBytes += message.data.length
      if (sizeBytes > eventBytesMax && shown.length > 0) break
      shown.push({ id, receivedAt, ...messageToJson(message) })
    }
    reader.missedCount += wanted.length - shown.length
    if (reader.isBusy) return
    const json = JSON.stringify({ messages: shown, missedCount: reader.missedCount })
    reader.missedCount = 0
    reader.isBusy = true
    reader.sink.write(encodeEvent('pending', json), () => {
      reader.isBusy = false
    })
  }
}
