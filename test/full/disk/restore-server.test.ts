// What `diseq service restore` chooses, keeps and reports, with the real restic.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { contentsIn } from '../../../src/state/home/backup/contents.ts'
import { isHalfRestored } from '../../../src/state/home/backup/unfinished-restore.ts'
import { accountsPathOf, loadConfig } from '../../../src/state/home/config.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { randomKeys, writeKeys } from '../../../src/state/home/keys.ts'
import { variablesIn } from '../../../src/cli/systemd/environment-file.ts'
import { layoutOf, restoreServer, systemOf } from '../../../src/cli/systemd/index.ts'
import { Repository } from '../../../src/cli/systemd/restic.ts'
import { checkRepository } from '../../../src/cli/systemd/snapshot-files.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { unpackFiles } from '../../support/packed-files.ts'
import { tempDir } from '../../support/scope.ts'

const packed = readFileSync(new URL('../../data/restic-repository-of-0.8.0.json.gz', import.meta.url))
const { files, password } = JSON.parse(gunzipSync(packed).toString())
const [older, latest] = ['38737b71', '93406b70']
const skip = spawnSync('restic', ['version']).status === 0 ? false : 'the program restic is missing'

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

function aRepository(t: TestContext) {
  const [address, notes] = [unpackFiles(t, files), [] as string[]]
  const note = (text: string) => void notes.push(text)
  const given = { path: 'password', bytes: Buffer.from(password) }
  const env = { RESTIC_CACHE_DIR: tempDir(t) }
  const variables = { ...env, RESTIC_REPOSITORY: address }
  const restic = new Repository({ system: systemOf(process.env), variables, password: given, note })
  /** Restores onto a new server that has these files in /etc/diseq. */
  const restore = async (
    settings: Record<string, string> = {},
    snapshot?: string,
    prepare = (_home: string) => {},
    afterRun = (_home: string) => {},
  ) => {
    const root = realpathSync(tempDir(t))
    chmodSync(root, 0o755)
    const layout = layoutOf(root)
    for (const [name, text] of Object.entries(settings)) write(join(layout.settings, name), text)
    prepare(layout.home)
    const system = systemOf(process.env, root)
    const run: typeof system.run = (...args) => system.run(...args).finally(() => afterRun(layout.home))
    const server = {
      system: { ...system, run },
      env,
      home: layout.home,
      note,
      onProgress: () => undefined,
    }
    await restoreServer({ ...server, repository: address, password: given, snapshot })
    return layout
  }
  return { address, variables, notes, restic, restore }
}

function writeIndex(backup: string, settings: object) {
  write(join(backup, 'settings.json'), JSON.stringify({ time: contentsIn(backup)?.time, settings }))
}

test('a restore ignores the index that an earlier backup has left, as after a downgrade', {
  skip,
}, async (t) => {
  const { restic, restore } = aRepository(t)
  const { home, settings, backupCopy } = await restore()
  await succeeds('backup', backupCopy, '--database', '--home', home)
  writeIndex(backupCopy, {})
  await succeeds('backup', backupCopy, '--database', '--home', home)
  write(join(settings, 'newer'), 'kept')
  await restic.write(['backup', '--tag', 'diseq,node=0123456789abcdef,number=2', backupCopy, settings])
  assert.equal(readFileSync(join((await restore()).settings, 'newer'), 'utf8'), 'kept')
})

test('a restore warns if a repair has emptied the index of the settings', { skip }, async (t) => {
  const { notes, restic, restore } = aRepository(t)
  const { home, settings, backupCopy } = await restore()
  await succeeds('backup', backupCopy, '--database', '--home', home)
  write(join(backupCopy, 'settings.json'), '')
  await restic.write(['backup', '--tag', 'diseq,node=0123456789abcdef,number=2', backupCopy, settings])
  assert.doesNotMatch(notes.join('\n'), /damaged/)
  await restore()
  assert.match(notes.join('\n'), /the snapshot is damaged, so files in \S+ may be empty/)
})

test('a restore names the peers that a variable admits', { skip }, async (t) => {
  const { notes, restore } = aRepository(t)
  const peer = '12D3KooWHDM2kZA6gVrdR4r8caaSf8u2xguE3RKvAqGz54HNjqm9'
  await restore({ 'diseq.env': `DISEQ_ALLOWLIST=${peer}\n` })
  assert.match(notes.join('\n'), new RegExp(`sets DISEQ_ALLOWLIST=${peer}`))
})

