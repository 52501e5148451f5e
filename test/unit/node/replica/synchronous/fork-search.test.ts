import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ForkSearch } from '../../../../../src/node/replica/synchronous/fork-search.ts'
import { askBy } from '../../../../support/ask-by.ts'

/** Two chains that have the same blocks below `forkedAt`. Names of blocks stand for their ids. */
function twoChains({ own, forkedAt, isValid = true }) {
  const state = { nowMs: 0, requested: [] as number[], reported: 0 }
  const found: [string, string][] = []
  const otherId = (height: number) => (height < forkedAt ? `A${height}` : `B${height}`)
  const search = new ForkSearch({
    transport: {
      peers: () => [{ peerId: 'p', validator: 1 }],
      reportPeer: () => {
        state.reported += 1
      },
      ask: askBy({
        async *blocks(_, { from }) {
          state.requested.push(from)
          yield { block: { id: otherId(from) }, finalization: otherId(from) }
        },
      }),
    },
    verifier: { verifyFinalBlock: () => (isValid ? { ok: true } : { ok: false, detail: '' }) },
    store: {
      heightOfBlock: (id) => (id.startsWith('A') ? Number(id.slice(1)) : undefined),
      readFinalization: (height) => `A${height}`,
    },
    head: { state: { height: own } },
    clock: { elapsedMs: () => state.nowMs },
    log: { debug: () => {} },
    onFork: (first, second) => void found.push([first, second]),
    onFatal: assert.ifError,
  })
  const hear = async (finalHeight: number) => {
    search.onStatus('p', { finalHeight, finalBlockId: otherId(finalHeight) })
    for (let turn = 0; turn < 100; turn += 1) await Promise.resolve()
    await new Promise((resolve) => setImmediate(resolve))
  }
  return { search, state, found, hear }
}

test('finds the first height at which a peer has another final block', async () => {
  for (const forkedAt of [1, 2, 37, 99, 100]) {
    const { hear, found, state } = twoChains({ own: 100, forkedAt })
    await hear(100)
    assert.deepEqual(found, [[`A${forkedAt}`, `B${forkedAt}`]])
    assert.ok(state.requested.length <= 8)
  }
})

test('asks nothing of a peer with the same chain, or one that is ahead', async () => {
  const { hear, state } = twoChains({ own: 10, forkedAt: 11 })
  await hear(0)
  await hear(10)
  await hear(11)
  assert.deepEqual(state.requested, [])
})

test('finds it as well where a final block does not follow the last one here', async () => {
  const { search, found, hear } = twoChains({ own: 10, forkedAt: 8 })
  search.onForeignBlock()
  await hear(0)
  assert.deepEqual(found, [['A8', 'B8']])
})

test('a peer that only claims another block is reported, and not asked again for a minute', async () => {
  const { hear, found, state } = twoChains({ own: 10, forkedAt: 5, isValid: false })
  await hear(10)
  assert.deepEqual([found, state.reported, state.requested], [[], 1, [10]])
  state.nowMs = 59_999
  await hear(10)
  assert.equal(state.requested.length, 1)
  state.nowMs = 60_000
  await hear(10)
  assert.equal(state.requested.length, 2)
})
