// Proposals by reference between real admissions, on links that take 40 ms.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { encodeFrame, maxGossipFrameBytes } from '../../../../../src/core/codec/index.ts'
import { defaultSettings } from '../../../../../src/node/network/ports.ts'
import { decodeRecord, encodeRecord } from '../../../../../src/node/network/references/records.ts'
import { References } from '../../../../../src/node/network/references/references.ts'
import type { PeerId, PoolCommitment, Proposal } from '../../../../../src/core/types/index.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { BudgetTestClock } from '../budget-clock.ts'
import { anAdmission } from '../frames/admission-fixture.ts'
import { aChain, flipped } from '../signed-frames.ts'

const hopMs = 40
/** Half of the round trip. */
const patienceMs = hopMs

/** Only the validators in `running` have a node. Those in `old` accept no references. */
function aNetwork({ count = 4, entryCount = 60, running = [0, 1, 2, 3], old = [] as number[] } = {}) {
  const chain = aChain({ count })
  const sets = fixedSets(chain.genesis)
  const ids = [...sets.members.keys()]
  const clock = new BudgetTestClock()
  const sent: { from: number; to: number; kind: string; sizeBytes: number }[] = []
  const { context } = chain.verifier()
  const down = new Set<number>()
  const send = (from: number, to: number, bytes: Uint8Array) => {
    const record = decodeRecord(bytes, context)
    sent.push({ from, to, kind: record.ok ? record.value.kind : 'garbage', sizeBytes: bytes.length })
    clock.after(hopMs, () => down.has(to) || nodes[to]?.references.receive(bytes, ids[from]))
  }
  const nodes = running.map((index) => {
    const verifier = chain.verifier()
    const node = anAdmission({}, { genesis: chain.genesis, sets, verifier })
    const references = new References({
      ...node,
      self: ids[index],
      sets,
      thresholdBytes: defaultSettings.referenceThresholdBytes,
      context,
      heightWindow: () => node.chainTip,
      after: clock.after,
      links: {
        peers: () => ids.filter((_, other) => other !== index && !old.includes(other)),
        send: (peer, bytes) => send(index, ids.indexOf(peer), bytes),
        roundTripMs: () => 2 * hopMs,
      },
    })
    return { ...node, references }
  })
  const give = (to: number, commitment: PoolCommitment) =>
    nodes[to].admit({ kind: 'pool-commitment', commitment }, 'direct', ids[commitment.validator])
  return {
    ...{ chain, ids, nodes, sent, down, send, give },
    /** Starts a height with every validator's commitment, which each node gets unless `lacks` says otherwise. */
    commit(height: number, lacks = (_voter: number, _author: number) => false) {
      const commitments = ids.map((_, validator) => chain.commitment({ validator, height, entryCount }))
      for (const voter of running) {
        nodes[voter].chainTip.final = height - 1
        for (const each of commitments) if (!lacks(voter, each.validator)) give(voter, each)
      }
      return commitments
    },
    propose(leader: number, commitments: PoolCommitment[], view = 0): Proposal {
      const block = chain.block({ height: commitments[0].height, view, leader, commitments })
      const frame = { kind: 'proposal', proposal: chain.proposal({ block }) } as const
      nodes[leader].admission.remember(frame, encodeFrame(frame))
      for (const [peer, record] of nodes[leader].references.recordsOf(frame.proposal))
        send(leader, ids.indexOf(peer), record)
      return frame.proposal
    },
    async pass(ms: number) {
      for (let left = ms; left > 0; left -= 10) {
        clock.advance(Math.min(left, 10))
        await nextTurn()
      }
    },
    /** Whether a voter has admitted exactly this proposal. */
    has: (voter: number, proposal: Proposal) =>
      nodes[voter].frames.some(
        (frame) => Buffer.compare(encodeFrame(frame), encodeFrame({ kind: 'proposal', proposal })) === 0,
      ),
    sentOf: (kind: string) => sent.filter((each) => each.kind === kind),
  }
}

test('a leader of 100 validators uploads under 200 KB instead of 79 MB, and voters need one hop', async (t) => {
  const net = aNetwork({ count: 100, entryCount: 197, running: [0, 1] })
  const proposal = net.propose(0, net.commit(1))
  await net.pass(hopMs)
  assert.ok(net.has(1, proposal))
  await net.pass(1_000)
  const fullBytes = 99 * encodeFrame({ kind: 'proposal', proposal }).length
  const sentBytes = net.sent.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  t.diagnostic(`${sentBytes} instead of ${fullBytes} bytes`)
  assert.equal(net.sent.length, 99)
  assert.ok(fullBytes > 78e6 && sentBytes < 150_000, `${sentBytes} instead of ${fullBytes} bytes`)
})

test('a proposal with up to 8 KiB of commitments is sent in full', () => {
  for (const [entryCount, references] of [
    [48, 0],
    [49, 3],
  ]) {
    const net = aNetwork({ entryCount })
    net.propose(0, net.commit(1))
    assert.equal(net.sent.length, references)
  }
})

