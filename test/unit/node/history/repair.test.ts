import assert from 'node:assert/strict'
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../../src/home/home.ts'
import { openDatabase } from '../../../../src/node/history/open-database.ts'
import { openOldDatabase, prepareRepair } from '../../../../src/node/history/repair.ts'
import { ChainStore, corrupted, LevelStore } from '../../../../src/storage/index.ts'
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

test('a flipped bit that stops a compaction is corrected, and only a gap in the log costs the database', async (t) => {
  const home = tempDir(t)
  const { database, damagedDatabase } = homePaths(home)
  const put = { type: 'put', key: Uint8Array.of(2), value: new Uint8Array(1_000) } as const
  const other = { ...put, key: Uint8Array.of(3) }
  const everything = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) }
  /** In the size of the first compressed block. */
  const flip = () => {
    const path = join(database, readdirSync(database).find((name) => name.endsWith('.ldb')) ?? assert.fail())
    const bytes = readFileSync(path)
    bytes.writeUInt8(bytes.readUInt8(0) ^ 1)
    writeFileSync(path, bytes, { flag: 'r+' })
  }
  const level = await LevelStore.open(database)
  await level.write([put, other], { sync: false })
  await level.compact(everything)
  flip()
  await level.write([put], { sync: false })
  await level.compact(everything)
  const error = await level.write([put], { sync: false }).catch((error: unknown) => error)
  await level.close()
  assert.ok(await prepareRepair({ home, error, log }))
  assert.ok(!existsSync(damagedDatabase))
  const again = await LevelStore.open(database)
  await again.compact(everything)
  assert.deepEqual(again.get(other.key), other.value)
  await again.close()

  flip()
  assert.ok(await prepareRepair({ home, error: corrupted('write-ahead log', 'it lacks block 3'), log }))
  assert.ok(existsSync(damagedDatabase))
})
