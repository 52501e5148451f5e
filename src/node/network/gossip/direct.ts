// Direct streams between validators. A persistent one-way stream to each connected validator delivers frames (votes,
// proposals, batches and so on) faster than gossip (0.3 ms versus 7.5 ms, measured). Nodes request any frames that are
// lost here. Large batches use a separate stream, and the rest a separate connection where there is one
// (vote-connections.ts), so that batches cannot delay votes (head-of-line blocking).
import { once } from 'node:events'
import type { Connection, Stream } from '@libp2p/interface'
import { maxGossipFrameBytes } from '../../../core/codec/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import { messageOf } from '../errors.ts'
import type { PeerScores } from '../peers/peer-scores.ts'
import type { NetworkLogger } from '../ports.ts'
import type { Libp2pNode } from '../transport/libp2p.ts'
import { toLibp2pId } from '../transport/peer-ids.ts'
import { isRecordTooLong, onRecords, sendRecords } from '../transport/streams.ts'

export interface DirectOptions {
  readonly chainId: string
  /** Name in the protocol id. */
  readonly name: 'direct' | 'direct-batches' | 'references'
  /** Whether a peer may open such a stream. By default, any peer may. */
  readonly accepts?: (peer: PeerId) => boolean
  /** Whether a record must not be sent to a peer. */
  readonly withholds?: (peer: PeerId, bytes: Uint8Array) => boolean
  /** The connection for a peer's stream, if not its oldest. An open stream moves to it. */
  readonly preferred?: (peer: PeerId) => Connection | undefined
  readonly node: Libp2pNode
  readonly onRecord: (bytes: Uint8Array, from: PeerId) => void
  readonly peerScores: PeerScores
  readonly counters: Counters
  readonly log: NetworkLogger
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

/** Maximum bytes buffered for a slow peer. Further frames are dropped. */
const unsentMaxBytes = 8 * 1024 * 1024
const openTimeoutMs = 5_000
/** A peer that is frozen or cut off delays a shutdown by this much. */
const drainTimeoutMs = 1_000
const reopenMinMs = 300
const reopenMaxMs = 10_000
/** One stream, plus a second while it is being reopened. */
const inboundStreamsMax = 2

interface Attempt {
  readonly failures: number
  readonly notBefore: number
}

/** What the peer manager needs to keep streams in sync with connections. */
export type DirectLinks = Pick<DirectStreams, 'ensure' | 'end' | 'forget'>

/** Manages the streams to a peer as one. Only a validator opens those besides the main stream. */
export function allStreams(
  direct: DirectLinks,
  others: readonly DirectLinks[],
  isValidator: () => boolean,
): DirectLinks {
  return {
    ensure: (peer) => {
      direct.ensure(peer)
      for (const other of others) {
        if (isValidator()) other.ensure(peer)
        else other.end(peer)
      }
    },
    end: (peer) => {
      for (const each of [direct, ...others]) each.end(peer)
    },
    forget: (peer) => {
      for (const each of [direct, ...others]) each.forget(peer)
    },
  }
}

export class DirectStreams {
  readonly #options: DirectOptions
  readonly #protocol: string
  /** Only connected validators have an entry, which bounds the map. */
  readonly #streams = new Map<PeerId, Stream>()
  readonly #connections = new WeakMap<Stream, Connection>()
  readonly #opening = new Set<PeerId>()
  readonly #attempts = new Map<PeerId, Attempt>()
  /** Unsent records (encoded frames) by peer: those from this event loop turn, plus earlier ones that may be delayed.
   *  They are coalesced into one write, because each write costs a muxer frame, an encryption and a system call per
   *  peer. */
  readonly #unsent = new Map<PeerId, Uint8Array[]>()
  /** Peers whose records are flushed at the end of this turn. */
  readonly #due = new Set<PeerId>()
  /** Timer that flushes all delayed records. */
  #flushTimer: { readonly timeout: NodeJS.Timeout; readonly atMs: number } | undefined

