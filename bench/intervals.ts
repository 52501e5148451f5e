// Prints what each block interval costs and saves on the launch page's network of four validators:
// `node bench/intervals.ts [--intervals 0,50,100,200] [--duration 60]`, after `npm run build`.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { randomWorkload, runStage, type StageFigures } from '../src/bench/index.ts'
import { launchContender } from './compare/diseq-launch.ts'
import { monthGbOf } from './old-home/disk.ts'
import './steal-time.ts'
import { requireKeptUp } from './verdicts.ts'

const { values } = parseArgs({
  options: {
    intervals: { type: 'string', default: '0,50,100,200' },
    duration: { type: 'string', default: '60' },
  },
})
/** The heavier load comes first, because it warms the nodes up sooner. */
const loads = [
  { rate: 100, warmUpMs: 25_000 },
  { rate: 20, warmUpMs: 1_000 },
]

async function measure(intervalMs: number): Promise<StageFigures[]> {
  const network = await launchContender({ form: 'single', validators: 4, intervalMs }).start(
    async (port) => port,
  )
  try {
    const stages: StageFigures[] = []
    for (const load of loads) {
      const figures = await runStage(network.target, randomWorkload(200), {
        ...load,
        groupSize: 1,
        inFlight: 64,
        pendingMax: Number.POSITIVE_INFINITY,
        durationMs: 1_000 * Number(values.duration),
        drainMs: 20_000,
        onProgress: console.error,
      })
      requireKeptUp(figures)
      if (figures.accepted < figures.sent) throw new Error(`not every message was accepted at ${load.rate}/s`)
      stages.unshift(figures)
    }
    return stages
  } finally {
    await network.stop()
  }
}

console.log('| interval, ms | messages/s | blocks/s | p50 ms | p99 ms | cores per node | GB a month |')
console.log('|---:|---:|---:|---:|---:|---:|---:|')
for (const intervalMs of values.intervals.split(',').map(Number)) {
  for (const { offered, blocksPerSecond, latency, processes } of await measure(intervalMs)) {
    const cores = processes.reduce((sum, { cpuShare }) => sum + cpuShare, 0) / processes.length
    const monthGb = await monthGbOf({ messages: Number(offered), blocks: blocksPerSecond }, tmpdir())
    const whole = [intervalMs, Number(offered), blocksPerSecond, latency.p50, latency.p99].map(Math.round)
    console.log(`| ${[...whole, cores.toFixed(2), Math.round(monthGb)].join(' | ')} |`)
  }
}
