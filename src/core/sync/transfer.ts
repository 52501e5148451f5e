// Measures one request to one peer, and keeps that peer's entry in `Sources` current.
import type { PeerId } from '../types/index.ts'
import type { Sources } from './sources.ts'

/** A long wait stays normal for a few requests. */
const gapDecay = 0.75
/** A peer can send its reply byte by byte. */
const arrivalsMax = 2_048

interface Arrival {
  readonly atMs: number
  sizeBytes: number
}

export class Transfer {
  readonly peer: PeerId
  readonly startMs: number
  /** The peer's rate before this request; 0 if unknown. */
  readonly formerBytesPerMs: number
  firstBytesMs: number | undefined
  /** When a record last advanced the download. */
  progressMs: number | undefined
  readonly #sources: Sources
  readonly #abort = new AbortController()
  readonly #arrivals: Arrival[]
  /** Bytes that have arrived, and bytes of complete records. */
  readonly #bytes = { stream: 0, records: 0 }
  /** Where the measurement of the rate begins. */
  #origin: { readonly atMs: number; readonly sizeBytes: number }
  #lastMs: number
  #gapMs: number

  /** @param previous the same peer's request that this one continues. */
  constructor(sources: Sources, peer: PeerId, previous?: Transfer) {
    this.peer = peer
    this.startMs = sources.clock.elapsedMs()
    this.formerBytesPerMs = sources.measureOf(peer)?.bytesPerMs ?? 0
    this.#sources = sources
    this.#arrivals = previous === undefined ? [] : previous.#arrivals
    this.#origin = { atMs: this.startMs, sizeBytes: 0 }
    this.#lastMs = this.startMs
    this.#gapMs = gapDecay * (sources.measureOf(peer)?.gapMs ?? 0)
  }

  /** Aborted when the reply is no longer wanted. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  get hasRecords(): boolean {
    return this.#bytes.records > 0
  }

  /** Unlike `receivedBytes`, this leaves out padding. */
  get recordBytes(): number {
    return this.#bytes.records
  }

  /** When the peer's first bytes arrived, in this request or in those that it continues. */
  get activeSinceMs(): number | undefined {
    return this.#arrivals[0]?.atMs
  }

  /** Call as bytes arrive, if the transport reports them before their record is complete. */
  onBytes(sizeBytes: number): void {
    this.#add('stream', sizeBytes)
  }

  /** Call with each complete record. */
  onRecord(sizeBytes: number): void {
    this.#add('records', Math.max(1, sizeBytes))
  }

  /** Call if the last record advanced the download. */
  onProgress(): void {
    this.progressMs = this.#sources.clock.elapsedMs()
  }

  /** Waits for this node's own backpressure, which does not count against the peer. */
  async excusing<T>(wait: Promise<T>): Promise<T> {
    const { clock } = this.#sources
    const fromMs = clock.elapsedMs()
    const result = await wait
    const waitedMs = clock.elapsedMs() - fromMs
    this.#origin = { ...this.#origin, atMs: this.#origin.atMs + waitedMs }
    this.#lastMs += waitedMs
    return result
  }

  bytesSince(sinceMs: number): number {
    const first = this.#arrivals.findLastIndex(({ atMs }) => atMs < sinceMs) + 1
    return this.#arrivals.slice(first).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }

  /** The rate from the first to the last arrival of a period, which is exact however large the pieces are. Undefined
   *  unless there are two. */
  bytesPerMsIn(fromMs: number, toMs = Number.POSITIVE_INFINITY): number | undefined {
    const [first, ...later] = this.#arrivals.filter(({ atMs }) => fromMs <= atMs && atMs <= toMs)
    const last = later.at(-1)
    return (
      first && last && later.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) / (last.atMs - first.atMs)
    )
  }

  /** Rates the peer by what it has sent since a time, however fast it was before. */
  measureFrom(sinceMs: number): void {
    this.#origin = { atMs: sinceMs, sizeBytes: this.receivedBytes - this.bytesSince(sinceMs) }
    this.#sources.note(this.peer, { bytesPerMs: this.#bytesPerMs })
  }

  cancel(): void {
    this.#abort.abort()
  }

  get receivedBytes(): number {
    return Math.max(this.#bytes.stream, this.#bytes.records)
  }

  get #bytesPerMs(): number {
    const { atMs, sizeBytes } = this.#origin
    return (this.receivedBytes - sizeBytes) / Math.max(1, this.#sources.clock.elapsedMs() - atMs)
  }

  #add(kind: 'stream' | 'records', sizeBytes: number): void {
    if (this.signal.aborted) return
    const before = this.receivedBytes
    this.#bytes[kind] += sizeBytes
    const addedBytes = this.receivedBytes - before
    if (addedBytes === 0) return
    const nowMs = this.#sources.clock.elapsedMs()
    const last = this.#arrivals.at(-1)
    if (last?.atMs === nowMs) last.sizeBytes += addedBytes
    else this.#arrivals.push({ atMs: nowMs, sizeBytes: addedBytes })
    if (this.#arrivals.length > arrivalsMax) this.#thinOut()
    this.firstBytesMs ??= nowMs
    this.#gapMs = Math.max(this.#gapMs, nowMs - this.#lastMs)
    this.#lastMs = nowMs
    this.#sources.note(this.peer, { bytesPerMs: this.#bytesPerMs, gapMs: this.#gapMs })
  }

  /** Merges neighbouring arrivals, so that the older ones lose precision but no bytes. */
  #thinOut(): void {
    for (const [at, arrival] of this.#arrivals.splice(0).entries()) {
      const last = this.#arrivals.at(-1)
      if (at % 2 === 1 && last !== undefined) last.sizeBytes += arrival.sizeBytes
      else this.#arrivals.push(arrival)
    }
  }
}
