import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { SigningGate } from '../../../../../src/node/replica/signing/signing-gate.ts'
import { SigningRecovery } from '../../../../../src/node/replica/signing/signing-recovery.ts'
import type { Gap } from '../../../../../src/state/storage/index.ts'
import { setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { genesisOf } from '../../../../support/set-changes.ts'

const nothing = () => undefined
const startTime = 1_000_000

/** Validator 0 has block 9. Its peers are witnesses at that height, and its record answers when the test says. */
function aValidator(powers: number[], gap?: Gap) {
  const genesis = genesisOf(powers)
  const set = setOfGenesis(genesis)
  const closings: {
    readonly name: string
    readonly from: number
    readonly isWitnessed: boolean
    readonly end: () => void
  }[] = []
  const signing = {
    gap,
    firstHeight: 0,
    signerState: undefined as string | undefined,
    finishRecovery: (request: { name: string; from: number; isWitnessed: boolean }) =>
      new Promise<void>((end) => closings.push({ ...request, end })),
    postponed: [] as number[],
    postponeDecision: async (height: number) => void signing.postponed.push(height),
  }
  const world = {
    nowMs: 0,
    changes: 0,
    told: 0,
    place: 0 as number | undefined,
    claimed: new Map<number, number>(),
    infos: [] as string[],
    knownFinal: 0,
    statusOf: (_peer: string) => status,
    isFinalInEveryQuorum: (_height: number) => false,
    /** A peer's reply with the frames that it holds. */
    reply: async (_peer: string): Promise<string[]> => [],
    frames: [] as string[],
    peers: powers.map((_, validator) => ({ peerId: `peer ${validator}`, validator })).slice(1),
    state: { height: 9, set, nextSet: set },
  }
  const status = { finalHeight: 9, holding: { height: 10 } }
  const signingGate = new SigningGate({ genesis, signing })
  const recovery = new SigningRecovery({
    ...{ genesis, signing, head: world, keys: {}, sets: { indexOf: () => world.place } },
    heights: world,
    signingGate,
    store: { loadFrames: async () => [] },
    transport: {
      peers: () => world.peers,
      ask: async (peer: string, kind: string) => (kind === 'view' ? world.reply(peer) : status),
    },
    answers: { status: () => world.told++ },
    clock: { nowMs: () => startTime + world.nowMs, elapsedMs: () => world.nowMs, schedule: () => nothing },
    log: { info: (_: object, text: string) => world.infos.push(text), debug: nothing },
    onFrame: (frame: string) => world.frames.push(frame),
    ...{ onStatus: nothing, onChange: () => world.changes++, onFatal: assert.ifError },
  })
  const poll = async (afterMs = 500) => {
    world.nowMs += afterMs
    recovery.start()
    await turn()
  }
  return { recovery, signingGate, status, signing, closings, world, poll }
}

test('answers about one gap do not close the next, which a signer opened while the first was being closed', async () => {
  const { signing, closings, world, poll } = aValidator([1, 1, 1, 1], { name: 'first', isDecided: false })
  const names = () => closings.map(({ name }) => name)
  await poll()
  const peers = world.peers.splice(0)
  signing.gap = { name: 'second', isDecided: false }
  closings[0]?.end()
  await turn()
  await poll()
  assert.deepEqual(names(), ['first'])
  world.peers.push(...peers)
  await poll()
  assert.deepEqual(names(), ['first', 'second'])
})

test('a height from which the key never signed is a decision once the chain is there, and no block comes any more', async () => {
  const { recovery, closings, world, poll } = aValidator([1], {
    name: 'a',
    isDecided: false,
    unsignedFrom: 11,
  })
  await poll(15_000)
  assert.deepEqual([recovery.needsDecision, closings.length], [true, 0])
  world.state.height = 10
  await poll()
  assert.deepEqual([recovery.needsDecision, closings.length], [false, 0])
  await poll(5_000)
  assert.equal(closings[0]?.from, 11)
})

test("a later block postpones the operator's decision in the record", async () => {
  const { signing, world, poll } = aValidator([1], { name: 'a', isDecided: true })
  await poll()
  assert.deepEqual(signing.postponed, [])
  world.knownFinal = 12
  await poll()
  assert.deepEqual(signing.postponed, [12])
})

test('a node ends a recovery only while its signer is reachable, and decides again if the gap stays open', async () => {
  const { signing, closings, world, poll } = aValidator([1], { name: 'a', isDecided: true })
  const heights = () => closings.map(({ from }) => from)
  await poll(15_000)
  signing.signerState = 'signer-away'
  closings[0]?.end()
  await poll()
  await poll()
  assert.deepEqual(heights(), [10])
  world.state.height = 12
  await poll()
  signing.signerState = undefined
  await poll(5_000)
  assert.deepEqual(heights(), [10, 13])
})

test("a request to end a recovery says whether it may rely on the operator's decision", async () => {
  const sole = aValidator([1], { name: 'a', isDecided: true })
  const needed = aValidator([1, 1], { name: 'a', isDecided: false, unsignedFrom: 20 })
  for (const { poll } of [sole, needed]) await poll(60_000)
  assert.deepEqual([sole.closings[0]?.isWitnessed, needed.closings[0]?.isWitnessed], [false, true])
})

test('peers that claim ever higher blocks under new ids cannot renew the wait for a proof', async () => {
  const { recovery, status, closings, world, poll } = aValidator([1], { name: 'a', isDecided: true })
  while (closings.length === 0 && world.nowMs < 100_000) {
    status.finalHeight += 1
    world.peers = [{ peerId: `peer at ${world.nowMs}`, validator: null }]
    assert.equal(recovery.unprovenHeight, status.finalHeight)
    await poll()
  }
  assert.equal(world.nowMs, 45_000)
})

test('a validator whose record is known to lack signatures is no witness, also before its gap is opened', () => {
  const genesis = genesisOf([1, 1, 1, 1])
  const toldBy = (signing: object | undefined) => {
    const signingGate = new SigningGate({ genesis, signing })
    signingGate.hasAsked = true
    return signingGate.reportedHeight(
      { context: { height: 10 } },
      { state: { height: 9, set: setOfGenesis(genesis) } },
    )
  }
  const whole = { firstHeight: 8, entries: () => [] }
  assert.equal(toldBy(whole), 10)
  for (const signing of [
    undefined,
    { ...whole, halted: 'used-elsewhere' },
    { ...whole, signerState: 'record-older' },
  ])
    assert.equal(toldBy(signing), 0)
})

test('a validator below its own votes is a witness only if neither of its next two sets tolerates a fault', () => {
  const genesis = genesisOf([1, 1, 1])
  const [three, four] = [genesis, genesisOf([1, 1, 1, 1])].map(setOfGenesis)
  const whole = { firstHeight: 9, entries: () => [] }
  for (const signing of [
    { ...whole, entries: () => [{ subject: { kind: 'finalize', height: 11 } }] },
    { ...whole, votedHeight: 11 },
    { ...whole, signerState: 'signer-away' },
  ]) {
    const signingGate = Object.assign(new SigningGate({ genesis, signing }), { hasAsked: true })
    const told = (set, nextSet) =>
      signingGate.reportedHeight({ context: { height: 10 } }, { state: { height: 9, set, nextSet } })
    assert.deepEqual(
      [told(three, three), told(three, four), told(four, three), told(four, four)],
      [10, 0, 0, 0],
    )
  }
})

test('a validator also awaits the reply of one that has power only in the next set', () => {
  const { recovery, world } = aValidator([1, 1, 1], { name: 'a', isDecided: false })
  world.state.nextSet = setOfGenesis(genesisOf([1, 1, 1, 1]))
  assert.deepEqual(recovery.awaited, [1, 2, 3])
})

test('a validator that reaches only followers signs after a minute, once one of them is not ahead', async () => {
  const { signingGate, status, world, poll } = aValidator([1, 1])
  const maySignAfter = async (ms: number) => {
    await poll(ms)
    await poll(0)
    return signingGate.maySign
  }
  Object.assign(world, { peers: [{ peerId: 'follower', validator: null }] })
  assert.equal(await maySignAfter(60_000), false)
  status.finalHeight = 11
  assert.equal(await maySignAfter(1), false)
  status.finalHeight = 10
  assert.equal(await maySignAfter(1), true)
})

test('a block that only a failed validator has claimed does not keep another from signing', async () => {
  for (const isInEveryQuorum of [false, true]) {
    const { signingGate, world, poll } = aValidator([1, 1, 1, 1, 1])
    world.peers.splice(2)
    world.reply = (peer) => (peer === 'peer 2' ? new Promise(nothing) : Promise.resolve([]))
    world.knownFinal = 10
    world.isFinalInEveryQuorum = (height) => isInEveryQuorum && height <= 10
    await poll()
    await poll(60_001)
    assert.equal(signingGate.maySign, !isInEveryQuorum)
  }
})

test('a validator behind sentries signs after five seconds, once heartbeats show that a quorum is not ahead', async () => {
  const { signingGate, world, poll } = aValidator([1, 1, 1, 1])
  const maySignAfter = async (ms: number) => {
    await poll(ms)
    await poll(0)
    return signingGate.maySign
  }
  Object.assign(world, { peers: [{ peerId: 'sentry', validator: null }] })
  world.claimed.set(1, 9).set(2, 9)
  assert.equal(await maySignAfter(5_000), false)
  world.claimed.set(2, 10)
  assert.equal(await maySignAfter(1), false)
  world.claimed.set(3, 9)
  assert.equal(await maySignAfter(1), true)
})

test('a follower logs nothing about signing', async () => {
  for (const [place, lines] of [
    [0, 1],
    [undefined, 0],
  ]) {
    const { signingGate, world, poll } = aValidator([1, 1, 1, 1])
    world.place = place
    await poll()
    assert.deepEqual([signingGate.maySign, world.infos.length], [true, lines])
  }
})

test('the height begins again when a signer that refused everything is back with its right record', async () => {
  const { signing, world, poll } = aValidator([1])
  await poll()
  const before = world.changes
  const changes = []
  for (const signerState of ['record-older', 'signer-away', undefined, undefined]) {
    signing.signerState = signerState
    await poll()
    changes.push(world.changes - before)
  }
  assert.deepEqual(changes, [0, 0, 1, 1])
})

test('a validator sends the others its status while it waits for its first height', async () => {
  const { signing, world, poll } = aValidator([1, 1, 1, 1])
  await poll()
  const toldWith = async (firstHeight: number) => {
    signing.firstHeight = firstHeight
    world.told = 0
    await poll()
    return world.told
  }
  assert.deepEqual([await toldWith(11), await toldWith(10)], [3, 0])
})

test('the signatures that peers hold arrive before the validator signs, and a peer that is ahead reports none', async () => {
  for (const [finalHeight, hasAsked] of [
    [10, true],
    [11, false],
  ] as const) {
    const { signingGate, status, world, poll } = aValidator([1, 1, 1])
    status.finalHeight = finalHeight
    world.reply = async (peer) => [`held by ${peer}`]
    await poll()
    assert.deepEqual(world.frames, ['held by peer 1', 'held by peer 2'])
    assert.deepEqual([signingGate.hasAsked, world.changes], [hasAsked, Number(hasAsked)])
    // That peer's answer counts from three heights above the one that it was working on.
    world.peers.length = 0
    for (const height of hasAsked ? [] : [13, 14]) {
      world.state.height = height
      await poll()
      assert.equal(signingGate.hasAsked, height === 14)
    }
  }
})

test('an answer that was requested before a gap opened does not close it', async () => {
  const { signing, closings, world, poll } = aValidator([1, 1, 1, 1])
  const late = Promise.withResolvers<string[]>()
  world.reply = () => late.promise
  await poll()
  signing.gap = { name: 'new', isDecided: false }
  await poll()
  late.resolve([])
  await turn()
  assert.equal(closings.length, 0)
  await poll()
  assert.equal(closings.length, 1)
})

test('a gap is closed once, and not while the node is known to be behind', async () => {
  const { closings, world, poll } = aValidator([1, 1, 1, 1], { name: 'a', isDecided: false })
  world.knownFinal = 10
  await poll()
  assert.equal(closings.length, 0)
  world.knownFinal = 9
  for (const _ of [1, 2]) await poll()
  assert.deepEqual(
    closings.map(({ from }) => from),
    [13],
  )
})

test('where f = 0, a gap ends a minute after it opened, with the answers of peers that are not ahead', async () => {
  const { recovery, signing, status, closings, poll } = aValidator([1, 1, 1])
  await poll(100_000)
  signing.gap = { name: 'a', isDecided: false }
  status.holding.height = 0
  await poll()
  assert.deepEqual(recovery.awaited, [1, 2], 'they are no witnesses')
  status.holding.height = 10
  await poll(59_999)
  assert.deepEqual([closings.length, recovery.awaited], [0, []])
  status.finalHeight = 10
  await poll(1)
  assert.equal(closings.length, 0)
  status.finalHeight = 9
  await poll()
  assert.equal(closings[0]?.from, 10)
})

test('an answer that was requested within the quiet period does not close a gap, however late it arrives', async () => {
  const { closings, world, poll } = aValidator([1, 1, 1], { name: 'a', isDecided: false })
  const late = Promise.withResolvers<string[]>()
  world.reply = () => late.promise
  await poll(59_999)
  await poll(1)
  late.resolve([])
  await turn()
  assert.equal(closings.length, 0)
  await poll(0)
  assert.equal(closings.length, 1)
})

test('beside a mute validator, only blocks from before the start prolong the startup check', async () => {
  const { signingGate, world, poll } = aValidator([1, 1, 1, 1])
  world.reply = (peer) => (peer === 'peer 1' ? Promise.resolve([]) : new Promise(nothing))
  const append = (time: number) => {
    Object.assign(world.state, { height: world.state.height + 1, time })
    return poll(20_000)
  }
  for (let count = 0; count < 10; count++) await append(startTime - 1)
  for (let count = 0; count < 3; count++) await append(startTime)
  assert.equal(signingGate.hasAsked, false)
  await append(startTime)
  assert.equal(signingGate.hasAsked, true)
})
