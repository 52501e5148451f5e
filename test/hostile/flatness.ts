// Decides whether a process's open files and resident memory stay flat. Compares the medians of the middle and the last
// third of its uptime. The first third is its warm-up, wherever in the run it started.
// Resident memory shows only a gross leak, but also one in native code or a worker thread, which live-heap.ts cannot see.
import type { Verdict } from './verdict.ts'

export interface Sample {
  readonly atMs: number
  readonly pid: number
  /** The process's own memory, without mapped files, which are the system's cache. */
  readonly memoryBytes: number
  readonly openFiles: number
}

const mebibyte = 2 ** 20
/** Resident memory varies this much between garbage collections. */
const memoryGrowthMax = { factor: 1.2, bytes: 32 * mebibyte }
/** A few more connections and tables are normal. */
const openFilesGrowthMax = 16
/** No node may come near the memory of a small machine. */
const memoryMaxBytes = 1_024 * mebibyte
const samplesMin = 10
/** Memory doubles in the first minutes of a process, which would look like a leak in a younger one. Open files are
 *  judged at any age. */
export const memoryUptimeMinMs = 10 * 60_000

export function judgePeak(samples: readonly Sample[]): Verdict {
  if (samples.length === 0) return { result: 'none', text: 'its process was never sampled' }
  const peak = Math.max(...samples.map(({ memoryBytes }) => memoryBytes))
  return { result: peak > memoryMaxBytes ? 'fail' : 'pass', text: `at most ${inMebibytes(peak)} resident` }
}

export function judgeOpenFiles(samples: readonly Sample[]): Verdict {
  const medians = mediansOf(samples, 'openFiles')
  if (medians === undefined) return { result: 'none', text: 'too few samples of open files' }
  const { middle, last } = medians
  const result = last > middle + openFilesGrowthMax ? 'fail' : 'pass'
  return { result, text: `open files went from ${middle} to ${last}` }
}

export function judgeResidentMemory(samples: readonly Sample[]): Verdict {
  const medians = mediansOf(samples, 'memoryBytes')
  if (medians === undefined || medians.uptimeMs < memoryUptimeMinMs)
    return {
      result: 'none',
      text: `resident memory needs ${memoryUptimeMinMs / 60_000} minutes of one process`,
    }
  const { middle, last } = medians
  const result = last > middle * memoryGrowthMax.factor + memoryGrowthMax.bytes ? 'fail' : 'pass'
  return { result, text: `resident memory went from ${inMebibytes(middle)} to ${inMebibytes(last)}` }
}

/** Of the middle and the last third of the last process's uptime. Undefined if either has too few samples. */
function mediansOf(
  samples: readonly Sample[],
  value: 'memoryBytes' | 'openFiles',
): { uptimeMs: number; middle: number; last: number } | undefined {
  const pid = samples.at(-1)?.pid
  const own = samples.filter((sample) => sample.pid === pid)
  const values = own.map((sample) => sample[value])
  const middle = values.slice(own.length / 3, (2 * own.length) / 3)
  const last = values.slice((2 * own.length) / 3)
  if (middle.length < samplesMin || last.length < samplesMin) return undefined
  const uptimeMs = (own.at(-1)?.atMs ?? 0) - (own[0]?.atMs ?? 0)
  return { uptimeMs, middle: median(middle), last: median(last) }
}

function inMebibytes(bytes: number): string {
  return `${Math.round(bytes / mebibyte)} MiB`
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.floor(sorted.length / 2)] ?? 0
}
