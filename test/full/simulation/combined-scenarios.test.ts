// Features of a node in combination, on the simulated network. Marks show that each run reaches what it is made for.
// Of the table of signing again every 57th case runs; DISEQ_TEST_EVERY=1 runs all.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Mark } from '../../../src/util/marks.ts'
import {
  type Fault,
  run,
  type CombinedScenarioName,
  generateScenario,
  signingCases,
  withCombinedScenario,
  withSigningCase,
} from '../../../src/simulation/index.ts'
import { crash, passes, type Script, scripted, traffic } from '../../simulation/scripted.ts'
import { testSeed } from '../../support/seed.ts'

const submissions = traffic(40, 150, [0, 1, 2, 3])
const seam = (name: CombinedScenarioName) => withCombinedScenario(scripted({ submissions }), name)

async function reaches(script: Script, mark: Mark): Promise<void> {
  const { marks } = await passes(script)
  assert.ok(marks[mark], `never reached: ${mark}`)
}

for (const [name, mark] of [
  ['fork', 'a node met two final blocks of one height'],
  ['late votes', 'a leader proposed a block of an earlier view again'],
  ['flipped bits', 'a running node asked peers for a damaged block'],
  ['loss in turn', 'an empty block was made for a validator that waited for its height'],
] as const)
  test(`keeps every invariant in the seam "${name}"`, () => reaches(seam(name), mark))

test('keeps every invariant in the seam "era borders"', () => {
  const scenario = seam('era borders')
  // With some seeds the late node starts before its peers have pruned, and then it needs no state sync.
  const faults = scenario.faults.map((fault) =>
    fault.kind === 'crash' ? { ...fault, forMs: scenario.healMs } : fault,
  )
  return reaches({ ...scenario, faults }, 'a node joined at an era')
})

test('keeps every invariant while a shared signer is restarted and restored at random', () =>
  passes(seam('signer faults')))

test('a node that is cut off while it joins an era starts over', async () => {
  const scenario = seam('cut while joining')
  const others = scenario.faults.filter(({ kind }) => kind !== 'partition')
  // A run without the cut shows when the node begins to join. Up to the cut, the second run is the same.
  const { trace } = await passes({ ...scenario, faults: others, healMs: 9_000 })
  const atMs =
    1 +
    Number.parseFloat(
      trace.find((line) => line.includes('state sync: joining at the latest era')) ?? assert.fail(),
    )
  const faults = scenario.faults.map((fault) => (fault.kind === 'partition' ? { ...fault, atMs } : fault))
  await reaches({ ...scenario, faults }, 'a node began to join anew, because nobody had the rest any more')
})

/** Validator 0 has a standby node. One of the two is damaged, and all other nodes lose power. */
function standbyWith(node: number, ...damage: Fault[]): Script {
  const powerCut = [0, 1, 2, 3, 4].flatMap((other) =>
    other === node ? [] : crash(other, 3_001, 200, { losesPower: true }),
  )
  return {
    submissions,
    observers: 1,
    standbys: [{ node: 4, validator: 0 }],
    faults: [...damage, ...powerCut],
  }
}

for (const [name, node] of Object.entries({ active: 0, standby: 4 })) {
  test(`a validator's ${name} node repairs its database while all others lose power`, () =>
    reaches(
      standbyWith(node, { kind: 'damaged-database', node, atMs: 3_000, lost: 0, forMs: 300 }),
      'a repair read a block from the damaged database',
    ))

  test(`a validator's ${name} node syncs to a checkpoint while all others lose power`, () =>
    reaches(
      standbyWith(
        node,
        { kind: 'checkpoint', node, atMs: 2_500 },
        { kind: 'flipped-byte', node, atMs: 3_000, forMs: 300 },
      ),
      'a node reached the block of its checkpoint',
    ))
}

const every = Number(process.env.DISEQ_TEST_EVERY ?? 57)
for (const [at, given] of signingCases().entries()) {
  if (at % every !== 0) continue
  const { event, faultModel = 'byzantine', powers, isBusy, trouble } = given
  const seed = testSeed + at
  test(`${event}: ${faultModel}, powers ${powers}, ${isBusy ? 'busy' : 'idle'}, trouble ${trouble}, seed ${seed}`, async () => {
    const { violation, isVacuous } = await run(withSigningCase(generateScenario({ seed, faults: [] }), given))
    assert.equal(violation, undefined, violation?.text)
    assert.equal(isVacuous, false)
  })
}
