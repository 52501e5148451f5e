// The lists that nodes make demand the right power in every fault model, as a contract in a local EVM shows.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { attestedBlock, attesterList } from '../../../src/client/ethereum/index.ts'
import { wordOf } from '../../support/ethereum/attesters.ts'
import { AttestingWorld } from '../../support/ethereum/attesting-world.ts'
import { Evm } from '../../support/ethereum/evm.ts'
import { there } from '../../support/proven-chain.ts'

for (const [faultModel, count, needed] of [
  ['byzantine', 1, 1],
  ['byzantine', 3, 3],
  ['byzantine', 4, 3],
  ['crash', 3, 2],
  ['crash', 4, 3],
  ['synchronous', 3, 3],
  ['synchronous', 4, 3],
  ['synchronous', 5, 4],
] as const)
  test(`${faultModel}: a contract believes ${needed} of ${count} validators, and no fewer`, async (t) => {
    const world = await AttestingWorld.create(Array(count).fill(1), { faultModel })
    const places = [...Array(count).keys()]
    await world.start(places)
    await world.pass()
    const node = world.clientOf(t, () => 0)
    const { trust, builder } = world.chain
    const { list } = there(await attesterList({ ...node, trust }))
    const contract = await (await Evm.create()).deploy('DiseqLightClient', wordOf(builder.genesis.hash), list)

    world.stop(...places.slice(needed))
    const { data, header, signatures, power, threshold } = there(await attestedBlock({ ...node, height: 1 }))
    assert.deepEqual([power, threshold], [needed, needed])
    assert.equal((await contract.call('record', header, signatures.subarray(64))).error, 'NoQuorum')
    assert.equal((await contract.sendData(data)).error, undefined)
  })
