// Keeps the nodes of a hedged read from competing for a slow line. Only a second download shows whether the node or the
// line is slow, so one gets a short trial. It continues if it is much faster, and otherwise yields to the first.
import { childOf, sleep } from './signals.ts'

/** A slower download, or one that has been silent for `silenceMs`, holds up no other. */
const flowingBytesPerMs = 2
const silenceMs = 1_000
/** How much faster a second download must be. */
const advantage = 4
/** How long a second download may run beside the first to show that it is faster: a share of the first one's time so far.
 *  Trials thus grow longer, until the second download can finish within one even if the first never does. */
const trial = { minMs: 500, share: 1 / 8 } as const
/** How long the result of a trial counts: at least `minMs`, and for this many times its duration. */
const memory = { minMs: 120_000, trials: 16 } as const
const recheckMs = 250

/** The nodes that have lost a trial, with their rates in it. A client keeps them across reads. */
export type LostTrials = Map<string, { readonly bytesPerMs: number; readonly untilMs: number }>

/** The bytes that one node has sent since it was last silent. */
class Download {
  bytes = 0
  startedAtMs = Infinity
  #heardAtMs = -Infinity
  #bytesPerMs = 0

  add(sizeBytes: number): void {
    const nowMs = performance.now()
    if (nowMs - this.#heardAtMs > silenceMs) this.startedAtMs = nowMs
    this.#bytesPerMs = this.bytesPerMs + sizeBytes / silenceMs
    this.#heardAtMs = nowMs
    this.bytes += sizeBytes
  }

  /** An exponential moving average. */
  get bytesPerMs(): number {
    const silentMs = performance.now() - this.#heardAtMs
    return silentMs > silenceMs ? 0 : this.#bytesPerMs * Math.exp(-silentMs / silenceMs)
  }
}

/** The downloads of one read. */
export class Downloads {
  readonly #lostTrials: LostTrials
  readonly #running = new Set<Download>()

  constructor(lostTrials: LostTrials) {
    this.#lostTrials = lostTrials
  }

  /** Whether a node is sending its answer. */
  get isFlowing(): boolean {
    return this.#flowing().length > 0
  }

  /** Runs a node's part of the read when the line has room for it, and again if it had to yield. */
  async run<T>(
    node: string,
    signal: AbortSignal,
    ask: (link: { readonly signal: AbortSignal; readonly onBytes: (size: number) => void }) => Promise<T>,
  ): Promise<T> {
    for (;;) {
      while (!signal.aborted && this.#isLineTaken(node)) await sleep(recheckMs, signal)
      const [own, download] = [childOf(signal), new Download()]
      const onBytes = (sizeBytes: number) => {
        const isFirst = download.bytes === 0
        download.add(sizeBytes)
        if (isFirst) void this.#judge(node, download, own)
      }
      const hasYielded = () => own.signal.aborted && !signal.aborted
      this.#running.add(download)
      try {
        const answer = await ask({ signal: own.signal, onBytes })
        if (answer !== undefined || !hasYielded()) return answer
      } catch (error) {
        if (!hasYielded()) throw error
      } finally {
        this.#running.delete(download)
        own.abort()
      }
    }
  }

  #isLineTaken(node: string): boolean {
    const [first, second] = this.#flowing()
    if (first === undefined || second !== undefined) return second !== undefined
    const lost = this.#lostTrials.get(node)
    return (
      lost !== undefined && performance.now() < lost.untilMs && lost.bytesPerMs < advantage * first.bytesPerMs
    )
  }

  /** The oldest first. */
  #flowing(): Download[] {
    return [...this.#running]
      .filter(({ bytesPerMs }) => bytesPerMs >= flowingBytesPerMs)
      .sort((a, b) => a.startedAtMs - b.startedAtMs)
  }

  /** Cancels a download once it has lost a trial against an older one. */
  async #judge(node: string, download: Download, own: AbortController): Promise<void> {
    while (!own.signal.aborted) {
      const first = this.#flowing().find(({ startedAtMs }) => startedAtMs < download.startedAtMs)
      if (first === undefined) {
        await sleep(recheckMs, own.signal)
        continue
      }
      const [startMs, firstBytes, ownBytes] = [performance.now(), first.bytes, download.bytes]
      await sleep(Math.max(trial.minMs, trial.share * (startMs - first.startedAtMs)), own.signal)
      const [endMs, sizeBytes] = [performance.now(), download.bytes - ownBytes]
      if (own.signal.aborted || !this.#flowing().includes(first)) continue
      if (sizeBytes >= advantage * (first.bytes - firstBytes)) continue
      const untilMs = endMs + Math.max(memory.minMs, memory.trials * (endMs - startMs))
      this.#lostTrials.set(node, { bytesPerMs: sizeBytes / (endMs - startMs), untilMs })
      own.abort()
    }
  }
}
