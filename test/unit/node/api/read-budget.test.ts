// The read budget on a simulated clock.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  inTurn,
  type Lane,
  ReadBudget,
  type ReadLimits,
  ReadRefused,
} from '../../../../src/node/api/budget/read-budget.ts'
import { callsTo } from '../../../support/api-calls.ts'

class FakeSocket extends EventEmitter {
  destroyed = false

  destroy(): void {
    this.destroyed = true
    this.emit('close')
  }
}

async function settle(turns = 100): Promise<void> {
  for (let turn = 0; turn < turns; turn++) await nextTurn()
}

function aBudget(t: TestContext, limits: Partial<ReadLimits> = {}) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const clock = { nowMs: 0 }
  const budget = new ReadBudget({ memoryBytes: 1_000, turnsPerLane: 1, now: () => clock.nowMs, ...limits })
  const served: string[] = []
  return {
    budget,
    clock,
    served,
    pass: async (ms: number) => {
      clock.nowMs += ms
      t.mock.timers.tick(ms)
      await settle(10)
    },
    /** Resolves with whether the read was served. */
    read: (
      name: string,
      { client = name, socket = new FakeSocket(), lane = 'backlog' as Lane, costMs = 1 } = {},
    ) =>
      inTurn(budget.open(client, socket).begin(lane), async () => {
        served.push(name)
        clock.nowMs += costMs
        await nextTurn()
        return true
      }).catch((error: unknown) => (error instanceof ReadRefused ? false : Promise.reject(error))),
    hold: (client: string, length: number) => {
      const socket = new FakeSocket()
      budget.open(client, socket).hold({ length })
      return socket
    },
    occupy: (lane: Lane = 'backlog') => budget.open('occupant', new FakeSocket()).begin(lane),
  }
}

test('a client with many waiting reads gets no more time than one with few', async (t) => {
  const { read, served, occupy } = aBudget(t)
  const turn = await occupy()
  const reads = [...'aaaaaaaa'].map((name) => read(name, { costMs: 10 }))
  reads.push(...[...'bbbb'].map((name) => read(name, { costMs: 5 })))
  turn.end()
  await Promise.all(reads)
  assert.equal([...served.slice(0, 6)].sort().join(''), 'aabbbb')
})

test('among the connections of one client, the one whose last read was cheap goes first', async (t) => {
  const { read, served, occupy } = aBudget(t)
  const sockets = { x: new FakeSocket(), y: new FakeSocket(), z: new FakeSocket(), cheap: new FakeSocket() }
  const round = () =>
    Object.entries(sockets).map(([name, socket]) =>
      read(name, { client: 'proxy', socket, costMs: name === 'cheap' ? 1 : 50 }),
    )
  await Promise.all(round())
  const turn = await occupy()
  const reads = round()
  turn.end()
  await Promise.all(reads)
  assert.deepEqual(served.slice(4), ['x', 'cheap', 'y', 'z'])
})

test('single and live reads do not queue behind a backlog, whose pages shrink while others wait', async (t) => {
  const { budget, read, served, occupy, pass } = aBudget(t)
  const lone = await occupy()
  const [next, last] = [occupy(), read('backlog', { client: 'occupant' })]
  await Promise.all([read('single', { lane: 'single' }), read('live', { lane: 'live' })])
  assert.deepEqual(served, ['single', 'live'])
  lone.end()
  const contended = await next
  assert.deepEqual([lone.pageShare, contended.pageShare], [1, 1 / 8])
  contended.end()
  await last

  for (const height of [8, 9]) budget.noteBlock(height)
  const lanes = () => [7, 8, 9, 10].map((from) => budget.laneFrom(from, 9))
  assert.deepEqual(lanes(), ['backlog', 'live', 'live', 'live'])
  await pass(2_001)
  assert.deepEqual(lanes(), ['backlog', 'backlog', 'live', 'live'])
})

test('a reader that disconnects costs nothing more, whether it waits or reads', async (t) => {
  const { budget, read, served } = aBudget(t)
  const [reading, waiting] = [new FakeSocket(), new FakeSocket()]
  const turn = await budget.open('a', reading).begin('backlog')
  const [gone, staying] = [read('gone', { socket: waiting }), read('staying')]
  waiting.destroy()
  assert.equal(budget.figures().waiting.backlog, 1)
  reading.destroy()
  await assert.rejects(turn.pause(), ReadRefused)
  assert.deepEqual([await gone, await staying, await read('late', { socket: waiting })], [false, true, false])
  assert.deepEqual([served, budget.figures().refusedCount], [['staying'], 0])
})

test('a request is refused after its wait, or if its client fills the queue; a stream waits on', async (t) => {
  const { budget, read, occupy, pass } = aBudget(t, { waitingMax: 3 })
  const turn = await occupy()
  const stream = budget.open('a', new FakeSocket()).begin('backlog', 'stream')
  const waiting = [read('a'), read('a')]
  assert.equal(await read('a'), false)
  waiting.push(read('b'))
  await pass(14_999)
  assert.equal(budget.figures().waiting.backlog, 4)
  await pass(250)
  assert.deepEqual(await Promise.all(waiting), [false, false, false])
  turn.end()
  ;(await stream).end()
  assert.equal(budget.figures().refusedCount, 4)
})

test('replies count as memory until they have left, and shared ones count once', async (t) => {
  const { budget, read, served, hold } = aBudget(t)
  const shared = { length: 250 }
  const releases = ['a', 'b'].map((client) => budget.open(client, new FakeSocket()).hold(shared))
  hold('c', 250)
  hold('c', 1_000_000)
  assert.equal(budget.figures().unsentBytes, 750)
  const backlog = read('backlog')
  await read('single', { lane: 'single' })
  releases[0]?.()
  await settle()
  assert.deepEqual(served, ['single'])
  releases[1]?.()
  assert.equal(await backlog, true)
})

