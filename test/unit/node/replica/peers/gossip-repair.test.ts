import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Frame, PeerStatus } from '../../../../../src/core/codec/index.ts'
import { createState, type Input, step } from '../../../../../src/core/consensus/index.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { GossipRepair } from '../../../../../src/node/replica/peers/gossip-repair.ts'
import { type Transport, trusted } from '../../../../../src/node/replica/ports.ts'
import type { Block, BlockId, PeerId } from '../../../../../src/core/types/index.ts'
import { askBy } from '../../../../support/ask-by.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { aVote } from '../../../../support/consensus.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const statusIntervalMs = 10_000

/** The exchange of validator 0's node, connected to validator 1. */
async function anExchange(
  options: {
    view?: () => Promise<unknown>
    status?: (peer: PeerId) => Promise<unknown>
    onFrame?: () => void
    signedBlocks?: readonly Block[]
    onPeerStatus?: () => void
    self?: number
    roundTripMs?: (peer: PeerId) => number
    peers?: readonly (number | null)[]
  } = {},
) {
  const chain = await ChainBuilder.create()
  const powers = chain.genesis.validators.map(({ power }) => power)
  const voters = { powers, thresholds: thresholdsOf(powers, 'byzantine'), self: options.self }
  const core = createState(voters)
  const context = { height: 1, leaders: [0, 1, 2, 3], demoted: new Set<number>(), voters, nextVoters: voters }
  step(core, { kind: 'start-height', context })
  const clock = { ms: 0, timers: [] as { atMs: number; action: () => void }[] }
  const seen = {
    inputs: [] as Input[],
    views: 0,
    asked: [] as { peer: PeerId; pushed: readonly Uint8Array[] }[],
    stalledAtMs: [] as number[],
    failures: [] as unknown[],
  }
  const gossipRepair: GossipRepair = new GossipRepair({
    transport: {
      publish: () => {},
      roundTripMs: options.roundTripMs,
      peers: () =>
        (options.peers ?? [1]).map((validator, at) => ({
          peerId: (validator === null ? `f${at}` : `p${validator}`) as PeerId,
          validator,
        })),
      ask: askBy({
        status:
          options.status ??
          (async () => {
            gossipRepair.soon()
            return { holding: {} } as PeerStatus
          }),
        view: async (peer, { pushed }) => {
          seen.asked.push({ peer, pushed })
          seen.views += 1
          return options.view?.() ?? []
        },
      }),
    } as unknown as Transport,
    answers: { status: () => ({}) as PeerStatus },
    clock: {
      nowMs: () => clock.ms,
      elapsedMs: () => clock.ms,
      schedule: (delayMs, action) => {
        clock.timers.push({ atMs: clock.ms + delayMs, action })
        return () => {}
      },
    },
    log,
    core,
    statusIntervalMs,
    onFrame: options.onFrame ?? (() => {}),
    inputs: { add: (...inputs) => void seen.inputs.push(...inputs) },
    signedBlocks: async () => options.signedBlocks ?? [],
    heights: { note: () => {} },
    links: { onPeerHeight: () => {} },
    sync: { onPeerHeight: options.onPeerStatus ?? (() => {}) },
    missing: { onStalled: () => void seen.stalledAtMs.push(clock.ms) },
    awaited: { onStatus: () => undefined },
    onFatal: (error) => seen.failures.push(error),
  })
  gossipRepair.start()
  const pass = async (durationMs: number) => {
    const endMs = clock.ms + durationMs
    while (clock.ms < endMs) {
      clock.ms += 50
      const due = clock.timers.filter(({ atMs }) => atMs <= clock.ms)
      clock.timers = clock.timers.filter(({ atMs }) => atMs > clock.ms)
      for (const { action } of due) action()
      await turn()
    }
  }
  return { chain, core, gossipRepair, seen, pass }
}

