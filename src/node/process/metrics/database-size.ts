// Measures the database's size in the background, because the work grows with the chain and a scrape must not.
import { setTimeout } from 'node:timers/promises'

const filesPerStep = 100
const stepPauseMs = 20
/** The rest between two measurements. Its second part keeps their share of a core below 1% for any number of files. */
const restMs = { min: 15_000, perFile: 10 }

interface DatabaseSizeOptions {
  readonly fileSizes: () => AsyncIterable<number>
  readonly onSize: (sizeBytes: number) => void
  /** Only tests set it. */
  readonly pause?: (ms: number) => Promise<void>
}

/** Starts measuring. Returns a function that stops it, without waiting for a disk that may have stalled. */
export function watchDatabaseSize({
  fileSizes,
  onSize,
  pause = (ms) => setTimeout(ms, undefined, { ref: false }),
}: DatabaseSizeOptions): () => void {
  let isStopped = false
  async function run(): Promise<void> {
    while (!isStopped) {
      let [count, totalBytes] = [0, 0]
      for await (const sizeBytes of fileSizes()) {
        totalBytes += sizeBytes
        count += 1
        if (count % filesPerStep === 0) await pause(stepPauseMs)
        if (isStopped) return
      }
      onSize(totalBytes)
      await pause(Math.max(restMs.min, count * restMs.perFile))
    }
  }
  void run()
  return () => {
    isStopped = true
  }
}
