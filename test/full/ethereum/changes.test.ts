// Random changes of the validators with crashes and a Byzantine validator, in virtual time: a contract in a local EVM can
// always follow. DISEQ_SEEDS=100 runs more of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AddressBinding, encodeAttesters, hexToBytes } from '../../../src/core/codec/index.ts'
import { attestedBlock, attesterChanges, attesterList } from '../../../src/client/ethereum/index.ts'
import { inOrder, wordOf } from '../../support/ethereum/attesters.ts'
import { AttestingWorld } from '../../support/ethereum/attesting-world.ts'
import { type Contract, Evm } from '../../support/ethereum/evm.ts'
import { there } from '../../support/proven-chain.ts'
import { Random } from '../../support/random.ts'

const byzantine = 0
const places = [0, 1, 2, 3, 4, 5, 6, 7, 8]
const membersOf = (powers: readonly number[]) => places.filter((at) => there(powers[at]) > 0)

function bears(powers: readonly number[], faulty: readonly number[]): boolean {
  const powerOf = (some: readonly number[]) => some.reduce((sum, at) => sum + there(powers[at]), 0)
  return 3 * powerOf(faulty) < powerOf(places)
}

function randomSet(random: Random): number[] {
  for (;;) {
    const powers = places.map((at) => (random.chance(at === byzantine ? 0.8 : 0.5) ? 1 + random.below(3) : 0))
    if (membersOf(powers).length >= 3 && bears(powers, [byzantine])) return powers
  }
}

/** The Byzantine validator shows some nodes a card, collects their lists, and brings the contract the shortest one that it
 *  takes. */
async function betray(
  world: AttestingWorld,
  contract: Contract,
  members: readonly number[],
  cards: () => AddressBinding[],
) {
  const words = []
  for (const at of places.filter((each) => each !== byzantine && world.answering.has(each)))
    words.push(
      ...(await world.answerOf(at, { kind: 'attesters', height: world.height, cards: cards() })).attestations,
    )
  const here = members.filter((at) => world.answering.has(at))
  for (const listed of [here, members].flatMap((some) => [some.filter((at) => at !== byzantine), some])) {
    const list = world.listOf(listed)
    const all = await world.signed(list, [byzantine, ...words.map(({ validator }) => validator)])
    const got = all.attestations.filter(
      ({ validator, signature }) =>
        validator === byzantine || words.some((word) => Buffer.compare(word.signature, signature) === 0),
    )
    if (got.length > 1)
      await contract.call('changeAttesters', encodeAttesters(list, list.attesters), inOrder(got))
  }
}

for (let seed = 1; seed <= Number(process.env.DISEQ_SEEDS ?? 3); seed += 1)
  test(`contracts follow four random changes, seed ${seed}`, async (t) => {
    const random = new Random(seed)
    let powers = randomSet(random)
    const world = await AttestingWorld.create(powers)
    world.delayMs = () => random.below(200)
    const honest = () => membersOf(powers).filter((at) => at !== byzantine)
    const startMissing = (wanted: readonly number[]) =>
      world.start(wanted.filter((at) => !world.answering.has(at)))
    await startMissing([byzantine, ...honest()])
    await world.pass()
    let asked = there(honest()[0])
    const node = world.clientOf(t, () => asked)
    const { trust, builder } = world.chain
    const evm = await Evm.create()
    const { list } = there(await attesterList({ ...node, trust }))
    const made = () => evm.deploy('DiseqLightClient', wordOf(builder.genesis.hash), list)
    const [betrayed, forgotten] = [await made(), await made()]
    const follow = async (contract: Contract) => {
      asked = there(honest()[random.below(honest().length)])
      const { calls, isComplete } = await attesterChanges({
        ...node,
        after: await contract.bytes('attesters'),
      })
      assert(isComplete)
      for (const { data } of calls) assert.equal((await contract.sendData(data)).error, undefined)
      const believed = there(await attesterList({ ...node, trust, list: await contract.bytes('attesters') }))
      assert.deepEqual([believed.isNewest, believed.missing.filter((at) => at !== byzantine)], [true, []])
      const { header } = there(await attestedBlock({ ...node, height: 1 }))
      const id = hexToBytes(there(builder.store.blockIdAt(1)))
      const words = await Promise.all(honest().map((at) => world.wordOf(at, 'block', id)))
      assert.equal((await contract.call('finalBlock', header, inOrder(words))).error, undefined)
    }
    const lyingFrom = random.below(5)
    for (let change = 0; change < 4; change += 1) {
      const cards = () => (change >= lyingFrom && random.chance(0.7) ? [world.keyOf(byzantine, 1)] : [])
      const old = powers
      powers = randomSet(random)
      const away: number[] = []
      for (const at of places.map(() => 1 + random.below(8)))
        if (!away.includes(at) && [old, powers].every((set) => bears(set, [byzantine, at, ...away])))
          away.push(at)
      await startMissing([byzantine, ...honest()])
      world.stop(...away)
      await world.addBlock()
      if (random.chance(0.5)) await betray(world, betrayed, membersOf(old), cards)
      await world.change(powers)
      if (random.chance(0.3)) world.stop(byzantine)
      await world.pass(random.below(2) * random.below(9_000))
      await betray(world, betrayed, membersOf(powers), cards)
      const restarted = places.filter((at) => world.answering.has(at) && random.chance(0.2))
      world.stop(...restarted)
      await world.start(restarted)
      const outgoing = () =>
        membersOf(old).filter((at) => at !== byzantine && powers[at] === 0 && world.answering.has(at))
      await world.pass(200_000, () => {
        world.stop(...outgoing().filter((at) => world.node(at).lists.handover === undefined))
        return false
      })
      assert.deepEqual(outgoing(), [])
      await startMissing(honest())
      await world.pass()
      await world.addBlock()
      await world.pass(130_000)
      if (random.chance(0.5)) await follow(betrayed)
    }
    for (const contract of [betrayed, forgotten]) await follow(contract)
    assert.deepEqual([world.reports, world.warnings], [[], []])
  })
