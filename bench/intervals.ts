// Prints what each block interval costs and saves on the launch page's network of four validators, as a ratio to that page's interval:
// `node bench/intervals.ts [--intervals 0,100,200] [--duration 60]`, after `npm run build`.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { randomWorkload, runStage, type StageFigures } from '../src/cli/load/index.ts'
import { launchContender } from './compare/diseq-launch.ts'
import { monthGbOf } from './old-home/disk.ts'
import './steal-time.ts'
import { requireKeptUp } from './verdicts.ts'

const { values } = parseArgs({
  options: {
    intervals: { type: 'string', default: '0,100,200' },
    duration: { type: 'string', default: '60' },
  },
})
const launchIntervalMs = 50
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

/** The table's columns after the interval and the load, as absolute values. */
async function columnsOf({ offered, blocksPerSecond, latency, processes }: StageFigures): Promise<number[]> {
  const cores = processes.reduce((sum, { cpuShare }) => sum + cpuShare, 0)
  const monthGb = await monthGbOf({ messages: Number(offered), blocks: blocksPerSecond }, tmpdir())
  return [blocksPerSecond, latency.p50, latency.p99, cores, monthGb]
}

const references: number[][] = []
for (const figures of await measure(launchIntervalMs)) {
  console.error(`${figures.blocksPerSecond.toFixed(0)} blocks/s at ${figures.offered} messages/s`)
  references.push(await columnsOf(figures))
}
console.log('| interval, ms | messages/s | block rate | p50 | p99 | CPU time | disk space |')
console.log('|---:|---:|---:|---:|---:|---:|---:|')
for (const intervalMs of values.intervals.split(',').map(Number))
  for (const [load, figures] of (await measure(intervalMs)).entries()) {
    const ratios = (await columnsOf(figures)).map(
      (value, column) => value / (references[load]?.[column] ?? Number.NaN),
    )
    console.log(
      `| ${[intervalMs, figures.offered, ...ratios.map((ratio) => ratio.toFixed(1))].join(' | ')} |`,
    )
  }
