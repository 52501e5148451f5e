// Nodes that are killed under load: all at once, and in the soak run also at random. hostile.test.ts has the gate's random kills.
import { test } from 'node:test'
import { isLong } from '../../support/extent.ts'
import { crashAllInMidLoad, crashAtRandom } from '../../support/programs/crash-rounds.ts'
import { Random } from '../../support/random.ts'
import { testSeed } from '../../support/seed.ts'

const rounds = isLong ? 20 : 2
const kills = 40

test(`all four killed at once in mid-load, ${rounds} times`, async (t) => {
  await crashAllInMidLoad(t, { rounds })
})

if (isLong)
  test(`nodes killed at random, ${kills} times: nothing accepted is lost, nobody signs twice (seed ${testSeed})`, async (t) => {
    await crashAtRandom(t, { kills, random: new Random(testSeed) })
  })