test('an older release gets no reference, and its commitment is attached for the others', async () => {
  const net = aNetwork({ old: [3] })
  const proposal = net.propose(
    0,
    net.commit(1, (voter, author) => voter !== 0 && author === 3),
  )
  await net.pass(hopMs)
  assert.deepEqual(
    net.sent.map(({ to }) => to),
    [1, 2],
  )
  assert.ok(net.has(1, proposal) && net.has(2, proposal))
})

test('a commitment that is still in flight completes the proposal when it arrives, without a request', async () => {
  const net = aNetwork()
  const commitments = net.commit(1, (voter, author) => voter === 1 && author === 3)
  const proposal = net.propose(0, commitments)
  await net.pass(hopMs + patienceMs - 1)
  assert.ok(!net.has(1, proposal))
  net.give(1, commitments[3])
  await nextTurn()
  assert.ok(net.has(1, proposal))
  await net.pass(1_000)
  assert.equal(net.sent.length, 3)
})

test('a withheld commitment costs a request, after which that leader attaches it for that voter', async () => {
  const net = aNetwork({ count: 7 })
  for (const [height, leader, waitMs] of [
    [1, 0, 3 * hopMs + patienceMs],
    [2, 0, hopMs],
    [3, 2, 3 * hopMs + patienceMs],
  ]) {
    const proposal = net.propose(
      leader,
      net.commit(height, (voter, author) => voter === 1 && author === 3),
    )
    await net.pass(waitMs)
    assert.ok(net.has(1, proposal))
    await net.pass(hopMs)
  }
  assert.equal(net.sentOf('request').length, 2)
  const large = net.sentOf('reference').filter(({ sizeBytes }) => sizeBytes > 2_000)
  assert.deepEqual(
    large.map(({ from, to }) => [from, to]),
    [[0, 1]],
  )
})

test('a voter that holds another version from an equivocating validator gets the signed proposal', async () => {
  const net = aNetwork()
  const commitments = net.commit(1, (voter, author) => voter === 1 && author === 3)
  for (const time of [6, 7]) net.give(1, net.chain.commitment({ validator: 3, time, entryCount: 60 }))
  const proposal = net.propose(0, commitments)
  await net.pass(3 * hopMs)
  assert.ok(net.has(1, proposal))
  assert.equal(net.nodes[1].peerScores.invalidCountOf(net.ids[0]), 0)
})

test('another voter supplies the commitment if the leader dies after its reference', async () => {
  const net = aNetwork()
  const proposal = net.propose(
    0,
    net.commit(1, (voter, author) => voter === 1 && author === 3),
  )
  net.down.add(0)
  await net.pass(7 * hopMs + patienceMs)
  assert.ok(net.has(1, proposal))
})

test('a validator that withholds its commitment from each voter in turn holds up a leader once per voter', async () => {
  const net = aNetwork({ count: 6, running: [0, 1, 2, 3, 4] })
  for (const [turn, victim] of [1, 1, 2, 3, 4, 1].entries()) {
    const proposal = net.propose(
      0,
      net.commit(1 + 1_000 * turn, (voter, author) => voter === victim && author === 5),
    )
    await net.pass(5 * hopMs)
    assert.ok(net.has(victim, proposal))
  }
  assert.deepEqual(
    net.sentOf('request').map(({ from }) => from),
    [1, 2, 3, 4],
  )
})

/** The voters that get a commitment in full with the next proposal of validator 0. */
function servedInFull(net: ReturnType<typeof aNetwork>, height: number): number[] {
  const commitments = net.commit(height)
  const before = net.sent.length
  net.propose(0, commitments)
  const named = net.sent.slice(before).filter(({ sizeBytes }) => sizeBytes < 2_000)
  return [1, 2, 3].filter((voter) => !named.some(({ to }) => to === voter))
}

test('a validator that requests every commitment gets full proposals only for itself', async () => {
  const net = aNetwork()
  const { blockId } = net.propose(0, net.commit(1))
  net.send(3, 0, encodeRecord({ kind: 'request', blockId, validators: [0, 1, 2, 3] }))
  await net.pass(2 * hopMs)
  const turns = Array.from({ length: 17 }, (_, turn) => servedInFull(net, 2 + turn))
  assert.deepEqual(turns, [...Array(16).fill([3]), []])
})

test("a leader cannot make voters request an honest leader's block", async () => {
  const net = aNetwork()
  const honest = net.propose(0, net.commit(1))
  assert.ok(honest.block)
  await net.pass(hopMs)
  const proposal = { ...honest, leader: 3, view: 1, block: { ...honest.block, commitments: [] } }
  const fingerprints = new Map([0, 1, 2].map((validator) => [validator, '00'.repeat(6)]))
  for (const voter of [1, 2]) net.send(3, voter, encodeRecord({ kind: 'reference', proposal, fingerprints }))
  await net.pass(10 * hopMs)
  assert.deepEqual(net.sentOf('request'), [])
})

