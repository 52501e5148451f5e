// Client and server sides of requests between nodes (protocol §4), driven by the table in core/codec/request-kinds.ts. The
// bytes travel over libp2p (requests.ts), or over the simulator's links.
import type {
  AnswerOf,
  Answers,
  Ask,
  Frame,
  Replied,
  ReplyOf,
  RequestKind,
  RequestKinds,
  RequestName,
  RequestOf,
  RequestWatch,
  VerifiedFrame,
} from '../../../core/codec/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import { errorCode } from '../../../util/errors.ts'
import { NetworkError } from '../errors.ts'
import type { RequestProtocol } from './requests.ts'

type AskedProtocol = RequestProtocol & { readonly name: RequestName }

export interface Carrier {
  /** Sends a request to a connected peer and yields the records of its reply as they arrive. */
  ask(
    protocol: AskedProtocol,
    peer: PeerId,
    request: Uint8Array,
    watch?: RequestWatch,
  ): AsyncIterable<Uint8Array>
  /** Penalizes the peer for an invalid reply, and returns the error for the caller. */
  badReply(protocol: AskedProtocol, peer: PeerId, reason: string): Error
}

export interface AskingRules {
  readonly kinds: RequestKinds
  /** Verifies each frame of a request or reply, and penalizes the peer for invalid ones. */
  readonly verifyEach: (received: {
    readonly frames: readonly Uint8Array[]
    readonly kinds: readonly Frame['kind'][]
    readonly from: PeerId
    readonly isAskedFor: boolean
  }) => VerifiedFrame[]
}

export interface AnsweringOptions extends AskingRules {
  readonly answers: Answers
  /** Called with the verified frames that a peer pushed with a request, before the request is handled. */
  readonly onPushed: (frames: readonly VerifiedFrame[], from: PeerId) => void
  /** Called with a local error that prevented a reply. */
  readonly onFailed: (error: unknown) => void
  /** Charges a peer for time spent on its reply, and may throttle it (time-budget.ts). */
  readonly pay?: (from: PeerId, timeMs: number) => Promise<void> | undefined
}

/** Estimated main-thread time to read and send one reply record. It is spread over several tasks, so it cannot be
 *  measured. */
const recordCost = { ms: 0.15, bytesPerMs: 250_000 }

export function protocolsOf(kinds: RequestKinds): AskedProtocol[] {
  return Object.entries(kinds).map(([name, kind]) => ({ ...kind, name: name as RequestName }))
}

/** Creates the client side: a function that sends requests to peers. */
export function createRequester(carrier: Carrier, { kinds, verifyEach }: AskingRules): Ask {
  async function* repliesOf<Name extends RequestName>(
    peer: PeerId,
    name: Name,
    request: RequestOf<Name>,
    watch: RequestWatch | undefined,
  ): AsyncGenerator<ReplyOf<Name>> {
    const kind: RequestKind<RequestOf<Name>, AnswerOf<Name>, ReplyOf<Name>> = kinds[name]
    const protocol = { ...kind, name }
    const verify = (frames: readonly Uint8Array[]) =>
      verifyEach({ frames, kinds: kind.frames ?? [], from: peer, isAskedFor: true })
    let index = 0
    for await (const record of carrier.ask(protocol, peer, kind.encode(request), watch)) {
      const reply = kind.read(record, verify, request)
      if (!reply.ok) throw carrier.badReply(protocol, peer, reply.reason)
      const isAskedFor = kind.isAskedFor?.(reply.value, request, index) ?? index === 0
      if (!isAskedFor) throw carrier.badReply(protocol, peer, 'more or other records than were asked for')
      index += 1
      yield reply.value
    }
  }
  return (peer, name, request, watch) => {
    const replies = repliesOf(peer, name, request, watch)
    return (kinds[name].isAskedFor === undefined ? only(replies, peer) : replies) as Replied<typeof name>
  }
}

async function only<Reply>(replies: AsyncIterable<Reply>, peer: PeerId): Promise<Reply> {
  const all: Reply[] = []
  for await (const reply of replies) all.push(reply)
  const [first] = all
  if (first === undefined) throw new NetworkError({ code: 'broken', peer })
  return first
}

/** Creates the server side: a function that takes an encoded request and returns the reply's records, or undefined if
 *  the request is malformed. */
export function createResponder({ kinds, verifyEach, answers, onPushed, onFailed, pay }: AnsweringOptions) {
  async function* recordsOf<Name extends RequestName>(
    name: Name,
    request: RequestOf<Name>,
    from: PeerId,
  ): AsyncGenerator<Uint8Array> {
    const kind: RequestKind<RequestOf<Name>, AnswerOf<Name>, ReplyOf<Name>> = kinds[name]
    let answer: AnswerOf<Name>
    try {
      if (kind.pushed !== undefined) {
        const frames = kind.pushed(request)
        onPushed(verifyEach({ frames, kinds: kind.frames ?? [], from, isAskedFor: false }), from)
      }
      answer = await answers[name](request, from)
    } catch (error) {
      onFailed(error)
      throw error
    }
    let costMs = kind.answerCostMs?.(answer, request) ?? 0
    try {
      for await (const record of kind.records(answer)) {
        await pay?.(from, costMs + recordCost.ms + record.length / recordCost.bytesPerMs)
        costMs = 0
        yield record
      }
    } catch (error) {
      // Storage reports its own failures, which have a code. Anything else is a bug.
      if (errorCode(error) === undefined) onFailed(error)
      throw error
    }
  }
  return (name: RequestName, bytes: Uint8Array, from: PeerId): AsyncIterable<Uint8Array> | undefined => {
    const request = kinds[name].decode(bytes)
    return request.ok ? recordsOf(name, request.value, from) : undefined
  }
}
