// A rollup's inbox on a local EVM, with ranges that the nodes' own code signs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeRange, hexToBytes } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { keccak256 } from '../../../src/core/crypto/portable/ethereum.ts'
import { encodeValues } from '../../../src/client/ethereum/calldata.ts'
import { attestedBatch, attesterChanges, attesterList } from '../../../src/client/ethereum/index.ts'
import { sequencePath } from '../../../src/core/sequencing/roots.ts'
import { inOrder, wordOf } from '../../support/ethereum/attesters.ts'
import { AttestingWorld } from '../../support/ethereum/attesting-world.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { artifactOf, creationOf, Evm } from '../../support/ethereum/evm.ts'
import { idsOf, there } from '../../support/proven-chain.ts'

test('an inbox', async (t) => {
  const world = await AttestingWorld.create([3, 1])
  const { chain } = world
  const add = (namespace: string) =>
    world.addBlock([0, 1].map((at) => aMessage(`${world.height} ${at}`, { namespace })))
  for (const namespace of ['a', 'b', 'a']) await add(namespace)
  await world.start([0, 1])
  const node = world.clientOf(t, () => 1)
  const evm = await Evm.create()
  const { list } = there(await attesterList({ ...node, trust: chain.trust }))
  const client = await evm.deploy('DiseqLightClient', wordOf(chain.builder.genesis.hash), list)
  const inbox = await evm.deploy('OrderedInbox', client.word, Buffer.from('a'), 2)
  const batchOf = async (from: number, to?: number, namespace = 'a') =>
    there(await attestedBatch({ ...node, namespace, from, to }))
  const errorOf = async (...range: Parameters<typeof batchOf>) =>
    (await inbox.sendData((await batchOf(...range)).data)).error

  await t.test('is not made without a contract, a namespace or a height', async () => {
    const artifact = artifactOf('OrderedInbox')
    for (const [address, size, height, error] of [
      [client.word, 64, 1, undefined],
      [77, 1, 1, 'Unusable'],
      [inbox.word, 1, 1, 'Unusable'],
      [client.word, 0, 1, 'Unusable'],
      [client.word, 65, 1, 'Unusable'],
      [client.word, 1, 0, 'Unusable'],
    ] as const)
      assert.equal(
        (await evm.send(artifact, creationOf(artifact, address, Buffer.alloc(size, 'a'), height))).error,
        error,
      )
  })

  await t.test('refuses a changed range, too little power, and signatures of another kind', async () => {
    const batch = await batchOf(2, 2)
    for (const change of [{ count: 1 }, { to: 4 }, { root: chain.builder.genesis.hash }])
      assert.match(
        (await inbox.call('accept', encodeRange({ ...batch, ...change }), batch.signatures)).error ?? '',
        /^(NoQuorum|NotAscending)$/,
      )
    for (const words of [
      [],
      [await world.wordOf(1, 'batch', batch.range)],
      [await world.wordOf(0, 'block', batch.range)],
    ])
      assert.equal((await inbox.call('accept', batch.range, inOrder(words))).error, 'NoQuorum')
  })

  await t.test(
    'refuses a range that ends before it begins or has a wrong length, even if it is signed',
    async () => {
      const batch = await batchOf(2, 2)
      for (const range of [
        encodeRange({ ...batch, to: 1 }),
        encodeRange({ ...batch, namespace: '' }),
        batch.range.subarray(0, -1),
        Buffer.concat([batch.range, Buffer.of(0)]),
      ])
        assert.equal(
          (await inbox.call('accept', range, inOrder([await world.wordOf(0, 'batch', range)]))).error,
          'Malformed',
        )
    },
  )

  await t.test(
    'takes one block, and one without a message; no gap, repeat, overlap or other namespace',
    async () => {
      assert.deepEqual(
        [await errorOf(1), await errorOf(3), await errorOf(2, 2, 'b')],
        ['Gap', 'Gap', 'OtherNamespace'],
      )
      assert.deepEqual(
        [await errorOf(2, 2), await errorOf(2, 2), await errorOf(2, 4), await errorOf(3, 3)],
        [undefined, 'Gap', 'Gap', undefined],
      )
      const { sequenceRoot } = there(await chain.builder.store.readHeader(2)).header
      assert.deepEqual(
        (await inbox.call('transactionsHash')).returned,
        keccak256(encodeValues(0, 2, wordOf(sequenceRoot))),
      )
      assert.deepEqual([await inbox.number('doneHeight'), await inbox.number('messageCount')], [3, 2])
    },
  )

  await t.test('takes 1,001 blocks across a change, whose root has each message at its place', async () => {
    await world.change([0, 1])
    await world.pass()
    world.stop(0)
    while (world.height < 1_002) await world.addBlock()
    for (const namespace of ['a', 'a']) await add(namespace)
    assert.equal(await errorOf(4), 'NoQuorum')
    for (const { data } of (await attesterChanges({ ...node, after: list })).calls)
      await client.sendData(data)
    assert.equal(await errorOf(4), undefined)
    assert.deepEqual([await inbox.number('doneHeight'), await inbox.number('messageCount')], [1_004, 8])
    const { root, count } = await batchOf(4)
    const ids = [...(await idsOf(chain, 4)), ...(await idsOf(chain, 1_003)), ...(await idsOf(chain, 1_004))]
    for (const [index, id] of ids.entries()) {
      const words = sequencePath(ids, index, sha256).map(hexToBytes)
      assert.equal(
        (await client.call('isLeaf', wordOf(root), count, wordOf(id), index, { words })).returned[31],
        1,
      )
    }
  })
})