  constructor(options: DirectOptions) {
    this.#options = options
    this.#protocol = `/diseq/${options.chainId}/${options.name}/1`
  }

  async start(): Promise<void> {
    const limits = { maxInboundStreams: inboundStreamsMax, maxOutboundStreams: inboundStreamsMax }
    await this.#options.node.handle(
      this.#protocol,
      (stream, connection) => this.#receive(stream, connection),
      limits,
    )
  }

  isOpen(peer: PeerId): boolean {
    return this.#streams.has(peer)
  }

  /** The validators with an open stream. */
  get peers(): PeerId[] {
    return [...this.#streams.keys()]
  }

  /** Number of validators with an open stream. */
  get openCount(): number {
    return this.#streams.size
  }

  /** Number of validators whose streams have room for this many more bytes. */
  countWithRoom(sizeBytes: number): number {
    return [...this.#streams.keys()].filter((peer) => this.#hasRoom(peer, sizeBytes)).length
  }

  #hasRoom(peer: PeerId, sizeBytes: number): boolean {
    const unsentBytes = this.#unsent.get(peer)?.reduce((sum, { length }) => sum + length, 0) ?? 0
    return (this.#streams.get(peer)?.writeBufferLength ?? 0) + unsentBytes + sizeBytes <= unsentMaxBytes
  }

  /** Opens a stream to a connected validator if there is none on the right connection, with exponential backoff after
   *  failures. Called on connect and periodically. */
  ensure(peer: PeerId): void {
    if (this.#isInPlace(peer) || this.#opening.has(peer)) return
    if ((this.#attempts.get(peer)?.notBefore ?? 0) > this.#options.now()) return
    this.#opening.add(peer)
    void this.#open(peer)
  }

  #isInPlace(peer: PeerId): boolean {
    const stream = this.#streams.get(peer)
    const preferred = this.#options.preferred?.(peer)
    return stream !== undefined && (preferred === undefined || preferred === this.#connections.get(stream))
  }

  /** Closes the stream to a peer gracefully. */
  end(peer: PeerId): void {
    const stream = this.#streams.get(peer)
    this.forget(peer)
    if (stream !== undefined) this.#closeGracefully(stream)
  }

  /** Drops the stream of a disconnected peer. */
  forget(peer: PeerId): void {
    this.#streams.delete(peer)
    this.#attempts.delete(peer)
  }

  /** Sends a frame to every validator with an open stream, except those whose buffer is full.
   *  @param withinMs how long the frame may wait to share a packet with the next one.
   *  @param isAwaitedBy selects the peers that get the frame without delay. */
  send(bytes: Uint8Array, withinMs = 0, isAwaitedBy?: (peer: PeerId) => boolean): void {
    for (const peer of this.#streams.keys()) this.sendTo(peer, bytes, isAwaitedBy?.(peer) ? 0 : withinMs)
  }

  /** Like `send`, for one peer. */
  sendTo(peer: PeerId, bytes: Uint8Array, withinMs = 0): void {
    const { counters, withholds } = this.#options
    if (!this.#streams.has(peer) || withholds?.(peer, bytes)) return
    if (!this.#hasRoom(peer, bytes.length)) {
      counters.add('dropped_direct_slow_peer')
      return
    }
    const unsent = this.#unsent.get(peer)
    if (unsent === undefined) this.#unsent.set(peer, [bytes])
    else unsent.push(bytes)
    counters.add('direct_out')
    counters.add('direct_bytes_out', bytes.length)
    if (withinMs === 0) this.#flushSoon(peer)
    else this.#flushWithin(withinMs)
  }

  /** Sends all buffered frames, and resolves when their peers have read them: a peer closes its end of a stream after the
   *  last record. Call before closing the connections, because a socket that is closed with unread data resets its
   *  connection, and a peer whose next write then fails discards what it has not read. Never rejects. */
  async drain(): Promise<void> {
    const streams = [...this.#unsent.keys()].flatMap((peer) => this.#streams.get(peer) ?? [])
    this.#flushAll()
    const open = streams.filter(({ status }) => status === 'open')
    await Promise.allSettled(
      open.flatMap((stream) => {
        const signal = AbortSignal.timeout(drainTimeoutMs)
        return [once(stream, 'close', { signal }), stream.close({ signal })]
      }),
    )
  }

  #flushAll(): void {
    this.#flush([...this.#unsent.keys()])
  }

  #flushSoon(peer: PeerId): void {
    if (this.#due.size === 0) queueMicrotask(() => this.#flush([...this.#due]))
    this.#due.add(peer)
  }

  #flushWithin(withinMs: number): void {
    const atMs = this.#options.now() + withinMs
    if (this.#flushTimer !== undefined && this.#flushTimer.atMs <= atMs) return
    clearTimeout(this.#flushTimer?.timeout)
    const timeout = setTimeout(() => this.#flushAll(), withinMs).unref()
    this.#flushTimer = { timeout, atMs }
  }

  #flush(peers: readonly PeerId[]): void {
    this.#due.clear()
    for (const peer of peers) {
      const records = this.#unsent.get(peer)
      const stream = this.#streams.get(peer)
      this.#unsent.delete(peer)
      if (records === undefined || stream === undefined) continue
      try {
        sendRecords(stream, records)
        this.#options.counters.add('direct_packets_out')
      } catch (error) {
        this.#options.log.debug({ peer, error: messageOf(error) }, 'direct stream broke')
        this.#streams.delete(peer)
        stream.abort(new Error('broken'))
      }
    }
    if (this.#unsent.size > 0) return
    clearTimeout(this.#flushTimer?.timeout)
    this.#flushTimer = undefined
  }

  async #open(peer: PeerId): Promise<void> {
    const { node, preferred, log, now } = this.#options
    try {
      const connection =
        preferred?.(peer) ?? node.getConnections(toLibp2pId(peer)).find(({ status }) => status === 'open')
      if (connection === undefined) return
      const signal = AbortSignal.timeout(openTimeoutMs)
      const stream = await connection.newStream(this.#protocol, { signal })
      stream.addEventListener('close', () => {
        if (this.#streams.get(peer) === stream) this.#streams.delete(peer)
      })
      if (stream.status !== 'open') throw new Error('closed at once')
      this.end(peer)
      this.#streams.set(peer, stream)
      this.#connections.set(stream, connection)
    } catch (error) {
      const failures = (this.#attempts.get(peer)?.failures ?? 0) + 1
      const waitMs = Math.min(reopenMaxMs, reopenMinMs * 2 ** (failures - 1))
      this.#attempts.set(peer, { failures, notBefore: now() + waitMs })
      log.debug({ peer, error: messageOf(error) }, 'no direct stream')
    } finally {
      this.#opening.delete(peer)
    }
  }

  #receive(stream: Stream, connection: Connection): void {
    const { onRecord, peerScores, counters, log } = this.#options
    const from = connection.remotePeer.toString() as PeerId
    if (this.#options.accepts?.(from) === false) {
      stream.abort(new Error('not a validator'))
      return
    }
    onRecords(stream, {
      maxBytes: maxGossipFrameBytes,
      onRecord: (bytes) => onRecord(bytes, from),
      onEnd: (failure) => {
        if (isRecordTooLong(failure)) {
          counters.add('rejected_too-large')
          peerScores.penalize(from, 'a record over the limit')
        }
        if (failure === undefined) return this.#closeGracefully(stream)
        log.debug({ peer: from, error: messageOf(failure) }, 'direct stream ended')
        stream.abort(failure)
      },
    })
  }

  #closeGracefully(stream: Stream): void {
    stream.close({ signal: AbortSignal.timeout(openTimeoutMs) }).catch((error: Error) => stream.abort(error))
  }
}