test('slow readers keep a quarter of the memory against others, in equal shares', async (t) => {
  const { budget, read, served, hold, pass } = aBudget(t)
  const many = Array.from({ length: 7 }, () => hold('many', 100))
  const one = hold('one', 100)
  await pass(60_000)
  assert.equal(budget.figures().disconnectedCount, 0, 'nobody needs the memory')
  const fresh = hold('many', 100)
  void read('other')
  await pass(250)
  assert.deepEqual(served, ['other'])
  assert.deepEqual(
    [...many, one, fresh].map(({ destroyed }) => destroyed),
    [false, true, true, true, true, true, true, false, false],
  )
})

test('a long read runs in short slices, and rests half of the time only while the chain is active', async (t) => {
  const { budget, clock, occupy, pass, read } = aBudget(t)
  let workedMs = 0
  let isOver = false
  const working = inTurn(occupy(), async (pace) => {
    while (!isOver && !t.signal.aborted) {
      if (pace.isDue()) await pace.pause()
      clock.nowMs += 0.125
      workedMs += 0.125
    }
  })
  await settle(5)
  const before = workedMs
  await settle(400)
  assert.equal(workedMs - before, 400 * 0.5, 'one slice in each iteration of the event loop')

  budget.noteBlock(1)
  await settle(400)
  const [startMs, rested] = [clock.nowMs, workedMs]
  while (clock.nowMs < startMs + 400) await pass(1)
  const share = (workedMs - rested) / (clock.nowMs - startMs)
  assert.ok(share > 0.45 && share < 0.55, String(share))
  assert.equal(await read('urgent', { lane: 'single' }), true, 'it needs no timer')
  isOver = true
  await pass(100)
  await working
})

test('every route that reads stored data waits for the budget, and then gets 503; the others do not', async (t) => {
  const { budget, occupy, pass } = aBudget(t)
  const { node, get, post } = callsTo(t, { readBudget: budget })
  for (let made = 0; made < 3; made++) node.finalise()
  await get('/v1/status')
  const turns = await Promise.all((['single', 'live', 'backlog'] as const).map(occupy))
  node.rangeAttestations = (_, read) => read(async () => undefined)
  const hash = 'ab'.repeat(32)
  const single = [
    ...['/v1/blocks/1', '/v1/blocks/1/order', '/get/block/1', '/get/pool', '/get/commitments', '/v1/pool'],
    ...[`/v1/messages/${hash}/proof`, `/v1/messages/${hash}?data=true`, `/v1/trie/${hash}/proof`],
    ...[`/v1/trie/${hash}/range-proof?from=1`, '/v1/namespaces/a/blocks/1', '/v1/namespaces', '/v1/heights'],
    ...[
      '/v1/commitments',
      '/v1/evidence',
      '/v1/usage?namespace=a',
      '/v1/validators/sets?after=0',
      '/v1/namespaces/a/messages?limit=1',
    ],
  ]
  const ranges = (from: number) =>
    ['blocks?', 'headers?', 'namespaces/a/messages?']
      .concat(
        ['namespace-proofs', 'span-proofs', 'selection-proofs', 'attestations'].map(
          (path) => `${path}?namespace=a&`,
        ),
      )
      .map((path) => `/v1/${path}from=${from}`)
  const replies = [...single, ...ranges(1), ...ranges(3)].map((url) => get(url))
  replies.push(
    post('/merkle_proof', Array(256).fill(0)),
    post('/v1/messages/states', { ids: Array(501).fill(hash) }),
  )
  for (const url of ['/health/live', '/v1/status', '/get/height'])
    assert.equal((await get(url)).statusCode, 200)
  assert.equal((await post('/v1/messages', { data: 'AA==' })).statusCode, 202)
  assert.equal((await post('/v1/messages/states', { ids: [hash] })).statusCode, 200)
  await settle()
  assert.deepEqual(budget.figures().waiting, {
    single: single.length + 2,
    blob: 0,
    large: 0,
    live: 7,
    backlog: 7,
  })
  await pass(15_000)
  for (const { statusCode, headers } of await Promise.all(replies))
    assert.deepEqual([statusCode, headers['retry-after']], [503, '1'])

  for (const turn of turns) turn.end()
  for (const url of [...single, ...ranges(1)]) assert.notEqual((await get(url)).statusCode, 503, url)
  await settle()
  assert.equal(budget.figures().unsentBytes, 0)
})

test('large reads run one at a time, and none while a reply that is counted only in part is unsent', async (t) => {
  const { read, served, occupy, hold, pass } = aBudget(t, { turnsPerLane: 2 })
  const turn = await occupy('large')
  const waiting = inTurn(occupy('large'), async () => served.push('large'))
  waiting.catch(() => undefined)
  assert.equal(await read('ordinary', { lane: 'blob' }), true)
  const slow = hold('slow', 251)
  turn.end()
  await pass(1_000)
  assert.deepEqual([served, slow.destroyed], [['ordinary'], false])
  slow.destroy()
  await waiting
  assert.deepEqual(served, ['ordinary', 'large'])
})

test('a reply that holds up large reads has a minute to leave', async (t) => {
  const { budget, hold, pass } = aBudget(t)
  const slow = hold('slow', 251)
  const waiting = budget.open('rollup', new FakeSocket()).begin('large', 'stream')
  await pass(59_000)
  assert.equal(slow.destroyed, false)
  await pass(1_000)
  assert.equal(slow.destroyed, true)
  ;(await waiting).end()
})
