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

/** Messages that entered the pool together: all of them, or those of one namespace. Readers share it, and look at its
 *  messages only in their turns, because a thousand readers may each match ten thousand. */
interface Group {
  /** `order` rises with each message that enters the pool. */
  readonly entries: { readonly order: number; readonly pooled: PoolMessage }[]
  sizeBytes: number
}

/** The key of the group of all messages. */
const everything = Symbol('everything')
type GroupKey = string | typeof everything

interface PendingReader {
  readonly sink: StreamSink
  readonly keys: ReadonlySet<GroupKey>
  /** `collecting`: its next event waits for a turn. `sending`: its last event has not left yet. */
  phase: 'idle' | 'collecting' | 'sending'
  collected: Group[]
  collectedCount: number
  collectedBytes: number
  missedCount: number
}

export class PendingReaders {
  readonly #subscribe: (listener: (messages: readonly PoolMessage[]) => void) => () => void
  readonly #readers = new Set<PendingReader>()
  #unsubscribe: (() => void) | undefined
  #order = 0

  /** @param subscribe subscribes to messages entering the pool and returns the unsubscribe function. */
  constructor(subscribe: (listener: (messages: readonly PoolMessage[]) => void) => () => void) {
    this.#subscribe = subscribe
  }

  /** Returns a function that removes the reader.
   *  @param namespaces undefined selects all messages, including those without a namespace. */
  add(sink: StreamSink, namespaces: readonly string[] | undefined): () => void {
    const reader: PendingReader = {
      sink,
      keys: new Set<GroupKey>(namespaces ?? [everything]),
      phase: 'idle',
      collected: [],
      collectedCount: 0,
      collectedBytes: 0,
      missedCount: 0,
    }
    this.#readers.add(reader)
    this.#unsubscribe ??= this.#subscribe((messages) => {
      const groups = this.#groupsOf(messages)
      for (const each of this.#readers) this.#notify(each, groups)
    })
    return () => {
      this.#readers.delete(reader)
      if (this.#readers.size > 0) return
      this.#unsubscribe?.()
      this.#unsubscribe = undefined
    }
  }

  #groupsOf(messages: readonly PoolMessage[]): Map<GroupKey, Group> {
    const groups = new Map<GroupKey, Group>()
    for (const pooled of messages) {
      const entry = { order: this.#order++, pooled }
      const { namespace, data } = pooled.message
      const keys: GroupKey[] = namespace === undefined ? [everything] : [everything, namespace]
      for (const key of keys) {
        const group = groups.get(key) ?? { entries: [], sizeBytes: 0 }
        groups.set(key, group)
        group.entries.push(entry)
        group.sizeBytes += data.length
      }
    }
    return groups
  }

  #notify(reader: PendingReader, groups: ReadonlyMap<GroupKey, Group>): void {
    const isFull = reader.collectedCount >= eventMessagesMax || reader.collectedBytes >= eventBytesMax
    for (const key of reader.keys) {
      const group = groups.get(key)
      if (group === undefined) continue
      if (isFull || reader.phase === 'sending') reader.missedCount += group.entries.length
      else {
        reader.collected.push(group)
        reader.collectedCount += group.entries.length
        reader.collectedBytes += group.sizeBytes
      }
    }
    if (reader.phase === 'idle' && reader.collected.length > 0) void this.#send(reader)
  }

  async #send(reader: PendingReader): Promise<void> {
    const { sink } = reader
    reader.phase = 'collecting'
    const bytes = await inTurn(sink.reads.begin('live', 'stream'), (pace) => {
      const taken = fitting(reader.collected)
      const messages = onDemand(taken, ({ id, receivedAt, message }) => ({
        id,
        receivedAt,
        ...messageToJson(message),
      }))
      const missedCount = reader.missedCount + reader.collectedCount - taken.length
      // Messages that arrive meanwhile are collected for the next event.
      Object.assign(reader, { collected: [], collectedCount: 0, collectedBytes: 0, missedCount: 0 })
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
      this.#notify(reader, new Map())
    })
  }
}

/** The messages that fit in one event, in the order of their arrival. The first always fits. */
function fitting(groups: readonly Group[]): PoolMessage[] {
  const taken: PoolMessage[] = []
  let sizeBytes = 0
  for (const { pooled } of groups.flatMap(({ entries }) => entries).sort((a, b) => a.order - b.order)) {
    const { length } = pooled.message.data
    if (taken.length === eventMessagesMax) break
    if (taken.length > 0 && sizeBytes + length > eventBytesMax) continue
    taken.push(pooled)
    sizeBytes += length
  }
  return taken
}
