// The timeout of one request. It measures silence, so that a large body arrives on a slow line.
import { timerMaxMs } from './durations.ts'

/** `fetch` does not report the progress of an upload, so its time is estimated. This is half of 200 kbit/s. */
const uploadBytesPerMs = 12.5
/** A node must not hold a client for hours by sending a byte now and then. After this many timeouts, a response needs a
 *  minimum average rate. */
const trickle = { timeouts: 10, bytesPerMs: 1 } as const

export interface SilenceLimit {
  /** The longest silence. */
  readonly timeoutMs: number
  readonly uploadBytes?: number
  /** Whether the response is a stream, which has no minimum rate. */
  readonly isEndless?: boolean
}

export class Silence {
  /** Why it has expired. Completes a sentence that starts with the node. */
  reason: string
  readonly #timeoutMs: number
  readonly #expire: () => void
  #timer: ReturnType<typeof setTimeout> | undefined
  #trickleAtMs: number | undefined

  constructor({ timeoutMs, uploadBytes = 0, isEndless }: SilenceLimit, expire: () => void) {
    this.#timeoutMs = timeoutMs
    this.#expire = expire
    if (isEndless) this.#trickleAtMs = Infinity
    this.reason = `did not respond within ${timeoutMs / 1000} s`
    this.#restart(timeoutMs + uploadBytes / uploadBytesPerMs)
  }

  /** Records the response's headers, or a part of its body. */
  heard(sizeBytes: number): void {
    const nowMs = performance.now()
    this.#trickleAtMs ??= nowMs + trickle.timeouts * this.#timeoutMs
    this.#trickleAtMs += sizeBytes / trickle.bytesPerMs
    const isTrickle = nowMs > this.#trickleAtMs
    this.reason = isTrickle
      ? `sends its response at less than ${trickle.bytesPerMs} kB/s`
      : `sent nothing more of its response for ${this.#timeoutMs / 1000} s`
    if (isTrickle) this.#expire()
    else this.#restart(this.#timeoutMs)
  }

  end(): void {
    clearTimeout(this.#timer)
  }

  #restart(ms: number): void {
    clearTimeout(this.#timer)
    if (ms !== Infinity) this.#timer = setTimeout(this.#expire, Math.min(Math.ceil(ms), timerMaxMs))
  }
}
