// Request/response transport (protocol §4): one stream per request, with one request record and any number of reply
// records. This file handles streams, limits and timeouts; endpoints.ts and protocols.ts define the content.
import type { Connection, Stream } from '@libp2p/interface'
import type { RequestLimits, RequestWatch } from '../../../core/codec/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import { messageOf, NetworkError } from '../errors.ts'
import type { PeerScores } from '../peers/peer-scores.ts'
import type { NetworkLogger } from '../ports.ts'
import type { Activity } from '../transport/activity.ts'
import type { Libp2pNode } from '../transport/libp2p.ts'
import { toLibp2pId } from '../transport/peer-ids.ts'
import {
  type Deadline,
  isRecordTooLong,
  progressMinBytesPerMs,
  readRecords,
  StreamTimeout,
  sendRecord,
  untilSent,
} from '../transport/streams.ts'
import { reportProgress } from './reply-progress.ts'
import type { RequestSlots } from './slots.ts'

export interface RequestProtocol extends RequestLimits {
  /** `status`, `view`, …, as in the protocol id and in counters. */
  readonly name: string
}

export type Answer = (
  request: Uint8Array,
  from: PeerId,
) => AsyncIterable<Uint8Array> | Iterable<Uint8Array> | undefined

export interface RequestsOptions {
  readonly chainId: string
  readonly node: Libp2pNode
  readonly peerScores: PeerScores
  readonly slots: RequestSlots
  readonly activity: Pick<Activity, 'receivedBytes'>
  readonly counters: Counters
  readonly log: NetworkLogger
}

/** Without a signal, libp2p starts a timer for each stream. */
const neverAborted = new AbortController().signal

export class Requests {
  readonly #options: RequestsOptions

  constructor(options: RequestsOptions) {
    this.#options = options
  }

