// One test for each rule without which a contract could not follow the validators (docs/reference/attesting.md).
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import type { AddressBinding, SignedList } from '../../../../../src/core/codec/index.ts'
import { attesterList } from '../../../../../src/client/ethereum/index.ts'
import { KeptLists } from '../../../../../src/node/replica/attesting/kept-lists.ts'
import { AttestingWorld, follower } from '../../../../support/ethereum/attesting-world.ts'
import { there } from '../../../../support/proven-chain.ts'

async function settled(running: readonly number[], powers?: readonly number[]) {
  const world = await AttestingWorld.create(powers)
  await world.start(running)
  await world.pass()
  return world
}

/** The signature that an outsider gets of a node's list. */
async function signatureOf(
  world: AttestingWorld,
  at: number,
  { height = world.height, cards = [] as AddressBinding[] } = {},
) {
  return (await world.answerOf(at, { kind: 'attesters', height, cards })).attestations
}

const wordOn = async (world: AttestingWorld, listed: number[], at: number) =>
  (await world.signed(world.listOf(listed), [at])).attestations
const lastSigners = (world: AttestingWorld, at: number) =>
  world.disks
    .get(at)
    ?.lists.at(-1)
    ?.attestations.map(({ validator }) => validator)
    .join('')

test('all keep one first list, and then ask three validators a minute and no more', async () => {
  const world = await settled([0, 1, 2, 3, 4], [1, 1, 1, 1, 1])
  world.asked.length = 0
  await world.addBlock()
  await world.pass(600_000)
  for (const at of [0, 1, 2, 3, 4]) assert.deepEqual(world.keptBy(at), ['01234'])
  assert.deepEqual(
    world.asked.filter(({ from }) => from === 0).map(({ name }) => name),
    Array(30).fill('attesters'),
  )
})

test('too few validators make no list, and ask less and less often', async () => {
  const world = await settled([0, 1])
  await world.pass(600_000)
  assert.deepEqual([world.keptBy(0), await signatureOf(world, 0)], [[], []])
  const times = world.asked.filter(({ from }) => from === 0).map(({ atMs }) => atMs)
  assert(times.length < 20 && there(times.at(-1)) > 560_000, `${times}`)
})

test('EA6: a node signs its own list, whichever address bindings the requester shows', async () => {
  const world = await settled([0, 1, 2, 3])
  const cards = [0, 1, 2].map((at) => world.keyOf(at))
  assert.deepEqual(await signatureOf(world, 0, { cards }), await wordOn(world, [0, 1, 2, 3], 0))
})

test('EA6: whoever asks first cannot have an incoming validator left out, even one that takes seconds to connect', async () => {
  const world = await settled([0, 1, 2, 3], [1, 1, 1, 1, 0])
  await world.change([1, 1, 1, 1, 1])
  assert.deepEqual(await signatureOf(world, 0), [])
  await world.pass(4_000)
  assert.deepEqual(await signatureOf(world, 0), [])
  await world.start([4])
  await world.pass()
  for (const at of [0, 4]) assert.deepEqual(world.keptBy(at), ['0123', '01234'])
})

test('EA5: lists are signed for the last 64 blocks, and only of the newest validators', async () => {
  const world = await settled([0], [1, 0])
  while (world.height < 70) await world.addBlock()
  const count = async (height: number) => (await signatureOf(world, 0, { height })).length
  assert.deepEqual([await count(6), await count(7)], [0, 1])
  await world.change([2, 0])
  assert.deepEqual([await count(70), await count(71)], [0, 1])
})

test('EA5: no list is signed below one with other content', async () => {
  const world = await settled([0, 1, 2])
  while (world.height < 4) await world.addBlock()
  const count = async (height, cards = []) => (await signatureOf(world, 0, { height, cards })).length
  assert.deepEqual([await count(3), await count(2)], [1, 1])
  const cards = [world.keyOf(3)]
  assert.deepEqual([await count(2, cards), await count(3, cards), await count(4, cards)], [0, 1, 1])
})

test('EA2: two address bindings cancel each other in either order, and a third changes nothing', async () => {
  const world = await AttestingWorld.create()
  await world.start([0, 1, 2])
  for (const at of [0, 1, 2]) world.node(at).lists.bindings.learn([world.keyOf(3, at)], world.peerId(3))
  await world.pass()
  for (const at of [0, 1, 2])
    assert.deepEqual([world.keptBy(at), world.disks.get(at)?.cards.length], [['012'], 5])
  assert.deepEqual(world.reports, [])
})

