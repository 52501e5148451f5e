// Implements `negotiateFully: false`, which libp2p documents and ignores: it awaits the peer's confirmation of every
// stream's protocol, so a request would take two round trips. Here the stream is writable at once, and the confirmation
// is checked when it arrives. The bytes are those of multistream-select, so the peer needs no patch.
import {
  type CreateStreamOptions,
  type Stream,
  type StreamMessageEvent,
  type StreamMuxer,
  UnsupportedProtocolError,
} from '@libp2p/interface'
import { encode } from 'it-length-prefixed'

type Chunk = StreamMessageEvent['data']

/** A private method of the library's stream. */
interface Receiving {
  onData(data: Chunk): void
}

/** Patches a muxer. A stream opened with `negotiateFully: false` is reset if the peer refuses its protocol. */
export function negotiateLazily(muxer: Pick<StreamMuxer, 'createStream'>): void {
  const createStream = muxer.createStream.bind(muxer)
  muxer.createStream = async (options?: CreateStreamOptions & { readonly negotiateFully?: boolean }) => {
    const stream = await createStream(options)
    if (options?.negotiateFully === false && options.protocol !== undefined) propose(stream, options.protocol)
    return stream
  }
}

/** @throws if this version of the library lacks the method. */
function propose(stream: Stream, protocol: string): void {
  if (!isReceiving(stream)) throw new Error('the stream has no method onData: see lazy-negotiation.ts')
  const lines = ['/multistream/1.0.0', protocol].map((line) => encode.single(Buffer.from(`${line}\n`)))
  const proposal = Buffer.concat(lines.map((line) => line.subarray()))
  const onData = stream.onData.bind(stream)
  // The peer confirms by repeating the proposal.
  let unconfirmed = proposal
  stream.onData = (data) => {
    const length = Math.min(unconfirmed.length, data.byteLength)
    if (!unconfirmed.subarray(0, length).equals(data.subarray(0, length)))
      return stream.abort(new UnsupportedProtocolError(`the peer does not support ${protocol}`))
    unconfirmed = unconfirmed.subarray(length)
    if (unconfirmed.length === 0) stream.onData = onData
    if (length < data.byteLength) onData(data.subarray(length))
  }
  // libp2p does not negotiate a stream that has a protocol.
  stream.protocol = protocol
  stream.send(proposal)
}

function isReceiving(stream: Stream): stream is Stream & Receiving {
  return 'onData' in stream && typeof stream.onData === 'function'
}