test("a trial restore leaves the settings of the server's own node alone, and its home cannot start", {
  skip,
}, async (t) => {
  const { notes, restore } = aRepository(t)
  const { home: served } = await restore()
  assert.equal(existsSync(homePaths(served).rehearsal), false)
  for (const unit of ['diseq.service', 'diseq-backup.service']) {
    const { home: trial, settings } = await restore({}, undefined, (home) =>
      write(
        layoutOf(join(home, '../../..')).generated(unit),
        `[Service]\nEnvironment="DISEQ_HOME=${served}"\n`,
      ),
    )
    assert.equal(existsSync(settings), false, unit)
    assert.match(notes.splice(0).join('\n'), /stays as it is/)
    await refuses(/restored as a rehearsal/, 'start', '--home', trial)
    assert.match(await succeeds('check', '--home', trial), /OK/)
  }
})

test("a restore takes the job's backup and every setting, and names what it leaves out", {
  skip,
}, async (t) => {
  const { address, notes, restic, restore } = aRepository(t)
  const { home, settings, backupVariables, backupCopy } = await restore()
  const further = join(dirname(home), 'another')
  await succeeds('backup', backupCopy, '--database', '--home', home)
  await succeeds('backup', further, '--home', home)
  cpSync(further, join(settings, 'before-upgrade'), { recursive: true })
  write(
    backupVariables,
    'RESTIC_REPOSITORY_FILE=/lost\nBACKUP_FORGET=off\nKEY=old\nNAME="it\'s"\nexport A=1\n',
  )
  write(join(settings, 'repaired'), '')
  const index = ['backup.env', 'diseq.env', 'deleted', 'repaired'].map((name) => [
    name,
    { path: join(settings, name), sizeBytes: name === 'repaired' ? 7 : undefined },
  ])
  writeIndex(backupCopy, { ...Object.fromEntries(index), dangling: null })
  const store = (number: number, ...paths: string[]) =>
    restic.write(['backup', '--tag', `diseq,node=0123456789abcdef,number=${number}`, ...paths])
  await store(2, backupCopy, settings, further)

  notes.length = 0
  const merged = await restore({ 'backup.env': 'KEY=new', 'diseq.env': '' })
  assert(existsSync(join(homePaths(merged.home).database, 'CURRENT')))
  assert.equal(
    readFileSync(merged.backupVariables, 'utf8'),
    `KEY=new\nBACKUP_FORGET=off\nNAME="it's"\nexport A=1\nRESTIC_REPOSITORY=${address}\n`,
  )
  for (const expected of [
    /Added BACKUP_FORGET, NAME, RESTIC_REPOSITORY to/,
    /backup.env differs from the snapshot's in RESTIC_REPOSITORY_FILE, KEY\./,
    /diseq.env stays, and differs from the snapshot's/,
    /the snapshot lacks \S+deleted/,
    /the snapshot lacks \S+dangling/,
    /repaired has 0 bytes instead of 7/,
    /Nothing is restored from the snapshot's \S+another/,
  ])
    assert.match(notes.join('\n'), expected)
  const variablesAfter = async (own?: Record<string, string>) =>
    variablesIn(readFileSync((await restore(own)).backupVariables, 'utf8'))
  const moved = await variablesAfter({ 'backup.env': 'RESTIC_REPOSITORY=/new\n' })
  assert.deepEqual(moved, { RESTIC_REPOSITORY: '/new', BACKUP_FORGET: 'off', KEY: 'old', NAME: "it's" })
  const fresh = await variablesAfter()
  assert.deepEqual(fresh, { ...moved, RESTIC_REPOSITORY: address, RESTIC_REPOSITORY_FILE: '' })

  write(join(further, 'settings.json'), '{}')
  await store(3, backupCopy, further)
  await assert.rejects(restore(), /holds several backups/)
  await store(4, settings)
  await assert.rejects(restore(), /holds no complete backup/)
})

test("only the node's own files are ever downloaded beside the database", { skip }, async (t) => {
  const { restic, restore } = aRepository(t)
  const restoreWatched = async () => {
    const seen = new Set<string>()
    const layout = await restore({}, undefined, undefined, (home) => {
      if (existsSync(home)) for (const name of readdirSync(home, { recursive: true })) seen.add(String(name))
    })
    assert.match([...seen].join('\n'), /^database\.download\/.*\/node\.seed$/m)
    assert.doesNotMatch([...seen].join('\n'), /etc\/diseq|secret/)
    return layout
  }
  const { home, settings } = await restoreWatched()
  const copy = join(dirname(home), 'copy [1]*')
  const [linked, further] = [`${copy}secret`, join(dirname(home), 'secrets')]
  await succeeds('backup', copy, '--database', '--home', home)
  for (const path of [linked, join(further, 'key')]) write(path, 'hush')
  writeIndex(copy, { 'app.token': { path: linked } })
  await restic.write([
    'backup',
    '--tag',
    'diseq,node=0123456789abcdef,number=2',
    copy,
    settings,
    linked,
    further,
  ])
  assert.equal(readFileSync(join((await restoreWatched()).settings, 'app.token'), 'utf8'), 'hush')
})

