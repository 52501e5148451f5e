import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256, sha256Hex, verifySignature } from '../../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/frames/verify.ts'
import { systemClock } from '../../../../../src/node/process/clock.ts'
import { createBlockRepair } from '../../../../../src/node/replica/sync/block-repair.ts'
import { ValidatorSets } from '../../../../../src/node/replica/validator-sets.ts'
import { blockBatchKey, heightKey } from '../../../../../src/state/storage/keys.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { powerChange } from '../../../../support/power-change.ts'

const silent = () => undefined
const log = { debug: silent, info: silent, warn: silent, error: silent }

test('a damaged block is fetched again when it is read, from a peer that has the right one', async () => {
  const store = new MemoryStore()
  const chain = await ChainBuilder.create({ store })
  await chain.addBlocksUpTo(6)
  const whole = (await chain.store.readFinal(4)) ?? assert.fail()
  const other = (await chain.store.readFinal(5)) ?? assert.fail()
  const reported: string[] = []
  const asked: string[] = []
  let blocks = { byzantine: { ...whole, batches: other.batches }, honest: whole }
  const repair = createBlockRepair({
    genesis: chain.genesis,
    transport: {
      peers: () =>
        ['byzantine', 'honest'].map((peerId) => ({
          peerId: peerId as PeerId,
          validator: null,
        })),
      async *ask(peer) {
        asked.push(peer)
        yield blocks[peer]
      },
      reportPeer: (peer) => reported.push(peer),
    },
    verifier: { verifyFinalBlock: () => ({ ok: true }) },
    store: chain.store,
    // Time stands still, so the wrong answer is as fast as the right one.
    clock: { ...systemClock, elapsedMs: () => 0 },
    log,
  })

  const batch = store.get(blockBatchKey(4, 0)) ?? assert.fail()
  const changed = batch.with(10, (batch[10] ?? 0) ^ 1)
  const damages = [
    { type: 'put', key: blockBatchKey(4, 0), value: changed },
    { type: 'del', key: blockBatchKey(4, 0) },
    { type: 'put', key: heightKey('blockHead', 4), value: Uint8Array.of(0, 0, 0, 9, 1) },
  ] as const
  for (const damage of damages) {
    chain.store.repair = undefined
    await store.write([damage], { sync: true })
    await assert.rejects(chain.store.readFinal(4), { code: 'corrupted' })
    chain.store.repair = repair
    const both = await Promise.all([chain.store.readFinal(4), chain.store.readFinal(4)])
    assert.deepEqual(both, [whole, whole])
    assert.deepEqual(store.get(blockBatchKey(4, 0)), batch)
  }
  assert.deepEqual(
    [reported.length, asked.length],
    [1, 4],
    'both readers share a request, and later ones start with the peer that delivered',
  )

  blocks = { byzantine: other, honest: other }
  await store.write([damages[0]], { sync: true })
  await assert.rejects(chain.store.readFinal(4), { code: 'corrupted' }, 'another block is no help')
})

test('a damaged block of validators that left long ago is fetched again, and nobody is blamed', async () => {
  const store = new MemoryStore()
  const chain = await ChainBuilder.create({ store, powers: [1, 1, 1, 1, 1] })
  await chain.addBlock({ messages: [powerChange(chain, [0, 0, 0, 0, 1])] })
  await chain.addBlocksUpTo(80)
  const { genesis } = chain
  const sets = await ValidatorSets.of(genesis, chain.store)
  const whole = (await chain.store.readFinal(2)) ?? assert.fail()
  const verifier = new FrameVerifier({ genesis, sets, crypto: { sha256, sha256Hex, verifySignature } })
  chain.store.repair = createBlockRepair({
    genesis,
    transport: {
      peers: () => [{ peerId: 'a peer' as PeerId, validator: null }],
      async *ask() {
        yield whole
      },
      reportPeer: (_, reason) => assert.fail(reason),
    },
    verifier,
    store: chain.store,
    clock: systemClock,
    log,
  })
  await store.write([{ type: 'del', key: blockBatchKey(2, 0) }], { sync: true })
  assert.deepEqual(await chain.store.readFinal(2), whole)
})
