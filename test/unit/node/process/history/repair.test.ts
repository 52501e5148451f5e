import assert from 'node:assert/strict'
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { homePaths } from '../../../../../src/state/home/home.ts'
import { openDatabase } from '../../../../../src/node/process/history/open-database.ts'
import {
  endRepairWhenDone,
  LogGap,
  openOldDatabase,
  prepareRepair,
  removeDamagedPages,
} from '../../../../../src/node/process/history/repair.ts'
import { Restarts } from '../../../../../src/node/process/history/restarts.ts'
import {
  ChainStore,
  corrupted,
  LevelStore,
  OldDatabase,
  ReadFailure,
  StorageError,
} from '../../../../../src/state/storage/index.ts'
import { TrieError } from '../../../../../src/core/trie/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { tempDir } from '../../../../support/scope.ts'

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
  assert.ok(await prepareRepair({ home, error: new LogGap(3), log }))
  assert.ok(existsSync(damagedDatabase))
})

const systemError = (code: string) => Object.assign(new Error(code), { code })

/** A home whose first three blocks are in one table, and whose last three in another. */
async function aHome(t: TestContext, name: 'database' | 'damagedDatabase') {
  const home = tempDir(t)
  const path = homePaths(home)[name]
  const level = await LevelStore.open(path)
  const chain = await ChainBuilder.create({ store: level })
  for (const height of [3, 6]) {
    await chain.addBlocksUpTo(height)
    await level.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  }
  const ids = [chain.genesis.hash, ...[1, 2, 3, 4, 5, 6].map((height) => chain.store.blockIdAt(height))]
  await level.close()
  return { home, path, genesis: chain.genesis, ids }
}

test('the type of an error selects the repair, whatever its message says', async (t) => {
  const { home, path } = await aHome(t, 'database')
  const listing = () => [readdirSync(home), readdirSync(path).filter((name) => name.startsWith('pages'))]
  for (const error of [
    new ReadFailure('trie page 7', systemError('EIO')),
    new Error('corrupted trie page 7'),
  ])
    assert.equal(await prepareRepair({ home, error, log }), false)
  const error = new TrieError({ code: 'bad-trie', first: 1, last: 2, reason: 'other words' })
  assert.ok(await prepareRepair({ home, error, log }))
  assert.deepEqual(listing(), [['database'], ['pages.damaged']])
  await removeDamagedPages(path)
  mkdirSync(join(path, 'pages'))
  assert.deepEqual(listing(), [['database'], ['pages']])
  assert.ok(await prepareRepair({ home, error: corrupted('block 3', 'it mentions trie page 7'), log }))
  assert.deepEqual(readdirSync(home), ['database.damaged'])
})

test('a node starts again after I/O errors for a while, and repairs nothing', async (t) => {
  const { home } = await aHome(t, 'database')
  const countOf = async (error: unknown, isStarted: boolean) => {
    const restarts = new Restarts({ home, log, signal: new AbortController().signal, pausesMs: [1, 1, 1] })
    let count = 0
    while (count < 9 && (await restarts.after({ error, isStarted }))) count += 1
    return count
  }
  for (const code of ['EIO', 'EMFILE', 'ENOMEM', 'ESTALE'])
    for (const error of [systemError(code), new ReadFailure('a file', systemError(code))])
      assert.equal(await countOf(error, false), 3, code)
  const denied = new ReadFailure('a file', systemError('EACCES'))
  assert.deepEqual([await countOf(denied, false), await countOf(denied, true)], [0, 3])
  assert.equal(await countOf(new StorageError('write-failed', '', { cause: systemError('EIO') }), true), 0)
  assert.deepEqual(readdirSync(home), ['database'])
})

test('the damaged database is deleted only if all of it was read and is replaced', async (t) => {
  const cases = [
    { height: 5, left: ['database.damaged'] },
    { height: 6, left: [] },
    { height: 6, hadHeight: 7, left: ['database.damaged'] },
    { height: 6, isOtherChain: true, left: ['database.damaged-6'] },
    { height: 3, isCut: true, left: ['database.damaged'] },
    { height: 3, isCut: true, peerHeight: 6, left: ['database.damaged'] },
    { height: 3, isCut: true, peerHeight: 3, left: ['database.damaged-3'] },
    { height: 4, isCut: true, left: ['database.damaged-3'] },
  ]
  for (const { left, ...given } of cases) {
    const { height, hadHeight, isCut, isOtherChain, peerHeight } = given
    const { home, path, genesis, ids } = await aHome(t, 'damagedDatabase')
    const newest = readdirSync(path).findLast((name) => name.endsWith('.ldb')) ?? assert.fail()
    if (isCut) truncateSync(join(path, newest), 1_000)
    // The second start must remember what the first has found.
    await (await OldDatabase.open(path, genesis)).close()
    const old = await OldDatabase.open(path, genesis)
    const stop = endRepairWhenDone(old, {
      path,
      store: {
        tip: { height, blockId: '' as never },
        recordedIdAt: (at) => ids[isOtherChain ? 1 : at] as never,
      },
      replica: { bestKnownHeight: peerHeight ?? 0, onFinal: () => () => undefined },
      hadHeight: hadHeight ?? old.tip.height,
      hasPeer: () => peerHeight !== undefined,
      log,
    })
    await stop()
    await old.close()
    assert.deepEqual(readdirSync(home), left, JSON.stringify(given))
  }
})

test('a damaged database that cannot be opened stays, and the error names the remedy', async (t) => {
  const { home, path, genesis } = await aHome(t, 'damagedDatabase')
  writeFileSync(join(path, 'repaired'), '')
  writeFileSync(join(path, 'CURRENT'), 'garbage')
  const store = await ChainStore.open({ store: new MemoryStore(), genesis })
  await assert.rejects(openOldDatabase({ home, localIdentity: { genesis, keys: {} }, store, log }), {
    code: 'open-failed',
    message: /move that directory out of the home/,
  })
  assert.equal(readdirSync(path).filter((name) => name.endsWith('.ldb')).length, 2)
  assert.equal(store.signingNumber, 1)
})
