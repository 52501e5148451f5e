// Decides whether memory and open files stay flat. Compares the medians of the middle and the last third of one
// process's uptime. The first third is its warm-up, wherever in the run it started.

export interface Sample {
  readonly atMs: number
  readonly pid: number
  /** The process's own memory, without mapped files, which are the system's cache. */
  readonly memoryBytes: number
  readonly openFiles: number
}

export interface Flatness {
  readonly uptimeMs: number
  readonly memoryBytes: readonly [middle: number, last: number]
  readonly openFiles: readonly [middle: number, last: number]
}

const mebibyte = 2 ** 20
/** A heap varies between garbage collections. A leak with each message, block or connection exceeds this within an
 *  hour. */
export const memoryGrowthMax = { factor: 1.2, bytes: 32 * mebibyte }
/** A few more connections and tables are normal. */
export const openFilesGrowthMax = 16
/** No node may come near the memory of a small machine. */
export const memoryMaxBytes = 1_024 * mebibyte
const samplesMin = 10
/** Memory doubles in the first minutes of a process, which would look like a leak in a younger one. Open files are
 *  judged at any age. */
export const memoryUptimeMinMs = 10 * 60_000

/** Medians of the middle and the last third of the last process's uptime. Undefined if either has too few samples. */
export function flatnessOf(samples: readonly Sample[]): Flatness | undefined {
  const pid = samples.at(-1)?.pid
  const own = samples.filter((sample) => sample.pid === pid)
  const uptimeMs = (own.at(-1)?.atMs ?? 0) - (own[0]?.atMs ?? 0)
  const middle = own.slice(own.length / 3, (2 * own.length) / 3)
  const last = own.slice((2 * own.length) / 3)
  if (middle.length < samplesMin || last.length < samplesMin) return undefined
  const both = (of: (sample: Sample) => number): [number, number] => [
    median(middle.map(of)),
    median(last.map(of)),
  ]
  return {
    uptimeMs,
    memoryBytes: both((sample) => sample.memoryBytes),
    openFiles: both((sample) => sample.openFiles),
  }
}

/** A message for each value that grew beyond its bound. */
export function growthOf({ uptimeMs, memoryBytes, openFiles }: Flatness): string[] {
  const found: string[] = []
  const { factor, bytes } = memoryGrowthMax
  if (uptimeMs >= memoryUptimeMinMs && memoryBytes[1] > memoryBytes[0] * factor + bytes)
    found.push(`memory grew from ${inMebibytes(memoryBytes[0])} to ${inMebibytes(memoryBytes[1])}`)
  if (openFiles[1] > openFiles[0] + openFilesGrowthMax)
    found.push(`open files grew from ${openFiles[0]} to ${openFiles[1]}`)
  return found
}

export function inMebibytes(bytes: number): string {
  return `${Math.round(bytes / mebibyte)} MiB`
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.floor(sorted.length / 2)] ?? 0
}
