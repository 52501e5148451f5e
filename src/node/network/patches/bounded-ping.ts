// The library's ping handler reads without backpressure, so it buffers whatever a peer sends without reading the echo.
import type { Connection, Stream } from '@libp2p/interface'
import type { Ping } from '@libp2p/ping'

/** A thousand pings. A stream lasts at most ten seconds, and most carry one. */
const streamBytesMax = 32_000

/** Resets a ping stream that carries more. Call before the service starts.
 *  @throws if this version of the library keeps the handler elsewhere. */
export function boundPings(service: Ping): Ping {
  const inner = service as { handlePing?: (stream: Stream, connection: Connection) => Promise<void> }
  const { handlePing } = inner
  if (handlePing === undefined) throw new Error('ping has no handlePing: see bounded-ping.ts')
  inner.handlePing = (stream, connection) => {
    let receivedBytes = 0
    stream.addEventListener('message', ({ data }) => {
      receivedBytes += data.byteLength
      if (receivedBytes > streamBytesMax) stream.abort(new Error('too many pings on one stream'))
    })
    return handlePing(stream, connection)
  }
  return service
}
