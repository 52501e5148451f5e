// A validator loses data after it signed, and before the height is over (protocol D1, D11, D12). The chain has to go on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Fault, run, type Scenario, scenarioOf } from '../../src/simulation/index.ts'

/** The first validator takes a message at 3 s. The last node takes one before and one after. */
async function goesOn(validators: number, faults: Fault[], changes: Partial<Scenario> = {}): Promise<void> {
  const base = scenarioOf({ seed: 1, validators, faults: [], faultModel: 'byzantine' })
  const last = validators + (changes.observers ?? 0) - 1
  const lines: string[] = []
  const { violation } = await run(
    {
      ...base,
      ...{ observers: 0, newcomers: 0, liars: [], setWishes: [], lateUpgrades: [], standbys: [] },
      ...{
        powers: Array(validators).fill(1),
        hasRealCrypto: false,
        healMs: 9_000,
        settleMs: 120_000,
        faults,
      },
      settings: { ...base.settings, emptyBlockIntervalMs: 0 },
      distance: { kind: 'uniform', minMs: 5, maxMs: 6 },
      submissions: [1_000, 3_000, 8_000].map((atMs, at) => ({
        atMs,
        node: atMs === 3_000 ? 0 : last,
        messages: [{ timestamp: at, data: Buffer.from(`m${at}`) }],
      })),
      ...changes,
    },
    { trace: (line) => lines.push(line) },
  )
  assert.equal(violation, undefined, violation?.text)
  assert.deepEqual(
    lines.filter((line) => line.includes('contradict each other')),
    [],
  )
}

const cutOff = (atMs: number, forMs: number): Fault => ({ kind: 'partition', groups: [[], [0]], atMs, forMs })

test('the only validator goes on after a repair, whichever write was its last', async () => {
  for (let skip = 2; skip <= 10; skip += 1)
    await goesOn(1, [
      { kind: 'crash', node: 0, atMs: 2_990, forMs: 2_000, moment: 'after-write', skip, losesPower: false },
      { kind: 'damaged-database', node: 0, atMs: 4_000, forMs: 0, lost: 0 },
    ])
})

test('three go on when the others have a commitment, and nobody has its batch; a follower convicts nobody', () =>
  goesOn(3, [cutOff(2_900, 300), { kind: 'flipped-byte', node: 0, atMs: 3_420, forMs: 0 }], { observers: 1 }))

test('a node that stands by goes on when the first one is gone with its batch', () =>
  goesOn(
    3,
    [
      { kind: 'crash', node: 3, atMs: 1_500, forMs: 200, moment: 'now', skip: 0, losesPower: false },
      cutOff(2_900, 600),
      { kind: 'gone', node: 0, atMs: 3_300 },
    ],
    { observers: 1, standbys: [{ node: 3, validator: 0 }] },
  ))

test('a forgotten commitment counts again when its batch comes back', () =>
  goesOn(
    3,
    [
      { kind: 'crash', node: 3, atMs: 1_500, forMs: 200, moment: 'now', skip: 0, losesPower: false },
      cutOff(2_900, 40_000),
    ],
    { observers: 1, standbys: [{ node: 3, validator: 0 }], healMs: 45_000 },
  ))
