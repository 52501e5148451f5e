// The budget of main-thread time with metered connections, on a clock that only their work moves.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TimeBudget } from '../../../../../src/node/network/peers/time-budget.ts'
import { meter } from '../../../../../src/node/network/transport/metering.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { BudgetTestClock } from '../budget-clock.ts'

const percent = 15
const turn = () => new Promise(setImmediate)

function aNode({ isIndependent = true, cpuShare = 1 } = {}) {
  const clock = new BudgetTestClock()
  const budget = new TimeBudget({
    percent,
    isTrusted: (peer) => peer === 'validator',
    isIndependent: () => isIndependent,
    now: clock.now,
    cpuMs: () => cpuShare * clock.now(),
    after: clock.after,
  })
  /** A connection each of whose pieces takes this long, in a promise continuation as libp2p's handlers do. */
  const connect = (name: string, pieceMs: number) => {
    const connection = Object.assign(new EventTarget(), {
      readStatus: 'readable',
      usedMs: 0,
      pause: () => Object.assign(connection, { readStatus: 'paused' }),
      resume: () => Object.assign(connection, { readStatus: 'readable' }),
      onData: async () => {
        for (let hop = 0; hop < 3; hop++) await Promise.resolve()
        clock.ms += pieceMs
        connection.usedMs += pieceMs
      },
      /** Returns whether the node was reading. */
      send: async () => {
        if (connection.readStatus !== 'readable') return false
        void connection.onData()
        await turn()
        return true
      },
    })
    meter(connection, { peer: name as PeerId, budget, onPaused: () => {} })
    return connection
  }
  /** Each connection sends whenever the node reads it. */
  const flood = async (connections: readonly ReturnType<typeof connect>[], durationMs: number) => {
    for (const endMs = clock.ms + durationMs; clock.ms < endMs; clock.advance(10)) {
      await turn()
      for (const connection of connections) await connection.send()
    }
    return connections.reduce((sum, { usedMs }) => sum + usedMs, 0)
  }
  const fifty = () => Array.from({ length: 50 }, (_, at) => connect(`flooder ${at}`, [1, 5, 40][at % 3] ?? 0))
  return { clock, budget, connect, flood, fifty }
}

test('fifty flooding peers together take no more than the budget, in equal parts', async () => {
  const { clock, flood, fifty } = aNode()
  const flooders = fifty()
  const share = (100 * (await flood(flooders, 60_000))) / clock.ms
  assert.ok(share > percent - 1 && share < percent + 3, `${share} %`)
  const used = flooders.map(({ usedMs }) => usedMs)
  assert.ok(Math.max(...used) < 1.5 * Math.min(...used), used.join())
})

test('during a flood, validators and a follower within its share are read at once', async () => {
  const { budget, connect, flood, fifty } = aNode()
  const flooders = fifty()
  const [validator, follower] = [connect('validator', 20), connect('follower', 0.25)]
  await flood(flooders, 5_000)
  for (let piece = 0; piece < 50; piece++) {
    assert.deepEqual([await validator.send(), await follower.send()], [true, true])
    await flood(flooders, 200)
  }
  assert.equal(budget.isThrottled('follower' as PeerId), false)
  assert.equal(budget.isThrottled('flooder 2' as PeerId), true)
})

test('during a flood, a follower that syncs gets at least an equal part', async () => {
  const { budget, connect, flood, fifty } = aNode()
  const follower = connect('follower', 0)
  let blocks = 0
  const syncing = (async () => {
    for (; follower.readStatus !== 'closed'; blocks++) await budget.pay('follower' as PeerId, 0.2)
  })()
  await flood(fifty(), 30_000)
  assert.ok(blocks * 0.2 >= (30_000 * percent) / 100 / 51, `${blocks} blocks`)
  follower.readStatus = 'closed'
  follower.dispatchEvent(new Event('close'))
  await syncing
})

test('peers that leave without paying cannot take more under new names', async () => {
  const { clock, connect } = aNode()
  let usedMs = 0
  for (let peer = 0; clock.ms < 300_000; peer++) {
    const connection = connect(`peer ${peer}`, 500)
    await connection.send()
    connection.dispatchEvent(new Event('close'))
    usedMs += connection.usedMs
    clock.advance(100)
  }
  assert.ok(usedMs / clock.ms < 0.2, `${usedMs} of ${clock.ms} ms`)
})

test('a node that depends on untrusted peers for the chain gives them most of its time', async () => {
  const { clock, budget, connect, flood } = aNode({ isIndependent: false })
  const share = (await flood([connect('sentry', 40)], 10_000)) / clock.ms
  assert.ok(share > 0.75, `${share}`)
  budget.startChunk('sentry' as PeerId)
  clock.ms += 1_000
  assert.equal(budget.isOverrunning('sentry' as PeerId), false)
})

test('a piece overruns after 100 ms', () => {
  const { clock, budget } = aNode()
  const [peer, other] = ['peer', 'other'] as [PeerId, PeerId]
  const end = budget.startChunk(peer)
  clock.ms += 100
  assert.equal(budget.isOverrunning(peer), false)
  clock.ms += 1
  assert.deepEqual([budget.isOverrunning(peer), budget.isOverrunning(other)], [true, false])
  assert.equal(end(), 101)
  assert.equal(budget.isOverrunning(peer), false)
})

test('a peer does not pay for the time in which other processes have the CPU', async () => {
  for (const [cpuShare, readStatus] of [
    [1, 'paused'],
    [0.1, 'readable'],
  ]) {
    const connection = aNode({ cpuShare }).connect('follower', 100)
    for (let piece = 0; piece < 3; piece++) await connection.send()
    assert.equal(connection.readStatus, readStatus)
  }
})
