import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  chmodSync,
  lchownSync,
  existsSync,
  mkdirSync,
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
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { genesisToJson } from '../../../../src/core/codec/index.ts'
import { digestOfHome } from '../../../../src/state/home/backup/digest.ts'
import {
  lastBackupPath,
  readLastBackup,
  writeLastBackup,
} from '../../../../src/state/home/backup/last-backup.ts'
import { restore } from '../../../../src/state/home/backup/restore.ts'
import { loadConfig } from '../../../../src/state/home/config.ts'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { peerIdOfHome, publicKeysOf, randomKeys } from '../../../../src/state/home/keys.ts'
import { startBackupIfDue } from '../../../../src/cli/systemd/backup-trigger.ts'
import { Repository, repositoryIdOf } from '../../../../src/cli/systemd/restic.ts'
import { runScheduledBackup } from '../../../../src/cli/systemd/scheduled-backup.ts'
import { chooseSnapshot, snapshotToRestore } from '../../../../src/cli/systemd/snapshots.ts'
import { systemOf } from '../../../../src/cli/systemd/system.ts'
import { ForkFile } from '../../../../src/state/storage/index.ts'
import { replaceFileSync } from '../../../../src/state/storage/whole-file.ts'
import { makeEraHome } from '../../../support/era-home.ts'
import { FakeRestic } from '../../../support/fake-restic.ts'
import { forkAt } from '../../../support/forks.ts'
import { tempDir } from '../../../support/scope.ts'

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
      const repository = {
        snapshotIds: async () => all.map(({ id }) => id),
        read: async () => JSON.stringify(all),
      }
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

