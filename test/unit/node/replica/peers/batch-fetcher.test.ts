import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { BatchFetcher } from '../../../../../src/node/replica/peers/batch-fetcher.ts'
import type { Batch, BatchId, PeerId } from '../../../../../src/core/types/index.ts'

const silent = () => undefined
const log = { debug: silent, info: silent, warn: silent, error: silent }
const lister = { peerId: 'lister' as PeerId, validator: 2 }
const batch = (id: string) => ({ id, bytes: new Uint8Array(100) }) as Batch

function aFetcher(peers: readonly (typeof lister)[] = [lister], { deltaMs, requestMs = 1_000 } = {}) {
  let passedMs = 0
  const due: (() => void)[] = []
  const requests: { peer: PeerId; wanted: readonly BatchId[]; reply: (batches: readonly Batch[]) => void }[] =
    []
  const taken: string[] = []
  const listers: (number | null)[] = []
  const fetcher = new BatchFetcher({
    genesis: { deltaMs },
    transport: {
      peers: () => peers,
      ask: (peer, _name, { wanted }) =>
        new Promise((resolve) =>
          requests.push({
            peer,
            wanted,
            reply: (batches) => resolve(batches.map((batch) => ({ kind: 'batch', batch }))),
          }),
        ),
    },
    clock: {
      elapsedMs: () => passedMs + requestMs * requests.length,
      schedule: (_delayMs, action) => {
        due.push(action)
        return () => undefined
      },
    },
    log,
    blockPace: { intervalMs: 100 },
    onBatch: ({ id }, { validator }) => {
      taken.push(id)
      listers.push(validator)
    },
  })
  const runDue = () => {
    for (const action of due.splice(0)) action()
  }
  const pass = (ms: number) => {
    passedMs += ms
  }
  return { fetcher, requests, taken, listers, runDue, pass }
}

test('a batch that is listed anew is asked for although each height was over before the patience with it', async () => {
  const { fetcher, requests, taken, runDue, pass } = aFetcher()
  for (let height = 7; height < 12; height += 1) {
    fetcher.want('a' as BatchId, { height, holders: [2], isUrgent: false })
    pass(18)
    fetcher.onFinal(height)
    runDue()
  }
  assert.deepEqual(
    requests.map(({ wanted }) => wanted),
    [['a']],
  )
  requests[0]?.reply([batch('a')])
  await turn()
  assert.deepEqual(taken, ['a'])
  assert.equal(fetcher.wantedCount, 0)
})

for (const [who, validators] of [
  ['nodes of one validator', [2, 2, 2]],
  ['listers', [1, 2, 3]],
] as const)
  test(`${who} that fail to bring a batch take turns, although a height has time for one request`, async () => {
    const peers = validators.map((validator, at) => ({ peerId: `node ${at}` as PeerId, validator }))
    const { fetcher, requests, runDue, pass } = aFetcher(peers, { requestMs: 0 })
    for (let height = 7; height < 11; height += 1) {
      fetcher.want('a' as BatchId, { height, holders: validators, isUrgent: false })
      pass(50)
      runDue()
      fetcher.onFinal(height)
      requests.at(-1)?.reply([])
      await turn()
    }
    assert.deepEqual(
      requests.map(({ peer }) => peer),
      ['node 0', 'node 1', 'node 2', 'node 0'],
    )
  })

test('a batch that no connected peer lists is forgotten some time after its height', () => {
  const { fetcher, requests, runDue, pass } = aFetcher([])
  fetcher.want('a' as BatchId, { height: 7, holders: [2], isUrgent: false })
  fetcher.onFinal(7)
  assert.equal(fetcher.wantedCount, 1)
  pass(1_000)
  runDue()
  assert.equal(fetcher.wantedCount, 0)
  assert.equal(requests.length, 0)
})

