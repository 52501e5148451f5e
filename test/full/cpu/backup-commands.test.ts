import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import fs, {
  appendFileSync,
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { backUp } from '../../../src/state/home/backup/backup.ts'
import { contentsText, hashFiles, verifiedContents } from '../../../src/state/home/backup/contents.ts'
import { peersIn } from '../../../src/state/home/backup/public-files.ts'
import { checkpointIn } from '../../../src/state/home/checkpoint.ts'
import { loadConfig, loadSettings } from '../../../src/state/home/config.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import {
  peerIdOfHome,
  publicKeysOf,
  publicVotingKeysOf,
  randomKeys,
  sealKeys,
  writeKeys,
} from '../../../src/state/home/keys.ts'
import { withSigningRecord } from '../../../src/state/home/signing-file.ts'
import { BlockAges } from '../../../src/node/replica/history/block-ages.ts'
import {
  allOf,
  Bookmark,
  ChainStore,
  LevelStore,
  lockRecord,
  newRecordOf,
  PeerFile,
  Room,
  readSigningNumber,
} from '../../../src/state/storage/index.ts'
import { distantDir, hashesIn, refuses, succeeds } from '../../support/backups.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { tempDir } from '../../support/scope.ts'
import { aBatch, aMessage } from '../../unit/state/storage/chain-fixture.ts'

/** A stopped validator with six blocks, a changed validator set, an account and pending messages. */
async function aHome(t: TestContext) {
  const folder = tempDir(t)
  const [home, backup, restored] = [join(folder, 'home'), join(folder, 'backup'), join(folder, 'restored')]
  const { chain } = await makeEraHome(home, { eraBlocks: 100_000, height: 6 })
  const paths = homePaths(home)
  writeFileSync(paths.genesis, genesisToJson(chain.genesis))
  writeFileSync(paths.config, 'attest: on\n')
  const level = await LevelStore.open(paths.database)
  const store = await ChainStore.open({ store: level, genesis: chain.genesis })
  const batches = ['small', 'large'.repeat(10_000)].map((text) => aBatch([aMessage(text)]))
  await store.saveStep({ batches: batches.map((batch) => ({ batch, receivedAt: Date.now(), pinned: true })) })
  await level.write(
    [{ type: 'put', key: Uint8Array.of(...allOf('logEntry').gte, 1), value: Uint8Array.of(1) }],
    { sync: true },
  )
  await store.noteSigningNumber(77, { sync: true })
  await level.close()
  await succeeds('signing', 'resume', '--home', home)
  await succeeds('accounts', 'add', 'anna', '--home', home)
  // A log with a write, as a running node has.
  await withLevel(home, (reopened) =>
    reopened.write([{ type: 'del', key: Uint8Array.of(2) }], { sync: true }),
  )
  const save = (...flags: string[]) => succeeds('backup', backup, '--home', home, ...flags)
  return {
    folder,
    home,
    backup,
    restored,
    paths,
    chain,
    save,
    restoring: ['restore', backup, '--home', restored],
  }
}

async function withLevel<T>(home: string, action: (level: LevelStore) => Promise<T>): Promise<T> {
  const level = await LevelStore.open(homePaths(home).database)
  return action(level).finally(() => level.close())
}

/** Replaces a function of `node:fs` until the test ends. */
function replaceFs(t: TestContext, name: keyof typeof fs, replacement: (...args: never[]) => unknown) {
  const { mock } = t.mock.method(fs, name as 'statSync', replacement as never)
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  return mock
}

const isRecovering = (home: string) =>
  withSigningRecord(home, async ({ record, problem }) => record.gap !== undefined && problem === undefined)
const aTableIn = (directory: string) =>
  Object.keys(hashesIn(directory))
    .sort()
    .find((name) => /^database.*ldb$/.test(name)) ?? ''

