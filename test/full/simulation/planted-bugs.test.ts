// The simulator finds bugs that are planted on purpose, at the seeds where it first found them. docs/reliability.md
// lists all of them, and `node test/simulation/find-bugs.ts` searches for each again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as sound from '../../../src/simulation/index.ts'
import { stageOf, withBug } from '../../simulation/plant.ts'
import { plantedBugs } from '../../simulation/planted-bugs.ts'

/** Bugs that are found quickly, with their last seeds. Changes of the code or of the generator move the seeds, so the
 *  test tries others too: the bug has to be found in a bounded search. */
const foundAt: Readonly<Record<string, number>> = {
  'vote-before-sync': 1,
  'proposal-not-persisted': 1,
  'notarize-not-persisted': 1,
  'batch-lost-after-commitment': 1,
  'view-certificate-not-persisted': 1,
  'restart-with-old-record': 3,
  'proposal-lost-after-notarize': 1,
  'quorum-off-by-one': 1,
  'nullify-after-finalize': 3,
  'finalize-after-nullify': 4,
  'missing-notarization-justification': 9,
  'missing-nullification-justification': 6,
  'pool-commitment-not-persisted': 1,
  'next-commitment-lists-this-height': 1,
  'fair-time-as-maximum': 2,
  'duplicate-id-not-skipped': 2,
  'certificate-not-forwarded': 1,
  'nullify-not-persisted': 9,
  'order-by-clamped-time': 6,
  'one-lister-is-enough': 1,
  'leader-not-checked': 1,
  'checkpoint-before-its-pages': 3,
  'cleaned-page-lost': 8,
  'key-in-use-not-heeded': 1,
  'set-of-a-notarized-block': 138,
  'awaited-blocks-not-made': 6,
  'pool-lost-in-repair': 14,
  'recorded-not-sent-again': 6,
  'move-opens-a-gap': 1,
  'needed-one-awaits-a-quorum': 1,
  'needed-one-skips-heights': 1,
  'one-height-kept': 6,
  'lost-commitment-kept': 1,
  'nobody-asked-first': 1,
  'gap-ends-too-low': 6,
  'invented-height-believed': 4,
  'held-signatures-not-recorded': 1,
  'gap-name-ignored': 1,
  'fork-left-ahead': 1,
  'absent-for-ever': 2,
  'shares-by-namespace-alone': 1,
  'skipped-list-unchecked': 1,
  'leaver-off-too-early': 1,
  'line-without-share-for-the-rest': 1,
}

const seedsMax = 60

for (const [name, seed] of Object.entries(foundAt)) {
  test(`finds the planted bug ${name}`, async () => {
    const [stage, planted] = [stageOf(name), await withBug(name)]
    for (const tried of [seed, ...Array.from({ length: seedsMax }, (_, at) => at + 1)]) {
      if ((await stage(planted, tried)) === undefined) continue
      // Other tests run ordinary seeds without a bug.
      if (plantedBugs.some((bug) => bug.name === name && bug.stage !== undefined))
        assert.equal(await stage(sound, tried), undefined, `seed ${tried} fails without the bug too`)
      return
    }
    assert.fail(`seeds up to ${seedsMax} pass with the bug`)
  })
}

for (const { name } of plantedBugs) {
  if (Object.hasOwn(foundAt, name)) continue
  test(`can still plant the bug ${name}`, async () => {
    await withBug(name)
  })
}
