import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import fs, {
  appendFileSync,
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statfsSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { genesisToJson } from '../../../src/codec/index.ts'
import { lastBackupPath, readLastBackup, writeLastBackup } from '../../../src/home/backup/last-backup.ts'
import { restore } from '../../../src/home/backup/restore.ts'
import { loadConfig } from '../../../src/home/config.ts'
import { homePaths } from '../../../src/home/home-paths.ts'
import { peerIdOfHome, publicKeysOf, randomKeys } from '../../../src/home/keys.ts'
import { canRedirect } from '../../../src/home/root-access.ts'
import { Repository, repositoryIdOf } from '../../../src/systemd/restic.ts'
import { runScheduledBackup } from '../../../src/systemd/scheduled-backup.ts'
import { settingsIn } from '../../../src/systemd/snapshot-files.ts'
import { chooseSnapshot, snapshotToRestore } from '../../../src/systemd/snapshots.ts'
import { replaceFileSync } from '../../../src/storage/whole-file.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { FakeRestic } from '../../support/fake-restic.ts'
import { tempDir } from '../../support/scope.ts'

describe('the snapshot to restore', () => {
  const of = (id: string, day: number, hostname: string, node?: string) => ({
    id,
    time: `2030-01-0${day}T01:00:00.123456789+01:00`,
    hostname,
    tags: node === undefined ? ['diseq'] : ['diseq', `node=${node}`],
  })

  it("is the latest of one node, also after a change of its host's name or an adoption", () => {
    const [old, ...adopted] = [of('a', 1, 'old'), of('b', 2, 'old', 'dan'), of('c', 3, 'new', 'dan')]
    const withPeer = (peer: string) => (each: typeof old) => ({
      ...each,
      tags: [...each.tags, `peer=${peer}`],
    })
    assert.equal(chooseSnapshot([old, ...adopted].map(withPeer('D'))).id, 'c')
    // The same host name is no evidence of the same node.
    for (const other of [old, withPeer('A')(old)])
      assert.throws(() => chooseSnapshot([other, ...adopted.map(withPeer('D'))]), /backups of 2 nodes/)
  })

  it('is the one that was made last, whatever the clock said', () => {
    const numbered = [9, 1, 2].map((day, at) => {
      const snapshot = of(`s${at}`, day, 'dan', 'dan')
      return { ...snapshot, tags: [...snapshot.tags, `number=${9 + at}`] }
    })
    assert.equal(chooseSnapshot([...numbered, of('unnumbered', 9, 'dan', 'dan')]).id, 's2')
  })

  it('is never guessed if copied snapshots leave the order in doubt', () => {
    const numbered = (id: string, day: number, number: number) => {
      const snapshot = of(id, day, 'dan', 'dan')
      return { ...snapshot, tags: [...snapshot.tags, `number=${number}`] }
    }
    const copied = (snapshot: ReturnType<typeof of>) => ({ ...snapshot, original: 'elsewhere' })
    const [old, recent] = [numbered('old', 1, 5), numbered('recent', 2, 1)]
    for (const snapshots of [
      [copied(old), recent],
      [old, copied(recent)],
      [copied(old), copied(recent)],
    ]) {
      assert.throws(() => chooseSnapshot(snapshots), /copied, .* --snapshot: old .*, or recent /)
      assert.equal(chooseSnapshot(snapshots, 'recent').id, 'recent')
      assert.equal(chooseSnapshot([...snapshots, numbered('next', 4, 6)]).id, 'next')
      assert.equal(chooseSnapshot([...snapshots, copied(numbered('tagged', 4, 6))]).id, 'tagged')
    }
  })

  it('is not taken for the last one if its node may have snapshots under another name', async () => {
    const isLast = async (...all: ReturnType<typeof of>[]) => {
      const repository = { idsOf: async () => all.map(({ id }) => id), read: async () => JSON.stringify(all) }
      return (await snapshotToRestore(repository as unknown as Repository, 'a')).isLast
    }
    for (const first of [of('a', 2, 'dan', 'first'), of('a', 2, 'dan')])
      assert.equal(await isLast(first, of('b', 3, 'dan', 'second')), false)
    assert.equal(await isLast(of('a', 2, 'dan', 'first'), of('b', 1, 'dan', 'first')), true)
  })

  it('is never guessed if the last one lacks blocks of an earlier one', () => {
    const withHeights = (...heights: number[]) =>
      heights.map((height, at) => {
        const snapshot = of(`s${at}`, at + 1, 'dan', 'dan')
        return { ...snapshot, tags: [...snapshot.tags, `height=${height}`] }
      })
    assert.equal(chooseSnapshot(withHeights(10, 0, 10)).id, 's2')
    assert.throws(() => chooseSnapshot(withHeights(10, 9, 0)), /--snapshot: s2 .*block 0, .* s0 .*block 10, /)
    const shared = [...withHeights(10, 0), { ...of('other', 1, 'ben', 'ben'), tags: ['node=ben', 'peer=B'] }]
    assert.throws(() => chooseSnapshot(shared), /2 nodes; .* s1 .*block 0, .* s0 .*block 10, .* other /)
    assert.equal(chooseSnapshot(withHeights(10, 0), 's1').id, 's1')
  })

  it('is never guessed among several nodes, even if their hosts have one name', () => {
    const cloned = [of('a1', 1, 'debian', 'dan'), of('b1', 2, 'debian', 'ben')]
    for (const snapshots of [cloned, [of('a1', 1, 'dan'), of('b1', 2, 'ben')]]) {
      assert.throws(
        () => chooseSnapshot(snapshots),
        /backups of 2 nodes; choose with --snapshot: a1 .*, or b1 /,
      )
      assert.equal(chooseSnapshot(snapshots, 'A').id, 'a1')
      assert.throws(() => chooseSnapshot(snapshots, 'c'), /not the id of one backup/)
    }
    assert.throws(() => chooseSnapshot([]), /holds no backup/)
  })
})

const aLock = (ageMinutes: number, isExclusive = false) => ({
  id: String(100 + ageMinutes).padStart(64, '0'),
  time: Date.now() - ageMinutes * 60_000,
  isExclusive,
})

/** Replaces the machine's uptime. @returns a function that adds minutes to it. */
function mockUptime(t: TestContext): (minutes: number) => void {
  let seconds = 100_000
  t.mock.method(os, 'uptime', () => seconds)
  return (minutes) => {
    seconds += minutes * 60
  }
}

describe('a repository', () => {
  function aRepository() {
    const [restic, notes] = [new FakeRestic(), [] as string[]]
    const note = (text: string) => void notes.push(text)
    return { restic, notes, repository: new Repository({ ...restic, variables: {}, note, lockPollMs: 0 }) }
  }
  const backup = ['backup', '--']

  it('is waited for while its exclusive lock is refreshed, whatever its date', async (t) => {
    const { restic, notes, repository } = aRepository()
    const pass = mockUptime(t)
    let polls = 0
    restic.before = (subcommand) => {
      if (subcommand !== 'backup') return undefined
      pass(1)
      // The holder's clock is two hours behind.
      restic.locks = [aLock(120 + Math.floor(polls++ / 5), true)]
      return undefined
    }
    await assert.rejects(repository.writeWhenUnlocked(backup), /already locked/)
    assert.match(notes.join(), /Waiting for up to half an hour, because the repository is already locked/)
    assert.doesNotMatch(restic.calls.join(), /unlock/)
  })

  it('is unlocked within one wait once its lock stays the same, whatever its date', async (t) => {
    const pass = mockUptime(t)
    for (const ageMinutes of [31, 0, -60]) {
      const { restic, repository } = aRepository()
      restic.locks = [aLock(ageMinutes, true)]
      restic.before = (subcommand) => void (subcommand === 'backup' && pass(10 / 60))
      await repository.writeWhenUnlocked(backup)
      assert(restic.calls.filter((call) => call.startsWith('backup')).length > 180)
      assert.equal(restic.calls.includes('unlock --remove-all'), ageMinutes < 30)
    }
  })

  it('is unlocked once an invalid lock file has stayed the same', async (t) => {
    const { restic, repository } = aRepository()
    const pass = mockUptime(t)
    restic.locks = [aLock(0)]
    restic.before = (subcommand) => {
      if (subcommand === 'backup') pass(10)
      const fails = subcommand === 'backup' ? restic.locks.length > 0 : restic.calls.at(-1) === 'unlock'
      return fails ? 'Fatal: invalid lock file: invalid data returned\n' : undefined
    }
    await assert.rejects(repository.write(backup), /the repository has an invalid lock file/)
    assert.doesNotMatch(restic.calls.join(), /unlock/)
    await repository.writeWhenUnlocked(backup)
    assert(restic.calls.includes('unlock --remove-all'))
  })

  it('is not initialized again if it has keys but has lost its config', async (t) => {
    const [restic, directory] = [new FakeRestic(), tempDir(t)]
    restic.before = (subcommand) => (subcommand === 'cat' ? 'Fatal: unable to open config file\n' : undefined)
    const open = (address: string) =>
      new Repository({
        ...restic,
        variables: { RESTIC_REPOSITORY: address },
        note: assert.fail,
      }).openOrCreate()
    mkdirSync(join(directory, 'keys'))
    await open(directory)
    writeFileSync(join(directory, 'keys', 'key'), '')
    for (const address of [directory, `local:${directory}`])
      await assert.rejects(open(address), /has keys but no file "config"/)
    assert.equal(restic.calls.filter((call) => call === 'init').length, 1)
  })

  it('names no part of a password that restic has taken for a host or a port', async () => {
    for (const [password, failure] of [
      ['one@Hush/two', 'Head "http://anna:***@Hush/two@host/config": dial tcp: lookup hush: no such host'],
      ['4711/two', 'dial tcp 127.0.0.1:4711: connect: connection refused'],
    ]) {
      const restic = new FakeRestic()
      restic.before = () => `Fatal: ${failure}`
      const variables = { RESTIC_REPOSITORY: `rest:http://anna:${password}@host/` }
      await assert.rejects(
        new Repository({ ...restic, variables, note: assert.fail }).openOrCreate(),
        ({ message }: Error) => {
          assert.doesNotMatch(message, /one|hush|two|4711/i)
          assert.match(message, /(no such host|connection refused) \(percent-encode/)
          return true
        },
      )
    }
  })

  it('names no parameter of an rclone connection string', async () => {
    for (const value of ['Hush', 'a Hush', "'a:b,''Hush'", '"a:b,Hush"']) {
      const remote = `:webdav,url='https://host:8443',pass=${value}:diseq`
      for (const [failure, kept] of [
        [`Failed to create file system for ${JSON.stringify(remote)}: 401`, /:diseq": 401$/],
        ['wrong password or no key found', /^rclone::webdav,url=\*\*\*,pass=\*\*\*:diseq: /],
      ] as const) {
        const restic = new FakeRestic()
        restic.before = () => `Fatal: ${failure}`
        const variables = { RESTIC_REPOSITORY: `rclone:${remote}` }
        await assert.rejects(
          new Repository({ ...restic, variables, note: assert.fail }).read(['snapshots']),
          ({ message }: Error) => kept.test(message) && !message.includes('Hush'),
        )
      }
    }
  })

  it("names neither a URL's query nor a password that resembles a parameter", async () => {
    for (const [address, failure, shown] of [
      ['azure:c:/', 'Head "https://host/c?sig=Hush&sp=r": timeout', /"https:\/\/host\/c\?\*\*\*": timeout$/],
      ['rest:http://anna:Hush,v=4@host:8000/', 'wrong password', /^rest:http:\/\/anna:\*\*\*@host:8000\/: /],
    ] as const) {
      const restic = new FakeRestic()
      restic.before = () => `Fatal: ${failure}`
      const variables = { RESTIC_REPOSITORY: address }
      await assert.rejects(new Repository({ ...restic, variables, note: assert.fail }).read(['ls']), {
        message: shown,
      })
    }
  })

  it('has another id if its rclone parameters differ', () => {
    const idOf = (host: string) => repositoryIdOf({ RESTIC_REPOSITORY: `rclone::sftp,host=${host}:diseq` })
    assert.notEqual(idOf('old'), idOf('new'))
  })

  it('passes RESTIC_HOST only to a backup, because it would hide the snapshots of other hosts', async () => {
    const { system } = new FakeRestic()
    const hosts: unknown[] = []
    const run: typeof system.run = async (_command, variables) => {
      hosts.push(variables?.RESTIC_HOST)
      return { code: 0, out: '', err: '' }
    }
    const variables = { RESTIC_HOST: 'validator-1' }
    const repository = new Repository({ system: { ...system, run }, variables, note: assert.fail })
    await repository.write(backup)
    await repository.read(['snapshots'])
    await repository.write(['forget'])
    assert.deepEqual(hosts, ['validator-1', undefined, undefined])
  })

  it('reports the error that precedes a stack trace', async () => {
    const { restic, repository } = aRepository()
    const frames =
      'restorer.(*fileRestorer).run\n\trestorer/files.go:96\nruntime.goexit\n\truntime/asm_amd64.s:1594\n'
    restic.before = () => `Unknown blob 73cf\n${frames}`
    await assert.rejects(repository.read(['restore']), {
      message: 'restic restore failed: Unknown blob 73cf',
    })
  })

  it("reports ssh's and restic's cause, and no login banner", async () => {
    const { restic, repository } = aRepository()
    const fatal = 'Fatal: unable to open rest:http://anna:hush@host/\nIs there a repository?'
    for (const last of [fatal, JSON.stringify({ message_type: 'exit_error', message: fatal })]) {
      restic.before = () =>
        `${'subprocess ssh: Welcome\n'.repeat(5)}subprocess ssh: Permission denied\n${last}\n`
      await assert.rejects(repository.openOrCreate(), {
        message:
          'restic init failed: subprocess ssh: Permission denied; Fatal: unable to open rest:http://anna:***@host/',
      })
    }
  })
})

describe('the backup job', () => {
  async function aJob(t: TestContext) {
    const folder = realpathSync(tempDir(t))
    const home = join(folder, 'home')
    mkdirSync(home)
    const { chain } = await makeEraHome(home, { eraBlocks: 100_000, height: 2 })
    replaceFileSync(homePaths(home).genesis, genesisToJson(chain.genesis))
    const [copy, settings] = [join(folder, 'copy'), join(folder, 'etc')]
    mkdirSync(settings)
    writeFileSync(join(settings, 'backup.env'), '# Settings\n')
    const restic = new FakeRestic()
    const run = (before: FakeRestic['before'] = () => undefined, variables = {}) => {
      restic.before = before
      const env = { RESTIC_REPOSITORY: 'sftp:host:diseq', BACKUP_ID: 'abc', ...variables }
      const job = { system: restic.system, home, directory: copy, others: [settings], env }
      return runScheduledBackup({ ...job, print: () => undefined, explain: ({ message }) => message })
    }
    const hasRemoved = () => restic.calls.splice(0).some((call) => call.startsWith('forget'))
    return { folder, home, copy, settings, restic, calls: restic.calls, run, hasRemoved }
  }

  it('records a success only once the snapshot is stored, and keeps its time through a failure', async (t) => {
    const { home, calls, run } = await aJob(t)
    const failing = (wanted: string) => (subcommand: string) =>
      subcommand === wanted ? 'Fatal: no\n' : undefined
    await assert.rejects(run(failing('backup')), /restic backup failed: Fatal: no/)
    assert.equal((await readLastBackup(home))?.hasSucceeded, false)
    await assert.rejects(run(failing('forget')), /restic forget failed/)
    const stored = await readLastBackup(home)
    assert.equal(stored?.hasSucceeded, true)
    assert.match(stored.failure ?? '', /^the snapshot is stored, but old ones remain .*BACKUP_FORGET=off/)
    assert.match(calls.at(-1) ?? '', /^forget --tag diseq,node=abc /)
    await run(failing('forget'), { BACKUP_FORGET: 'off' })
    const good = await readLastBackup(home)
    assert.deepEqual(Object.keys(good ?? {}), ['time', 'hasSucceeded', 'repositoryId', 'checkedPart'])
    await assert.rejects(run(failing('backup')))
    assert.deepEqual(await readLastBackup(home), { ...good, failure: 'restic backup failed: Fatal: no' })
  })

  it('is on record as running during each call of restic, and keeps the last failure until it has stored', async (t) => {
    const { home, run } = await aJob(t)
    writeLastBackup(home, { time: 1, hasSucceeded: true, failure: 'earlier' })
    const seen: string[] = []
    await run((subcommand) => {
      const { running, failure } = JSON.parse(readFileSync(lastBackupPath(home), 'utf8'))
      seen.push(`${subcommand} ${running.pid === process.pid} ${failure}`)
      return undefined
    })
    assert.deepEqual(seen.slice(-2), ['restore true earlier', 'forget true undefined'])
  })

  it("numbers its snapshots, keeps the new one, and leaves those of another node's keys alone", async (t) => {
    const { home, calls, restic, run } = await aJob(t)
    const stranger = publicKeysOf(randomKeys()).peerId
    const add = (...tags: string[]) => restic.add(tags)
    add('node=abc', `peer=${peerIdOfHome(home)}`, 'number=7')
    await run()
    assert.match(calls.join('\n'), /backup .*,number=8 .*forget .* --keep-tag number=8 /s)

    add('node=abc', `peer=${stranger}`, 'number=9')
    calls.length = 0
    await assert.rejects(run(), /has this node's BACKUP_ID, but other keys/)
    assert.doesNotMatch(calls.join(), /backup|forget/)
    // As after two first jobs that have overlapped.
    add('node=abc', `peer=${peerIdOfHome(home)}`, 'number=10')
    await run()
    assert.doesNotMatch(calls.join(), /forget/)
    // As after a rotation.
    writeFileSync(homePaths(home).config, `denylist: [${stranger}]\n`)
    await run()
    assert.match(calls.join(), /forget/)
  })

  it("restores its accounts only to the service's file, and lets commands find that file", async (t) => {
    const { folder, home, copy, run } = await aJob(t)
    writeFileSync(homePaths(home).accounts, 'accounts: {}\n')
    writeFileSync(homePaths(home).guards, `accountsFile: ${join(folder, 'former.yaml')}\npermissioned: on\n`)
    await run(undefined, { DISEQ_ACCOUNTS_FILE: homePaths(home).accounts })
    const [next, accountsFile] = [join(folder, 'next'), join(folder, 'accounts.yaml')]
    await restore({ directory: copy, home: next, accountsFile, onProgress: () => undefined })
    assert.deepEqual([accountsFile, homePaths(next).accounts].map(existsSync), [true, false])
    const config = loadConfig({ home: next, env: {} })
    assert.deepEqual([config.accountsFile, config.permissioned], [accountsFile, 'on'])
  })

  it('prunes only once the repository no longer lists the removed snapshots', async (t) => {
    const { home, calls, restic, run } = await aJob(t)
    await run()
    restic.expired = { count: 1, isDeletable: false }
    await assert.rejects(run(), /old ones remain .* still lists them/)
    assert.doesNotMatch(calls.join(), /prune/)
    restic.expired.isDeletable = true
    await run()
    assert.equal(calls.at(-1), 'prune')
    await run((subcommand) => (subcommand === 'prune' ? 'repository is already locked\n' : undefined))
    assert.match((await readLastBackup(home))?.note ?? '', /data was not pruned, because/)
  })

  it('removes no snapshot while one has later blocks than the node', async (t) => {
    const { home, restic, run, hasRemoved } = await aJob(t)
    for (const height of [2, 3]) {
      restic.add(['node=abc', `peer=${peerIdOfHome(home)}`, `height=${height}`])
      await run()
      assert.equal(hasRemoved(), height === 2)
    }
    assert.match((await readLastBackup(home))?.note ?? '', /block 3, .* has later blocks than this node$/)
  })

  it("reads the height of 0.8.0's snapshots from their manifest, and removes none if it cannot", async (t) => {
    const { home, restic, run, hasRemoved } = await aJob(t)
    for (const height of [2, 3]) {
      const manifest = Buffer.from(JSON.stringify({ database: { height } }))
      restic.add(['node=abc', `peer=${peerIdOfHome(home)}`], new Map([['/copy/backup.json', manifest]]), [
        '/copy',
      ])
      await run()
      assert.equal(hasRemoved(), height === 2)
    }
    assert.match((await readLastBackup(home))?.note ?? '', /block 3, .* has later blocks than this node$/)
    await assert.rejects(
      run((subcommand) => (subcommand === 'dump' ? 'Fatal: damaged' : undefined)),
      /damaged/,
    )
    assert.equal(hasRemoved(), false)
  })

  it('removes no snapshot with later blocks after the loss of its BACKUP_ID', async (t) => {
    const { home, restic, run, hasRemoved } = await aJob(t)
    restic.add(['node=abc', `peer=${peerIdOfHome(home)}`, 'height=3'])
    await run(undefined, { BACKUP_ID: '' })
    assert.equal(hasRemoved(), false)
    assert.match((await readLastBackup(home))?.note ?? '', /has later blocks than this node$/)
  })

  it('obeys an edit of its variables that is saved while it runs', async (t) => {
    for (const [text, isRemoving, id] of [
      ['BACKUP_FORGET=off\n', false, 'abc'],
      ['BACKUP_ID=new\n', true, 'new'],
    ] as const) {
      const { settings, calls, run, hasRemoved } = await aJob(t)
      const save = t.mock.fn(() => undefined)
      save.mock.mockImplementationOnce(() => void writeFileSync(join(settings, 'backup.env'), text))
      await run((subcommand) => (subcommand === 'check' ? save() : undefined))
      const ids = calls.flatMap(
        (call) => /^(backup|forget) .*node=(\w+)/.exec(call)?.slice(1).join(' ') ?? [],
      )
      assert.deepEqual(ids, ['backup abc', `backup ${id}`, ...(isRemoving ? [`forget ${id}`] : [])])
      assert.equal(hasRemoved(), isRemoving)
    }
  })

  it('records no success and removes nothing, unless the snapshot reads back whole', async (t) => {
    const { home, copy, settings, restic, run, hasRemoved } = await aJob(t)
    const flip = (path: string) => (files: Map<string, Buffer>) => files.get(path)?.reverse()
    const cases: [(files: Map<string, Buffer>) => unknown, RegExp][] = [
      [(files) => files.clear(), /lacks all or part of \S+backup.json/],
      [(files) => files.delete(join(copy, 'database/CURRENT')), /lacks all or part of \S+CURRENT/],
      [(files) => files.set(join(copy, 'database/CURRENT'), Buffer.alloc(1)), /part of \S+CURRENT/],
      [flip(join(copy, 'keys/node.seed')), /has a different \S+node.seed/],
      [flip(join(settings, 'backup.env')), /has a different \S+backup.env/],
    ]
    for (const [damage, reason] of cases) {
      const plant = (subcommand: string) =>
        void (subcommand === 'ls' && damage(restic.snapshots.at(-1)?.files ?? assert.fail()))
      await assert.rejects(run(plant), reason)
      assert.deepEqual([(await readLastBackup(home))?.hasSucceeded, hasRemoved()], [false, false])
    }
  })

  it('reads the next part of the repository without a lock, and stays at a damaged part', async (t) => {
    const { home, calls, run } = await aJob(t)
    writeLastBackup(home, { time: 1, hasSucceeded: true, checkedPart: 29 })
    await run()
    const damaged = (subcommand: string) => (subcommand === 'check' ? 'Fatal: errors' : undefined)
    await assert.rejects(run(damaged), /restic check failed/)
    await run()
    assert.deepEqual(
      calls.filter((call) => call.startsWith('check')),
      [30, 1, 1, 1].map((part) => `check --no-lock --read-data-subset ${part}/30`),
    )
  })

  it('stores what symlinks lead to, and reports one that leads to nothing', async (t) => {
    const { folder, copy, settings, restic, run, hasRemoved } = await aJob(t)
    const [large, variables] = [join(folder, 'large'), join(folder, 'node.env')]
    symlinkSync(large, copy)
    await assert.rejects(run(), /copy: the symlink target \S+ does not exist; mount its disk/)
    mkdirSync(large)
    symlinkSync(variables, join(settings, 'diseq.env'))
    symlinkSync(settings, join(settings, 'cycle'))
    await assert.rejects(run(), /stored, but lacks \S+diseq.env/)
    assert.equal(hasRemoved(), false)
    writeFileSync(variables, 'DISEQ_CLOSED=on\n')
    await run()
    const stored = restic.snapshots.at(-1)?.files
    assert(stored?.has(join(large, 'keys/node.seed')) && stored.has(variables))
    assert.equal(
      settingsIn('/download', large, assert.fail)?.get('/diseq.env')?.path,
      join('/download', variables),
    )
  })

  it('removes nothing if its variables were edited after systemd had read them', async (t) => {
    const { home, settings, run, hasRemoved } = await aJob(t)
    for (const name of ['BACKUP_FORGET', 'RESTIC_REPOSITORY']) {
      writeFileSync(join(settings, 'backup.env'), `${name}=off\n`)
      await run()
      assert.equal(hasRemoved(), false)
      assert.match((await readLastBackup(home))?.note ?? '', new RegExp(`ran with another ${name} than`))
    }
  })

  it('removes snapshots only with a setting that it has understood', async (t) => {
    const { home, settings, run, hasRemoved } = await aJob(t)
    for (const BACKUP_FORGET of ['OFF', 'false', 'no', '0', 'on']) {
      await run(undefined, { BACKUP_FORGET })
      assert.equal(hasRemoved(), BACKUP_FORGET === 'on')
    }
    for (const BACKUP_FORGET of ['off # append-only', 'never', ''])
      await assert.rejects(run(undefined, { BACKUP_FORGET }), /none was removed: BACKUP_FORGET: expected/)
    await assert.rejects(run(undefined, { BACKUP_FORGOT: 'off' }), /did you mean BACKUP_FORGET/)
    writeFileSync(join(settings, 'backup.env'), 'export BACKUP_FORGET=off\n')
    await assert.rejects(run(), /none was removed: \S+backup.env, line 1/)
    assert.deepEqual([(await readLastBackup(home))?.hasSucceeded, hasRemoved()], [true, false])
  })

  it("removes nothing while the repository has another node's snapshot or a fresh lock, and says why", async (t) => {
    const { home, restic, run, hasRemoved } = await aJob(t)
    restic.add(['diseq'])
    restic.add(['diseq', 'node=former', `peer=${peerIdOfHome(home)}`])
    await run()
    assert.deepEqual([hasRemoved(), (await readLastBackup(home))?.note], [true, undefined])

    const pass = mockUptime(t)
    // A second lock appears, the machine reboots, and then both are just under half an hour old.
    for (const [minutes, dates] of [
      [0, [90]],
      [31, [90, 91]],
      [-500, [90, 91]],
      [29, [90, 91]],
    ] as const) {
      pass(minutes)
      restic.locks = dates.map((each) => aLock(each))
      await run()
      assert.equal(restic.locks.length, dates.length)
      assert.match((await readLastBackup(home))?.note ?? '', /because the repository is already locked/)
    }
    pass(2)
    await run()
    assert.deepEqual([restic.locks, hasRemoved(), (await readLastBackup(home))?.note], [[], true, undefined])

    restic.add(['diseq', 'node=other', 'peer=other'])
    await run()
    assert.equal(hasRemoved(), false)
    assert.match((await readLastBackup(home))?.note ?? '', /another node shares the repository/)
  })

  it('records a missing variable, and a unit that could not start it', async (t) => {
    const { home, run } = await aJob(t)
    await assert.rejects(run(undefined, { RESTIC_REPOSITORY: '' }))
    assert.match((await readLastBackup(home))?.failure ?? '', /RESTIC_REPOSITORY is not set/)
    await run()
    mkdirSync(join(home, 'last-backup.json.failed'))
    assert.match((await readLastBackup(home))?.failure ?? '', /could not start/)
    await run()
    assert.equal((await readLastBackup(home))?.failure, undefined)
    rmSync(homePaths(home).genesis)
    await assert.rejects(run())
    assert.match((await readLastBackup(home))?.failure ?? '', /genesis file not found/)
  })

  it("stores nothing in a repository that would fill the node's disk", async (t) => {
    const { folder, home, calls, run } = await aJob(t)
    const local = { RESTIC_REPOSITORY: join(folder, 'repository') }
    const snapshots = join(local.RESTIC_REPOSITORY, 'snapshots')
    mkdirSync(snapshots, { recursive: true })
    // A sparse file, which the copy takes as a hard link.
    const large = join(homePaths(home).database, 'pages', `${'0'.repeat(16)}.pages`)
    const { blocks, bsize } = statfsSync(home)
    mkdirSync(join(large, '..'), { recursive: true })
    for (const path of [large, large.replace('0.pages', '1.pages'), large.replace('0.pages', '2.pages')])
      writeFileSync(path, '')
    truncateSync(large, blocks * bsize)
    utimesSync(large, 1, 1)
    await assert.rejects(run(undefined, local), /repository: not enough space.*on another machine/)
    const inFile = { RESTIC_REPOSITORY: '', RESTIC_REPOSITORY_FILE: join(folder, 'address') }
    writeFileSync(inFile.RESTIC_REPOSITORY_FILE, `${local.RESTIC_REPOSITORY}\n`)
    await assert.rejects(run(undefined, inFile), /not enough space/)
    assert.deepEqual(calls, [])
    assert.match((await readLastBackup(home))?.failure ?? '', /not enough space/)
    writeFileSync(join(snapshots, 'earlier'), '')
    await assert.rejects(
      run(() => 'Fatal: reached', local),
      /reached/,
    )
  })

  it("accepts a copy on NFS, unless the node's user can write there", {
    skip: (process.geteuid?.() !== 0 || process.platform !== 'linux') && 'needs root on Linux',
  }, async (t) => {
    const { folder, home, copy, run } = await aJob(t)
    execFileSync('chown', ['-R', '900:900', home])
    // With the group's write bit, the mode alone does not decide.
    chmodSync(folder, 0o775)
    const { openSync, constants } = fs
    const unnamedFile = 0o20000000 | constants.O_DIRECTORY | constants.O_WRONLY
    const mock = t.mock.method(fs, 'openSync', (...args: Parameters<typeof openSync>) => {
      if (args[1] === unnamedFile)
        throw Object.assign(new Error('as NFS answers anyone'), { code: 'ENOTSUP' })
      return openSync(...args)
    })
    syncBuiltinESMExports()
    t.after(() => {
      mock.mock.restore()
      syncBuiltinESMExports()
    })
    mkdirSync(copy)
    chmodSync(copy, 0o775)
    const user = { uid: 900, gid: 900, groups: [] }
    assert.equal(canRedirect(copy, user), false)
    await run()
    const names = readdirSync(copy)
    chownSync(copy, 0, 900)
    assert.deepEqual([canRedirect(copy, user), readdirSync(copy)], [true, names])
  })

  it("refuses a copy that the node's user has put in place", {
    skip: process.geteuid?.() !== 0 && 'needs root',
  }, async (t) => {
    const { folder, home, run } = await aJob(t)
    const [copy, other] = [join(folder, 'copy'), join(folder, 'other')]
    for (const path of [join(copy, '.unfinished'), other]) mkdirSync(path, { recursive: true })
    writeFileSync(join(other, 'file'), '')
    symlinkSync(other, join(copy, '.unfinished/new'))
    for (const path of [folder, copy]) chownSync(path, 900, 900)
    await assert.rejects(run(), /must belong to root/)
    assert(existsSync(join(other, 'file')))
    assert.match((await readLastBackup(home))?.failure ?? '', /must belong to root/)

    execFileSync('chown', ['-R', '900:900', folder])
    await assert.rejects(run(), /must belong to root/)
    rmSync(copy, { recursive: true })
    await run()
    assert.deepEqual([statSync(copy).uid, existsSync(join(copy, 'settings.json'))], [0, true])
  })

  it('runs again if a list changes meanwhile, and fails instead of doing so for ever', async (t) => {
    const { home, calls, run } = await aJob(t)
    for (const [changes, rounds] of [
      [0, 1],
      [1, 2],
      [9, 10],
      [99, 10],
    ] as const) {
      let left: number = changes
      calls.length = 0
      const job = run((subcommand) => {
        if (subcommand === 'forget' && left-- > 0) appendFileSync(homePaths(home).config, '# changed\n')
        return undefined
      })
      await (changes < rounds ? job : assert.rejects(job, /lacks a change/))
      assert.equal((await readLastBackup(home))?.failure === undefined, changes < rounds)
      assert.equal(calls.filter((call) => call.startsWith('backup')).length, rounds)
    }
  })
})