test('a wanted block is read from disk too if this validator signed for it', async () => {
  const { block } = await (await ChainBuilder.create()).makeBlock({ messages: [aMessage('once')] })
  const { core, gossipRepair, seen } = await anExchange({ signedBlocks: [block] })
  gossipRepair.fetchBlock('ff'.repeat(32) as BlockId, [1])
  await turn()
  assert.deepEqual(seen.inputs, [])
  const vote = aVote({ kind: 'notarize', validator: 0 })
  const votes = [trusted({ ...vote, blockId: block.id })]
  const restored = { votes, blocks: [], certificates: [], commitments: [], proposals: [] }
  step(core, { kind: 'start-height', context: core.context, restored })
  gossipRepair.fetchBlock(block.id, [1])
  await turn()
  assert.deepEqual(seen.inputs, [{ kind: 'block', block }])
})

test('peers that always know more are not asked ten times a second', async () => {
  const { gossipRepair, seen, pass } = await anExchange()
  gossipRepair.soon()
  await pass(1_000)
  assert.ok(seen.views >= 1)
  await pass(60_000)
  assert.ok(seen.views < 20, `asked ${seen.views} times in a minute`)
})

test('a peer that does not answer is its own trouble, what this node throws is fatal', async () => {
  const bug = new Error('a bug')
  const silent = async () => Promise.reject(new Error('no answer'))
  const fail = () => {
    throw bug
  }
  const frame = { kind: 'vote' } as unknown as Frame
  const failuresOf = async (options: Parameters<typeof anExchange>[0]) => {
    const { gossipRepair, seen, pass } = await anExchange(options)
    gossipRepair.soon()
    gossipRepair.fetchBlock('ab'.repeat(32) as BlockId, [1])
    await pass(statusIntervalMs + 1_000)
    return new Set(seen.failures)
  }
  assert.deepEqual(await failuresOf({ view: silent, status: silent, onFrame: fail }), new Set())
  assert.deepEqual(await failuresOf({ view: async () => [frame], onFrame: fail }), new Set([bug]))
  assert.deepEqual(await failuresOf({ onPeerStatus: fail }), new Set([bug]))
})

test('a round asks four validators, however many there are, and each has its turn', async () => {
  const asked: PeerId[] = []
  const peers = [...Array.from({ length: 12 }, (_, at) => at + 1), null]
  const status = async (peer: PeerId) => {
    asked.push(peer)
    return { holding: {} }
  }
  const { gossipRepair, seen, pass } = await anExchange({ self: 0, peers, status })
  await pass(3 * statusIntervalMs)
  assert.deepEqual([asked.length, new Set(asked).size], [3 * 5, peers.length])
  gossipRepair.soon()
  await pass(100)
  assert.equal(seen.views, 4)
})

test('a validator that reaches no quorum directly also asks its relays for missing frames', async () => {
  const askedOf = async (peers: readonly (number | null)[]) => {
    const { gossipRepair, seen } = await anExchange({ self: 0, peers })
    await gossipRepair.askAll()
    return seen.views
  }
  assert.equal(await askedOf([1, 2, null]), 2)
  assert.equal(await askedOf([1, null, null]), 3)
})

const noStatus = async () => ({ holding: {} })

test('a follower that reaches no quorum directly asks its relays in the first round', async () => {
  const { core, seen, pass } = await anExchange({ peers: [1, null], status: noStatus })
  core.heardFrom.add(1)
  await pass(400)
  assert.deepEqual(
    seen.asked.map(({ peer }) => peer),
    ['p1', 'f1'],
  )
})

test('a stalled height makes a node ask every peer in turn, although its validators are a quorum', async () => {
  const peers = [1, 2, ...Array(20).fill(null)]
  const { core, seen, pass } = await anExchange({ self: 0, peers, status: noStatus })
  step(core, { kind: 'vote', vote: aVote({ kind: 'nullify', validator: 0 }) })
  await pass(900)
  assert.deepEqual([seen.views, seen.stalledAtMs], [2, []])
  await pass(4_000)
  assert.equal(seen.views, 2 + 3 * (2 + 8))
  assert.equal(new Set(seen.asked.map(({ peer }) => peer)).size, peers.length)
  for (const { peer, pushed } of seen.asked) assert.equal(pushed.length, peer.startsWith('p') ? 1 : 0)
})

