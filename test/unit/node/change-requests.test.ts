import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { LogMessage } from '../../../src/api/index.ts'
import { setOfGenesis } from '../../../src/codec/index.ts'
import { encodeSignature, idOf, requestsNamespace } from '../../../src/membership/board.ts'
import { approve } from '../../../src/membership/collect.ts'
import { requestFileOf } from '../../../src/membership/files.ts'
import { type ChangeRequestSources, ChangeRequests } from '../../../src/node/change-requests.ts'
import type { PeerId } from '../../../src/types/index.ts'
import { aValidator, genesisOf, requestFrom, votingSeedOf } from '../../support/set-changes.ts'
import { waitFor } from '../../support/wait.ts'

const genesis = genesisOf([1, 1, 1, 1])
const set = setOfGenesis(genesis)
const joining = requestFileOf(genesis.hash, requestFrom(set, { 4: 1 }))
const leaving = requestFileOf(genesis.hash, requestFrom(set, { 3: 0 }))
const approval = (index: number, file = joining, person = index) =>
  encodeSignature(file, approve(file, index, votingSeedOf(person)))

/** A node of this person, on a chain with one message in each block. */
function aNode(t: TestContext, person: number, stored: readonly Uint8Array[], firstHeight = 1) {
  const blocks = [...stored]
  const seen = { reads: 0, signed: [] as string[] }
  const times = { block: 1_000, clock: 1_000 }
  const home: { waiting?: PeerId } = {}
  const sources: ChangeRequestSources = {
    genesis,
    votingKey: aValidator(person).votingKey,
    waitingPeerId: () => home.waiting,
    async readLog({ namespace, low, limit }) {
      seen.reads += 1
      const page = namespace === requestsNamespace ? blocks.slice(low.height - 1, low.height - 1 + limit) : []
      const next = { height: low.height + page.length, index: 0 }
      const messages = page.map((data) => ({ message: { data } }) as LogMessage)
      return { messages, next, isEnd: next.height > blocks.length, height: blocks.length }
    },
    firstHeight: () => firstHeight,
    tip: () => ({ height: blocks.length, time: times.block }),
    newestSet: () => set,
    nowMs: () => times.clock,
    onSigned: (file) => seen.signed.push(idOf(file)),
    log: { warn: () => assert.fail('nothing fails') },
  }
  const requests = new ChangeRequests(sources)
  t.after(requests.start())
  return {
    requests,
    seen,
    times,
    home,
    caughtUp: () => waitFor('every block is read', () => requests.view().height === blocks.length),
    actions: () => requests.awaiting().map(({ summary, action }) => `${action}: ${summary}`),
    finalize(data: Uint8Array, namespace = requestsNamespace) {
      const messages = [{ message: { data, namespace } } as LogMessage]
      requests.onFinal({ height: blocks.push(data), messages })
    },
  }
}

test('a request is found amid more junk than a page holds, and other blocks cost no read', async (t) => {
  const junk = Array.from({ length: 1_100 }, (_, at) =>
    at % 50 === 0 ? approval(0, leaving, 9) : new Uint8Array(at),
  )
  const node = aNode(t, 1, [...junk, approval(0), ...junk])
  assert.equal(node.requests.view().height, 0, 'it does not claim to have read them')
  await node.caughtUp()
  assert.deepEqual(node.actions(), ['sign: add person 4'])
  const { reads } = node.seen
  node.finalize(approval(1), 'orders')
  assert.deepEqual([node.requests.view().height, node.seen.reads], [2 * junk.length + 2, reads])
})

test('a request awaits those who have not signed, an incoming validator, and anyone once it is complete', async (t) => {
  const [signer, incoming, follower] = [1, 4, 9].map((person) => aNode(t, person, [approval(0)]))
  assert(signer && incoming && follower)
  for (const node of [signer, incoming, follower]) {
    for (const data of [approval(1), ...[0, 1, 2].map((index) => approval(index, leaving))])
      node.finalize(data)
    await node.caughtUp()
  }
  assert.deepEqual(signer.actions(), ['submit: remove person 3'])
  assert.deepEqual(incoming.actions(), ['submit: add person 4'])
  assert.deepEqual(follower.actions(), [])
  assert.deepEqual([signer.seen.signed, follower.seen.signed], [[idOf(joining), idOf(leaving)], []])
})

test('a signed rotation awaits the home that has its keys, and no other', async (t) => {
  const rotation = requestFileOf(genesis.hash, requestFrom(set, { 3: 0, 4: 1 }))
  const node = aNode(t, 3, [approval(3, rotation), approval(0, rotation)])
  const actions = () => node.requests.awaiting().map(({ action }) => action)
  node.home.waiting = aValidator(4).peerId
  await node.caughtUp()
  assert.deepEqual(actions(), [], 'a switch before the quorum would cost the network a vote')
  node.finalize(approval(1, rotation))
  await node.caughtUp()
  assert.deepEqual(actions(), ['switch-keys'])
  node.home.waiting = aValidator(5).peerId
  assert.deepEqual(actions(), [])
})

test("a request expires by the chain's time or the clock, and returns when the clock is corrected", async (t) => {
  const node = aNode(t, 1, [approval(0)])
  await node.caughtUp()
  const stateAt = (times: typeof node.times) => {
    Object.assign(node.times, times)
    return [node.requests.view().requests[0]?.state, node.actions().length]
  }
  assert.deepEqual(stateAt({ block: 1_000, clock: 10_001 }), ['expired', 0])
  assert.deepEqual(stateAt({ block: 1_000, clock: 10_000 }), ['open', 1])
  assert.deepEqual(stateAt({ block: 10_000, clock: 1_000 }), ['expired', 0])
})

test('a request outlives the pruning of its first signature', async (t) => {
  const node = aNode(t, 1, [approval(0), approval(2)], 2)
  await node.caughtUp()
  assert.deepEqual(
    node.requests.view().requests.map(({ signers }) => signers),
    [[2]],
  )
})
