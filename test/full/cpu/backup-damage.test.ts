// A backup replaces another only if it restores.
import assert from 'node:assert/strict'
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import { backUp } from '../../../src/state/home/backup/backup.ts'
import { loadSettings } from '../../../src/state/home/config.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { randomKeys, sealKeys, writeKeys } from '../../../src/state/home/keys.ts'
import { allOf, LevelStore } from '../../../src/state/storage/index.ts'
import { hashesIn, refuses, succeeds } from '../../support/backups.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { tempDir } from '../../support/scope.ts'

/** The first validator's home, with tables, trie pages, and value files of two blocks each. */
async function aHome(t: TestContext, validatorCount = 1) {
  const folder = tempDir(t)
  const [home, backup] = [join(folder, 'home'), join(folder, 'backup')]
  const paths = homePaths(home)
  const store = await LevelStore.open(paths.database, undefined, { fileBytesMax: 64 * 1024 })
  const chain = await ChainBuilder.create({ store, validatorCount })
  for (let height = 1; height <= 12; height += 1)
    await chain.addBlock({
      messages: Array.from({ length: 40 }, (_, at) => aMessage(`${height} ${at}`.padEnd(1_000))),
    })
  await store.compact(allOf('header'))
  await store.close()
  assert(chain.keys[0])
  writeKeys(home, chain.keys[0])
  writeFileSync(paths.genesis, genesisToJson(chain.genesis))
  const saving = ['backup', backup, '--home', home]
  const filesOf = (pattern: RegExp) =>
    readdirSync(paths.database, { recursive: true, encoding: 'utf8' })
      .filter((name) => pattern.test(name))
      .sort()
      .map((name) => join(paths.database, name))
  return { folder, home, backup, paths, saving, filesOf }
}

/** Writes a new file with the old one's date, because a backup shares the old one. */
function replace(path: string, bytes: Uint8Array): void {
  const { atime, mtimeMs } = statSync(path)
  rmSync(path)
  writeFileSync(path, bytes)
  utimesSync(path, atime, mtimeMs / 1_000)
}

function garbled(bytes: Buffer): Buffer {
  const middle = bytes.length >> 1
  return Buffer.from(bytes).fill('garbage', middle, middle + 16)
}

test('a damaged, truncated or missing file replaces no backup, and makes none', async (t) => {
  const { folder, home, backup, saving, filesOf } = await aHome(t)
  await succeeds(...saving)
  const saved = hashesIn(backup)
  const values = filesOf(/\.values$/)
  assert.ok(values.length > 4)
  for (const path of [values[0], values[4], values.at(-1), ...filesOf(/\.(ldb|pages)$/)]) {
    assert(path)
    const bytes = readFileSync(path)
    for (const damaged of [garbled(bytes), bytes.subarray(0, bytes.length >> 1), undefined]) {
      if (damaged === undefined) rmSync(path)
      else replace(path, damaged)
      for (const directory of [backup, join(folder, 'first')])
        await refuses(/let the node repair its database/, 'backup', directory, '--home', home)
      assert.deepEqual(hashesIn(backup), saved)
    }
    writeFileSync(path, bytes)
  }
  await succeeds(...saving)
  await succeeds('restore', backup, '--home', join(folder, 'restored'))
  assert.match(await succeeds('check', '--home', join(folder, 'restored')), /OK: verified up to block 12/)
})

test('a truncated manifest makes no backup, wherever it ends', async (t) => {
  const { backup, saving, filesOf } = await aHome(t)
  const [path = ''] = filesOf(/^MANIFEST-/)
  const bytes = readFileSync(path)
  // A record's header has 7 bytes, and gives its length.
  for (let end = 0; end < bytes.length; end += 7 + bytes.readUInt16LE(end + 4)) {
    replace(path, bytes.subarray(0, end))
    await refuses(/let the node repair its database/, ...saving)
    assert.equal(existsSync(join(backup, 'backup.json')), false)
  }
})