describe('diseq backup', () => {
  it('has a checkpoint of the last block and its validators, and only reads the home', async (t) => {
    const { home, backup, chain, save } = await aHome(t)
    const before = hashesIn(home)
    assert.match(await save('--no-database'), /at block 6, without the database/)
    const checkpoint = checkpointIn(homePaths(backup))
    assert.deepEqual(
      [checkpoint?.height, checkpoint?.from, checkpoint?.set.hash],
      [6, 4, chain.state.set.hash],
    )
    await save('--database')
    assert.deepEqual(hashesIn(home), before)
    assert.deepEqual(
      Object.keys(hashesIn(backup)).filter((name) => /signing|LOCK|unfinished/.test(name)),
      [],
    )
    assert.equal(statSync(join(backup, aTableIn(backup))).nlink, 2)
    await refuses(/a backup, not a node's home/, 'check', '--home', backup)
  })

  it('is neither changed nor run by a command that expects a home', async (t) => {
    const { backup, restored, save, restoring } = await aHome(t)
    await save('--database')
    const reason = /a backup, not a node's home/
    for (const command of [['signing', 'resume'], ['keys', '--encrypt'], ['signer']])
      await refuses(reason, ...command, '--home', backup)
    await refuses(reason, 'move', backup, restored)
    await succeeds(...restoring)
  })

  it('accepts a home with an unrelated backup.json', async (t) => {
    const { home, save } = await aHome(t)
    const path = join(home, 'backup.json')
    writeFileSync(path, '')
    truncateSync(path, 2 ** 29)
    await save('--no-database')
    rmSync(path)
    mkdirSync(path)
    await save('--no-database')
  })

  it('keeps the earlier backup if it fails midway, or the home has lost a part', async (t) => {
    const { home, backup, paths, save, restoring } = await aHome(t)
    await save('--database')
    const fail = () => assert.fail('interrupted')
    const options = {
      home,
      directory: backup,
      hasKeys: true,
      hasDatabase: true,
      onProgress: fail,
      onWarning: fail,
    }
    await assert.rejects(backUp({ ...options, settings: loadSettings({ home, env: {} }) }), /interrupted/)
    assert.equal(existsSync(join(backup, '.unfinished')), false)
    for (const path of [
      paths.votingSeed,
      paths.nodeSeed,
      paths.accounts,
      paths.database,
      join(home, aTableIn(home)),
    ]) {
      renameSync(path, `${path}.away`)
      await refuses(/not found|no database|is missing/, 'backup', backup, '--home', home, '--database')
      renameSync(`${path}.away`, path)
    }
    assert.match(await succeeds(...restoring), /up to block 6/)
    await save('--database')
  })

  it('refuses before it copies if the disk lacks the space, and leaves nothing behind', async (t) => {
    const { home } = await aHome(t)
    const far = distantDir(t)
    const disk = { bavail: 0 }
    replaceFs(t, 'statfsSync', () => ({ blocks: 1, bsize: 1, ...disk }))
    const copies = replaceFs(t, 'futimesSync', fs.futimesSync)
    await refuses(/not enough space: the backup needs/, 'backup', far, '--home', home, '--database')
    assert.deepEqual([readdirSync(far), copies.callCount()], [[], 0])
    await succeeds('backup', far, '--home', home, '--no-database')
    disk.bavail = 2 ** 20
    await succeeds('backup', far, '--home', home, '--database')
  })

  it('stops, and frees what it took, if the disk fills up meanwhile', async (t) => {
    const { home, backup, save, restoring } = await aHome(t)
    await save('--database')
    let calls = 0
    replaceFs(t, 'statfsSync', () => ({ blocks: 1, bsize: 1, bavail: ++calls <= 2 ? 2 ** 40 : 2 ** 30 }))
    await refuses(/1024.0 MiB must stay free for the node/, 'backup', backup, '--home', home, '--database')
    assert.equal(existsSync(join(backup, '.unfinished')), false)
    await succeeds(...restoring)
  })

  it("leaves the node 1 GiB, or half of a fuller disk's free space, and needs no reserve elsewhere", (t) => {
    const [folder, disk] = [tempDir(t), { bavail: 0 }]
    replaceFs(t, 'statfsSync', () => ({ blocks: 1, bsize: 1, ...disk }))
    const cases = [
      [10 * 2 ** 30, [folder], 9 * 2 ** 30],
      [1_000, [folder], 500],
      [1_000, [join(folder, 'missing')], 1_000],
    ] as const
    for (const [freeBytes, used, fittingBytes] of cases) {
      disk.bavail = freeBytes
      const room = new Room(folder, used)
      room.require(fittingBytes)
      assert.throws(() => room.require(fittingBytes + 1), /not enough space/)
    }
  })

  it('deletes no file that it has open, which a network file system would keep', async (t) => {
    if (!existsSync('/proc/self/fd')) return t.skip('only Linux has /proc')
    const { backup, save } = await aHome(t)
    const [unlink, kept] = [fs.unlinkSync, [] as string[]]
    replaceFs(t, 'unlinkSync', (path: string) => {
      const isOpen = (entry: string) => existsSync(entry) && fs.readlinkSync(entry) === path
      if (readdirSync('/proc/self/fd').some((name) => isOpen(`/proc/self/fd/${name}`))) kept.push(path)
      unlink(path)
    })
    for (const _ of [1, 2]) await save('--database')
    assert.deepEqual([kept, existsSync(join(backup, '.unfinished'))], [[], false])
  })

  it('reuses the copies on a file system whose times are whole seconds', async (t) => {
    const { home } = await aHome(t)
    const far = distantDir(t)
    const saveFar = () => succeeds('backup', far, '--home', home, '--database')
    await saveFar()
    const table = join(far, aTableIn(far))
    // Without a second file system, the table is the node's own.
    if (statSync(table).nlink > 1) return
    const { ino, mtimeMs } = statSync(table)
    for (const [earlierSeconds, isReused] of [
      [0, true],
      [3, false],
    ] as const) {
      fs.utimesSync(table, 0, Math.floor(mtimeMs / 1_000) - earlierSeconds)
      await saveFar()
      assert.equal(statSync(table).ino === ino, isReused)
    }
  })

  it('refuses an address or "-" as its directory, but not a name with a time of day', async (t) => {
    const { folder, home } = await aHome(t)
    const before = process.cwd()
    process.chdir(folder)
    t.after(() => process.chdir(before))
    const addresses = [
      'sftp:host:diseq',
      'root@host:diseq',
      's3://bucket/diseq',
      '192.0.2.1:/srv',
      '[::1]:a',
      '-',
    ]
    for (const address of addresses) {
      await refuses(/not a local directory/, 'backup', address, '--home', home)
      assert.deepEqual(readdirSync(folder), ['home'])
    }
    for (const name of ['2030-01-01T10:00:00+01:00', './a:b', 'old/a:b'])
      await succeeds('backup', name, '--home', home)
  })

  it('keeps the only copy of blocks that the home has lost', async (t) => {
    const { home, backup, paths, chain, save, restoring } = await aHome(t)
    await save('--database')
    rmSync(paths.database, { recursive: true })
    await refuses(/up to block 6/, 'backup', backup, '--home', home)
    // A restarted node begins a new database.
    await withLevel(home, (store) => ChainStore.open({ store, genesis: chain.genesis }))
    await refuses(/up to block 6/, 'backup', backup, '--home', home, '--database')
    assert.equal(existsSync(join(backup, '.unfinished')), false)
    assert.match(await succeeds(...restoring), /up to block 6/)
  })

  it('stays restorable and guarded after a crash at any rename', async (t) => {
    const { folder, home, backup, paths, save } = await aHome(t)
    await new PeerFile(paths.peers).save([])
    await save('--database')
    rmSync(paths.peers)
    const [crashes, rename] = [[] as string[], renameSync]
    const { mock } = t.mock.method(fs, 'renameSync', (from: string, to: string) => {
      rename(from, to)
      if (existsSync(join(backup, 'backup.json'))) return
      const copy = join(folder, `crash${crashes.length}`)
      cpSync(backup, copy, { recursive: true })
      crashes.push(copy)
    })
    syncBuiltinESMExports()
    await save('--database').finally(() => {
      mock.restore()
      syncBuiltinESMExports()
    })
    assert.ok(crashes.length > 10)
    for (const [at, copy] of crashes.entries()) {
      if (at % 3 === 0) await succeeds('restore', copy, '--home', `${copy}-home`)
      else await refuses(/up to block 6/, 'backup', copy, '--home', home, '--no-database')
      assert.deepEqual(hashesIn(copy), hashesIn(backup))
    }
  })

  it('keeps the backup of a config.yaml that the home has lost', async (t) => {
    const { home, backup, paths, save } = await aHome(t)
    await save('--no-database')
    rmSync(paths.config)
    await refuses(/config.yaml: missing, but the backup/, 'backup', backup, '--home', home)
    writeFileSync(paths.config, '{}')
    await save('--no-database')
    assert.equal(readFileSync(homePaths(backup).config, 'utf8'), '{}')
  })

  it('saves the keys of a node whose database is damaged', async (t) => {
    const { paths, save } = await aHome(t)
    writeFileSync(join(paths.database, 'CURRENT'), 'damaged')
    assert.match(await save('--no-database'), /no current checkpoint/)
  })

  it('replaces nothing but an idle backup of the same home and kind', async (t) => {
    const { folder, home, backup, restored, paths, save, restoring } = await aHome(t)
    await save('--no-database')
    await succeeds(...restoring)
    await refuses(/neither empty nor a backup/, 'backup', folder, '--home', home)
    await refuses(/the home itself/, 'backup', home, '--home', home)
    await refuses(/inside/, 'backup', join(paths.database, 'copy'), '--home', home)
    await refuses(/holds the keys of/, 'backup', backup, '--home', restored)
    await refuses(/holds the keys of/, 'backup', backup, '--home', home, '--no-keys')
    mkdirSync(join(backup, '.unfinished'))
    const unlock = await lockRecord(join(backup, '.unfinished/new'))
    await refuses(/another "diseq backup"/, 'backup', backup, '--home', home).finally(unlock)
  })

  it('leaves keys, accounts and private peers out of a backup for others', async (t) => {
    const { home, backup, paths, save } = await aHome(t)
    const [open, hidden] = [publicKeysOf(randomKeys()).peerId, publicKeysOf(randomKeys()).peerId]
    await new PeerFile(paths.peers).save(
      [open, hidden].map((peerId) => ({ peerId, addresses: ['/dns/a.example/tcp/1'] })),
    )
    appendFileSync(
      paths.config,
      `privatePeerIds: [${hidden}]\nallowlist: [${open}]\nannounce: [/dns/b.example/tcp/1]\n`,
    )
    await save('--no-keys', '--database')
    assert.equal(
      readdirSync(backup).sort().join(' '),
      'backup.json checkpoint.json config.yaml database database.files genesis.json guards.yaml peers.json',
    )
    assert.deepEqual(
      (await peersIn(backup)).map(({ peerId }) => peerId),
      [peerIdOfHome(home), open],
    )
    const bootstrap = [`/dns/b.example/tcp/1/p2p/${peerIdOfHome(home)}`]
    assert.deepEqual(loadSettings({ home: backup, env: {} }).layers.file, { attest: 'on', bootstrap })
  })
})

describe('diseq restore', () => {
  it('makes a home that recovers its signatures, and has no pending messages', async (t) => {
    const { restored, paths, save, restoring } = await aHome(t)
    await save('--database')
    await succeeds(...restoring)
    assert.equal(await isRecovering(restored), true)
    const pending = { gte: allOf('poolBatch').gte, lt: allOf('logEntry').lt }
    assert.deepEqual(await withLevel(restored, (level) => Array.fromAsync(level.iterate(pending))), [])
    assert.deepEqual(readFileSync(homePaths(restored).accounts), readFileSync(paths.accounts))
    assert.match(await succeeds('check', '--home', restored), /OK: verified up to block 6/)
  })

  it("keeps the blocks' ages, and counts the blocks as new if the backup has none", async (t) => {
    const { restored, paths, save, restoring } = await aHome(t)
    const retentionMs = 1_000
    const agesIn = (path: string) =>
      BlockAges.open({ retentionMs, clock: { elapsedMs: () => 0 }, ageRecord: new Bookmark(path) })
    await save('--database')
    await succeeds(...restoring)
    assert.ok((await agesIn(homePaths(restored).blockAges)).cutoff <= 0)

    await new Bookmark(paths.blockAges).write([5_000, 7, 3_000, 41, 4_500, 90])
    await save('--database')
    rmSync(homePaths(restored).database, { recursive: true })
    await succeeds(...restoring)
    assert.equal((await agesIn(homePaths(restored).blockAges)).cutoff, 42)
  })

  it("gives a new member the chain without another validator's signatures", async (t) => {
    const { restored, save, restoring } = await aHome(t)
    await save('--database', '--no-keys')
    assert.match(await succeeds(...restoring), /Generated new keys/)
    assert.equal(await withLevel(restored, async (level) => readSigningNumber(level)), 0)
    assert.equal(existsSync(homePaths(restored).signingRecord), false)
    await succeeds('check', '--home', restored)
  })

  it('syncs the files that it links, which a download may have left in memory', async (t) => {
    const { backup, restored, save, restoring } = await aHome(t)
    await save('--database')
    const [synced, { fsyncSync }] = [new Set<number>(), fs]
    replaceFs(t, 'fsyncSync', (descriptor: number) => {
      synced.add(fs.fstatSync(descriptor).ino)
      fsyncSync(descriptor)
    })
    await succeeds(...restoring)
    const { ino } = lstatSync(join(backup, aTableIn(backup)))
    assert.equal(lstatSync(join(restored, aTableIn(backup))).ino, ino)
    assert(synced.has(ino))
  })

  it('recovers the signatures of a validator whose keys came from elsewhere', async (t) => {
    const { restored, paths, save, restoring } = await aHome(t)
    await save('--database', '--no-keys')
    cpSync(paths.keys, homePaths(restored).keys, { recursive: true })
    await succeeds(...restoring)
    assert.equal(await isRecovering(restored), true)
  })

  it("trusts no signing record that it finds, and covers a rotation's waiting keys", async (t) => {
    const { folder, home, backup, paths, chain, save } = await aHome(t)
    const keyless = join(folder, 'keyless')
    await save('--database')
    await succeeds('backup', keyless, '--home', home, '--database', '--no-keys')
    const { hash: genesisHash, faultModel } = chain.genesis
    const intact = newRecordOf({ genesisHash, faultModel, ...publicVotingKeysOf(home) }, 77)
    const next = join(paths.keys, 'next')
    writeKeys(next, randomKeys())
    for (const [directory, record] of [
      [backup, intact],
      [backup, 'damaged\n'],
      [keyless, intact],
    ] as const) {
      rmSync(paths.database, { recursive: true })
      writeFileSync(paths.signingRecord, record)
      assert.match(await succeeds('restore', directory, '--home', home), /resumes signing once/)
      assert.equal(await isRecovering(home), true)
    }
    assert.ok(existsSync(join(next, 'may-have-signed')))
  })

  it('leaves a home that is whole or refused after a crash at any rename, and completes it', async (t) => {
    const { folder, backup, restored, save, restoring } = await aHome(t)
    await save('--database')
    const [crashes, rename] = [[] as string[], renameSync]
    const mock = replaceFs(t, 'renameSync', (from: string, to: string) => {
      rename(from, to)
      const copy = join(folder, `crash${crashes.length}`)
      cpSync(restored, copy, { recursive: true })
      crashes.push(copy)
    })
    await succeeds(...restoring)
    mock.restore()
    syncBuiltinESMExports()
    assert.equal(existsSync(homePaths(restored).restoring), false)
    assert.match(await succeeds('check', '--home', crashes.pop() ?? ''), /OK: verified up to block 6/)
    assert.ok(crashes.length > 5)
    for (const home of crashes)
      for (const command of [['start'], ['signer'], ['signing', 'resume'], ['backup', `${home}.backup`]])
        await refuses(/its restore is unfinished/, ...command, '--home', home)
    for (const home of [crashes[0] ?? '', crashes.at(-1) ?? '']) {
      await succeeds('restore', backup, '--home', home)
      assert.equal(await isRecovering(home), true)
    }
  })

  it('keeps a home refused if it fails after its first file', async (t) => {
    const { restored, save, restoring } = await aHome(t)
    await save('--no-database')
    mkdirSync(restored)
    writeFileSync(homePaths(restored).config, 'maxPeers: [')
    await refuses(/config.yaml/, ...restoring)
    await refuses(/its restore is unfinished/, 'start', '--home', restored)
    rmSync(homePaths(restored).config)
    await succeeds(...restoring)
    assert.equal(await isRecovering(restored), true)
  })

  it('keeps the settings of a home that lost only its database, also behind a symlink', async (t) => {
    const { home, backup, paths, save } = await aHome(t)
    await save('--database')
    appendFileSync(paths.config, 'maxPeers: 7\n')
    const target = join(distantDir(t), 'database')
    rmSync(paths.database, { recursive: true })
    symlinkSync(target, paths.database)
    await refuses(/mount its disk/, 'restore', backup, '--home', home)
    mkdirSync(target)
    assert.match(await succeeds('restore', backup, '--home', home), /Kept .*config.yaml/)
    assert.equal(loadConfig({ home, env: {} }).maxPeers, 7)
    assert.ok(lstatSync(paths.database).isSymbolicLink())
    assert.match(await save('--database'), /at block 6/)
  })

  it("adds only a member's checkpoint and peers to a stopped home that has a database", async (t) => {
    const { folder, home, restored, paths, save, restoring } = await aHome(t)
    await save('--database')
    await succeeds(...restoring)
    const { checkpoint, config, signingRecord } = homePaths(restored)
    for (const path of [checkpoint, config, signingRecord]) rmSync(path)
    const given = join(folder, 'given')
    appendFileSync(paths.config, 'announce: [/dns/b.example/tcp/1]\n')
    await succeeds('backup', given, '--home', home, '--no-keys')
    const unlock = await lockRecord(signingRecord)
    await refuses(/in use/, 'restore', given, '--home', restored).finally(unlock)
    const before = hashesIn(restored)
    assert.match(await succeeds('restore', given, '--home', restored), /checkpoint and peers/)
    const changed = Object.entries(hashesIn(restored)).flatMap(([name, hash]) =>
      hash === before[name] || name.includes('.lock') ? [] : name,
    )
    assert.deepEqual(changed.sort(), ['checkpoint.json', 'peers.json'])
    assert.deepEqual((await peersIn(restored))[0]?.addresses, ['/dns/b.example/tcp/1'])
  })

  it('leaves the record to a remote signer, and puts accounts where the settings name them', async (t) => {
    const { folder, restored, paths, save, restoring } = await aHome(t)
    const accounts = join(folder, 'elsewhere.yaml')
    renameSync(paths.accounts, accounts)
    appendFileSync(paths.config, `signer: /run/signer.sock\naccountsFile: ${accounts}\n`)
    rmSync(paths.votingSeed)
    await save('--database')
    rmSync(accounts)
    await succeeds(...restoring)
    assert.deepEqual([homePaths(restored).signingRecord, accounts].map(existsSync), [false, true])
    assert.equal(await withLevel(restored, async (level) => readSigningNumber(level)), 77)
  })

  it('gives every file to the former owner of the home', async (t) => {
    const { home, restored, save, restoring } = await aHome(t)
    writeKeys(join(home, 'keys/retired', `before-${'0'.repeat(16)}`), randomKeys())
    chmodSync(dirname(home), 0o755)
    if (process.geteuid?.() === 0) execFileSync('chown', ['-R', '54321:54321', home])
    await save('--database')
    await succeeds(...restoring)
    for (const name of ['', ...readdirSync(restored, { recursive: true, encoding: 'utf8' })])
      assert.equal(statSync(join(restored, name)).uid, statSync(home).uid, name)
  })

  it('refuses a mount point as the database before it copies, and names the remedy', async (t) => {
    if (!existsSync('/proc/self/mountinfo')) return t.skip('only Linux has /proc')
    const { restored, save, restoring } = await aHome(t)
    await save('--database')
    const { database } = homePaths(restored)
    mkdirSync(join(database, 'lost+found'), { recursive: true })
    const [read, point] = [readFileSync, fs.realpathSync(database).replaceAll(' ', '\\040')]
    replaceFs(t, 'readFileSync', (path: string, options: BufferEncoding) =>
      path === '/proc/self/mountinfo' ? `90 30 8:16 / ${point} rw - ext4 /dev/sdb rw\n` : read(path, options),
    )
    await refuses(/a mount point.*symlink/, ...restoring)
    assert.deepEqual(readdirSync(restored), ['database'])
  })

  it('leaves no copy of a key that a killed restore was writing', async (t) => {
    const { restored, paths, save, restoring } = await aHome(t)
    await save('--no-database')
    const { keys } = homePaths(restored)
    const leaveDraft = () => cpSync(paths.votingSeed, join(keys, '.voting.seed.4321.7.new'))
    for (const action of [() => succeeds(...restoring), () => sealKeys(restored, 'a passphrase')]) {
      leaveDraft()
      await action()
      assert.deepEqual(readdirSync(keys).sort(), readdirSync(paths.keys).sort())
    }
  })

  it('refuses a home that is in use, or has other keys', async (t) => {
    const { home, backup, restored, save, restoring } = await aHome(t)
    await save('--no-database')
    await refuses(/in use/, 'restore', backup, '--home', home)
    await refuses(/is a backup/, 'restore', backup, '--home', backup)
    mkdirSync(restored)
    const unlock = await lockRecord(homePaths(restored).signingRecord)
    await refuses(/in use/, ...restoring).finally(unlock)
    writeKeys(restored, randomKeys())
    await refuses(/other keys/, ...restoring)
  })

  it('refuses a backup with any file missing or cut short, and creates nothing', async (t) => {
    const { backup, restored, save, restoring } = await aHome(t)
    await save('--database')
    for (const path of Object.keys(hashesIn(backup)).map((name) => join(backup, name))) {
      const bytes = readFileSync(path)
      truncateSync(path, Math.abs(bytes.length - 2))
      await refuses(/incomplete/, ...restoring)
      rmSync(path)
      await refuses(/incomplete/, ...restoring)
      writeFileSync(path, bytes)
    }
    assert.equal(existsSync(restored), false)
  })

  it('refuses a database that does not open, and a list that names other files', async (t) => {
    const { backup, restored, save, restoring } = await aHome(t)
    await save('--database')
    const table = join(backup, aTableIn(backup))
    writeFileSync(table, Buffer.alloc(statSync(table).size))
    await refuses(/incomplete or damaged/, ...restoring)
    assert.deepEqual(readdirSync(restored), ['signing-record.lock'])
    const contents = await verifiedContents(backup)
    writeFileSync(join(backup, 'database.files'), '../keys/node.seed 65\n')
    writeFileSync(join(backup, 'backup.json'), contentsText({ ...contents, files: await hashFiles(backup) }))
    await refuses(/not a file of a database/, ...restoring)
  })
})
