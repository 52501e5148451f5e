// Gives some generated runs a block interval: the same one at every node, or a mix. The other runs have the default pace.
import type { Scenario } from './scenario.ts'
import { Random } from './world/random.ts'

const intervalShare = 0.4
const intervalsMs = [0, 20, 200, 500]

export function withBlockIntervals(scenario: Scenario): Scenario {
  const { seed, faultModel, settings, powers, observers, incoming } = scenario
  const random = Random.stream(seed, 'block intervals')
  if (faultModel === 'synchronous' || !random.chance(intervalShare)) return scenario
  if (random.chance(0.5))
    return { ...scenario, settings: { ...settings, blockIntervalMs: random.pick(intervalsMs) } }
  const length = powers.length + observers + incoming
  return { ...scenario, blockIntervalsMs: Array.from({ length }, () => random.pick([null, ...intervalsMs])) }
}