test("requests for another leader's block do not make a validator attach commitments", async () => {
  const net = aNetwork()
  const { blockId } = net.propose(3, net.commit(1))
  await net.pass(hopMs)
  for (const voter of [1, 2])
    net.send(voter, 0, encodeRecord({ kind: 'request', blockId, validators: [0, 1, 2] }))
  await net.pass(2 * hopMs)
  assert.equal(net.sentOf('reply').length, 2)
  assert.deepEqual(servedInFull(net, 2), [])
})

test('a coalition that requests every commitment gets full proposals only for its members', async () => {
  const net = aNetwork({ count: 7 })
  const { blockId } = net.propose(0, net.commit(1))
  const validators = [...net.ids.keys()]
  for (const voter of [3, 5, 6]) net.send(voter, 0, encodeRecord({ kind: 'request', blockId, validators }))
  await net.pass(2 * hopMs)
  assert.deepEqual(servedInFull(net, 2), [3])
})

test('a leader cannot frame a validator by naming commitments that it never signed', async () => {
  const net = aNetwork({ count: 13 })
  for (const height of [1, 2]) {
    const commitments = net.commit(height)
    const forged = { ...commitments[3], signature: flipped(commitments[3].signature) }
    const proposal = net.propose(0, commitments.with(3, forged))
    await net.pass(5 * hopMs)
    assert.ok(!net.has(1, proposal))
  }
  assert.equal(net.sentOf('reply').length, 3)
  const penalties = net.ids.slice(0, 4).map((peer) => net.nodes[1].peerScores.invalidCountOf(peer))
  assert.deepEqual(penalties, [2, 0, 0, 0])
})

test('a validator gets each commitment once, however often it asks', async () => {
  const net = aNetwork()
  const { blockId } = net.propose(0, net.commit(1))
  for (let round = 0; round < 3; round++)
    net.send(1, 0, encodeRecord({ kind: 'request', blockId, validators: [2, 2, 3, 9] }))
  await net.pass(hopMs)
  assert.equal(net.sentOf('reply').length, 1)
})

test("a replay of a leader's earlier proposal does not stop it from answering", async () => {
  const net = aNetwork()
  const commitments = net.commit(1, (voter, author) => voter === 1 && author === 3)
  const earlier = net.chain.proposal({ block: net.chain.block({ commitments: commitments.slice(0, 3) }) })
  const proposal = net.propose(0, commitments, 4)
  const frames = [encodeFrame({ kind: 'proposal', proposal: earlier })]
  net.nodes[0].admission.verifyEach({ frames, kinds: ['proposal'], from: net.ids[3], isAskedFor: false })
  await net.pass(3 * hopMs + patienceMs)
  assert.ok(net.has(1, proposal))
})

/** A reference to a block of validator `leader`, which names a commitment that does not exist. */
function unanswerable({ chain }: ReturnType<typeof aNetwork>, leader: number, view: number): Uint8Array {
  const block = chain.block({ leader, view })
  const proposal = { ...chain.proposal({ block }), block }
  return encodeRecord({ kind: 'reference', proposal, fingerprints: new Map([[3, '00'.repeat(6)]]) })
}

test('a voter keeps one reference of each leader, only from that leader, and for ten seconds', async () => {
  const net = aNetwork()
  for (let view = 0; view < 50; view++) net.send(0, 1, unanswerable(net, 0, view))
  net.send(3, 1, unanswerable(net, 2, 0))
  await net.pass(hopMs + patienceMs)
  assert.equal(net.sentOf('request').length, 1)
  await net.pass(10_000)
  const { length } = net.sent
  await net.pass(20_000)
  assert.equal(net.sent.length, length)
})

test('a reference whose commitments exceed the size of a frame is dropped', async () => {
  const net = aNetwork({ count: 110, running: [0, 1] })
  const commitments = net.ids.map((_, validator) => net.chain.commitment({ validator, entryCount: 1_000 }))
  const proposal = net.propose(0, commitments)
  assert.ok(encodeFrame({ kind: 'proposal', proposal }).length > maxGossipFrameBytes)
  net.down.add(0)
  for (const part of [commitments.slice(0, 55), commitments.slice(55, -1)])
    net.send(0, 1, encodeRecord({ kind: 'reply', blockId: proposal.blockId, commitments: part }))
  await net.pass(3 * hopMs)
  assert.deepEqual(net.sentOf('request'), [])
})

test('a malformed record is penalized, and records of outsiders are ignored', () => {
  const net = aNetwork()
  const { references, peerScores } = net.nodes[1]
  const record = unanswerable(net, 0, 0)
  for (const bytes of [new Uint8Array(), Uint8Array.of(9), record.subarray(0, -1)])
    for (const from of [net.ids[0], 'outsider' as PeerId]) references.receive(bytes, from)
  assert.equal(peerScores.invalidCountOf(net.ids[0]), 3)
  assert.equal(peerScores.invalidCountOf('outsider' as PeerId), 0)
})