test("a trial home gets its own accounts file in place of the live node's", { skip }, async (t) => {
  const { restic, restore } = aRepository(t)
  const { home: served, settings, backupCopy } = await restore()
  const live = join(settings, 'accounts.yaml')
  write(live, 'accounts: {}\n')
  write(homePaths(served).config, `accountsFile: ${live} # live\nmaxPeers: 17\n`)
  await succeeds('backup', backupCopy, '--database', '--home', served)
  await restic.write(['backup', '--tag', 'diseq,node=0123456789abcdef,number=2', backupCopy, settings])
  const { home } = await restore({}, undefined, (path) =>
    write(
      layoutOf(join(path, '../../..')).generated('diseq.service'),
      `Environment="DISEQ_HOME=${served}"\n`,
    ),
  )
  const config = loadConfig({ home, env: {} })
  assert.deepEqual([accountsPathOf(home, config), config.maxPeers], [homePaths(home).accounts, 17])
  assert.equal(readFileSync(homePaths(home).accounts, 'utf8'), 'accounts: {}\n')
})

test("a refused database directory leaves no symlink to another node's database", { skip }, async (t) => {
  const { address, restore } = aRepository(t)
  const [{ home: databaseDir }, root] = [await restore(), tempDir(t)]
  const server = {
    system: systemOf(process.env, root),
    env: { RESTIC_CACHE_DIR: tempDir(t) },
    home: join(root, 'trial'),
    databaseDir,
  }
  const source = { repository: address, password: { path: 'password', bytes: Buffer.from(password) } }
  await assert.rejects(
    restoreServer({ ...server, ...source, note: assert.fail, onProgress: () => undefined }),
    /database: already holds files/,
  )
  assert.deepEqual(readdirSync(server.home), [])
})

test("a home with another node's keys gets none of the snapshot's settings", { skip }, async (t) => {
  let settings = ''
  const prepare = (home: string) => {
    settings = join(home, '../../../etc/diseq')
    writeKeys(home, randomKeys())
  }
  await assert.rejects(aRepository(t).restore({}, undefined, prepare), /has other keys than the backup/)
  assert.equal(existsSync(settings), false)
})

test('an unreadable snapshot is reported, and only --snapshot takes another', { skip }, async (t) => {
  const { address, notes, restic, restore } = aRepository(t)
  const path = join(address, Object.keys(files).find((name) => name.includes(latest)) ?? assert.fail())
  const damaged = readFileSync(path).reverse()
  rmSync(path)
  writeFileSync(path, damaged)
  const refusal = new RegExp(`snapshot ${latest} cannot be read.* --snapshot: ${older} `)
  await assert.rejects(restore(), refusal)
  await assert.rejects(restore({}, latest), refusal)
  notes.length = 0
  assert(existsSync(homePaths((await restore({}, older)).home).genesis))
  assert.match(notes.join('\n'), new RegExp(`^restic snapshots: .*${latest}`, 'm'))
  // This check stops the job before it removes snapshots.
  await assert.rejects(checkRepository(restic, 1), /restic check failed/)
})

test('a restore keeps the snapshots that are later, or have later blocks', { skip }, async (t) => {
  const { notes, restic, restore } = aRepository(t)
  const { home, settings, backupCopy, backupVariables } = await restore()
  assert.doesNotMatch(readFileSync(backupVariables, 'utf8'), /BACKUP_FORGET/)
  await succeeds('backup', backupCopy, '--home', home)
  await restic.write([
    'backup',
    '--tag',
    'diseq,node=0123456789abcdef,number=2,height=0',
    backupCopy,
    settings,
  ])
  // The earlier snapshot is of 0.8.0, and has no tag for its height.
  await assert.rejects(restore(), new RegExp(`lacks blocks of an earlier one.* ${latest} .*block [1-9]`))
  const settingAfter = async (own: Record<string, string>) =>
    variablesIn(readFileSync((await restore(own, latest)).backupVariables, 'utf8')).BACKUP_FORGET
  assert.equal(await settingAfter({}), 'off')
  assert.match(notes.join('\n'), /have later snapshots, so \S+ gets BACKUP_FORGET=off/)
  assert.equal(await settingAfter({ 'backup.env': 'BACKUP_FORGET=on\n' }), 'off')
})

