import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { LogMessage } from '../../../../src/node/api/index.ts'
import { setOfGenesis } from '../../../../src/core/codec/index.ts'
import { encodeSignature, idOf, requestsNamespace } from '../../../../src/state/membership/board.ts'
import { approve } from '../../../../src/state/membership/collect.ts'
import { requestFileOf } from '../../../../src/state/membership/files.ts'
import type { SavedRequests } from '../../../../src/node/process/accounts/open-requests.ts'
import { expiryMarginMs } from '../../../../src/node/process/accounts/incoming-validators.ts'
import { type ChangeRequestSources, ChangeRequests } from '../../../../src/node/process/change-requests.ts'
import type { PeerId } from '../../../../src/core/types/index.ts'
import { aValidator, genesisOf, requestFrom, votingSeedOf } from '../../../support/set-changes.ts'
import { waitFor } from '../../../support/wait.ts'

const genesis = genesisOf([1, 1, 1, 1])
const set = setOfGenesis(genesis)
const joining = requestFileOf(genesis.hash, requestFrom(set, { 4: 1 }))
const leaving = requestFileOf(genesis.hash, requestFrom(set, { 3: 0 }))
const approval = (index: number, file = joining, person = index) =>
  encodeSignature(file, approve(file, index, votingSeedOf(person)))

/** A node of this person, on a chain with one message in each block. */
function aNode(
  t: TestContext,
  person: number,
  stored: readonly Uint8Array[],
  firstHeight = 1,
  saved: SavedRequests = { requests: [] },
) {
  const blocks = [...stored]
  const seen = { reads: 0, signed: [] as string[], saved, workMs: 0, restMs: 0 }
  const denied = new Set<PeerId>()
  /** Reading a message's data takes this long. */
  const cost = { messageMs: 0 }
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
      const messages = page.map((data) => {
        const message = {
          get data() {
            seen.workMs += cost.messageMs
            return data
          },
        }
        return { message } as LogMessage
      })
      return { messages, next, isEnd: next.height > blocks.length, height: blocks.length }
    },
    firstHeight: () => firstHeight,
    tip: () => ({ height: blocks.length, time: times.block }),
    newestSet: () => set,
    newestFrom: () => 1,
    nowMs: () => times.clock,
    elapsedMs: () => seen.workMs + seen.restMs,
    sleep(ms, signal) {
      seen.restMs += ms
      return setImmediate(undefined, { signal })
    },
    denials: {
      keys: denied,
      deniedIn: ({ beneficiaries }) =>
        beneficiaries.map(({ peerId }) => peerId).filter((id) => denied.has(id)),
    },
    incoming: { requests: [] },
    saved,
    async save(requests) {
      seen.saved = requests
    },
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
    denied,
    cost,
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
  assert.deepEqual(node.actions(), ['sign: add "person 4"'])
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
  assert.deepEqual(signer.actions(), ['submit: remove "person 3"'])
  assert.deepEqual(incoming.actions(), ['submit: add "person 4"'])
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

test('junk gets a quarter of the time, however long each message takes and however it is spread over blocks', async (t) => {
  for (const messageMs of [1, 400]) {
    const node = aNode(t, 1, Array(20).fill(new Uint8Array(9)))
    node.cost.messageMs = messageMs
    for (let block = 0; block < 5; block++) {
      await node.caughtUp()
      node.finalize(new Uint8Array(9))
    }
    await node.caughtUp()
    await setImmediate()
    assert.deepEqual([node.seen.workMs, node.seen.restMs], [25 * messageMs, 75 * messageMs])
  }
})

test('signatures and seen ids survive a restart after their blocks are pruned', async (t) => {
  const blocks = [approval(0), approval(2), new Uint8Array()]
  const before = aNode(t, 1, blocks)
  await waitFor('the requests are saved', () => before.seen.saved.requests.length > 0)
  const after = aNode(t, 1, blocks, 3, before.seen.saved)
  await after.caughtUp()
  assert.deepEqual(after.requests.view(), before.requests.view())
})

test('a node that has pruned blocks since the last change may lack requests', async (t) => {
  for (const firstHeight of [1, 2]) {
    const node = aNode(t, 1, [approval(0), new Uint8Array()], firstHeight)
    await node.caughtUp()
    assert.equal(node.requests.hasAllRequests, firstHeight === 1)
  }
})

test("one validator's many requests come after another's, and none awaits anybody once it is denied", async (t) => {
  const many = [1, 2, 3].map((at) =>
    requestFileOf(genesis.hash, requestFrom(set, { 3: 2 }, { until: 9_000 + at })),
  )
  const node = aNode(t, 1, [...many.map((file) => approval(3, file)), approval(0, leaving), approval(2)])
  await node.caughtUp()
  const signers = () => node.requests.awaiting().map(({ signedBy }) => signedBy.at(-2))
  assert.deepEqual(signers(), ['0', '2', '3', '3', '3'])
  for (const person of [3, 4]) node.denied.add(aValidator(person).peerId)
  assert.deepEqual(signers(), ['0'])
})

test("a request may have a quorum if only a denied validator's signature is missing", async (t) => {
  const node = aNode(t, 1, [approval(0), approval(2)])
  await node.caughtUp()
  const mayHaveQuorum = () => node.requests.open().map((request) => request.mayHaveQuorum)
  assert.deepEqual(mayHaveQuorum(), [false])
  node.denied.add(aValidator(3).peerId)
  assert.deepEqual(mayHaveQuorum(), [true])
  node.times.clock = 10_000 + expiryMarginMs
  assert.deepEqual(mayHaveQuorum(), [true])
  node.times.clock += 1
  assert.deepEqual(mayHaveQuorum(), [])
})