  /** Registers a protocol's handler. `answer` returns undefined for an invalid request, and the requester is
   *  penalized. */
  async serve(protocol: RequestProtocol, answer: Answer): Promise<void> {
    const limits = { maxInboundStreams: protocol.inboundPerPeer, maxOutboundStreams: 64 }
    await this.#options.node.handle(
      this.#idOf(protocol),
      (stream, connection) => this.#onRequest({ protocol, answer, stream, connection }),
      limits,
    )
  }

  /** Sends a request to a connected peer and yields the reply's records as they arrive. Breaking out of the loop aborts
   *  the stream. @throws NetworkError */
  async *ask(
    protocol: RequestProtocol,
    peer: PeerId,
    request: Uint8Array,
    watch?: RequestWatch,
  ): AsyncGenerator<Uint8Array> {
    const { requestMaxBytes, recordMaxBytes, timeoutMs, name } = protocol
    if (request.length > requestMaxBytes)
      throw new NetworkError({ code: 'too-large', sizeBytes: request.length, maxBytes: requestMaxBytes })
    this.#options.counters.add(`requests_out_${name}`)
    let stream: Stream | undefined
    let isDone = false
    const cancel = () => stream?.abort(new Error('request cancelled'))
    // Frames are fetched from peers that also gossip, which would hide a missing reply just when time matters.
    const connectionBytes =
      'frames' in protocol ? undefined : () => this.#options.activity.receivedBytes(peer)
    const progress = watch && reportProgress(watch, connectionBytes)
    const onBytes = (sizeBytes: number) => progress?.onBytes(sizeBytes)
    watch?.signal.addEventListener('abort', cancel)
    try {
      stream = await this.#open(protocol, peer)
      watch?.signal.throwIfAborted()
      sendRecord(stream, request)
      const deadline = this.#deadlineOf(protocol, peer, request.length)
      await untilSent(stream, deadline)
      yield* readRecords(stream, { maxBytes: recordMaxBytes, deadline, onBytes })
      await stream.close({ signal: AbortSignal.timeout(timeoutMs) })
      isDone = true
    } catch (error) {
      if (watch?.signal.aborted !== true) this.#options.counters.add(`requests_failed_${name}`)
      throw this.#failureOf(error, protocol, peer)
    } finally {
      progress?.stop()
      watch?.signal.removeEventListener('abort', cancel)
      if (!isDone) stream?.abort(new Error('request ended'))
    }
  }

  async #open(protocol: RequestProtocol, peer: PeerId): Promise<Stream> {
    const connections = this.#options.node.getConnections(toLibp2pId(peer))
    const connection = connections.find(({ status }) => status === 'open')
    if (connection === undefined) throw new NetworkError({ code: 'not-connected', peer })
    // Does not wait for the peer (lazy-negotiation.ts), so the request takes one round trip.
    return connection.newStream(this.#idOf(protocol), { signal: neverAborted, negotiateFully: false })
  }

  /** Progress is measured on the whole connection: the muxer delivers only complete frames, and other streams may be
   *  ahead in the queue. @param sentBytes size of this node's request. Upload progress is not observable, so the size
   *  extends the timeout instead. */
  #deadlineOf({ timeoutMs, slowLinkMaxMs }: RequestProtocol, peer: PeerId, sentBytes = 0): Deadline {
    if (slowLinkMaxMs === undefined) return { timeoutMs }
    return {
      timeoutMs: Math.min(timeoutMs + Math.floor(sentBytes / progressMinBytesPerMs), slowLinkMaxMs),
      progress: { movedBytes: () => this.#options.activity.receivedBytes(peer), maxMs: slowLinkMaxMs },
    }
  }

  #failureOf(error: unknown, protocol: RequestProtocol, peer: PeerId): NetworkError {
    const { timeoutMs } = protocol
    if (error instanceof NetworkError) return error
    if (isRecordTooLong(error)) return this.badReply(protocol, peer, 'over the limit', 2)
    const isTimeout =
      error instanceof StreamTimeout || (error instanceof Error && error.name === 'TimeoutError')
    return new NetworkError(
      isTimeout ? { code: 'timeout', peer, timeoutMs } : { code: 'broken', peer },
      error,
    )
  }

  async #onRequest({
    protocol,
    answer,
    stream,
    connection,
  }: {
    readonly protocol: RequestProtocol
    readonly answer: Answer
    readonly stream: Stream
    readonly connection: Connection
  }): Promise<void> {
    const { peerScores, slots, counters, log } = this.#options
    const { name } = protocol
    const from = connection.remotePeer.toString() as PeerId
    const refuse = () => {
      counters.add(`requests_refused_${name}`)
      stream.abort(new Error('busy'))
    }
    if (peerScores.isBanned(from) || !peerScores.allowRequest(from)) return refuse()
    let release: (() => void) | undefined
    try {
      const request = await this.#receive(protocol, stream, from)
      release = slots.take(protocol, from)
      if (release === undefined) return refuse()
      counters.add(`requests_in_${name}`)
      await this.#reply({ protocol, replies: answer(request, from), stream, from })
    } catch (error) {
      counters.add(`requests_unanswered_${name}`)
      if (isRecordTooLong(error)) this.#blame(protocol, from, { reason: 'over the limit', points: 2 })
      log.debug({ peer: from, protocol: name, error: messageOf(error) }, 'request not answered')
      stream.abort(new Error('request not answered'))
    } finally {
      release?.()
    }
  }

  /** Reads a whole request before it gets a slot, so that a slow sender cannot block others. */
  async #receive(protocol: RequestProtocol, stream: Stream, from: PeerId): Promise<Uint8Array> {
    const { requestMaxBytes: maxBytes } = protocol
    const deadline = this.#deadlineOf(protocol, from)
    const incomplete = this.#options.slots.receive(from)
    const onBytes = (sizeBytes: number) => {
      if (!incomplete.add(sizeBytes)) throw new Error('too many bytes of incomplete requests')
    }
    try {
      for await (const record of readRecords(stream, { maxBytes, deadline, onBytes })) return record
      throw new Error('closed without a request')
    } finally {
      incomplete.end()
    }
  }

  async #reply({
    protocol,
    replies,
    stream,
    from,
  }: {
    readonly protocol: RequestProtocol
    readonly replies: ReturnType<Answer>
    readonly stream: Stream
    readonly from: PeerId
  }): Promise<void> {
    // Only the requester can see a slow reply's progress. It resets the stream when it gives up.
    const timeoutMs = protocol.slowLinkMaxMs ?? protocol.timeoutMs
    if (replies === undefined) {
      this.#blame(protocol, from, { reason: 'malformed', points: 1 })
      throw new Error('not a request')
    }
    for await (const record of replies) {
      sendRecord(stream, record)
      this.#options.counters.add('reply_bytes_out', record.length)
      // Backpressure: produce the next record only after this one is sent, so a requester that stops reading costs one
      // record.
      await untilSent(stream, { timeoutMs })
    }
    await stream.close({ signal: AbortSignal.timeout(timeoutMs) })
  }

  /** Penalizes the peer for an invalid request. */
  #blame(
    { name }: RequestProtocol,
    from: PeerId,
    { reason, points }: { readonly reason: string; readonly points: number },
  ): void {
    this.#options.counters.add(`requests_invalid_${name}`)
    this.#options.peerScores.penalize(from, `a request for ${name}: ${reason}`, points)
  }

  /** Penalizes the peer for an invalid reply, and returns the error for the caller. */
  badReply({ name }: RequestProtocol, peer: PeerId, reason: string, points = 1): NetworkError {
    this.#options.counters.add(`replies_invalid_${name}`)
    this.#options.peerScores.penalize(peer, `a reply to ${name}: ${reason}`, points)
    return new NetworkError({ code: 'bad-reply', peer, reason })
  }

  #idOf({ name }: RequestProtocol): string {
    return `/diseq/${this.#options.chainId}/${name}/1`
  }
}
