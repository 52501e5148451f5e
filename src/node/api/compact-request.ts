// A request whose unread body stays compact. Node buffers 64 KiB of a body that nobody is reading, as the chunks in
// which it arrived. With one-byte chunks that is 14 MB per connection, for as long as the route waits or streams.
import { ByteCollector } from '../../util/byte-collector.ts'

// Not imported, for the reason in errors.ts.
const { IncomingMessage } = process.getBuiltinModule('node:http')

/** For the `IncomingMessage` option of an HTTP server. */
export class CompactRequest extends IncomingMessage {
  /** Chunks that arrived while the stream's own buffer was not empty. The next read moves them there. */
  readonly #backlog = new ByteCollector()

  override push(chunk: Buffer | null): boolean {
    if (chunk !== null && this.readableLength > 0) {
      this.#backlog.add(chunk)
      return this.readableLength + this.#backlog.length < this.readableHighWaterMark
    }
    this.#flush()
    return super.push(chunk)
  }

  override read(size?: number): Buffer | string | null {
    // The stream calls `read(0)` itself, to ask for more.
    if (size !== 0) this.#flush()
    return super.read(size)
  }

  /** Reads the body if all of it has arrived; undefined otherwise. */
  takeWholeBody(): Buffer | undefined {
    if (!this.complete) return undefined
    const first = (this.read() ?? Buffer.alloc(0)) as Buffer
    if (this.readableLength === 0) return first
    // A stream hands out its buffer one chunk at a time.
    return Buffer.concat([first, this.read(this.readableLength) as Buffer])
  }

  #flush(): void {
    if (this.#backlog.length > 0) super.push(this.#backlog.take())
  }
}

/** The collected bytes as a `Buffer`, without a further copy. Empties the collector. */
export function takeBuffer(collector: ByteCollector): Buffer {
  const { buffer, byteOffset, length } = collector.take()
  return Buffer.from(buffer, byteOffset, length)
}
