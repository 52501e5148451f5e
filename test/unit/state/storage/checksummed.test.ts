import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { appendChecksum, stripChecksum } from '../../../../src/state/storage/checksummed.ts'
import { ChainStore } from '../../../../src/state/storage/index.ts'
import { describeKey, kindOf } from '../../../../src/state/storage/key-names.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { aFullStore, copyOf, entriesOf } from '../../node/replica/full-store.ts'

const short = new MemoryStore()
const { genesis } = await aFullStore(short, 3)
const corrupted = { name: 'StorageError', code: 'corrupted' }

describe('appendChecksum', () => {
  it('gives the value back under its own key only, and no changed one', () => {
    const [key, value] = [Uint8Array.of(1, 2), Uint8Array.of(3, 4, 5)]
    const checksummed = appendChecksum(key, value)

    assert.deepEqual(stripChecksum('thing', key, checksummed), value)
    assert.deepEqual(stripChecksum('thing', key, appendChecksum(key, new Uint8Array())), new Uint8Array())
    assert.throws(() => stripChecksum('thing', Uint8Array.of(1, 3), checksummed), corrupted)
    for (const [at, byte] of checksummed.entries())
      assert.throws(() => stripChecksum('thing', key, checksummed.with(at, byte ^ 4)), corrupted)
    for (let size = 0; size < checksummed.length; size += 1)
      assert.throws(() => stripChecksum('thing', key, checksummed.subarray(0, size)), {
        ...corrupted,
        message: /corrupted thing/,
      })
  })
})

describe('a node that meets a changed value', () => {
  it('discards a pending batch or a frame at startup, and reports it', async () => {
    const readers: Record<string, (chain: ChainStore) => Promise<readonly unknown[]>> = {
      poolBatch: (chain) => chain.loadPool(),
      frame: (chain) => chain.loadFrames(0),
    }
    for (const [kind, read] of Object.entries(readers)) {
      const count = (await entriesOf(short)).filter(([key]) => kindOf(key) === kind).length
      const chain = await ChainStore.open({ store: await changedEach(kind), genesis })
      assert(count > 0, kind)
      assert.deepEqual([await read(chain), chain.repairs.counts.get('pool')], [[], count], kind)
    }
  })

  it('fails on a value that it cannot do without', async () => {
    const chain = await ChainStore.open({ store: await changedEach('refusal'), genesis })
    const [key] = (await entriesOf(short)).find(([key]) => kindOf(key) === 'refusal') ?? assert.fail()
    assert.throws(() => chain.refusalOf(Buffer.from(key.subarray(1)).toString('hex') as MessageId), corrupted)
    for (const place of ['evidence', 'meta (signing-number)']) {
      const damaged = await changedEach(place)
      await assert.rejects(ChainStore.open({ store: damaged, genesis: genesis }), corrupted, place)
    }
  })

  async function changedEach(kindOrPlace: string): Promise<MemoryStore> {
    const damaged = await copyOf(short)
    for (const [key, value] of await entriesOf(short)) {
      if (kindOf(key) === kindOrPlace || describeKey(key) === kindOrPlace)
        await damaged.write([{ type: 'put', key, value: value.with(0, (value[0] ?? 0) ^ 1) }])
    }
    return damaged
  }
})
