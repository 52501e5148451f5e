// Simulated closed networks: former validators neither read nor write, and the chain stays live (protocol C2 and C7).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runSeed } from '../../support/closed-network/seeded.ts'
import { keysOnly, Story } from '../../support/closed-network/story.ts'
import { isLong } from '../../support/extent.ts'
import { testSeed } from '../../support/seed.ts'

async function launched(shape = {}): Promise<Story> {
  const story = new Story(testSeed, { hasSentry: false, prunes: false, ...shape })
  await story.launch()
  return story
}

test('an expelled founder gets nothing from a node that slept through it, or from one that state-syncs', async () => {
  const story = await launched({ prunes: true })
  const { world } = story
  await story.change({ adds: true })
  await story.change({ adds: true, removes: 2, expels: true })
  await story.sleepThrough(0, () => story.change({ removes: 3 }))
  for (let round = 0; round < 40 && world.nodes[0].store?.firstHeight === 1; round++) await world.settle()
  await story.restore(new Map([[1, keysOnly]]))
  assert.ok(world.attempts > 0 && world.stateSyncs > 0)
})

test('a restored founder finds the validators after all the others have rotated their keys', async () => {
  const story = await launched()
  for (const removes of [1, 2, 3]) await story.change({ adds: true, removes })
  await story.restore(new Map([[0, keysOnly]]))
})

test('a bare quorum with a sentry resumes after every node has restarted in a long halt', async () => {
  await (await launched({ hasSentry: true })).halt({ isLine: true })
})

test('a chain that halts at a change request resumes, although the incoming validator reaches only its host', async () => {
  const story = await launched()
  for (const removes of [2, 3])
    await story.sleepThrough(1, () => story.change({ adds: true, removes, halts: 'at-request' }))
})

test('an idle closed network stays confirmed, and a former validator stays out', async () => {
  const story = await launched()
  await story.change({ adds: true, removes: 3 })
  await story.world.run(5_000)
  await story.world.run(630_000, () => {
    assert.ok(!story.world.nodes[0].guard?.access.withholdsFrom(story.world.nodes[4].peerId))
    return false
  })
  await story.world.settle()
})

test('a message that a restored follower drops in state sync is final after a resend', async () => {
  assert.equal((await runSeed(17504322925)).resends, 3)
})

for (let at = 0; at < (isLong ? 100 : 2); at++) {
  const seed = 100 * testSeed + at
  test(`a closed network's life, from seed ${seed}`, async () => void (await runSeed(seed)))
}
