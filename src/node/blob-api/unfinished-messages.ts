// Bounds the memory of WebSocket messages that have not arrived in full. `ws` limits each message's bytes, but keeps
// every network read and every fragment as an object of its own, and has no limit across connections.
import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import { isFragmented } from '../../util/byte-collector.ts'

/** Private members of the library's receiver: the reads of the current frame, and the message's earlier frames. */
interface Receiver {
  _buffers: Buffer[]
  readonly _bufferedBytes: number
  _fragments: Buffer[]
  readonly _messageLength: number
}

export class UnfinishedMessages {
  readonly #maxBytes: number
  readonly #exemptBytes: number
  /** Bytes by connection, with the oldest message first. */
  readonly #held = new Map<WebSocket, number>()
  #heldBytes = 0

  /** @param limits.maxBytes above this total, the connection with the oldest unfinished message is closed, so clients
   *  that stall cannot keep others out. Messages of up to `exemptBytes` do not count. */
  constructor(limits: { readonly maxBytes: number; readonly exemptBytes: number }) {
    this.#maxBytes = limits.maxBytes
    this.#exemptBytes = limits.exemptBytes
  }

  /** Call once `ws` reads from the connection. @throws if this version of `ws` lacks the members. */
  watch(socket: WebSocket, connection: Duplex): void {
    const receiver = (socket as { _receiver?: Receiver })._receiver
    if (receiver === undefined || ![receiver._buffers, receiver._fragments].every(Array.isArray))
      throw new Error('ws has no _receiver with _buffers and _fragments: see unfinished-messages.ts')
    const release = () => this.#hold(socket, 0)
    socket.on('message', release).on('close', release)
    connection.on('data', () => {
      receiver._buffers = compacted(receiver._buffers, receiver._bufferedBytes)
      receiver._fragments = compacted(receiver._fragments, receiver._messageLength)
      this.#hold(socket, receiver._bufferedBytes + receiver._messageLength)
      for (const oldest of this.#held.keys()) {
        if (this.#heldBytes <= this.#maxBytes) break
        this.#hold(oldest, 0)
        oldest.terminate()
      }
    })
  }

  #hold(socket: WebSocket, sizeBytes: number): void {
    this.#heldBytes -= this.#held.get(socket) ?? 0
    if (sizeBytes <= this.#exemptBytes) return void this.#held.delete(socket)
    this.#held.set(socket, sizeBytes)
    this.#heldBytes += sizeBytes
  }
}

function compacted(pieces: Buffer[], sizeBytes: number): Buffer[] {
  return isFragmented(pieces.length, sizeBytes) ? [Buffer.concat(pieces)] : pieces
}
