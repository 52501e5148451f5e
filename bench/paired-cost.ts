// Compares the CPU time of two builds inside one network, where both see the same blocks and the same noise:
// `node bench/paired-cost.ts --baseline CHECKOUT [--candidate .] [--rate 20,600] [--warm-up 25] [--duration 20]
// [--era-blocks 0] [--at-most RATIO]`. Both checkouts must be built. Two validators run each build, and a second network
// swaps their places. The ratio is good to about 2%, where separate runs differ by 15%. Each message is a request of its
// own, except with the rate `max`, which sends arrays of 100 as fast as the nodes accept them. `--size` is in bytes.
// Work that a build causes for its peers, as by sending more frames, falls on both sides: count that in the simulator.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { DiseqTarget, randomWorkload, runStage, type StageFigures } from '../src/cli/load/index.ts'
import { BenchNetwork } from '../src/cli/commands/bench/bench-network.ts'
import './steal-time.ts'
import { conclude, judgeCost, requireKeptUp } from './verdicts.ts'

const text = (value: string) => ({ type: 'string', default: value }) as const
const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    candidate: text('.'),
    rate: text('20,600'),
    size: text('200'),
    'warm-up': text('25'),
    duration: text('20'),
    'era-blocks': text('0'),
    'at-most': text('Infinity'),
  },
})
const rates = values.rate.split(',').map((rate) => (rate === 'max' ? rate : Number(rate)))
const size = Number(values.size)
/** At most 4 MB of small messages are pending. */
const fullLoad = { groupSize: 100, inFlight: 64, pendingMax: Math.max(100, 4e6 / size) }

function mainOf(checkout: string | undefined): string {
  const main = join(resolve(checkout ?? ''), 'dist/cli/main.js')
  if (checkout !== undefined && existsSync(main)) return main
  console.error(checkout === undefined ? '--baseline is required' : `${checkout} is not a built checkout`)
  process.exit(2)
}

const [baseline, candidate] = [mainOf(values.baseline), mainOf(values.candidate)]

/** The candidate's CPU time divided by the baseline's. */
function ratioOf(figures: StageFigures, isCandidate: (index: number) => boolean): number {
  requireKeptUp(figures)
  const { processes, blocksPerSecond, offered } = figures
  const msPerBlock = (side: boolean) =>
    processes.reduce((sum, { cpuShare }, index) => sum + (isCandidate(index) === side ? cpuShare : 0), 0) *
    (1_000 / 2 / blocksPerSecond)
  const [before, after] = [msPerBlock(false), msPerBlock(true)]
  const costs = `baseline ${before.toFixed(2)}, candidate ${after.toFixed(2)}`
  console.log(`${offered}/s in ${blocksPerSecond.toFixed(1)} blocks/s; ms per block and node: ${costs}`)
  return after / before
}

/** One ratio for each rate. */
async function measure(isCandidate: (index: number) => boolean): Promise<number[]> {
  const network = await BenchNetwork.start({
    validators: 4,
    eraBlocks: Number(values['era-blocks']),
    profileTo: undefined,
    env: process.env,
    mainOf: (index) => (isCandidate(index) ? candidate : baseline),
  })
  try {
    const { addresses: nodes, processes } = network
    const ratios: number[] = []
    for (const rate of rates) {
      const form = rate === 'max' ? 'array' : 'single'
      const target = new DiseqTarget({ nodes, reader: nodes.at(-1) ?? '', form, processes })
      const figures = await runStage(target, randomWorkload(size), {
        rate,
        ...(rate === 'max'
          ? fullLoad
          : { groupSize: 1, inFlight: 512, pendingMax: Number.POSITIVE_INFINITY }),
        warmUpMs: 1_000 * Number(values['warm-up']),
        durationMs: 1_000 * Number(values.duration),
        drainMs: 20_000,
        onProgress: console.error,
      })
      ratios.push(ratioOf(figures, isCandidate))
    }
    return ratios
  } finally {
    await network.stop()
  }
}

const [first, second] = [await measure((index) => index % 2 === 1), await measure((index) => index % 2 === 0)]
const verdicts = rates.map((rate, at) => {
  const ratio = Math.sqrt((first[at] ?? Number.NaN) * (second[at] ?? Number.NaN))
  console.log(`${rate}/s: candidate ÷ baseline = ${ratio.toFixed(3)}`)
  return judgeCost(ratio, Number(values['at-most']))
})
conclude(verdicts)
