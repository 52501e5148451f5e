// The soak run's waits for a node's state, and its limit on a stop, catch planted errors.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { homePaths } from '../../../src/state/home/home.ts'
import { withinStopLimit } from '../../hostile/stop-limit.ts'
import { allWell, finalEverywhere, raises, started } from '../../hostile/topology-checks.ts'
import { outcomeOf, settle } from '../../support/damage/outcome.ts'
import { tempDir } from '../../support/scope.ts'
import { genesisOf } from '../../support/set-changes.ts'
import { SignatureLedger } from '../../support/signature-ledger.ts'
import { WireListener } from '../../support/wire-listener.ts'

const healthy = {
  isReady: true,
  health: { sentence: 'All validators online.' },
  signing: { code: 'signing' },
  alarms: [],
}
const alarm = (name: string) => ({ alarms: [{ name, problem: name }] })

/** It responds with each of these changes to a healthy status in turn, and then repeats the last. */
function aNode(...changes: object[]): never {
  return {
    name: 'node',
    isRunning: true,
    log: [],
    start: async () => {},
    tail: () => '',
    json: async () => ({ ...healthy, ...(changes.length > 1 ? changes.shift() : changes[0]) }),
  } as never
}

/** Each reading of the clock is this much later than the one before. */
function tickBy(t: TestContext, stepMs: number): void {
  let readings = 0
  t.mock.method(performance, 'now', () => stepMs * readings++)
}

test('a stop may take 20 s, and no longer', async (t) => {
  const stop = () => withinStopLimit(aNode(), async () => {})
  tickBy(t, 20_000)
  await stop()
  t.mock.reset()
  tickBy(t, 20_001)
  await assert.rejects(stop(), /node took 20001 ms to stop/)
})

test('a listener that has heard no signature does not vouch for the wire', async (t) => {
  const network = { genesis: genesisOf([1]), nodes: [], running: [] }
  const listener = await WireListener.join(t, network, new SignatureLedger())
  assert.throws(() => listener.assertHeard(), /heard no signature/)
})

test("a topology's health check catches an unready node, an offline validator and an alarm", async (t) => {
  tickBy(t, 3_600_000)
  await allWell([aNode(), aNode(alarm('DiseqDiskNearlyFull'))])
  for (const [error, report] of [
    [{ isReady: false, reason: 'behind' }, /node: behind/],
    [{ health: { sentence: 'b is offline.' } }, /node: b is offline/],
    [{ health: undefined }, /node: undefined/],
    [alarm('DiseqNoQuorum'), /node: DiseqNoQuorum/],
  ] as const)
    await assert.rejects(allWell([aNode(), aNode(error)]), report)
})

test('the start of a topology catches a node that raises an alarm on the idle chain', async (t) => {
  tickBy(t, 10_000)
  await assert.rejects(started([aNode({}, alarm('DiseqNoQuorum'))]), /DiseqNoQuorum/)
})

test('the wait for an alarm catches another alarm, and a node that stays ready', async (t) => {
  tickBy(t, 3_600_000)
  const wait = (status: object) => raises(aNode(status), 'DiseqNoQuorum', 1)
  await wait({ isReady: false, ...alarm('DiseqNoQuorum') })
  await assert.rejects(wait({ isReady: false, ...alarm('DiseqNodeBehind') }), /timed out/)
  await assert.rejects(wait(alarm('DiseqNoQuorum')), /timed out/)
})

test('the wait for finality in a topology catches one node that lacks the message', async (t) => {
  tickBy(t, 3_600_000)
  const final = aNode({ state: 'final' })
  await finalEverywhere('a', [final, final])
  await assert.rejects(finalEverywhere('a', [final, aNode({ state: 'pending' })]), /timed out/)
})

test('the outcome of damage tells the kinds of repair apart, and catches damage that goes unnoticed', () => {
  const of = (damage: string, log: string, file = 'LevelDB table') => outcomeOf({ file, damage }, log)
  assert.equal(of('zeroed', 'a table is corrupted'), 'repaired')
  assert.equal(of('zeroed', 'pages are missing; rebuilding them from the blocks'), 'restart')
  assert.equal(of('zeroed', 'the database is corrupted; rebuilding it'), 'rebuilt')
  assert.equal(of('EIO', ''), 'waits')
  assert.equal(of('EIO', 'a table is corrupted'), 'repaired')
  assert.equal(of('truncated', '', 'LevelDB log'), 'repaired')
  assert.throws(() => of('truncated', ''), /unnoticed/)
  assert.throws(() => of('zeroed', '', 'LevelDB log'), /unnoticed/)
})

test('the wait for a repair catches one that does not end, damage without an alarm, and a crash', async (t) => {
  // Two attempts fit into a wait.
  tickBy(t, 100_000)
  const { mock } = t.mock.method(globalThis, 'fetch')
  const wait = ({ status = {}, node = {}, scrubs = 1, unrepaired = 0, failed = [], isAlone = false }) => {
    let passes = 0
    mock.mockImplementation(async () => {
      passes += 2 * scrubs
      return new Response(`diseq_storage_scrubs_total ${passes}\ndiseq_storage_unrepaired ${unrepaired}\n`)
    })
    return settle(Object.assign(aNode(status), { home: tempDir(t) }, node), isAlone, async () => failed)
  }
  const home = tempDir(t)
  mkdirSync(homePaths(home).damagedDatabase)
  const damaged = { unrepaired: 1, status: alarm('DiseqStorageDamaged') }
  assert.equal(await wait({}), true)
  assert.equal(await wait({ ...damaged, isAlone: true }), false)
  const unfinished = [
    { scrubs: 0 },
    { failed: ['/a'] as never },
    { status: { isReady: false } },
    { node: { home } },
    damaged,
  ]
  for (const error of unfinished) await assert.rejects(wait(error), /timed out/)
  await assert.rejects(wait({ unrepaired: 1 }), assert.AssertionError)
  await assert.rejects(wait({ node: { isRunning: false, ending: 1 } }), assert.AssertionError)
})
