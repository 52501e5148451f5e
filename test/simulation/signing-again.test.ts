// Validators that lose their home, their database or their signing record, on the simulated network (protocol, "Signing
// again"). Each run ends with all messages final everywhere and without a second signature.
// DISEQ_TEST_SEEDS says how many seeds run, DISEQ_TEST_POWERS on which networks: "1,1,1;3,1,1".
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../src/quorum/index.ts'
import { type Fault, run, type Scenario, scenarioOf } from '../../src/simulation/index.ts'

const atMs = 3_000
const networks = (process.env.DISEQ_TEST_POWERS ?? '1;1,1,1;1,1,1,1')
  .split(';')
  .map((powers) => powers.split(',').map(Number))

function loses(
  node: number,
  what: { withDatabase?: boolean; isDecided?: boolean; atMs?: number } = {},
): Fault {
  return { kind: 'lost-record', node, atMs, forMs: 400, withDatabase: true, isDecided: false, ...what }
}

const restarts = (node: number): Fault => ({
  ...{ kind: 'crash', node, atMs: atMs + 2 * node, forMs: 500 },
  ...{ moment: 'now', skip: 0, losesPower: true },
})
const losesDatabase = (node: number): Fault => ({ kind: 'flipped-byte', node, atMs, forMs: 400 })

/** Whether only a person can say that the first validator may sign again: it is a quorum alone, or needed where others may
 *  lie. */
function needsPerson(powers: readonly number[]): boolean {
  const { quorum, lyingMax, powerTotal } = thresholdsOf(powers, 'byzantine')
  const [own = 0] = powers
  return own >= quorum || (lyingMax > 0 && powerTotal - own < quorum)
}

/** Faults by name. `others`: all validators but the first. `isDecided`: a person has to say that it may sign again. */
const cases: Record<string, (others: readonly number[], isDecided: boolean) => readonly Fault[]> = {
  'the database is lost while the others restart': (others) =>
    others.length === 0 ? [restarts(0)] : [losesDatabase(0), ...others.map(restarts)],
  // The only validator needs its database.
  'the record is lost': ({ length }, isDecided) => [loses(0, { withDatabase: length > 0, isDecided })],
  'the record is lost in a power cut': (others, isDecided) => [
    loses(0, { withDatabase: others.length > 0, isDecided }),
    ...others.map(restarts),
  ],
  'two records are lost at once, and one operator decides': (others) => [
    loses(0, { withDatabase: others.length > 1, isDecided: true }),
    ...others.slice(0, 1).map((other) => loses(other, { atMs: atMs + 30 })),
  ],
}

function scenario(seed: number, powers: readonly number[], faults: readonly Fault[]): Scenario {
  const submissions = [500, 1_500, 7_000].map((sentMs, at) => ({
    atMs: sentMs,
    node: powers.length - 1,
    messages: [{ timestamp: at, data: Buffer.from(`message ${at}`) }],
  }))
  return {
    ...scenarioOf({ seed, validators: powers.length, faults: [], faultModel: 'byzantine' }),
    ...{ powers, faults, submissions, healMs: 8_000 },
    ...{ observers: 0, newcomers: 0, liars: [], setWishes: [], lateUpgrades: [] },
  }
}

for (const [name, faultsOf] of Object.entries(cases))
  for (const powers of networks)
    for (let seed = 1; seed <= Number(process.env.DISEQ_TEST_SEEDS ?? 1); seed += 1)
      test(`${name}: validators of power ${powers.join(', ')}, seed ${seed}`, async () => {
        const faults = faultsOf(powers.map((_, node) => node).slice(1), needsPerson(powers))
        const report = await run(scenario(seed, powers, faults))
        assert.equal(report.violation, undefined, report.violation?.text)
      })

test('a validator that is no longer needed signs again without traffic', async () => {
  const { heights } = await run(scenario(1, [1, 1, 1, 1], [loses(0)]))
  // Three messages, and the empty blocks up to the height from which it signs.
  assert.ok(heights >= 5, `${heights}`)
})

test('an operator ends the wait for a height that nobody reaches, because another validator has failed meanwhile', async () => {
  const lines: string[] = []
  const early = scenario(1, [1, 1, 1, 1], [loses(0), { kind: 'gone', node: 1, atMs: atMs + 1_200 }])
  const settings = { ...early.settings, emptyBlockIntervalMs: 0 }
  const distance = { kind: 'uniform', minMs: 50, maxMs: 60 } as const
  const report = await run(
    { ...early, settings, distance, operators: { mayDecide: true } },
    { trace: (line) => lines.push(line) },
  )
  assert.equal(report.violation, undefined, report.violation?.text)
  assert.match(lines.join('\n'), /signs from this height on.*resume --now/s)
})
