// Random faults and Byzantine validators against every invariant: the first seeds, and the first with each feature that
// those lack. No test depends on what a particular seed draws.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generateScenario, type Scenario } from '../../../src/simulation/index.ts'
import { checkSeed, testSeeds } from '../../simulation/seeds.ts'

const lastSeed = 24
const tally = testSeeds(1, lastSeed)
testSeeds(1, 2, 'synchronous')

type Feature = (scenario: Scenario) => boolean
const fault =
  (name: string): Feature =>
  ({ faults }) =>
    faults.some(({ kind }) => kind === name)
const behaviour =
  (name: string): Feature =>
  ({ byzantine }) =>
    byzantine.some(({ lies }) => lies.includes(name))

const features: Record<string, Feature> = {
  'many views': fault('selective-loss'),
  'a cut link': fault('link-cut'),
  'lost gossip': fault('gossip-loss'),
  'forged replies': behaviour('reply-forger'),
  'unjustified proposals': behaviour('unjustified-proposer'),
  'a relay that forwards nothing': behaviour('black-hole'),
  'a block interval': ({ settings }) => (settings.blockIntervalMs ?? 0) >= 200,
  'mixed block intervals': ({ blockIntervalsMs }) => new Set(blockIntervalsMs).size > 2,
  'limited bandwidth': ({ hardware }) => hardware?.uplinkMegabits !== undefined,
  'proposals by reference': ({ referenceThresholdBytes }) => referenceThresholdBytes === 0,
  'pruning nodes on a graph': ({ links, eraNodes }) => links !== undefined && eraNodes !== undefined,
  'a retention period': ({ retention = [] }) => retention.length > 0,
  'set changes in the liveness mode': ({ healed, plannedChanges }) =>
    healed !== undefined && plannedChanges.length > 0,
}

const seeds = Array.from({ length: 1_000 }, (_, at) => 1 + at)
for (const [name, has] of Object.entries(features))
  test(`keeps every invariant in the first seed with ${name}`, async () => {
    const seed = seeds.find((seed) => has(generateScenario({ seed }))) ?? assert.fail('no seed has it')
    if (seed > lastSeed) tally.add(await checkSeed(seed))
  })

test('has tried faults and Byzantine validators of most kinds', () => {
  const { faults, heightsUnderFaults } = tally.summary()
  assert.ok(Object.keys(faults).length >= 21, Object.keys(faults).join(', '))
  assert.ok(heightsUnderFaults > 100)
})
