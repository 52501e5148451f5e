// Searches for the slow validators that cost a simulated network most, compared with the same validators offline:
// `node bench/slow-validators.ts [--validators 4,10] [--network lan,city,regions] [--load light,busy] [--seed 1]
// [--steps 20] [--warm-up 50] [--blocks 150] [--references]`. Prints every trial and the worst one, and exits with 1 if
// that misses the target, or with 4 if no validator may be faulty. Times are the simulation's, so the load
// of the machine changes nothing.
import { parseArgs } from 'node:util'
import { defaultConfig } from '../src/state/home/config.ts'
import { type Setup, searchSlowness, severityOf, type Trial } from '../src/simulation/index.ts'
import type { Verdict } from '../test/hostile/verdict.ts'
import { conclude, judgeSlowness } from './verdicts.ts'

const text = (value: string) => ({ type: 'string', default: value }) as const
const { values } = parseArgs({
  options: {
    validators: text('4,10'),
    network: text('lan,city,regions'),
    load: text('light,busy'),
    seed: text('1'),
    steps: text('20'),
    'warm-up': text('50'),
    blocks: text('150'),
    references: { type: 'boolean', default: false },
  },
})

function describe({ slowdown, p50Ms, p99Ms, ledShare, slowness }: Trial): string {
  const parameters = Object.entries(slowness.kind === 'stalling' ? slowness.tactics : slowness)
    .filter(([name, value]) => name !== 'kind' && value !== 0)
    .map(([name, value]) => `${name} ${Number(Number(value).toFixed(1))}`)
  const p50 = `p50 ${p50Ms.toFixed(0)} ms (${slowdown.p50.toFixed(2)} ×)`
  const p99 = `p99 ${p99Ms.toFixed(0)} ms (${slowdown.p99.toFixed(2)} ×)`
  return `${p50}, ${p99}, led ${(100 * ledShare).toFixed(0)}%: ${slowness.kind}, ${parameters.join(', ')}`
}

async function search(setup: Setup): Promise<Verdict> {
  console.log(`${setup.validators} validators, ${setup.network}, ${setup.load}, seed ${setup.seed}`)
  const severities: number[] = []
  let worst: Trial | undefined
  for await (const trial of searchSlowness(setup, Number(values.steps))) {
    console.log(`  ${describe(trial)}`)
    severities.push(severityOf(trial))
    if (worst === undefined || severityOf(trial) > severityOf(worst)) worst = trial
  }
  if (worst === undefined) throw new Error('no trial ran')
  console.log(`  worst: ${describe(worst)}`)
  return judgeSlowness(setup.validators, severities)
}

const common = {
  settings: defaultConfig(),
  seed: Number(values.seed),
  warmUpBlocks: Number(values['warm-up']),
  blocks: Number(values.blocks),
  usesReferences: values.references,
}
const verdicts: Verdict[] = []
for (const validators of values.validators.split(',').map(Number))
  for (const network of values.network.split(',') as Setup['network'][])
    for (const load of values.load.split(',') as Setup['load'][])
      verdicts.push(await search({ ...common, validators, network, load }))
conclude(verdicts)