test('EA7: a late address binding makes a list, which old contracts can accept after the next block', async () => {
  const world = await settled([0, 1, 2])
  await world.start([3])
  await world.pass(300_000)
  await world.addBlock()
  await world.pass(3_000)
  assert.deepEqual(world.keptBy(0), ['012', '0123', '0123'])
  assert.deepEqual(
    world.disks.get(0)?.lists.map(({ height }) => height),
    [1, 1, 2],
  )
})

test('EA7: a list that only an untrusted peer has collected gets a later one too', async () => {
  const world = await settled([0, 1, 2])
  await world.addBlock()
  for (const at of [0, 1, 2]) assert.equal((await signatureOf(world, at)).length, 1)
  await world.start([3])
  await world.pass()
  await world.addBlock()
  await world.pass()
  assert.equal(world.disks.get(0)?.lists.at(-1)?.height, 3)
})

test('EA7: the signature of a validator with two address bindings does not end the collection', async () => {
  const world = await settled([0, 1, 2, 3], [1, 1, 1, 1, 0])
  world.stop(2)
  await world.change([0, 0, 0, 0, 1])
  await world.start([4])
  world.node(4).lists.bindings.learn(world.twoCardsOf(3), world.peerId(3))
  await world.pass()
  assert.equal(lastSigners(world, 4), '0134')
  assert.notEqual(world.node(0).lists.handover, undefined)
  await world.start([2])
  await world.pass(90_000)
  assert.equal(lastSigners(world, 4), '01234')
})

test('EA8: an outgoing validator stays until more than f of the new validators keep the list, and names who does not attest', async () => {
  const world = await settled([0], [1, 0, 0, 0, 0])
  assert.equal(world.node(0).lists.handover, undefined)
  await world.start([1, 2])
  await world.change([0, 1, 1, 1, 1])
  await world.pass()
  assert.deepEqual(world.node(0).lists.handover, { notAttesting: [3, 4] })
  world.stop(2)
  world.node(0).lists.bindings.learn([world.keyOf(3)], world.peerId(3))
  await world.pass()
  assert.deepEqual([world.keptBy(1), world.node(0).lists.handover], [['0', '123'], { notAttesting: [4] }])
  await world.start([2])
  await world.pass(90_000)
  assert.equal(world.node(0).lists.handover, undefined)
})

test('EA8: a retired key signs the next list, and is needed until others keep that', async () => {
  const world = await settled([0, 1, 2, 3], [1, 1, 1, 1, 0])
  const { votingKey } = there(world.chain.builder.genesis.validators[3])
  world.stop(2, 3)
  await world.change([1, 1, 1, 0, 1])
  await world.start([4], { retiredKeys: [{ votingKey, attestingKey: world.keyOf(3) }] })
  await world.pass(90_000)
  assert.deepEqual([lastSigners(world, 0), world.node(4).lists.handoverOf(votingKey)], ['0134', undefined])
})

test('EA8: an outgoing validator waits although it has stopped attesting', async () => {
  const world = await settled([0, 1, 2, 3], [1, 1, 1, 1, 0])
  world.stop(2, 3)
  await world.change([1, 1, 1, 0, 1])
  await world.start([3], { attestingKey: undefined })
  await world.start([4])
  await world.pass()
  assert.equal(world.node(3).lists.handover?.isOff, true)
  await world.start([2])
  await world.pass(180_000)
  assert.equal(world.node(3).lists.handover, undefined)
})

test('EA8: a list that was signed but not stored is awaited too, even after a restart', async () => {
  const world = await AttestingWorld.create([1, 1, 1, 1, 0])
  await world.start([0])
  const cards = [0, 1, 2, 3].map((at) => world.keyOf(at))
  assert.equal((await signatureOf(world, 0, { cards })).length, 1)
  world.stop(0)
  await world.change([0, 1, 1, 1, 1])
  await world.start([0])
  await world.pass()
  assert.deepEqual(world.keptBy(0), [])
  assert.notEqual(world.node(0).lists.handover, undefined)
  await world.start([1, 2, 3, 4])
  await world.pass(180_000)
  assert.equal(world.node(0).lists.handover, undefined)
})

