// Gives some generated runs a block interval: the same one at every node, or a mix.
import type { Scenario } from './scenario.ts'
import { Random } from './world/random.ts'

const restingShare = 0.3
const intervalsMs = [20, 200, 500]

export function withBlockIntervals(scenario: Scenario): Scenario {
  const { seed, faultModel, settings, powers, observers, incoming } = scenario
  const random = Random.stream(seed, 'block intervals')
  if (faultModel === 'synchronous' || !random.chance(restingShare)) return scenario
  if (random.chance(0.5))
    return { ...scenario, settings: { ...settings, blockIntervalMs: random.pick(intervalsMs) } }
  const length = powers.length + observers + incoming
  return { ...scenario, blockIntervalsMs: Array.from({ length }, () => random.pick([0, ...intervalsMs])) }
}