describe('a repository', () => {
  function aRepository() {
    const [restic, notes] = [new FakeRestic(), [] as string[]]
    const note = (text: string) => void notes.push(text)
    return { restic, notes, repository: new Repository({ ...restic, variables: {}, note }) }
  }
  const backup = ['backup', '--']

  it('loses a stale lock, and names the remedy for any other', async () => {
    const { restic, repository } = aRepository()
    restic.locks = [aLock(31, true)]
    await repository.write(backup)
    restic.locks = [aLock(1, true)]
    await assert.rejects(repository.write(backup), /already locked .* "restic unlock --remove-all"/)
    assert.deepEqual([restic.locks.length, restic.snapshots.length], [1, 1])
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

  it('is reached with the programs on the PATH of backup.env', async (t) => {
    const tools = tempDir(t)
    writeFileSync(join(tools, 'restic'), '#!/bin/sh\necho own\n', { mode: 0o755 })
    const options = { system: systemOf(process.env), variables: { PATH: tools }, note: assert.fail }
    assert.equal(await new Repository(options).read(['version']), 'own\n')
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
    for (const name of ['diseq.env', 'backup.env']) writeFileSync(join(settings, name), '# Settings\n')
    const state = join(folder, 'state')
    mkdirSync(state)
    const restic = new FakeRestic()
    const run = (before: FakeRestic['before'] = () => undefined, variables = {}) => {
      restic.before = before
      const env = {
        RESTIC_REPOSITORY: 'sftp:host:diseq',
        BACKUP_ID: 'abc',
        STATE_DIRECTORY: state,
        ...variables,
      }
      const job = { system: restic.system, home, directory: copy, others: [settings], env }
      return runScheduledBackup({ ...job, print: () => undefined, explain: ({ message }) => message })
    }
    const hasRemoved = () => restic.calls.splice(0).some((call) => call.startsWith('forget'))
    return { folder, state, home, copy, settings, restic, calls: restic.calls, run, hasRemoved }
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
    assert.deepEqual(Object.keys(good ?? {}), [
      'time',
      'hasSucceeded',
      'repositoryId',
      'digest',
      'checkedPart',
    ])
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
    assert.deepEqual(seen.slice(-2), ['ls true earlier', 'forget true undefined'])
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
    await assert.rejects(run(), /belongs to a node with other keys/)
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

  it('removes nothing if the operator turns that off while it runs', async (t) => {
    const { settings, run, hasRemoved } = await aJob(t)
    const save = () => void writeFileSync(join(settings, 'backup.env'), 'BACKUP_FORGET=off\n')
    await run((subcommand) => (subcommand === 'check' ? save() : undefined))
    assert.equal(hasRemoved(), false)
  })

  it('records no success and removes nothing, unless the snapshot reads back whole', async (t) => {
    const { home, copy, state, restic, run, hasRemoved } = await aJob(t)
    const flip = (path: string) => (files: Map<string, Buffer>) => files.get(path)?.reverse()
    const cases: [(files: Map<string, Buffer>) => unknown, RegExp][] = [
      [(files) => files.clear(), /lacks all or part of \S+backup.json/],
      [(files) => files.delete(join(copy, 'database/CURRENT')), /lacks all or part of \S+CURRENT/],
      [(files) => files.set(join(copy, 'database/CURRENT'), Buffer.alloc(1)), /part of \S+CURRENT/],
      [flip(join(copy, 'keys/node.seed')), /part of \S+node.seed/],
      [flip(join(state, 'diseq-settings/etc/diseq/backup.env')), /part of \S+backup.env/],
    ]
    for (const [damage, reason] of cases) {
      const plant = (subcommand: string) =>
        void (subcommand === 'check' && damage(restic.snapshots.at(-1)?.files ?? assert.fail()))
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
    const { folder, state, copy, settings, restic, run, hasRemoved } = await aJob(t)
    const [large, variables] = [join(folder, 'large'), join(folder, 'node.env')]
    symlinkSync(large, copy)
    await assert.rejects(run(), /copy: the symlink target \S+ does not exist; mount its disk/)
    mkdirSync(large)
    symlinkSync(variables, join(settings, 'app.token'))
    symlinkSync(settings, join(settings, 'cycle'))
    await assert.rejects(run(), /stored, but lacks \S+app.token/)
    assert.equal(hasRemoved(), false)
    writeFileSync(variables, 'DISEQ_CLOSED=on\n')
    await run()
    const stored = restic.snapshots.at(-1)?.files
    assert(stored?.has(join(large, 'keys/node.seed')))
    assert.equal(String(stored?.get(join(state, 'diseq-settings/etc/diseq/app.token'))), 'DISEQ_CLOSED=on\n')
  })

  it('does not start without either settings file, or with a line that systemd would skip', async (t) => {
    const { home, settings, calls, run } = await aJob(t)
    for (const name of ['diseq.env', 'backup.env']) {
      const path = join(settings, name)
      rmSync(path)
      await assert.rejects(run(), /settings file not found/)
      assert.match((await readLastBackup(home))?.failure ?? '', new RegExp(name))
      for (const content of ['export BACKUP_FORGET=off\n', Buffer.from('\ufeffA=1\n', 'utf16le')]) {
        writeFileSync(path, content)
        await assert.rejects(run(), /env, line 1: /)
      }
      writeFileSync(path, '')
    }
    assert.deepEqual(calls, [])
  })

  it('stores a snapshot, but fails and removes none, while a drop-in has a setting', async (t) => {
    const { settings, restic, run, hasRemoved } = await aJob(t)
    for (const [unit, shown, name] of [
      ['diseq', 'Environment=DISEQ_LOG_FORMAT=json "DISEQ_PEX=off"', 'DISEQ_PEX'],
      ['diseq', 'ExecStart={ argv[]=diseq start --closed on ; ignore_errors=no }', '--closed'],
      ['diseq', 'EnvironmentFiles=/no/such.env (ignore_errors=yes)', '/no/such.env'],
      ['diseq-backup', 'Environment=BACKUP_DIR=/copy BACKUP_FORGET=off', 'BACKUP_FORGET'],
    ]) {
      restic.systemctl = (line) => (line.endsWith(` ${unit}.service`) ? `${shown}\n` : '')
      await assert.rejects(
        run(),
        new RegExp(`is stored, but a drop-in of ${unit}.service sets ${name}, which`),
      )
      assert.equal(hasRemoved(), false)
    }
    writeFileSync(join(settings, 'backup.env'), 'BACKUP_FORGET=off\n')
    await run()
  })

  it("compares the keys and config.yaml with the last snapshot's, although the local copy is gone", async (t) => {
    const { home, copy, restic, run } = await aJob(t)
    const { config } = homePaths(home)
    writeFileSync(config, 'maxPeers: 17\n')
    await run()
    rmSync(config)
    rmSync(copy, { recursive: true })
    // The second run has a local copy without the file.
    for (const _ of [1, 2])
      await assert.rejects(run(), /config.yaml: missing, but the backup in snapshot \w+ has it/)
    // Neither a failed download nor an empty snapshot lets the loss through.
    const dropsConnection = (subcommand: string) => (subcommand === 'restore' ? 'Fatal: EOF' : undefined)
    await assert.rejects(run(dropsConnection), /keys cannot be compared .*: Fatal: EOF/)
    restic.add(['diseq', 'node=abc', `peer=${peerIdOfHome(home)}`, 'number=2'])
    await assert.rejects(run(), /config.yaml: missing/)
    let downloads = 0
    const damagesLast = (subcommand: string) =>
      subcommand === 'restore' && ++downloads === 1 ? 'Fatal: damaged' : undefined
    await assert.rejects(run(damagesLast), /config.yaml: missing/)
    assert.equal(restic.snapshots.length, 2)
    writeFileSync(config, '{}\n')
    await run()
  })

  it("compares the forks with the last snapshot's, although the local copy is gone", async (t) => {
    const { home, copy, run } = await aJob(t)
    await new ForkFile(homePaths(home).forks).save([forkAt(7)])
    await run()
    for (const path of [homePaths(home).forks, copy]) rmSync(path, { recursive: true })
    await assert.rejects(run(), /forks.json: it lacks forks .* in snapshot \w+ has/)
  })

  it('is started by the timer after each change, and after a failure only once in a while', async (t) => {
    const { home, settings, state, restic, run } = await aJob(t)
    const isStarted = async () => {
      const lines: string[] = []
      restic.systemctl = (line) => (lines.push(line) ? '' : '')
      await startBackupIfDue(restic.system, state)
      return lines.includes('systemctl start --no-block diseq-backup.service')
    }
    const { config, accounts, denials } = homePaths(home)
    assert.equal(await isStarted(), true)
    for (const [path, text] of [
      [config, 'maxPeers: 17\n'],
      [accounts, 'accounts: {}\n'],
      [denials, '{}\n'],
      [join(settings, 'app.token'), 'hush\n'],
    ] as const) {
      // The job misses a change that comes after its copy.
      await run((subcommand) => void (subcommand === 'check' && writeFileSync(path, text)))
      assert.equal(await isStarted(), true, path)
      await run()
      assert.equal(await isStarted(), false, path)
      assert.equal((await readLastBackup(home))?.digest, await digestOfHome(home, accounts))
    }
    appendFileSync(config, '# changed\n')
    await assert.rejects(run(() => 'Fatal: unreachable'))
    assert.equal(await isStarted(), false)
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 16 * 60_000 })
    assert.equal(await isStarted(), true)
    // Repeats would fill a damaged repository with snapshots.
    await assert.rejects(run((subcommand) => (subcommand === 'check' ? 'Fatal: damaged' : undefined)))
    t.mock.timers.tick(16 * 60_000)
    assert.equal(await isStarted(), false)
  })

  it("refuses another node's repository", async (t) => {
    const { restic, run } = await aJob(t)
    restic.add(['diseq', 'node=other', 'peer=other'])
    await assert.rejects(run(), /belongs to a node with other keys.* --restic-repository/)
    assert.equal(restic.snapshots.length, 1)
  })

  it('removes snapshots only with a setting that it has understood', async (t) => {
    const { home, run, hasRemoved } = await aJob(t)
    for (const BACKUP_FORGET of ['OFF', 'false', 'no', '0', 'on']) {
      await run(undefined, { BACKUP_FORGET })
      assert.equal(hasRemoved(), BACKUP_FORGET === 'on')
    }
    for (const BACKUP_FORGET of ['off # append-only', 'never', ''])
      await assert.rejects(run(undefined, { BACKUP_FORGET }), /none was removed: BACKUP_FORGET: expected/)
    await assert.rejects(run(undefined, { BACKUP_FORGOT: 'off' }), /did you mean BACKUP_FORGET/)
    assert.deepEqual([(await readLastBackup(home))?.hasSucceeded, hasRemoved()], [true, false])
  })

  it("removes nothing while the repository has another node's snapshot or a fresh lock, and says why", async (t) => {
    const { home, restic, run, hasRemoved } = await aJob(t)
    restic.add(['diseq'])
    restic.add(['diseq', 'node=former', `peer=${peerIdOfHome(home)}`])
    await run()
    assert.deepEqual([hasRemoved(), (await readLastBackup(home))?.note], [true, undefined])

    restic.locks = [aLock(29)]
    await run()
    assert.match(
      (await readLastBackup(home))?.note ?? '',
      /because restic reports "repository is already locked/,
    )
    restic.locks = [aLock(31)]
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

  it("makes the copy as the home's owner, who gets no other directory or file of root's", {
    skip: process.geteuid?.() !== 0 && 'needs root',
  }, async (t) => {
    const { folder, home, copy, settings, run } = await aJob(t)
    // As an earlier release has left it.
    await run()
    chmodSync(folder, 0o755)
    execFileSync('chown', ['-R', '900:900', home])
    await run()
    assert.equal(execFileSync('find', [copy, home, '!', '-uid', '900'], { encoding: 'utf8' }), '')

    await assert.rejects(run(undefined, { BACKUP_DIR: settings }), /neither empty nor a backup/)
    const link = join(home, 'link')
    symlinkSync(settings, link)
    // In its own directory, the user can replace root's symlink too.
    for (const uid of [0, 900]) {
      lchownSync(link, uid, uid)
      await assert.rejects(run(undefined, { BACKUP_DIR: link }), /the node's user can redirect this symlink/)
    }
    assert.equal(statSync(settings).uid, 0)
    writeFileSync(join(settings, 'secret'), '{}', { mode: 0o600 })
    symlinkSync(join(settings, 'secret'), homePaths(home).forks)
    await assert.rejects(run(), { code: 'EACCES' })
  })
})