test('the batches of a stalled height are requested although its views keep changing', async () => {
  const { core, seen, pass } = await anExchange({ status: noStatus })
  core.heardFrom.add(1)
  for (; core.view < 30; core.view++) await pass(100)
  assert.deepEqual([seen.views, seen.stalledAtMs], [0, [1_000, 1_900, 2_800]])
})

test("a node that has heard nothing of a height asks for it only while a peer's status shows a frame", async () => {
  const peers = [null]
  const idle = { view: 0, notarizes: [], nullifies: [], finalizes: [] }
  const statusWith = (commitments) => ({ finalHeight: 0, holding: { commitments, views: [idle] } })
  const { gossipRepair, seen, pass } = await anExchange({
    peers,
    status: async (peer) => statusWith(peer === 'f0' ? [2] : []),
  })
  gossipRepair.takeStatus('f0', statusWith([]))
  await pass(2_000)
  assert.equal(seen.views, 0)
  gossipRepair.takeStatus('f0', statusWith([2]))
  await pass(1_100)
  assert.equal(seen.views, 1)
  peers[0] = 3
  await pass(statusIntervalMs - 4_000)
  assert.equal(seen.views, 2)
})

test('among many relays, one whose status shows more is asked in the next round', async () => {
  const { core, gossipRepair, seen, pass } = await anExchange({
    peers: Array(30).fill(null),
    status: noStatus,
  })
  core.heardFrom.add(1)
  gossipRepair.takeStatus('f29', { finalHeight: 0, holding: { commitments: [2], views: [] } })
  await pass(400)
  assert.deepEqual([seen.views, seen.asked[0].peer], [8, 'f29'])
})

test('peers beyond the limit of a status round are polled in the next', async () => {
  const asked: PeerId[] = []
  const status = async (peer: PeerId) => {
    asked.push(peer)
    return { holding: {} }
  }
  const { pass } = await anExchange({ peers: Array(100).fill(null), status })
  await pass(2 * statusIntervalMs)
  assert.deepEqual([asked.length, new Set(asked).size], [2 * 60, 100])
})

test('a node waits two round trips for progress, and one distant peer does not lengthen that', async () => {
  for (const [roundTrips, waitMs] of [
    [[1, 1, 5_000], 300],
    [[400, 400, 1], 800],
  ] as const) {
    const { core, seen, pass } = await anExchange({
      peers: [1, 2, 3],
      status: async () => ({ holding: {} }),
      roundTripMs: (peer) => roundTrips[Number(peer.slice(1)) - 1],
    })
    await pass(statusIntervalMs)
    core.heardFrom.add(1)
    core.view += 1
    await pass(waitMs)
    assert.equal(seen.views, 0)
    await pass(100)
    assert.equal(seen.views, 3)
  }
})

test('a block is requested from the next peer after one and a half round trips, and from each peer once', async () => {
  const view = () => new Promise(() => {})
  const { gossipRepair, seen, pass } = await anExchange({ peers: [1, 2], view, roundTripMs: () => 400 })
  gossipRepair.fetchBlock('ab'.repeat(32) as BlockId, [1])
  await pass(550)
  assert.equal(seen.views, 1)
  await pass(50)
  assert.equal(seen.views, 2)
  await pass(5_000)
  assert.equal(seen.views, 2)
})

test('a block that was requested is passed on even if it becomes final before, or just after, it arrives', async () => {
  const block = { id: 'ab'.repeat(32) } as Block
  for (const waitMs of [0, 50]) {
    const { gossipRepair, pass } = await anExchange({ view: async () => [{ kind: 'block', block }] })
    const received: Block[] = []
    gossipRepair.fetchBlock(block.id, [1])
    await (waitMs > 0 ? pass(waitMs) : undefined)
    gossipRepair.awaitFinalBlock(block.id, (each) => received.push(each))
    await pass(50)
    assert.deepEqual(received, [block])
  }
})

test('a holder without the block passes the request on at once, up to four times in a row', async () => {
  const holders = [1, 2, 3, 4, 5, 6]
  const { gossipRepair, seen, pass } = await anExchange({ peers: holders })
  gossipRepair.fetchBlock('ab'.repeat(32) as BlockId, holders)
  await turn()
  await pass(50)
  assert.equal(seen.views, 4)
})
