// Attributes each gap of more than 30 ms in a node's event loop to its cause. Preload it into the nodes of any benchmark:
// `GAPS=FILE NODE_OPTIONS=--import=$PWD/bench/gaps.mjs npm run bench:compare -- …`. When a node exits, it appends the gaps
// after its first 30 s to FILE, in milliseconds.
import { appendFileSync } from 'node:fs'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { isMainThread } from 'node:worker_threads'

const [gapMinMs, warmUpMs, tickMs] = [30, 30_000, 10]
/** Sweeping goes on for about this long after a full collection's pause. */
const sweepingMs = 100

function readTimes() {
  const msOf = ({ user, system }) => (user + system) / 1_000
  return { wall: performance.now(), main: msOf(process.threadCpuUsage()), all: msOf(process.cpuUsage()) }
}

/** @param collections a full one lasts from the start of its marking. */
export function causeOf({ start, wall, main, all }, collections) {
  const during = collections.filter(({ from, to }) => from < start + wall && to > start)
  if (during.some(({ isFull }) => isFull)) return 'full collection'
  if (during.some(({ from, to }) => to - from > wall / 2)) return 'young collection'
  if (main > wall / 2) return 'main thread'
  return all > wall / 2 ? 'other threads' : 'no CPU time'
}

function watch(file) {
  const [gaps, collections] = [[], []]
  let markingFrom = Number.POSITIVE_INFINITY
  new PerformanceObserver((list) => {
    for (const { startTime: from, duration, detail } of list.getEntries()) {
      const to = from + duration
      if (detail.kind === constants.NODE_PERFORMANCE_GC_INCREMENTAL) markingFrom = Math.min(markingFrom, from)
      else if (detail.kind !== constants.NODE_PERFORMANCE_GC_MAJOR) collections.push({ from, to })
      else {
        collections.push({ from: Math.min(markingFrom, from), to: to + sweepingMs, isFull: true })
        markingFrom = Number.POSITIVE_INFINITY
      }
    }
  }).observe({ entryTypes: ['gc'] })
  let last = readTimes()
  setInterval(() => {
    const now = readTimes()
    const gap = { start: last.wall, wall: now.wall - last.wall, main: now.main - last.main, all: now.all - last.all }
    if (gap.wall > gapMinMs && gap.start > warmUpMs) gaps.push(gap)
    last = now
  }, tickMs).unref()
  process.on('exit', () => {
    const lines = [...Map.groupBy(gaps, (gap) => causeOf(gap, collections))].map(
      ([cause, own]) => `  ${cause}: ${own.map(({ wall }) => Math.round(wall)).join(' ')}\n`,
    )
    appendFileSync(file, `process ${process.pid}, ${Math.round(process.uptime())} s\n${lines.join('')}`)
  })
}

if (isMainThread && process.argv.includes('start')) watch(process.env.GAPS ?? 'gaps.txt')
