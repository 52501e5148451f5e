// The transport of one simulated process. Frames and requests cross the simulated network as bytes, and the receiver
// admits them as on a real connection (inbound.ts). A crashed process receives nothing.
import type { Frame, RequestName } from '../../codec/index.ts'
import { type AskingRules, createRequester, type Carrier } from '../../network/requests/endpoints.ts'
import type { ConnectedPeer, Transport } from '../../replica/ports.ts'
import type { PeerId } from '../../types/index.ts'
import { RequestFailed } from '../../util/errors.ts'

const requestTimeoutMs = 2_000

/** A request to a peer. */
export interface CarriedRequest {
  readonly peer: PeerId
  readonly name: RequestName
  readonly body: Uint8Array
  /** Called at most once, with the response records. */
  readonly answer: (records: readonly Uint8Array[]) => void
}

/** What the transport needs from its node and the network. */
interface WireOptions {
  readonly rules: AskingRules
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
  const roundTrips = new Map<PeerId, number>()
  const request = (peer: PeerId, name: RequestName, body: Uint8Array): Promise<readonly Uint8Array[]> =>
    new Promise((resolve, reject) => {
      const askedMs = elapsedMs()
      const answer = (records: readonly Uint8Array[]) => {
        if (name === 'status') roundTrips.set(peer, elapsedMs() - askedMs)
        if (isAlive()) resolve(records)
      }
      carry({ peer, name, body, answer })
      after(requestTimeoutMs, () => {
        if (isAlive()) reject(new RequestFailed(`${name}: timed out`))
      })
    })
  const carrier: Carrier = {
    async *ask({ name, requestMaxBytes }, peer, body) {
      if (body.length > requestMaxBytes) throw new RequestFailed(`${name}: the request is too large`)
      yield* await request(peer, name, body)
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
