// Validators by height, from the request in a block to the disk of a node that starts again.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { checkDatabase } from '../../../../src/node/check/check.ts'
import { makeSet, setOfGenesis } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { openStateTrie } from '../../../../src/node/replica/blocks/open-trie.ts'
import { loadChain, ValidatorSets } from '../../../../src/node/replica/index.ts'
import { ChainStore } from '../../../../src/state/storage/index.ts'
import { heightKey } from '../../../../src/state/storage/keys.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { powerChange } from '../../../support/power-change.ts'

/** Block 2 takes a request for these powers. */
async function aChangedChain(powers: readonly number[] = [2, 1, 1, 0]) {
  const store = new MemoryStore()
  const chain = await ChainBuilder.create({ store })
  await chain.addBlock({ messages: [aMessage('before')] })
  const { messageIds } = await chain.addBlock({ messages: [powerChange(chain, powers)] })
  assert.equal(messageIds.length, 1, 'the block takes the request')
  return { store, chain }
}

test('a checkpoint determines the current validators, and that nobody signs up to its block', async () => {
  const { chain } = await aChangedChain()
  await chain.addBlocksUpTo(9)
  const { set } = chain.state
  const checkpoint = { height: 9, blockId: chain.state.blockId, from: 4, set }
  const sets = new ValidatorSets(chain.genesis, { checkpoint })
  assert.deepEqual([sets.newest.set.hash, sets.newestFrom, sets.provenFrom], [set.hash, 4, 10])
  assert.equal(sets.at(1)?.set.number, 0, 'blocks go by the sets that blocks tell')
  const later = new ValidatorSets(chain.genesis, {
    final: 9,
    stored: await chain.store.readSets(),
    checkpoint,
  })
  assert.deepEqual([later.newest.set.hash, later.newestFrom], [set.hash, 4])
})

describe('a request that block X takes', () => {
  test('is in force from X+2 on, and the headers say so', async () => {
    const { chain } = await aChangedChain()
    const { set, nextSet } = chain.state
    assert.deepEqual([set.number, nextSet.number], [0, 1])
    await chain.addBlock()
    await chain.addBlock()
    const headers = await chain.store.readHeaders(1, 4)
    assert.deepEqual(
      headers.map(({ header }) => [header.validatorsHash, header.nextValidatorsHash]),
      [
        [set.hash, set.hash],
        [set.hash, set.hash],
        [set.hash, nextSet.hash],
        [nextSet.hash, nextSet.hash],
      ],
    )
  })

  test('holds after a restart, at every height around it', async () => {
    const { store, chain } = await aChangedChain()
    for (let block = 2; block <= 5; block++) {
      const opened = await ChainStore.open({ store, genesis: chain.genesis })
      const state = await loadChain({
        genesis: chain.genesis,
        store: opened,
        trie: await openStateTrie({ store: opened }),
      })
      assert.deepEqual([state.set.hash, state.nextSet.hash], [chain.state.set.hash, chain.state.nextSet.hash])
      await chain.addBlock()
    }
  })

  test('is found again by a check of the database, which misses its set where that is gone', async () => {
    const { store, chain } = await aChangedChain()
    await chain.addBlocksUpTo(6)
    const check = async () =>
      (await checkDatabase({ genesis: chain.genesis, stored: store, rebuild: async () => new MemoryStore() }))
        .problems
    assert.deepEqual(await check(), [])
    await store.write([{ type: 'del', key: heightKey('validatorSet', 4) }])
    assert.deepEqual(await check(), ['validator set (height 4): missing'])
  })

  test('is no problem for a check that ends at a damaged block before it', async () => {
    const { store, chain } = await aChangedChain()
    await chain.addBlocksUpTo(6)
    // Saved when the chain had a fifth validator.
    await chain.store.saveStep({ evidence: [{ ...chain.evidence(3), validator: 4 }] })
    await store.write([{ type: 'del', key: heightKey('blockHead', 1) }])
    const { problems } = await checkDatabase({
      genesis: chain.genesis,
      stored: store,
      rebuild: async () => new MemoryStore(),
    })
    assert.deepEqual(problems, [
      'block head (height 1): missing',
      'replay stopped at block 0; later blocks were not verified',
    ])
  })

  test('can be proven by a link as soon as the last block of the set before is final', async () => {
    const { chain } = await aChangedChain()
    assert.deepEqual(await chain.store.readSetLinks(0), [])
    await chain.addBlock()
    const [link, ...others] = await chain.store.readSetLinks(0)
    assert.deepEqual(others, [])
    assert.deepEqual(link?.set, chain.state.set.bytes)
    assert.equal((await chain.store.readSetLinks(2)).length, 1)
    assert.deepEqual(await chain.store.readSetLinks(3), [])
    assert.deepEqual(await chain.store.readSetLinks(Number.MAX_SAFE_INTEGER), [])
  })

  test('leaves a second one of the same number out, now and later', async () => {
    const { chain } = await aChangedChain()
    const late = powerChange(chain, [1, 1, 1, 1], { number: 1 })
    const { messageIds, refused } = await chain.addBlock({ messages: [late] })
    assert.deepEqual(messageIds, [])
    assert.match(refused[0]?.reason ?? '', /moved on to validator set 1/)
  })
})

