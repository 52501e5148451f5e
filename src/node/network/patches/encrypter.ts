// Wraps libp2p's connection encrypter to patch the streams below and above it.
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'

type CreateEncrypter<Components> = (components: Components) => ConnectionEncrypter

/** Returns the encrypter with these functions applied to its connections.
 *  @param raw receives the underlying connection, before the handshake.
 *  @param secured receives the encrypted connection. */
export function withStreams<Components>(
  create: CreateEncrypter<Components>,
  {
    raw,
    secured,
  }: {
    readonly raw: <Stream extends MessageStream>(stream: Stream) => Stream
    readonly secured: (stream: MessageStream) => MessageStream
  },
): CreateEncrypter<Components> {
  return (components) => {
    const encrypter = create(components)
    const secureInbound = encrypter.secureInbound.bind(encrypter)
    const secureOutbound = encrypter.secureOutbound.bind(encrypter)
    const handedOn = async (securing: ReturnType<typeof secureInbound>) => {
      const made = await securing
      return { ...made, connection: secured(made.connection) }
    }
    encrypter.secureInbound = (stream, options) => handedOn(secureInbound(raw(stream), options))
    encrypter.secureOutbound = (stream, options) => handedOn(secureOutbound(raw(stream), options))
    return encrypter
  }
}
