// Draws latency against load for several runs of `npm run bench:compare -- --output DIR`, as one SVG on standard output:
// `node bench/latency-plot.ts DIR…`.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { plotOf, type StageFigures } from '../src/bench/index.ts'
import type { Turn } from './compare/ratios.ts'

interface Run {
  readonly parameters: { readonly validators: number; readonly coreEach?: true }
  readonly cores: number
  readonly turns: readonly Turn[]
}

function stagesOf(folder: string): StageFigures[] {
  const { parameters, cores, turns }: Run = JSON.parse(readFileSync(join(folder, 'compare.json'), 'utf8'))
  const setup = `${parameters.validators} on ${parameters.coreEach ? parameters.validators : cores}`
  // The latency at the maximum depends on how many messages the generator keeps pending.
  const paced = turns.map(({ figures }) => figures).filter(({ offered }) => offered !== 'max')
  return paced.map((figures) => ({ ...figures, target: `${figures.target}, ${setup}` }))
}

const title = '"4 on 2" means four validators on two cores'
process.stdout.write(plotOf(process.argv.slice(2).flatMap(stagesOf), title))
