// A closed network's life, drawn from a seed. It stays within the limit of docs/run/permissioned.md: one former validator
// intrudes at a time, unless the restored node has a current checkpoint.
import { Random } from '../../../src/simulation/world/random.ts'
import { type Change, checkpointOf, keysOnly, Story } from './story.ts'
import type { World } from './world.ts'

const eventCount = 7

/** @throws at the first violation. */
export async function runSeed(seed: number, print?: (line: string) => void): Promise<World> {
  const draw = Random.stream(seed, 'shape')
  const story = new Story(seed, { hasSentry: draw.chance(0.3), prunes: draw.chance(0.4) }, print)
  const { world, random } = story
  world.trace(`EVENT launch ${JSON.stringify(world.shape)}`)
  await story.launch()
  for (let count = 0; count < eventCount; count++) {
    if (random.chance(0.4)) story.backUp()
    if (story.former.length > 0) await story.intrude([random.pick(story.former)])
    await random.pick(count < 2 ? [change] : [change, change, restore, restore, halt])(story)
  }
  return world
}

function change(story: Story): Promise<void> {
  const { world, random } = story
  const [removes, sleeper] = random.shuffle(world.members.filter((each) => !world.isHidden(each)))
  const kinds: Change[] = [
    ...(story.canAdd ? [{ adds: true }, { adds: true, removes }, { adds: true, removes }] : []),
    ...(world.members.length > 4 ? [{ removes }, { removes }] : []),
  ]
  if (kinds.length === 0) return halt(story)
  const chosen = {
    ...random.pick(kinds),
    halts: random.pick([false, false, 'at-random', 'at-request'] as const),
  }
  if (sleeper !== undefined && random.chance(0.3))
    return story.sleepThrough(sleeper, () => story.change(chosen))
  return story.change({ ...chosen, expels: random.chance(0.3) })
}

async function restore(story: Story): Promise<void> {
  const { world, random, former } = story
  const lost = random.shuffle(world.running).slice(0, random.pick([1, 1, 2]))
  const checkpoint = random.chance(0.25) ? checkpointOf(world.node(world.host)) : undefined
  if (checkpoint !== undefined) await story.intrude(former)
  const backupOf = (number: number) => (checkpoint ? { ...keysOnly, checkpoint } : story.anyBackupOf(number))
  return story.restore(new Map(lost.map(({ number }) => [number, backupOf(number)])))
}

function halt(story: Story): Promise<void> {
  return story.halt({ isLine: story.random.chance(0.5) })
}
