// The transport of one simulated process. Frames and requests cross the simulated network as bytes, and the receiver
// admits them as on a real connection (inbound.ts). A crashed process receives nothing.
import type { Frame, RequestName } from '../../core/codec/index.ts'
import { progressMinBytesPerMs } from '../../node/network/inbound.ts'
import { type AskingRules, type Carrier, createRequester } from '../../node/network/requests/endpoints.ts'
import type { ConnectedPeer, Transport } from '../../node/replica/ports.ts'
import type { PeerId } from '../../core/types/index.ts'
import { RequestFailed } from '../../util/errors.ts'
import { frameBytes, type ReplyPiece } from './reply-pieces.ts'

/** Shorter than a real node's, so that runs meet it often. */
const shortRequestTimeoutMs = 2_000

/** A request to a peer. */
export interface CarriedRequest {
  readonly peer: PeerId
  readonly name: RequestName
  readonly body: Uint8Array
  /** Whether the requester still reads the reply. */
  readonly isWanted: () => boolean
  /** Called with each piece of the reply, and with the records that it completes. */
  readonly onPiece: (piece: ReplyPiece) => void
}

/** What the transport needs from its node and the network. */
interface WireOptions {
  readonly rules: AskingRules
  readonly requestTimeoutMs?: number | undefined
  readonly isAlive: () => boolean
  readonly peers: () => readonly ConnectedPeer[]
  /** Broadcasts a frame. Each copy has its own latency and loss. */
  readonly broadcast: (frame: Frame) => void
  /** Delivers a request to a peer and returns its response. Never responds if either is lost. */
  readonly carry: (request: CarriedRequest) => void
  readonly elapsedMs: () => number
  readonly after: (delayMs: number, action: () => void) => void
  readonly penalize: (peer: PeerId, reason: string) => void
}

export function createWire(options: WireOptions): Transport {
  const { isAlive, peers, broadcast, carry, after, elapsedMs, rules, penalize } = options
  const { requestTimeoutMs = shortRequestTimeoutMs } = options
  const roundTrips = new Map<PeerId, number>()
  const carrier: Carrier = {
    async *ask({ name, requestMaxBytes, slowLinkMaxMs = 0 }, peer, body, watch) {
      if (body.length > requestMaxBytes) throw new RequestFailed(`${name}: the request is too large`)
      const askedMs = elapsedMs()
      const records: Uint8Array[] = []
      let state: 'open' | 'complete' | 'timed out' | 'cancelled' = 'open'
      let [recentBytes, recordMs, wake] = [0, askedMs, () => {}]
      const end = (result: typeof state) => {
        if (state === 'open' && isAlive()) state = result
        wake()
      }
      const onPiece = (piece: ReplyPiece) => {
        if (state !== 'open' || !isAlive()) return
        if (piece.isLast && name === 'status') roundTrips.set(peer, elapsedMs() - askedMs)
        if (piece.records.length > 0) recordMs = elapsedMs()
        recentBytes += piece.sizeBytes
        watch?.onBytes(piece.sizeBytes)
        records.push(...piece.records)
        end(piece.isLast ? 'complete' : 'open')
      }
      // As on a real connection, a reply that keeps moving gets more time.
      const checkProgress = () => {
        const isMoving = recentBytes >= progressMinBytesPerMs * requestTimeoutMs
        recentBytes = 0
        if (isMoving && elapsedMs() - recordMs < slowLinkMaxMs) after(requestTimeoutMs, checkProgress)
        else end('timed out')
      }
      const cancel = () => end('cancelled')
      watch?.signal.addEventListener('abort', cancel)
      carry({ peer, name, body, onPiece, isWanted: () => state === 'open' && isAlive() })
      // So does a large request. Its sender would otherwise repeat it faster than a slow link can carry it.
      const sendingMs =
        body.length < frameBytes ? 0 : Math.min(body.length / progressMinBytesPerMs, slowLinkMaxMs)
      after(requestTimeoutMs + sendingMs, checkProgress)
      try {
        while (state === 'open' || records.length > 0) {
          const record = records.shift()
          if (record !== undefined) yield record
          else
            await new Promise<void>((resolve) => {
              wake = resolve
            })
        }
        if (state !== 'complete') throw new RequestFailed(`${name}: ${state}`)
      } finally {
        watch?.signal.removeEventListener('abort', cancel)
        cancel()
      }
    },
    badReply: ({ name }, peer, reason) => {
      penalize(peer, `a reply to ${name}: ${reason}`)
      return new RequestFailed(reason)
    },
  }
  return {
    publish: (frame) => {
      if (isAlive()) broadcast(frame)
    },
    peers,
    ask: createRequester(carrier, rules),
    roundTripMs: (peer) => roundTrips.get(peer),
    reportPeer: penalize,
  }
}

export async function listOf(
  records: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<Uint8Array[]> {
  const list: Uint8Array[] = []
  for await (const record of records) list.push(record)
  return list
}
