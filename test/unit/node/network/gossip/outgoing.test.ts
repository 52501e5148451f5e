import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Outgoing } from '../../../../../src/node/network/gossip/outgoing.ts'
import { aChain } from '../signed-frames.ts'

const chain = aChain()
const batch = { kind: 'batch', batch: chain.batch() }

interface Given {
  /** Direct streams, of three other validators. */
  readonly open?: number
  /** Streams for large batches that have room. */
  readonly withRoom?: number
  /** Connected peers without a vote, and whether they listen on the topic for them. */
  readonly followers?: number
  readonly areFollowing?: boolean
  readonly isSynchronous?: boolean
  readonly isDistrusted?: boolean
  readonly directBatchBytesMax?: number
  /** The validators that take a proposal by reference. */
  readonly referred?: readonly number[]
}

/** Sends frames and tells which ways they took. */
function waysOf(given: Given = {}, send = (outgoing: Outgoing) => outgoing.send(batch)): string[] {
  const {
    open = 3,
    followers = 0,
    areFollowing = true,
    isSynchronous = false,
    directBatchBytesMax = 4096,
  } = given
  const ways: string[] = []
  const outgoing = new Outgoing({
    gossip: {
      publish: (channel, _bytes, withinMs) => ways.push(`${channel} within ${withinMs} ms`),
      publishSparingly: (channel) => ways.push(`${channel} to the mesh`),
      areFollowing: (peers) => areFollowing || peers.length === 0,
    },
    direct: {
      openCount: open,
      peers: [1, 2, 3].slice(0, open),
      sendTo: (peer) => ways.push(`direct to ${peer}`),
      send: (_bytes, withinMs, isAwaitedBy) =>
        ways.push(
          isAwaitedBy ? `direct to ${[1, 2, 3].filter(isAwaitedBy)}, others within ${withinMs} ms` : 'direct',
        ),
    },
    directBatches: { countWithRoom: () => given.withRoom ?? 3, send: () => ways.push('direct batch') },
    directReferences: { sendTo: (peer) => ways.push(`reference to ${peer}`) },
    references: given.referred && {
      isLarge: () => true,
      recordsOf: () => new Map(given.referred?.map((peer) => [peer, new Uint8Array()])),
    },
    reachesQuorum: () => open >= 2,
    validatorOf: (peer) => peer,
    heightWindow: () => ({
      final: 0,
      leaderOf: (view) => 2 + view,
      isFirstLeaderDistrusted: () => given.isDistrusted,
    }),
    admission: { remember: () => undefined },
    counters: { add: () => undefined },
    otherValidators: () => 3,
    followers: () => Array.from({ length: followers }, (_, at) => `follower ${at}`),
    directBatchBytesMax,
    isSynchronous,
  })
  send(outgoing)
  return ways
}

const vote = { kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 1, view: 0 }) }
const sendVote = (outgoing: Outgoing) => outgoing.send(vote)
const tell = (outgoing: Outgoing) => outgoing.notifyFollowers([batch, vote])

test('gossip is left out where every peer gets its own copy', () => {
  assert.deepEqual(waysOf(), ['direct'])
  assert.deepEqual(waysOf({}, tell), [])
})

test('followers get batches and announcements in one message, and no votes', () => {
  assert.deepEqual(waysOf({ followers: 1 }), ['direct', 'followers within 10 ms'])
  assert.deepEqual(waysOf({ followers: 1 }, sendVote), ['direct'])
  assert.deepEqual(waysOf({ followers: 1 }, tell), ['followers within 10 ms', 'followers within 0 ms'])
})

test('a peer that does not listen as a follower gets everything by gossip', () => {
  const given = { followers: 2, areFollowing: false }
  assert.deepEqual(waysOf(given), ['direct', 'messages within 40 ms'])
  assert.deepEqual(waysOf(given, sendVote), ['direct', 'commitments within 40 ms'])
  assert.deepEqual(waysOf(given, tell), [])
})

test('among many untrusted peers, none can make a validator gossip its votes', () => {
  assert.equal(waysOf({ followers: 4, areFollowing: false }, sendVote).length, 2)
  const given = { followers: 5, areFollowing: false }
  assert.deepEqual(waysOf(given, sendVote), ['direct'])
  assert.equal(waysOf(given, tell).length, 2)
})

test('validators without a direct stream get everything by gossip, and followers too', () => {
  const given = { open: 2, followers: 1 }
  assert.deepEqual(waysOf(given), ['direct', 'messages within 4 ms'])
  assert.deepEqual(waysOf(given, sendVote), ['direct', 'commitments within 4 ms'])
  assert.deepEqual(waysOf(given, tell), [])
})

test('only the first leader gets a commitment at once, if it is known and delays are not bounded', () => {
  const commit = (height: number) => (outgoing: Outgoing) =>
    outgoing.send({ kind: 'pool-commitment', commitment: chain.commitment({ height }) })
  assert.deepEqual(waysOf({}, commit(1)), ['direct to 2, others within 50 ms'])
  assert.deepEqual(waysOf({ isDistrusted: true }, commit(1)), ['direct'])
  assert.deepEqual(waysOf({}, commit(2)), ['direct'])
  assert.equal(waysOf({ isSynchronous: true }, commit(1))[0], 'direct')
})

test('a large batch has its own direct streams', () => {
  assert.deepEqual(waysOf({ directBatchBytesMax: 10 }), ['direct batch'])
  assert.deepEqual(waysOf({ directBatchBytesMax: 10, followers: 1 }), [
    'direct batch',
    'followers within 10 ms',
  ])
})

test('a large batch goes by gossip alone if any peer depends on gossip', () => {
  for (const given of [
    { withRoom: 2 },
    { open: 2 },
    { isSynchronous: true },
    { followers: 1, areFollowing: false },
  ])
    assert.deepEqual(waysOf({ directBatchBytesMax: 10, ...given }), ['messages within 4 ms'])
})

test('where delays are bounded, gossip backs up every copy', () => {
  assert.deepEqual(waysOf({ isSynchronous: true, followers: 1 }), ['direct', 'messages within 40 ms'])
  assert.deepEqual(waysOf({ isSynchronous: true, followers: 1 }, tell), [])
})

test('a proposal by reference goes in full only to validators that take none, and to relays', () => {
  const propose = (outgoing: Outgoing) => outgoing.send({ kind: 'proposal', proposal: chain.proposal() })
  assert.deepEqual(waysOf({ referred: [] }, propose), ['direct'])
  assert.deepEqual(waysOf({ referred: [1, 2] }, propose), ['reference to 1', 'reference to 2', 'direct to 3'])
  assert.deepEqual(waysOf({ referred: [1], open: 2 }, propose), [
    'reference to 1',
    'direct to 2',
    'proposals to the mesh',
  ])
  assert.deepEqual(waysOf({ referred: [1], open: 1 }, propose), ['reference to 1', 'proposals within 4 ms'])
})

test('a commitment that a proposal may leave out goes to all validators at once', () => {
  const commit = (outgoing: Outgoing) =>
    outgoing.send({ kind: 'pool-commitment', commitment: chain.commitment() })
  assert.deepEqual(waysOf({ referred: [] }, commit), ['direct'])
})