test('a backup verifies only the files that have changed, even through its own hard links', async (t) => {
  const { home, backup, saving, filesOf } = await aHome(t)
  const countVerified = async () => {
    let count = 0
    await backUp({
      ...{
        home,
        directory: backup,
        settings: loadSettings({ home, env: {} }),
        hasKeys: true,
        hasDatabase: true,
      },
      onProgress: ({ isVerifying }) => {
        count += Number(isVerifying === true)
      },
      onWarning: assert.fail,
    })
    return count
  }
  const all = filesOf(/\.(ldb|pages|values)$/).length
  // The last file of the values and that of the pages may have grown.
  assert.deepEqual([await countVerified(), await countVerified()], [all, 2])
  const list = join(backup, 'database.files')
  writeFileSync(list, readFileSync(list, 'utf8').replace(/^(\S+ \S+) .*/gm, '$1'))
  assert.equal(await countVerified(), all, 'earlier releases verified nothing')
  const [path = ''] = filesOf(/\.values$/)
  writeFileSync(path, garbled(readFileSync(path)))
  await refuses(/values: it is corrupted/, ...saving)
})

test('damage to data that is no longer in use stops no backup', async (t) => {
  const { paths, saving, filesOf } = await aHome(t)
  await succeeds(...saving)
  const store = await LevelStore.open(paths.database)
  const entries = await Array.fromAsync(store.iterate({ ...allOf('blockBatch'), limit: 2 }))
  await store.write(
    entries.map(([key, value]) => ({ type: 'put', key, value })),
    { sync: true },
  )
  const [path = ''] = filesOf(/\.values$/)
  const bytes = readFileSync(path)
  await store.close()
  writeFileSync(path, garbled(bytes))
  await succeeds(...saving)

  // No trie refers to these torn pages.
  const [pages = ''] = filesOf(/\.pages$/)
  replace(pages, Buffer.concat([readFileSync(pages), Buffer.alloc(100, 1)]))
  writeFileSync(join(paths.database, 'pages', '0000001000000000.pages'), 'torn')
  await succeeds(...saving)

  const original = `${filesOf(/\.ldb$/)[0]}.1f.damaged`
  writeFileSync(original, '')
  await refuses(/discarded a damaged part of this table/, ...saving)
  rmSync(original)
  await succeeds(...saving)
})

test('only a validator that is a quorum alone backs up its chain by default', async (t) => {
  const [sole, oneOfFour] = [await aHome(t), await aHome(t, 4)]
  const hasDatabase = async ({ home }: { home: string }, ...flags: string[]) => {
    const directory = tempDir(t)
    await succeeds('backup', directory, '--home', home, ...flags)
    return existsSync(join(directory, 'database'))
  }
  assert.deepEqual(
    [await hasDatabase(sole), await hasDatabase(sole, '--no-database'), await hasDatabase(sole, '--no-keys')],
    [true, false, false],
  )
  assert.deepEqual([await hasDatabase(oneOfFour), await hasDatabase(oneOfFour, '--database')], [false, true])
})

test("a first backup refuses a home that lacks its validator's keys", async (t) => {
  const { folder, home, paths, saving } = await aHome(t, 4)
  const other = homePaths(join(folder, 'other'))
  writeKeys(join(folder, 'other'), randomKeys({ hasOwnVrfSecret: true }))
  const own = readFileSync(paths.votingSeed)
  rmSync(paths.votingSeed)
  await refuses(/voting.seed: key file not found/, ...saving)
  cpSync(other.votingSeed, paths.votingSeed)
  await refuses(/voting.seed: missing, or not the key/, ...saving)
  sealKeys(home, 'a passphrase')
  await refuses(/voting.seed: missing, or not the key/, ...saving)
  writeFileSync(paths.votingSeed, own)
  cpSync(other.vrfSeed, paths.vrfSeed)
  await refuses(/vrf.seed: missing, or not the key/, ...saving)
  rmSync(paths.vrfSeed)
  sealKeys(home, 'a passphrase')
  await succeeds(...saving)
})