describe('Sets', () => {
  const known = async () => {
    const { genesis } = await ChainBuilder.create()
    const first = setOfGenesis(genesis)
    const powers = [1, 1, 0, 1]
    const validators = first.validators.map((each, index) => ({ ...each, power: powers[index] ?? 0 }))
    const second = makeSet({ ...first, number: 1, validators }, sha256)
    const keyOf = (index: number) => first.validators[index]?.votingKey ?? assert.fail()
    const peerOf = (index: number) => first.validators[index]?.peerId ?? assert.fail()
    return { genesis, first, second, keyOf, peerOf }
  }

  test('knows the two heights above the last block, and those below', async () => {
    const { genesis, first, second } = await known()
    const sets = new ValidatorSets(genesis)
    const numbers = (heights: number[]) => heights.map((height) => sets.at(height)?.set.number)
    assert.deepEqual(numbers([1, 2, 3]), [0, 0, undefined])
    sets.advance(1, first)
    sets.advance(2, second)
    assert.deepEqual(numbers([1, 3, 4, 5]), [0, 0, 1, undefined])
    assert.deepEqual([sets.next.set.number, sets.newest.set.number, sets.newestFrom], [0, 1, 4])
  })

  test('takes the quorum of each height from the powers of that height', async () => {
    const { genesis, first } = await known()
    const validators = first.validators.map((each) => ({ ...each, power: 10 }))
    const sets = new ValidatorSets(genesis)
    sets.advance(1, makeSet({ ...first, number: 1, validators }, sha256))
    assert.deepEqual([sets.at(2)?.thresholds.quorum, sets.at(3)?.thresholds.quorum], [3, 27])
  })

  test('counts an outgoing validator until its last height, and welcomes it for 64 more', async () => {
    const { genesis, second, keyOf, peerOf } = await known()
    const sets = new ValidatorSets(genesis)
    let changes = 0
    sets.onChange(() => {
      changes += 1
    })
    sets.advance(1, second)
    assert.deepEqual([sets.voterAt(2, keyOf(2)), sets.voterAt(3, keyOf(2))], [2, undefined])
    assert.equal(sets.members.has(peerOf(2)), true, 'it still has to make block 2')
    sets.advance(2, second)
    assert.deepEqual([sets.members.has(peerOf(2)), sets.isRecentMember(peerOf(2)), changes], [false, true, 1])
    assert.deepEqual(
      [sets.indexOf(keyOf(2)), sets.leftAt(keyOf(2)), sets.leftAt(keyOf(1))],
      [2, 3, undefined],
    )
    for (let height = 3; height <= 65; height++) sets.advance(height, second)
    assert.equal(sets.isRecentMember(peerOf(2)), true)
    sets.advance(66, second)
    assert.equal(sets.isRecentMember(peerOf(2)), false)
  })

  test('goes by a proven later set for claims, but never for the heights before it', async () => {
    const { genesis, first, second, peerOf } = await known()
    const sets = new ValidatorSets(genesis)
    sets.prove(100, second)
    assert.deepEqual([sets.newest.set.number, sets.newestFrom, sets.provenFrom], [1, 100, 100])
    assert.equal(sets.at(99), undefined)
    assert.equal(sets.at(2)?.set.number, 0)
    assert.equal(sets.members.has(peerOf(2)), true, 'it is a validator of the next height')
    for (let height = 1; height < 98; height++) sets.advance(height, first)
    assert.equal(sets.newest.set.number, 1)
    sets.advance(98, second)
    assert.deepEqual([sets.at(100)?.set.number, sets.at(99)?.set.number], [1, 0])
  })
})

test('an unsupported protocol version is reported from its change request on, and applies at its first height', async () => {
  const { genesis } = await ChainBuilder.create()
  const first = setOfGenesis(genesis)
  const newer = makeSet({ ...first, number: 1, protocol: 2 }, sha256)
  const sets = new ValidatorSets(genesis, { knownProtocol: 1 })
  assert.deepEqual([sets.newerRules, sets.isOutdated], [undefined, false])
  sets.advance(1, newer)
  assert.deepEqual(sets.newerRules, { from: 3, protocol: 2, known: 1 })
  assert.deepEqual([sets.knowsRulesOf(2), sets.knowsRulesOf(3), sets.isOutdated], [true, false, false])
  sets.advance(2, newer)
  assert.equal(sets.isOutdated, true)
  const isOutdatedAfterRestart = (knownProtocol: number) =>
    new ValidatorSets(genesis, { final: 2, stored: [{ from: 3, set: newer }], knownProtocol }).isOutdated
  assert.deepEqual([1, 2].map(isOutdatedAfterRestart), [true, false])
})
