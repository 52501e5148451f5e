import assert from 'node:assert/strict'
import { lstatSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../../src/home/home.ts'
import { openDatabase } from '../../../../src/node/history/open-database.ts'
import { openOldDatabase, prepareRepair } from '../../../../src/node/history/repair.ts'
import { ChainStore, LevelStore } from '../../../../src/storage/index.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { tempDir } from '../../../support/scope.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

test('a node that lost its database may have signed, whether or not genesis has its validator', async (t) => {
  const home = tempDir(t)
  const { genesis } = await ChainBuilder.create()
  const store = await ChainStore.open({ store: new MemoryStore(), genesis })
  mkdirSync(homePaths(home).damagedDatabase)
  const old = await openOldDatabase({ home, localIdentity: { genesis, keys: {} }, store, log })
  await old?.close()
  assert.equal(store.signingNumber, 1)
})

test('a node whose damaged database has blocks and no signature has never signed', async (t) => {
  const home = tempDir(t)
  const level = await LevelStore.open(homePaths(home).damagedDatabase)
  const chain = await ChainBuilder.create({ store: level })
  await chain.addBlocksUpTo(1)
  await level.close()
  const { genesis } = chain
  const store = await ChainStore.open({ store: new MemoryStore(), genesis })
  const old = await openOldDatabase({ home, localIdentity: { genesis, keys: {} }, store, log })
  await old?.close()
  assert.equal(store.signingNumber, 0)
})

test('a database behind a link is repaired on its own disk, which has to be there', async (t) => {
  const folder = tempDir(t)
  const [home, disk] = [join(folder, 'home'), join(folder, 'disk')]
  for (const path of [home, disk]) mkdirSync(path)
  symlinkSync('../disk/data', join(home, 'database'))
  const { genesis } = await ChainBuilder.create()
  const open = async () => {
    const closing: (() => Promise<void>)[] = []
    const rest = { maxOpenFiles: 64, onWrite: () => undefined, onFailure: () => undefined }
    const onOpen = (close: () => Promise<void>) => closing.push(close)
    await openDatabase({ home, localIdentity: { genesis, keys: {} }, log, onOpen, ...rest }).finally(
      async () => {
        for (const close of closing.reverse()) await close()
      },
    )
  }
  await assert.rejects(open, {
    code: 'open-failed',
    message: /the symlink target .*data does not exist/,
  })
  assert.deepEqual(readdirSync(disk), [])

  mkdirSync(join(disk, 'data'))
  writeFileSync(join(disk, 'data', 'CURRENT'), 'damaged')
  assert.ok(await prepareRepair({ home, error: { code: 'corrupted' }, log }))
  assert.deepEqual(readdirSync(disk), ['data.damaged'])
  await open()
  assert.ok(lstatSync(join(home, 'database')).isSymbolicLink())
  assert.ok(readdirSync(join(disk, 'data')).includes('CURRENT'))
})
