// Validators that lose their home, their database or their signing record, on the simulated network (protocol, "Signing
// again"). Each run ends with all messages final everywhere and without a second signature.
// DISEQ_TEST_POWERS chooses the networks: "1,1,1;3,1,1".
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../src/core/quorum/index.ts'
import type { Fault } from '../../src/simulation/index.ts'
import { crash, passes, type Script, sent, traffic } from './scripted.ts'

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

const restarts = (node: number) => crash(node, atMs + 2 * node, 500, { losesPower: true })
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

function script(powers: readonly number[], faults: readonly Fault[]): Script {
  return { powers, faults, submissions: [500, 1_500, 7_000].map((sentMs) => sent(sentMs, powers.length - 1)) }
}

for (const [name, drawFaults] of Object.entries(cases))
  for (const powers of networks)
    test(`${name}: validators of power ${powers.join(', ')}`, () =>
      passes(script(powers, drawFaults([...powers.keys()].slice(1), needsPerson(powers)))))

test('a validator that is no longer needed signs again without traffic', async () => {
  const { marks } = await passes({
    faults: [loses(0)],
    submissions: [sent(500, 3)],
    operators: { mayDecide: false },
  })
  assert.ok(marks['an empty block was made for a validator that waited for its height'])
})

test('an operator ends the wait for a height that nobody reaches, because another validator has failed meanwhile', async () => {
  const waiting = {
    ...script([1, 1, 1, 1], [loses(0)]),
    distance: { kind: 'uniform', minMs: 50, maxMs: 60 },
    operators: { mayDecide: true },
  } as const
  // A first run shows when the wait begins.
  const waits = (await passes(waiting)).trace.find((line) => line.includes('signing resumes at this height'))
  const gone: Fault = { kind: 'gone', node: 1, atMs: 1 + Number.parseFloat(waits ?? assert.fail()) }
  const { trace } = await passes({ ...waiting, faults: [loses(0), gone] })
  assert.match(trace.join('\n'), /signing resumes at this height.*resume --now/s)
})

test('a validator that resumes one block earlier than it had planned commits to that height too', async () => {
  // It is absent by then, so it commits to its first height while the chain is still one below (K3).
  const lost = { ...loses(0, { atMs: 100 }), forMs: 20_000 }
  for (const seed of [1, 2]) {
    const waiting = {
      seed,
      distance: { kind: 'uniform', minMs: 20, maxMs: 22 },
      operators: { mayDecide: true },
      submissions: traffic(22, 700, [3]),
      healMs: 30_000,
    } as const
    const text = (await passes({ ...waiting, faults: [lost] })).trace.join('\n')
    const first = Number(/signing resumes at this height\D*(\d+)/.exec(text)?.[1])
    const atMs = 1 + Number(new RegExp(`([\\d.]+) node 1 finalizes ${first - 2} `).exec(text)?.[1])
    const { trace } = await passes({ ...waiting, faults: [lost, { kind: 'gone', node: 1, atMs }] })
    assert.match(trace.join('\n'), new RegExp(`resume --now.*resumes at this height\\D*${first - 1}`, 's'))
  }
})