test("EA8: a validator that claims another's address in a signed list does not take its place", async (t) => {
  const world = await AttestingWorld.create([1, 1, 1, 1, 0])
  const cards = [...[0, 1, 2].map((at) => world.keyOf(at)), ...world.twoCardsOf(3)]
  const relabelled = async () => {
    const request = { kind: 'attesters', height: world.height, cards } as const
    const replies = await Promise.all([0, 1, 2].map((at) => world.node(at).answer(request, world.peerId(3))))
    const [honest, { address }] = [world.listOf([0, 1, 2]), world.keyOf(2)]
    const card = world.chain.builder.signVote(3, 'ethereum-address', address)
    const attesters = [...honest.attesters.slice(0, 2), { validator: 3, address, power: 1, card }]
    return { ...honest, attesters, attestations: replies.flatMap((reply) => reply.attestations) }
  }
  let list: Promise<SignedList> | undefined
  world.answering.set(3, {
    attest: () => ({ attestations: [], declined: [3] }),
    attesters: async () => {
      list ??= relabelled()
      return { cards, lists: [await list] }
    },
  })
  await world.start([0, 1, 2])
  await world.pass()
  assert.deepEqual(world.keptBy(2), ['013'])
  const checked = await attesterList({ ...world.clientOf(t, () => 0), trust: world.chain.trust })
  assert.deepEqual(checked?.missing, [3])
  await world.change([1, 1, 0, 1, 1])
  await world.pass()
  assert.notEqual(world.node(2).lists.handover, undefined)
})

test("EA8: a later list in which another validator claims an outgoing one's address does not end its wait", async () => {
  const world = await AttestingWorld.create([1, 1, 1, 1, 0, 0])
  let cards: AddressBinding[] = []
  world.answering.set(3, {
    attest: () => ({ attestations: [], declined: [3] }),
    attesters: () => ({ cards, lists: [] }),
  })
  await world.start([0, 1, 2, 4, 5])
  await world.pass()
  world.stop(1)
  await world.change([1, 0, 0, 1, 1, 1])
  const { address } = world.keyOf(2)
  cards = [{ validator: 3, address, card: world.chain.builder.signVote(3, 'ethereum-address', address) }]
  await world.pass()
  await world.addBlock()
  cards = [...cards, world.keyOf(3)].sort((a, b) => Buffer.compare(a.address, b.address))
  await world.pass(180_000)
  assert.notEqual(world.node(2).lists.handover, undefined)
})

test('a change is finished after all nodes were killed at any moment of it', async () => {
  for (const afterMs of [0, 12, 40, 300, 1_100]) {
    const world = await settled([0], [1, 0])
    await world.start([1])
    await world.change([0, 1])
    await world.pass(afterMs)
    world.stop(0, 1)
    await world.start([0, 1])
    await world.pass()
    assert.deepEqual(
      [world.keptBy(1), lastSigners(world, 1), world.node(0).lists.handover],
      [['0', '1'], '01', undefined],
    )
  }
})

test('a founder cannot make a node store a list for each new address', () => {
  const listOf = (byte) => {
    const binding = { validator: 0, address: new Uint8Array(20).fill(byte) }
    return { height: 1, threshold: 1, attesters: [{ ...binding, power: 1 }], attestations: [binding] }
  }
  const kept = new KeptLists([], () => kept.all.length > 0)
  assert.deepEqual(
    [1, 2, 3].map((byte) => kept.add(listOf(byte))),
    [true, false, false],
  )
})

test('the search for ends takes linear time if a former quorum alternates between two lists', () => {
  const [founder, other] = [0, 1].map((at) => ({
    validator: at,
    address: new Uint8Array(20).fill(at + 1),
    power: 1,
  }))
  const lists = Array.from({ length: 1_000 }, (_, at) => {
    const attesters = at % 2 === 0 ? [founder] : [founder, other]
    return { height: at + 1, threshold: attesters.length, attesters, attestations: [founder] }
  })
  const isCancelled = mock.fn(() => false)
  assert.deepEqual(
    new KeptLists(lists, isCancelled).ends(),
    lists.filter(({ threshold }) => threshold === 2),
  )
  assert.ok(isCancelled.mock.callCount() <= 4 * lists.length)
})

test('a list in which a cancelled validator claims an address does not hide the successor of an equal one', () => {
  const honest = { validator: 0, address: new Uint8Array(20).fill(1), power: 1 }
  const listAt = (height: number, member = honest) => ({
    height,
    threshold: 1,
    attesters: [member],
    attestations: [honest],
  })
  const lists = [listAt(1, { ...honest, validator: 3 }), listAt(2), listAt(3)]
  assert.deepEqual(new KeptLists(lists, (validator) => validator === 3).ends(), [lists[0], lists[2]])
})