test("a password command takes precedence over the unit's password file", { skip }, async (t) => {
  const file = join(tempDir(t), 'password')
  write(file, password)
  const own = { RESTIC_PASSWORD_FILE: `${file}.absent`, RESTIC_PASSWORD_COMMAND: `cat ${file}` }
  const variables = { ...aRepository(t).variables, ...own }
  const restic = new Repository({ system: systemOf(process.env), variables, note: () => undefined })
  assert.equal((await restic.snapshotIds()).length, 2)
})

test("a restore into another user's home leaves only that user's files there", {
  skip: skip || (process.geteuid?.() !== 0 && 'needs root'),
}, async (t) => {
  const { home } = await aRepository(t).restore({}, undefined, (path) => {
    mkdirSync(path, { recursive: true })
    chownSync(path, 900, 900)
  })
  assert(!existsSync(join(home, 'database.download')))
  for (const name of ['database/CURRENT', ...readdirSync(home)])
    assert.equal(statSync(join(home, name)).uid, 900, name)
})

test("a restore lets the node's group read the accounts file in the settings, and no other file", {
  skip: skip || (process.geteuid?.() !== 0 && 'needs root'),
}, async (t) => {
  const { restore } = aRepository(t)
  const accessAfter = async (name: string, text: string) => {
    const { settings } = await restore({}, undefined, (home) => {
      const directory = join(home, '../../../etc/diseq')
      for (const path of [home, dirname(join(directory, name))])
        mkdirSync(path, { recursive: true, mode: 0o700 })
      for (const path of ['..', '../..', '../../../etc']) chmodSync(join(home, path), 0o755)
      chownSync(home, 900, 900)
      writeFileSync(join(directory, name), text, { mode: 0o600 })
      writeFileSync(join(directory, 'diseq.env'), `DISEQ_ACCOUNTS_FILE=${join(directory, name)}\n`, {
        mode: 0o600,
      })
    })
    return [...new Set(['.', dirname(name), name, 'backup.password'])]
      .map((each) => statSync(join(settings, each)))
      .map(({ uid, gid, mode }) => `${uid}:${gid} ${(mode & 0o777).toString(8)}`)
  }
  assert.deepEqual(await accessAfter('own.yaml', 'accounts: {}\n'), ['0:900 750', '0:900 640', '0:0 600'])
  assert.deepEqual(await accessAfter('node/own.yaml', 'accounts: {}\n'), [
    '0:900 750',
    '0:900 750',
    '0:900 640',
    '0:0 600',
  ])
})

test('a home is refused from the download on, until its restore is complete', { skip }, async (t) => {
  const states: boolean[] = []
  const { home } = await aRepository(t).restore({}, latest, undefined, (each) =>
    states.push(isHalfRestored(each)),
  )
  assert.deepEqual(
    [states.includes(true), isHalfRestored(home), existsSync(homePaths(home).restoring)],
    [true, false, false],
  )
})

test("after a restore, commands edit the service's accounts file, whichever the home has named", {
  skip,
}, async (t) => {
  const { restore } = aRepository(t)
  const accountsFile = join(tempDir(t), 'accounts.yaml')
  for (const name of ['guards', 'config'] as const) {
    const { home } = await restore(
      { 'diseq.env': `DISEQ_ACCOUNTS_FILE=${accountsFile}\n` },
      undefined,
      (each) => write(homePaths(each)[name], 'accountsFile: former.yaml\n'),
    )
    assert.equal(loadConfig({ home, env: {} }).accountsFile, accountsFile, name)
  }
})

test('no part of the password in an invalid address is reported', { skip }, async () => {
  // restic rejects each address before it connects.
  for (const login of [
    'a:HUSH/HUSH',
    'a:HUSH#HUSH',
    'a:HUSH?HUSH',
    'a:HUSH HUSH',
    'a:%HUSH',
    'a@b:HUSH/HUSH',
  ]) {
    const variables = { RESTIC_REPOSITORY: `rest:http://${login}@127.0.0.1:1/diseq`, RESTIC_PASSWORD: 'x' }
    const restic = new Repository({ system: systemOf(process.env), variables, note: () => undefined })
    for (const call of [() => restic.read(['snapshots', '--json']), () => restic.openOrCreate()])
      await assert.rejects(call(), ({ message }: Error) => {
        assert.doesNotMatch(message, /HU/)
        assert.match(message, /percent-encode/)
        return true
      })
  }
})
