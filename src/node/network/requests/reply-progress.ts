// Reports the bytes of a reply as they arrive. A stream shows them only in whole frames, which take a second each at
// 500 kbit/s. Until then, a slow link looks like a silent peer, so the connection's bytes stand in for the next frame.
import type { RequestWatch } from '../../../core/codec/index.ts'

/** The largest frame of Noise and of Yamux. */
const frameMaxBytes = 64 * 1024
const sampleMs = 20

export interface ReplyProgress {
  /** Call with the size of each chunk of the stream. */
  onBytes(sizeBytes: number): void
  stop(): void
}

/** @param connectionBytes the bytes received from the peer so far, on any stream. If omitted, only frames count. */
export function reportProgress(
  watch: Pick<RequestWatch, 'onBytes'>,
  connectionBytes?: () => number,
): ReplyProgress {
  const startBytes = connectionBytes?.() ?? 0
  let [streamBytes, reportedBytes] = [0, 0]
  const report = (totalBytes: number) => {
    if (totalBytes <= reportedBytes) return
    watch.onBytes(totalBytes - reportedBytes)
    reportedBytes = totalBytes
  }
  const timer =
    connectionBytes &&
    setInterval(() => report(Math.min(connectionBytes() - startBytes, streamBytes + frameMaxBytes)), sampleMs)
  return {
    onBytes: (sizeBytes) => {
      streamBytes += sizeBytes
      report(streamBytes)
    },
    stop: () => clearInterval(timer),
  }
}
