// Fair order from acknowledgement to position, with a node's default batching. The README quotes these bounds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig } from '../../src/state/home/config.ts'
import { run, type Submission } from '../../src/simulation/index.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { passes, type Script, scripted, sent } from './scripted.ts'

/** Node 0 has a client that sends in a loop, and the others get a message every 25 ms on average. */
function aRace({ validators, loopMs, endMs }): Script {
  const random = new Random(testSeed)
  const submissions: Submission[] = []
  for (let atMs = 1_000; atMs < endMs; atMs += loopMs) submissions.push(sent(atMs, 0))
  for (let atMs = 1_000; atMs < endMs; atMs += 1 + random.below(50))
    submissions.push(sent(atMs, 1 + random.below(validators - 1)))
  return {
    powers: Array(validators).fill(1),
    submissions: submissions.sort((a, b) => a.atMs - b.atMs),
    healMs: endMs,
    settings: defaultConfig(),
    hardware: { syncMs: 2 },
    hasImmediateTries: true,
    holdsCommitments: true,
  }
}

const lan: Script = {
  ...aRace({ validators: 4, loopMs: 4, endMs: 2_500 }),
  distance: { kind: 'uniform', minMs: 0.2, maxMs: 0.6 },
}

test('on a LAN, a message is overtaken only by those sent within 60 ms of its acknowledgement', () =>
  passes({ ...lan, overtakingMaxMs: 60 }))

test('among ten validators around the world, within 300 ms', () =>
  passes({
    ...aRace({ validators: 10, loopMs: 20, endMs: 5_000 }),
    distance: { kind: 'wan' },
    overtakingMaxMs: 300,
  }))

test('the check notices a node that holds its messages back', async () => {
  const slowLink = { kind: 'slow-link', node: 0, atMs: 1_000, delayMs: 120, forMs: 1_000 } as const
  const { violation } = await run(scripted({ ...lan, faults: [slowLink], overtakingMaxMs: 60 }))
  assert.equal(violation?.check, 'fair order')
})