test('a batch that was asked for is taken although its height is over when it comes', async () => {
  const { fetcher, requests, taken, runDue } = aFetcher()
  fetcher.want('a' as BatchId, { height: 7, holders: [2], isUrgent: true })
  runDue()
  assert.deepEqual(requests[0]?.wanted, ['a'])
  fetcher.onFinal(7)
  assert.equal(fetcher.wantedCount, 0)
  requests[0]?.reply([batch('a')])
  await turn()
  assert.deepEqual(taken, ['a'])
})

test('batches that were not requested, or came before, are not accepted', async () => {
  const { fetcher, requests, taken, runDue } = aFetcher()
  fetcher.want('a' as BatchId, { height: 7, holders: [2], isUrgent: true })
  runDue()
  requests[0]?.reply([batch('b'), batch('a'), batch('a')])
  await turn()
  assert.deepEqual(taken, ['a'])
})

test('nothing is taken after the end', async () => {
  const { fetcher, requests, taken, runDue } = aFetcher()
  fetcher.want('a' as BatchId, { height: 7, holders: [2], isUrgent: true })
  runDue()
  fetcher.stop()
  requests[0]?.reply([batch('a')])
  await turn()
  assert.deepEqual(taken, [])
})

test('a batch that a block waits for is asked of the next peer after 120 ms, or a tenth of the bound on delays', () => {
  for (const [deltaMs, waitMs] of [
    [undefined, 120],
    [250, 25],
  ]) {
    const peers = [1, 2].map((validator) => ({ peerId: `peer ${validator}`, validator }))
    const { fetcher, requests, runDue, pass } = aFetcher(peers, { deltaMs, requestMs: 0 })
    fetcher.want('a', { height: 7, holders: [1, 2], isUrgent: true })
    runDue()
    pass(waitMs - 1)
    runDue()
    assert.equal(requests.length, 1)
    pass(1)
    runDue()
    assert.equal(requests.length, 2)
  }
})

test("each named relay is asked once, and what it brings counts against the lister's share", async () => {
  const peers = ['first', 'second', 'unnamed'].map((peerId) => ({ peerId, validator: null }))
  const { fetcher, requests, listers, runDue, pass } = aFetcher(peers, { requestMs: 0 })
  for (const id of ['real', 'fake'])
    fetcher.want(id, { height: 1, holders: [2], isUrgent: false, relays: ['first', 'second'] })
  for (let round = 0; round < 5; round++) {
    pass(1_000)
    runDue()
    requests[round]?.reply(round === 1 ? [batch('real')] : [])
    await turn()
  }
  assert.deepEqual([requests.map(({ peer }) => peer), listers], [['first', 'second'], [2]])
})

test('batches that a peer lacks do not fill every request to it', async () => {
  const { fetcher, requests, runDue, pass } = aFetcher()
  for (let at = 0; at < 200; at++) fetcher.want(`${at}`, { height: 1, holders: [2], isUrgent: false })
  for (let round = 0; round < 4; round++) {
    pass(1_000)
    runDue()
    requests[round].reply([])
    await turn()
  }
  assert.equal(new Set(requests.flatMap(({ wanted }) => wanted)).size, 200)
})

test('a peer that did not list a batch is asked again only after all the others', async () => {
  const peers = Array.from({ length: 5 }, (_, at) => ({ peerId: `relay ${at}`, validator: null }))
  const { fetcher, requests, runDue, pass } = aFetcher(peers, { requestMs: 0 })
  fetcher.want('needed', { height: 1, holders: [2], isUrgent: true })
  runDue()
  for (let at = 0; at < 10; at++) {
    // Each round trip is longer than the pause for a peer that has failed, and the last peer is the slowest.
    pass(requests[at].peer === 'relay 4' ? 900 : 600)
    requests[at].reply([])
    await turn()
  }
  const ids = peers.map(({ peerId }) => peerId)
  assert.deepEqual(
    requests.slice(0, 10).map(({ peer }) => peer),
    [...ids, ...ids],
  )
})
