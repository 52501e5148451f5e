// Compares the throughput of two built checkouts at full load: `node bench/paired-throughput.ts BASELINE CANDIDATE
// [--size 200] [--pairs 12]`. Each runs a network of its own, and the load alternates between them every few seconds, so
// both see the same drift in the machine's speed. Unlike paired-cost.ts, this counts the work that a build causes for peers.
import { parseArgs } from 'node:util'
import { DiseqTarget, randomWorkload, runStage } from '../src/cli/load/index.ts'
import { BenchNetwork } from '../src/cli/commands/bench/bench-network.ts'
import { builtMain } from './compare/diseq.ts'
import { orderOf } from './compare/ratios.ts'
import './steal-time.ts'
import { requireKeptUp } from './verdicts.ts'

const warmUpPairs = 2
const { values, positionals } = parseArgs({
  options: { size: { type: 'string', default: '200' }, pairs: { type: 'string', default: '12' } },
  allowPositionals: true,
})
if (positionals.length !== 2 || !(Number(values.pairs) >= 1)) {
  console.error('Usage: node bench/paired-throughput.ts BASELINE CANDIDATE [--size BYTES] [--pairs COUNT]')
  process.exit(2)
}

/** Messages/s of one burst, until its last message is final. */
async function burst({ addresses: nodes }: BenchNetwork): Promise<number> {
  const target = new DiseqTarget({ nodes, reader: nodes.at(-1) ?? '', form: 'array' })
  const startedMs = performance.now()
  const stage = await runStage(target, randomWorkload(Number(values.size)), {
    rate: 'max',
    groupSize: 100,
    inFlight: 64,
    pendingMax: 20_000,
    warmUpMs: 0,
    durationMs: 3_000,
    drainMs: 20_000,
    onProgress: console.error,
  })
  requireKeptUp(stage)
  return (1_000 * stage.accepted) / (performance.now() - startedMs)
}

const networks: BenchNetwork[] = []
const logRatios: number[] = []
try {
  for (const main of positionals.map((checkout) => builtMain(checkout)))
    networks.push(
      await BenchNetwork.start({ validators: 4, profileTo: undefined, env: process.env, mainOf: () => main }),
    )
  for (let pair = 0; pair < warmUpPairs + Number(values.pairs); pair++) {
    const rates: number[] = []
    for (const network of orderOf(networks, pair)) rates[networks.indexOf(network)] = await burst(network)
    const [baseline = Number.NaN, candidate = Number.NaN] = rates
    console.log(`messages/s: baseline ${baseline.toFixed(0)}, candidate ${candidate.toFixed(0)}`)
    if (pair >= warmUpPairs) logRatios.push(Math.log(candidate / baseline))
  }
} finally {
  await Promise.all(networks.map((network) => network.stop()))
}

const count = logRatios.length
const mean = logRatios.reduce((sum, value) => sum + value, 0) / count
const variance = logRatios.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (count - 1)
const margin = 2 * Math.sqrt(variance / count)
console.log(
  `candidate ÷ baseline = ${Math.exp(mean).toFixed(2)} ± ${margin.toFixed(2)} (two standard errors)`,
)