test('new contracts can begin after a set went without signing, and old ones follow if it comes back', async () => {
  const world = await settled([0, 1], [1, 0])
  world.stop(0)
  await world.change([0, 1])
  await world.pass()
  assert.deepEqual([world.keptBy(1), lastSigners(world, 1)], [['0', '1'], '1'])
  await world.addBlock()
  await world.start([0])
  await world.pass(90_000)
  assert.equal(lastSigners(world, 1), '01')
})

test('a node without a file gets all lists, in several replies, even after a Byzantine peer sent only the last', async () => {
  const world = await settled([0], [1, 0])
  for (let power = 2; power <= 10; power += 1) {
    await world.change([power, 0])
    await world.pass()
  }
  const { cards, lists } = there(world.disks.get(0))
  world.stop(0)
  world.answering.set(1, { attesters: () => ({ cards, lists: lists.slice(-1) }) })
  await world.start([follower])
  const count = async () => (await world.result(world.node(follower).lists.current())).lists.length
  assert.equal(await count(), 1)
  await world.start([0])
  assert.equal(await count(), 1, 'users share a round for a second')
  await world.pass(1_000)
  assert.equal(await count(), 10)
})

test('no list is imported with false signatures, bindings, powers, threshold or height, or too few signers', async () => {
  const world = await AttestingWorld.create()
  const list = world.listOf([0, 1, 2, 3])
  const good = await world.signed(list, [0, 1, 2])
  const withFirst = (change: object) =>
    list.attesters.map((each, at) => (at === 0 ? { ...each, ...change } : each))
  const { signature } = there(good.attestations[0])
  const offers: [SignedList, number, string?][] = [
    [
      { ...good, attestations: good.attestations.map((each) => ({ ...each, signature })) },
      0,
      '3: an attester list with an invalid signature',
    ],
    [
      await world.signed({ ...list, attesters: withFirst({ address: world.keyOf(3).address }) }, [2, 3]),
      0,
      '3: a card that its validator did not sign',
    ],
    [await world.signed({ ...list, attesters: withFirst({ power: 3 }) }, [0]), 0],
    [await world.signed({ ...list, threshold: 1 }, [3]), 0],
    [await world.signed({ ...list, height: 2 }, [0, 1, 2]), 0],
    [await world.signed(list, [2, 3]), 0],
    [good, 1],
  ]
  for (const [offered, count, report] of offers) {
    world.answering.set(3, { attesters: () => ({ cards: [], lists: [offered] }) })
    await world.start([follower])
    assert.equal((await world.result(world.node(follower).lists.current())).lists.length, count)
    assert.equal(world.reports.pop(), report)
  }
})

test('bindings of outsiders, a false signature and endless lists stall no one', async () => {
  const world = await AttestingWorld.create()
  const own = world.keyOf(3)
  const lists = Array(8).fill(await world.signed(world.listOf([0, 1, 3]), [3]))
  world.answering.set(3, {
    attesters: () => ({ cards: [own, { ...own, validator: 500 }], lists }),
    attest: () => ({ attestations: [{ ...own, signature: new Uint8Array(64).fill(1) }], declined: [] }),
  })
  world.delayMs = () => 400
  await world.start([0, 1, 2])
  await signatureOf(world, 0, { cards: [{ ...own, validator: 1 }] })
  await world.pass()
  assert.deepEqual(
    [world.keptBy(0), lastSigners(world, 0), world.disks.get(0)?.cards.length],
    [['0123'], '012', 4],
  )
  assert.deepEqual(world.reports, [`${follower}: a card that its validator did not sign`])
})

test('a failed write is reported and retried', async () => {
  const world = await AttestingWorld.create([1])
  let failures = 2
  const save = async (kept: never) => {
    if (failures-- > 0) throw new Error('the disk is full')
    world.disks.set(0, kept)
  }
  await world.start([0], { attesterStore: { known: { cards: [], lists: [] }, save } })
  await world.pass()
  assert.deepEqual([world.keptBy(0), world.warnings.length], [['0'], 2])
})

test('a forged older link does not keep a node from adopting the list of its oldest verified set', async () => {
  const world = await settled([0, 1, 2], [1, 1, 1, 1, 0])
  const { store, state } = world.chain.builder
  for (let block = 0; block < 5; block++) await world.addBlock()
  const pruned = Object.assign(Object.create(store), {
    firstHeight: world.height,
    readSets: async () => [{ from: world.height, set: state.set }],
    readServedSets: async () => [{ from: world.height, set: state.set }],
  })
  await world.start([follower], { store: pruned })
  await world.result(world.node(follower).lists.current())
  assert.deepEqual(world.disks.get(follower)?.lists[0].height, state.height)
})
