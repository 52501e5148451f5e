import assert from 'node:assert/strict'
import {
  cpSync,
  fstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { Level } from 'level'
import { checkDatabase } from '../../../../../src/node/check/check.ts'
import {
  ChainStore,
  LevelStore,
  OldDatabase,
  type StorageError,
} from '../../../../../src/state/storage/index.ts'
import {
  allOf,
  blockBatchKey,
  heightKey,
  indexPageKey,
  kinds,
} from '../../../../../src/state/storage/keys.ts'
import { listKey } from '../../../../../src/state/storage/values/references.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { defer, tempDir } from '../../../../support/scope.ts'
import { entriesOf } from '../../../node/replica/full-store.ts'

const KiB = 1024
/** Two large values fill a file. */
const fileBytesMax = 64 * KiB
const synced = { sync: true }

const keyOf = (number: number) => blockBatchKey(number, 0)
const large = (number: number) => new Uint8Array(32 * KiB).fill(number)
const put = (number: number, value = large(number)) => ({ type: 'put', key: keyOf(number), value }) as const
const del = (number: number) => ({ type: 'del', key: keyOf(number) }) as const
const filesIn = (folder: string) =>
  readdirSync(join(folder, 'values')).map((name) => join(folder, 'values', name))
const isEqual = (a: Uint8Array | undefined, b: Uint8Array) => a !== undefined && Buffer.compare(a, b) === 0

async function aStore(t: TestContext, folder = tempDir(t)) {
  const failures: StorageError[] = []
  const store = await LevelStore.open(folder, (error) => failures.push(error), { fileBytesMax })
  defer(t, () => store.close())
  return { store, folder, failures, sweep: () => store.compact(allOf('blockBatch')) }
}

/** Runs `around` in place of a method of every file handle, until the test ends. */
async function intercept(
  t: TestContext,
  method: 'writev' | 'write' | 'datasync' | 'sync',
  around: (handle: FileHandle, proceed: () => Promise<unknown>) => Promise<unknown>,
): Promise<void> {
  const handle = await open(import.meta.filename)
  const prototype = Object.getPrototypeOf(handle)
  await handle.close()
  const own = prototype[method]
  t.mock.method(prototype, method, function (this: FileHandle, ...given: unknown[]) {
    return around(this, () => own.apply(this, given))
  })
}

describe('values in files', () => {
  it('are those of one lane that add up to 32 KiB in one write', async (t) => {
    const { store, folder } = await aStore(t)
    const half = new Uint8Array(16 * KiB)
    await store.write([put(1, half), put(2, half.subarray(1)), put(3, new Uint8Array(255))], synced)
    await store.write([put(4, half), { ...put(5, half), key: indexPageKey(1, 0, 0) }], synced)
    await store.write([{ ...put(6), key: heightKey('header', 6) }], synced)
    assert.deepEqual(filesIn(folder), [])
    await store.write([put(7, half), put(8, half), put(9, new Uint8Array(255))], synced)
    assert.deepEqual(
      filesIn(folder).map((path) => statSync(path).size),
      [32 * KiB],
    )
  })

  it('are read like any other, also after a restart, and their lists are hidden', async (t) => {
    const first = await aStore(t)
    const puts = Array.from({ length: 30 }, (_, at) => put(at, at % 3 === 0 ? new Uint8Array(16) : large(at)))
    await first.store.write(puts.slice(0, 15), synced)
    await first.store.close()
    const { store } = await aStore(t, first.folder)
    await store.write(puts.slice(15), { sync: false })
    const values = await store.getMany(puts.map(({ key }) => key))
    const entries = await entriesOf(store)
    assert.equal(entries.length, puts.length)
    for (const [at, { key, value }] of puts.entries())
      assert.ok([store.get(key), values[at], entries[at]?.[1]].every((read) => isEqual(read, value)))
  })

  it('are not overtaken by a later write, and are written before the store closes', async (t) => {
    const { store, folder } = await aStore(t)
    const writes = [[put(1)], [del(1)], [put(2)]].map((operations) => store.write(operations, synced))
    await Promise.all([...writes, store.close()])
    const again = await aStore(t, folder)
    assert.equal(again.store.get(keyOf(1)), undefined)
    assert.ok(isEqual(again.store.get(keyOf(2)), large(2)))
  })

  it('keep their file until the last of them is deleted', async (t) => {
    const { store, folder, sweep } = await aStore(t)
    for (const number of [1, 2, 3, 4, 5]) await store.write([put(number)], synced)
    const [first, , third] = filesIn(folder)
    await store.write([del(2), del(3), put(4)], synced)
    await sweep()
    assert.deepEqual(filesIn(folder), [first, third])
    assert.ok([1, 4, 5].every((number) => isEqual(store.get(keyOf(number)), large(number))))
    await store.write([del(1)], synced)
    await sweep()
    assert.deepEqual(filesIn(folder), [third])
  })

  it('take bounded room in the pool, although a batch of every file lingers', async (t) => {
    const { store, folder, sweep } = await aStore(t)
    const poolKey = (number: number) => Uint8Array.of(kinds.poolBatch, number)
    for (let number = 1; number <= 40; number += 1) {
      const gone = number % 2 === 1 ? [{ type: 'del', key: poolKey(number - 1) } as const] : []
      await store.write([{ ...put(number), key: poolKey(number) }, ...gone], synced)
    }
    await sweep()
    assert.equal(filesIn(folder).length, 8)
    for (let number = 1; number < 40; number += 1)
      assert.equal(isEqual(store.get(poolKey(number)), large(number)), number % 2 === 1, `batch ${number}`)
  })

  it('leave no file of the pool behind once its last batch is gone', async (t) => {
    const { store, folder } = await aStore(t)
    const key = (number: number) => Uint8Array.of(kinds.poolBatch, number)
    for (const number of [1, 2, 3]) await store.write([{ ...put(number), key: key(number) }], synced)
    await store.tidy()
    assert.equal(filesIn(folder).length, 2)
    await store.write(
      [1, 2, 3].map((number) => ({ type: 'del', key: key(number) })),
      synced,
    )
    await store.tidy()
    assert.deepEqual(filesIn(folder), [])
    await store.write([{ ...put(4), key: key(4) }], synced)
    assert.ok(isEqual(store.get(key(4)), large(4)))
  })

  it('are listed without a read if their file is missing, whose number is not used again', async (t) => {
    const first = await aStore(t)
    for (const number of [1, 2, 3, 4]) await first.store.write([put(number)], synced)
    await first.store.write([del(4)], synced)
    await first.store.close()
    const [, lost = ''] = filesIn(first.folder)
    rmSync(lost)
    const { store, folder } = await aStore(t, first.folder)
    await store.write([put(5)], synced)
    assert.ok(!filesIn(folder).includes(lost))
    assert.deepEqual(
      (await Array.fromAsync(store.lostKeys())).map((key) => [...key]),
      [[...keyOf(3)]],
    )
    assert.equal(store.get(keyOf(3))?.length, 1)
    assert.deepEqual([...store.valueFaults], [[lost, 'it is missing']])
  })

  it('are not appended to a file that was deleted', async (t) => {
    const { store, folder } = await aStore(t)
    await store.write([put(1)], synced)
    for (const path of filesIn(folder)) rmSync(path)
    await store.write([put(2)], synced)
    assert.ok(isEqual(store.get(keyOf(2)), large(2)))
  })

  it('keep their file although damage hides its list', async (t) => {
    const first = await aStore(t)
    await first.store.write([put(1)], synced)
    await first.store.close()
    const level = new Level<Uint8Array, Uint8Array>(first.folder, {
      keyEncoding: 'view',
      valueEncoding: 'view',
    })
    await level.del(listKey(1, 0))
    await level.close()
    const { store, sweep } = await aStore(t, first.folder)
    await sweep()
    assert.ok(isEqual(store.get(keyOf(1)), large(1)))
  })

  it('are skipped, not reported as damaged, if their file is deleted during an iteration', async (t) => {
    const { store, sweep } = await aStore(t)
    for (const number of [1, 2, 3, 4, 5]) await store.write([put(number)], synced)
    const seen: (number | undefined)[] = []
    for await (const [, value] of store.iterate(allOf('blockBatch'))) {
      seen.push(value[0])
      await store.write([del(3), del(4)], synced)
      await sweep()
    }
    assert.deepEqual(seen, [1, 2, 5])
  })

  it('are synced before the database is given a reference to them', async (t) => {
    const { store } = await aStore(t)
    const batch = t.mock.method(Level.prototype, 'batch')
    const batchesAtSync = Promise.withResolvers<number>()
    await intercept(t, 'datasync', async (_, proceed) => {
      await proceed()
      batchesAtSync.resolve(batch.mock.callCount())
    })
    await store.write([put(1)], synced)
    assert.equal(await batchesAtSync.promise, 0)
    assert.equal(batch.mock.callCount(), 1)
  })

  it('survive a loss of power at every step if their write had resolved, and are never torn', async (t) => {
    const { store, folder, sweep } = await aStore(t)
    /** By inode: synced bytes, and whether the name is synced. */
    const [syncedBytes, named] = [new Map<number, number>(), new Set<number>()]
    const written = new Set<number>()
    const cuts: { folder: string; written: number[] }[] = []
    // The worst case: the database keeps everything, the files only what was synced.
    const cutPower = () => {
      const copy = tempDir(t)
      cpSync(folder, copy, { recursive: true })
      for (const path of filesIn(copy)) {
        const { ino } = statSync(path.replace(copy, folder))
        if (named.has(ino)) truncateSync(path, syncedBytes.get(ino) ?? 0)
        else rmSync(path)
      }
      cuts.push({ folder: copy, written: [...written] })
    }
    await intercept(t, 'datasync', async ({ fd }, proceed) => {
      const { ino, size } = fstatSync(fd)
      await proceed()
      cutPower()
      syncedBytes.set(ino, size)
    })
    await intercept(t, 'sync', async (_, proceed) => {
      const inodes = filesIn(folder).map((path) => statSync(path).ino)
      await proceed()
      cutPower()
      for (const ino of inodes) named.add(ino)
    })
    for (const number of [1, 2, 3]) {
      await store.write([put(number)], synced)
      written.add(number)
      cutPower()
    }
    for (const number of [1, 2]) written.delete(number)
    await store.write([del(1), del(2)], synced)
    await sweep()
    cutPower()
    t.mock.restoreAll()

    for (const cut of cuts) {
      const after = await aStore(t, cut.folder)
      await after.store.write([put(9)], synced)
      await after.sweep()
      const found = [1, 2, 3].filter((number) => after.store.get(keyOf(number)) !== undefined)
      assert.deepEqual(found, cut.written)
      for (const number of [...found, 9]) assert.ok(isEqual(after.store.get(keyOf(number)), large(number)))
      const fileCount = new Set(found.map((number) => Math.ceil(number / 2))).size + 1
      assert.equal(filesIn(cut.folder).length, fileCount, 'a file that nothing names is deleted')
      await after.store.close()
    }
  })

  for (const method of ['writev', 'datasync', 'sync'] as const)
    it(`stop the store if ${method} fails, and no later write is made`, async (t) => {
      const { store, folder, failures } = await aStore(t)
      await intercept(t, method, () => Promise.reject(new Error('ENOSPC: no space left on device')))
      const writes = [put(1), put(2, Uint8Array.of(2))].map((operation) => store.write([operation], synced))
      for (const result of await Promise.allSettled(writes))
        assert.equal(result.status === 'rejected' && result.reason.code, 'write-failed')
      assert.equal(failures.length, 1)
      t.mock.restoreAll()
      await store.close()
      assert.deepEqual(await entriesOf((await aStore(t, folder)).store), [])
    })

  it('are completed if the disk takes only a part at once', async (t) => {
    const { store } = await aStore(t)
    await intercept(t, 'writev', (handle) => handle.write(large(1), 0, 100, 0))
    await store.write([put(1), put(2)], synced)
    assert.ok([1, 2].every((number) => isEqual(store.get(keyOf(number)), large(number))))
  })
})

describe('a chain with blocks in files', () => {
  async function aChain(t: TestContext, height: number) {
    const { store, folder } = await aStore(t)
    const chain = await ChainBuilder.create({ validatorCount: 1, store })
    while (chain.state.height < height)
      await chain.addBlock({ messages: [aMessage(String(chain.state.height).repeat(40 * KiB))] })
    const rebuild = async () => new MemoryStore()
    const problems = async () =>
      (await checkDatabase({ genesis: chain.genesis, stored: store, rebuild })).problems
    return { chain, store, folder, problems }
  }

  const damages: Record<string, (path: string) => void> = {
    changed: (path) => writeFileSync(path, readFileSync(path).with(500, 0)),
    'cut short': (path) => truncateSync(path, 500),
    deleted: (path) => rmSync(path),
  }
  for (const [what, damage] of Object.entries(damages))
    it(`names a block whose file was ${what}, and gets it from a peer`, async (t) => {
      const { chain, folder, problems } = await aChain(t, 1)
      const whole = await chain.readFinal(1)
      assert.deepEqual(await problems(), [])
      damage(filesIn(folder)[0] ?? assert.fail())
      assert.match((await problems())[0] ?? '', /^block batch \(height 1, position 0\): .*checksum/)
      chain.store.repair = () => chain.store.restoreBlock(whole)
      assert.equal((await chain.readFinal(1)).block.id, whole.block.id)
      assert.deepEqual(await problems(), [])
    })

  it('deletes the files of pruned blocks', async (t) => {
    const { chain, folder } = await aChain(t, 6)
    const files = filesIn(folder)
    for await (const _ of chain.store.prune({ whole: 4, ids: 4 }));
    assert.deepEqual(filesIn(folder), files.slice(1))
    assert.equal((await chain.readFinal(4)).block.header.height, 4)
  })

  it('gives its blocks and its pool to the repair of a damaged database', async (t) => {
    const { chain, store, folder } = await aChain(t, 3)
    const batch = chain.batch([aMessage('p'.repeat(40 * KiB))])
    await chain.store.saveStep({ batches: [{ batch, receivedAt: 1, pinned: true }] })
    await store.close()
    rmSync(join(folder, 'CURRENT'))
    const old = (await OldDatabase.open(folder, chain.genesis)) ?? assert.fail()
    defer(t, () => old.close())
    assert.equal(old.tipHeight, 3)
    assert.equal(
      await old.carryOver(await ChainStore.open({ store: new MemoryStore(), genesis: chain.genesis })),
      1,
    )
  })
})
