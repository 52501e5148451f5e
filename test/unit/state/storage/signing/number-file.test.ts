import assert from 'node:assert/strict'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { ChainStore, LevelStore, readSigningNumber } from '../../../../../src/state/storage/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

/** The number that a start finds if the process dies now, after `change` to its file. */
async function numberAfterCrash(t, folder: string, change = (_file: string) => {}): Promise<number> {
  const copy = tempDir(t)
  cpSync(folder, copy, { recursive: true })
  change(join(copy, 'signing-number'))
  const level = await LevelStore.open(copy)
  defer(t, () => level.close())
  let number = 0
  assert.doesNotThrow(() => {
    number = readSigningNumber(level)
  })
  return number
}

test('the signing number outlives the process at once, and its file is needed only until the next save', async (t) => {
  const folder = tempDir(t)
  const level = await LevelStore.open(folder)
  defer(t, () => level.close())
  const chain = await ChainBuilder.create({ store: level })
  const losses = [rmSync, (file: string) => writeFileSync(file, Buffer.alloc(12, 0xff))]
  await chain.store.noteSigningNumber(3, { sync: true })

  await chain.store.noteSigningNumber(256)
  assert.equal(await numberAfterCrash(t, folder), 256)
  for (const lose of losses) assert.equal(await numberAfterCrash(t, folder, lose), 3)

  await chain.addBlock()
  for (const lose of losses) assert.equal(await numberAfterCrash(t, folder, lose), 256)

  await chain.store.noteSigningNumber(257, { sync: true })
  assert.equal(await numberAfterCrash(t, folder), 257)
})

test('a start replaces a damaged file, and the next start has the database repeat its number', async (t) => {
  const folder = tempDir(t)
  const { genesis } = await ChainBuilder.create()
  const run = async (use: (store: ChainStore) => Promise<void>) => {
    const store = await ChainStore.open({ store: await LevelStore.open(folder), genesis })
    await use(store).finally(() => store.close())
  }
  await run((store) => store.noteSigningNumber(3, { sync: true }))
  writeFileSync(join(folder, 'signing-number'), Buffer.alloc(40))
  await run((store) => store.noteSigningNumber(9))
  await run((store) => store.saveStep({ removedLogEntries: [1] }))
  assert.equal(await numberAfterCrash(t, folder, rmSync), 9)
})

test('each signing number overwrites the last, within a run and after a restart', async (t) => {
  const folder = tempDir(t)
  const { genesis } = await ChainBuilder.create()
  for (const numbers of [
    [1, 2, 3],
    [4, 5],
  ]) {
    const store = await ChainStore.open({ store: await LevelStore.open(folder), genesis })
    defer(t, () => store.close())
    for (const number of numbers) {
      await store.noteSigningNumber(number)
      assert.equal(await numberAfterCrash(t, folder), number)
    }
    await store.close()
  }
})

test('a write that hangs holds back its callers and later numbers, but not the main thread', async (t) => {
  const folder = tempDir(t)
  const { genesis } = await ChainBuilder.create()
  const store = await ChainStore.open({ store: await LevelStore.open(folder), genesis })
  defer(t, () => store.close())
  await store.noteSigningNumber(1)
  const any = await open(join(folder, 'signing-number'))
  await any.close()
  const thaw = Promise.withResolvers<void>()
  defer(t, () => thaw.resolve())
  const { write } = any
  const writes = t.mock.method(Object.getPrototypeOf(any), 'write', function (this: FileHandle, ...call) {
    return thaw.promise.then(() => Reflect.apply(write, this, call))
  })

  const noted: number[] = []
  const noting = [2, 2, 3].map((number) => store.noteSigningNumber(number).then(() => noted.push(number)))
  await turn()
  assert.deepEqual([writes.mock.callCount(), noted], [1, []])
  thaw.resolve()
  await Promise.all(noting)
  assert.deepEqual(noted, [2, 2, 3])
  assert.equal(await numberAfterCrash(t, folder), 3)
})
