// Seed -> a timed height: its validators, their powers, the Byzantine validators among them, and the disturbance.
import { thresholdsOf } from '../../../src/core/quorum/index.ts'
import { Random } from '../random.ts'
import { SynchronousHeight, type SynchronousHeightOptions } from './synchronous-height.ts'
import { deltaMs } from './synchronous-plotters.ts'

export const disturbances = {
  none: {},
  late: { lateness: 0.24 },
  slow: { slowness: 5 },
  paused: { pauses: 2 },
} as const

export interface SearchOptions extends Pick<SynchronousHeightOptions, 'promise' | 'trace'> {
  /** By default the seed decides. */
  readonly disturbance?: keyof typeof disturbances
}

/** Runs the schedule of a seed. Its `broken` names the first broken promise. */
export function runSynchronousHeight(
  seed: number,
  { disturbance, ...others }: SearchOptions = {},
): SynchronousHeight {
  const random = new Random(seed)
  const count = random.pick([3, 4, 5, 5, 7, 7]) ?? 5
  const isEqual = random.chance(0.4)
  const powers = Array.from({ length: count }, () => (isEqual ? 1 : 1 + random.below(3)))
  const { faultyMax } = thresholdsOf(powers, 'synchronous')
  const byzantineNodes: number[] = []
  let lying = 0
  for (const each of random.shuffled([...powers.keys()])) {
    const power = powers[each] ?? 0
    if (lying + power > faultyMax) continue
    lying += power
    byzantineNodes.push(each)
  }
  const special =
    disturbances[disturbance ?? random.pick(['none', 'none', 'late', 'slow', 'paused']) ?? 'none']
  const world = new SynchronousHeight({ random, powers, byzantineNodes, ...special, ...others })
  world.run(400 * deltaMs)
  if (world.finalId === undefined) world.break('progress', 'the height is never final')
  return world
}
