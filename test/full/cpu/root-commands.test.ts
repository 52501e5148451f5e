// Root runs commands on the home of another user, who may have planted symlinks there.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  lchownSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { loadStart, PositionFile } from '../../../src/cli/commands/follow/position-file.ts'
import { StateFile } from '../../../src/cli/commands/import/state.ts'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import { peerIdOfHome } from '../../../src/state/home/keys.ts'
import { reserveHome, restrictRoot } from '../../../src/state/home/owner.ts'
import { canReplacePath, requireRootsFile } from '../../../src/state/home/root-paths.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { readFile } from '../../../src/state/home/text.ts'
import { replaceFileSync } from '../../../src/state/storage/whole-file.ts'
import { hashesIn } from '../../support/backups.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { freePorts } from '../../support/free-ports.ts'
import { root } from '../../support/manual/steps.ts'
import { tempDir } from '../../support/scope.ts'

const skip = process.geteuid?.() !== 0 && 'needs root'
const uid = 900
const secret = 'hush-hush\n'
/** Commands ask for the home's node, and must not find another one on the default port. */
const baseHttpPort = await freePorts(2)

/** A command drops root for good, so it needs a process of its own. */
async function diseq(args: readonly string[], { env = {}, cwd = '/' } = {}) {
  const options = { cwd, env: { PATH: process.env.PATH, ...env }, encoding: 'utf8' } as const
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [join(root, 'dist/cli/main.js'), ...args],
    options,
  )
  return { code: status, out: stdout, err: stderr }
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, out, err } = await diseq(args)
  assert.equal(code, 0, out + err)
  return out + err
}

async function refuses(reason: RegExp, ...args: string[]): Promise<void> {
  const { code, out, err } = await diseq(args)
  assert.notEqual(code, 0, out + err)
  assert.match(err, reason)
  assert.doesNotMatch(out + err, /hush/)
}

function assertAllBelongTo(owner: number, directory: string): void {
  for (const name of ['', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })])
    assert.equal(statSync(join(directory, name)).uid, owner, name)
}

function aHome(t: TestContext) {
  const folder = tempDir(t)
  makeTestnet(join(folder, 'net'), { ...defaultTestnetOptions, validators: 2, baseHttpPort }, Date.now())
  const [home, ofRoot] = [join(folder, 'net/node0'), join(folder, 'root')]
  execFileSync('chown', ['-R', `${uid}:${uid}`, home])
  for (const path of [folder, dirname(home)]) chmodSync(path, 0o755)
  mkdirSync(ofRoot, { mode: 0o700 })
  const secretFile = join(ofRoot, 'secret')
  writeFileSync(secretFile, secret, { mode: 0o600 })
  const plant = (name: string, target = secretFile) => {
    rmSync(join(home, name), { force: true })
    symlinkSync(target, join(home, name))
    lchownSync(join(home, name), uid, uid)
  }
  return { folder, home, ofRoot, secretFile, plant }
}

async function addChain(home: string): Promise<void> {
  rmSync(join(home, 'keys'), { recursive: true })
  const { chain } = await makeEraHome(home, { eraBlocks: 100_000, height: 2 })
  writeFileSync(join(home, 'genesis.json'), genesisToJson(chain.genesis))
  execFileSync('chown', ['-R', `${uid}:${uid}`, home])
}

/** Backs a home up with a chain, and then deletes its database. */
async function aBackup(folder: string, home: string): Promise<string> {
  await addChain(home)
  await succeeds('backup', join(folder, 'copy'), '--database', '--home', home)
  rmSync(join(home, 'database'), { recursive: true })
  return join(folder, 'copy')
}

test('no symlink in a home leads root to its own files', { skip }, async (t) => {
  const cases = [
    ['signing-record', ['signing', 'resume']],
    ['genesis.json', ['check']],
    ['config.yaml', ['access']],
    ['config.yaml', ['status']],
    ['accounts.yaml', ['accounts', 'add', 'app']],
    ['peers.json', ['backup', 'copy']],
    ['peers.json', ['backup', 'copy', '--no-keys']],
    ['node.log', ['debug', 'dump']],
    ['signing-record', ['signer']],
    ['config.yaml', ['start']],
  ] as const
  for (const [name, command] of cases) {
    const { home, ofRoot, secretFile, plant } = aHome(t)
    plant(name)
    const { code, out, err } = await diseq([...command, '--home', home], { cwd: ofRoot })
    assert.notEqual(code, 0, name)
    assert.match(err, /permission denied/, name)
    assert.doesNotMatch(out + err, /hush/, name)
    assert.equal(readFileSync(secretFile, 'utf8'), secret, name)
  }
})

test("a symlink does not lead root's backup to another user's database", { skip }, async (t) => {
  const { home, ofRoot, plant } = aHome(t)
  await addChain(home)
  renameSync(join(home, 'database'), join(ofRoot, 'database'))
  execFileSync('chown', ['-R', '0:0', ofRoot])
  plant('database', join(ofRoot, 'database'))
  await refuses(/permission denied/, 'backup', join(ofRoot, 'copy'), '--database', '--home', home)
})

test("config.yaml cannot name a file of root's", { skip }, async (t) => {
  const { folder, home, ofRoot, secretFile } = aHome(t)
  const name = (path: string) => writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
  name(secretFile)
  await refuses(/permission denied/, 'backup', join(ofRoot, 'copy'), '--home', home)
  name(join(ofRoot, 'new'))
  await refuses(/permission denied/, 'accounts', 'add', 'app', '--home', home)
  assert.equal(existsSync(join(ofRoot, 'new')), false)

  // Root edits a file that the owner can only read if the command line names it too.
  const shared = join(folder, 'shared.yaml')
  await succeeds('accounts', 'add', 'first', '--accounts-file', shared)
  name(shared)
  await refuses(/permission denied/, 'accounts', 'add', 'app', '--home', home)
  await succeeds('accounts', 'add', 'app', '--home', home, '--accounts-file', shared)
  assert.match(readFileSync(shared, 'utf8'), /app:/)
  assert.equal(statSync(shared).uid, 0)
  assertAllBelongTo(uid, home)
})

test('root uses the files that it names in its own directory', { skip }, async (t) => {
  const { folder, home, ofRoot } = aHome(t)
  const passphraseFile = join(ofRoot, 'secret')
  const run = async (...args: string[]) => {
    const { code, err } = await diseq(args, {
      cwd: ofRoot,
      env: { DISEQ_HOME: home, DISEQ_PASSPHRASE_FILE: passphraseFile },
    })
    assert.equal(code, 0, err)
  }
  renameSync(join(home, 'genesis.json'), join(ofRoot, 'genesis.json'))
  rmSync(join(home, 'config.yaml'))
  await run('init', '--genesis', 'genesis.json')
  await run('keys', '--encrypt')
  await run('accounts', 'add', 'app')
  await run('accounts', 'add', 'other', '--accounts-file', 'accounts.yaml')
  await run('signing', 'resume')
  await run('debug', 'dump', '--output', 'dump')
  assert(existsSync(join(ofRoot, 'dump/genesis.json')))
  for (const _ of [1, 2]) await run('backup', 'copy')
  assertAllBelongTo(0, join(ofRoot, 'copy'))
  assertAllBelongTo(uid, home)

  await run('restore', 'copy', '--home', join(folder, 'restored'))
  assertAllBelongTo(uid, join(folder, 'restored'))
  // The former owner could not reach this one.
  await run('restore', 'copy', '--home', 'trial')
  assertAllBelongTo(0, join(ofRoot, 'trial'))
})

test('a home that its owner cannot reach is refused, with the command that moves it', { skip }, async (t) => {
  const { folder, home, ofRoot } = aHome(t)
  await addChain(home)
  chmodSync(dirname(home), 0o700)
  const remedy = /cannot enter \S+\/net; stop the node, run "diseq move \S+node0 \/var\/lib\/diseq"/
  for (const command of [['start'], ['accounts', 'add', 'app'], ['backup', ofRoot], ['restore', ofRoot]])
    await refuses(remedy, ...command, '--home', home)
  await succeeds('move', home, join(folder, 'moved'))
  assert.match(await succeeds('check', '--home', join(folder, 'moved')), /OK: verified up to block 2/)
})

test("root's backup links the database's files, and its restore gives all to the owner", {
  skip,
}, async (t) => {
  const { home, ofRoot } = aHome(t)
  const copy = await aBackup(ofRoot, home)
  assert.equal(statSync(join(copy, 'backup.json')).uid, 0)
  const before = hashesIn(copy)
  mkdirSync(join(home, 'database.restoring/values'), { recursive: true, mode: 0o700 })
  execFileSync('chown', ['-R', `${uid}:${uid}`, home])
  await succeeds('restore', copy, '--home', home)
  assertAllBelongTo(uid, home)
  assert.deepEqual(
    readdirSync(home).filter((name) => name.startsWith('database')),
    ['database'],
  )
  assert.deepEqual(hashesIn(copy), before)
  assert.match(await succeeds('check', '--home', home), /OK: verified up to block 2/)
  await refuses(/it has a database/, 'restore', copy, '--home', home)

  await succeeds('backup', copy, '--database', '--home', home)
  const table = readdirSync(join(home, 'database')).find((name) => name.endsWith('.ldb')) ?? assert.fail()
  assert.equal(statSync(join(copy, 'database', table)).ino, statSync(join(home, 'database', table)).ino)
})

test("a restore follows no symlink of the owner, in the home or in that user's backup", {
  skip,
}, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t)
  const copy = await aBackup(folder, home)
  plant('checkpoint.json', join(ofRoot, 'new'))
  await refuses(/permission denied/, 'restore', copy, '--home', home)
  assert.deepEqual([readdirSync(ofRoot), statSync(ofRoot).uid], [['secret'], 0])

  plant('copy', copy)
  for (const target of [home, join(folder, 'new')])
    await refuses(/could redirect root/, 'restore', join(home, 'copy'), '--home', target)
})

test("a backup in a directory of the home's owner is made and restored as that user", { skip }, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t)
  const copy = await aBackup(home, home)
  assertAllBelongTo(uid, copy)
  for (const target of [home, join(folder, 'new')]) {
    await succeeds('restore', copy, '--home', target)
    assertAllBelongTo(uid, target)
  }
  plant('link', ofRoot)
  await refuses(/permission denied/, 'backup', join(home, 'link'), '--home', home)
  assert.deepEqual(readdirSync(ofRoot), ['secret'])
})

test("a new backup in a directory such as /tmp is root's", { skip }, async (t) => {
  const { folder, home } = aHome(t)
  chmodSync(folder, 0o1777)
  await succeeds('backup', join(folder, 'new/copy'), '--home', home)
  assertAllBelongTo(0, join(folder, 'new'))
})

test('root moves a home, and creates nothing behind its symlinks', { skip }, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t)
  plant('signing-record')
  await refuses(/permission denied/, 'move', home, join(folder, 'moved/home'))
  rmSync(join(home, 'signing-record'))
  plant('../link', ofRoot)
  await refuses(/permission denied/, 'move', home, join(folder, 'net/link/home'))
  assert.deepEqual(readdirSync(ofRoot), ['secret'])
  await succeeds('move', home, join(ofRoot, 'moved/home'))
  assert.equal(statSync(join(home, 'MOVED')).uid, uid)
  await succeeds('move', join(ofRoot, 'moved/home'), home)
  // Between directories of the node's user.
  lchownSync(dirname(home), uid, uid)
  await succeeds('move', home, join(folder, 'net/next'))
  assertAllBelongTo(uid, home)
})

test("the commands of an operator leave only the owner's files in a home", { skip }, async (t) => {
  const { home } = aHome(t)
  await addChain(home)
  for (const args of [
    ['keys'],
    ['inspect'],
    ['access', 'deny', peerIdOfHome(join(home, '../node1'))],
    ['accounts', 'add', 'app', '--of', 'self'],
    ['accounts', 'list'],
    ['keys', '--rotate', '--name', 'anna'],
  ])
    await succeeds(...args, '--home', home)
  assertAllBelongTo(uid, home)
})

test('root uses the paths that it names, whoever owns them and however they are written', {
  skip,
}, async (t) => {
  const { folder, home, ofRoot } = aHome(t)
  const copy = join(ofRoot, 'copy')
  renameSync(await aBackup(folder, home), copy)
  execFileSync('chown', ['-R', `${uid}:${uid}`, copy])
  await succeeds('restore', copy, '--home', home)

  mkdirSync(join(ofRoot, 'bin'))
  const add = (name: string, file: string) =>
    succeeds('accounts', 'add', name, '--home', home, '--accounts-file', file)
  const accounts = join(ofRoot, 'accounts.yaml')
  await add('one', `${ofRoot}/bin/../accounts.yaml`)
  lchownSync(accounts, uid, uid)
  await add('two', accounts)
  assert.match(readFileSync(accounts, 'utf8'), /one:.*two:/s)
  assert.equal(statSync(accounts).uid, uid)
})

test('a path that root names is not followed through a symlink of the owner', { skip }, async (t) => {
  const { home, ofRoot, secretFile, plant } = aHome(t)
  mkdirSync(join(ofRoot, 'bin'))
  plant('link', join(ofRoot, 'bin'))
  mkdirSync(join(ofRoot, 'sent'))
  symlinkSync(secretFile, join(ofRoot, 'sent/secret'))
  execFileSync('chown', ['-R', `${uid}:${uid}`, join(ofRoot, 'sent')])
  for (const path of [`${home}/link/../../root/secret`, join(ofRoot, 'sent/secret')])
    await refuses(/permission denied/, 'init', '--home', home, '--genesis', path)

  // The owner could replace its file in a directory that everyone may write to.
  lchownSync(secretFile, uid, uid)
  assert.equal(canReplacePath(secretFile, { uid, gid: uid }), false)
  chmodSync(ofRoot, 0o1777)
  assert.equal(canReplacePath(secretFile, { uid, gid: uid }), true)
})

test("root's symlink does not hide a directory of the owner", { skip }, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t)
  const [link, empty] = [join(folder, 'link'), join(ofRoot, 'empty')]
  mkdirSync(empty)
  symlinkSync('net/node0/copy', link)
  plant('copy', empty)
  for (const path of [link, join(link, 'below')])
    await refuses(/permission denied/, 'backup', path, '--home', home)
  assert.deepEqual(readdirSync(empty), [])
  rmSync(join(home, 'copy'))
  mkdirSync(join(home, 'copy'))
  lchownSync(join(home, 'copy'), uid, uid)
  await succeeds('backup', link, '--home', home)
})

test("the owner cannot redirect a backup in a directory of root's that it can write in", {
  skip,
}, async (t) => {
  for (const mode of [0o2770, 0o1777]) {
    const { folder, home, ofRoot, plant } = aHome(t)
    const copy = join(folder, 'copy')
    mkdirSync(join(copy, '.unfinished'), { recursive: true })
    lchownSync(join(copy, '.unfinished'), uid, uid)
    lchownSync(copy, 0, uid)
    chmodSync(copy, mode)
    plant('../../copy/.unfinished/new', ofRoot)
    await refuses(/permission denied/, 'backup', copy, '--home', home)
    assert.deepEqual(readdirSync(ofRoot), ['secret'])

    rmSync(join(copy, '.unfinished'), { recursive: true, force: true })
    await succeeds('backup', copy, '--home', home)
    assert.equal(statSync(join(copy, 'backup.json')).uid, uid)
  }
})

test("naming a directory above the home does not make the home root's", { skip }, (t) => {
  const { folder, home, secretFile, plant } = aHome(t)
  plant('link')
  const release = restrictRoot({ uid, gid: uid }, [folder])
  try {
    const read = (path: string) => readFile(path).toString()
    assert.throws(() => read(join(home, 'link')), { code: 'EACCES' })
    assert.equal(read(secretFile), secret)
  } finally {
    release()
  }
})

test('the owner can redirect a path if it can change an entry on the way', { skip }, (t) => {
  const { folder, ofRoot } = aHome(t)
  for (const [name, mode, gid] of [
    ['open', 0o777, 0],
    ['sticky', 0o1777, 0],
    ['group', 0o775, uid],
    ['other', 0o775, 0],
  ] as const) {
    mkdirSync(join(folder, name, 'own'), { recursive: true, mode: 0o755 })
    lchownSync(join(folder, name), 0, gid)
    chmodSync(join(folder, name), mode)
  }
  symlinkSync(join(folder, 'net/node1'), join(ofRoot, 'link'))
  symlinkSync('loop', join(ofRoot, 'loop'))
  const redirects = (path: string) => canReplacePath(`${folder}/${path}/file`, { uid, gid: uid })
  for (const path of ['open/own', 'group/own', 'sticky', 'sticky/new', 'root/link/../node0/a', 'root/loop'])
    assert.equal(redirects(path), true, path)
  for (const path of ['sticky/own/new', 'other/own', 'root/link/keys', 'root/new/new'])
    assert.equal(redirects(path), false, path)
})

test('root keeps a position in a sticky directory, unless another user has taken one of its names', {
  skip,
}, async (t) => {
  const { folder, secretFile } = aHome(t)
  const at = (name: string) => join(folder, 'sticky', name)
  mkdirSync(at('.'))
  chmodSync(at('.'), 0o1777)
  const plant = (name: string) => {
    symlinkSync(secretFile, at(name))
    lchownSync(at(name), uid, uid)
  }

  for (const run of ['first', 'next']) {
    const state = await StateFile.open(at('state'))
    assert.equal(state.read(), undefined, run)
    assert.equal(canReplacePath(at('state'), { uid, gid: uid }), false)
    await state.close()
  }
  for (const stored of [undefined, '{"at":1}']) {
    const position = await PositionFile.open(at('cursor'), {} as never)
    assert.equal(
      loadStart({} as never, { cursor: at('cursor'), allowsDroppedLines: false }).cursor?.trim(),
      stored,
    )
    await position.advance({ at: 1 })
    await position.close()
  }

  // The names of temporary files can be predicted.
  for (let count = 1; count < 1_000; count++) plant(`.cursor.${process.pid}.${count}.new`)
  replaceFileSync(at('cursor'), 'replaced')
  assert.deepEqual(
    [at('cursor'), secretFile].map((path) => readFileSync(path, 'utf8')),
    ['replaced', secret],
  )

  plant('link')
  plant('.locked.lock')
  writeFileSync(at('theirs'), '')
  lchownSync(at('theirs'), uid, uid)
  for (const name of ['link', 'locked', 'theirs'])
    await assert.rejects(StateFile.open(at(name)), /the user 900 owns/, name)
  assert.throws(() => requireRootsFile(at('missing/state'), '--state'), /create a directory in it/)
  assert.equal(existsSync(at('missing')), false)
})

test('root can take the lock of a position again, whatever its umask', { skip }, async (t) => {
  const { ofRoot } = aHome(t)
  chmodSync(ofRoot, 0o755)
  const umask = process.umask(0o002)
  t.after(() => process.umask(umask))
  for (const run of ['first', 'next'])
    await assert.doesNotReject(async () => (await StateFile.open(join(ofRoot, 'state'))).close(), run)
})

test('the kernel says whether the owner can write in a directory, so an ACL counts', { skip }, (t) => {
  const { ofRoot } = aHome(t)
  // As `setfacl -m u:900:rwx`, which sets the mode to 770 while the group is root's.
  const script = `import os, struct, sys
entries = [(1, 7, -1), (2, 7, ${uid}), (4, 0, -1), (16, 7, -1), (32, 0, -1)]
os.setxattr(sys.argv[1], 'system.posix_acl_access', struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *e) for e in entries))`
  if (spawnSync('python3', ['-c', script, ofRoot]).status !== 0) return t.skip('needs ACLs')
  const redirects = (id: number) => canReplacePath(join(ofRoot, 'secret'), { uid: id, gid: id })
  assert.deepEqual([redirects(uid), redirects(uid + 1), readdirSync(ofRoot)], [true, false, ['secret']])
})

test("an argument that is no path gives no rights to root's file of that name", { skip }, async (t) => {
  const { home, ofRoot, secretFile } = aHome(t)
  writeFileSync(secretFile, 'accounts: {}\n')
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${secretFile}\n`)
  const { err } = await diseq(['accounts', 'add', basename(ofRoot), '--home', home], { cwd: dirname(ofRoot) })
  assert.match(err, /permission denied/)
})

test("root reads a file in the owner's directory only if that user could", { skip }, async (t) => {
  const { home, ofRoot, secretFile, plant } = aHome(t)
  const node = `http://127.0.0.1:${await freePorts(1)}`
  const errorOf = async (name: string) =>
    (await diseq(['status', '--node', node, '--token-file', join(home, name)], { env: { DISEQ_HOME: home } }))
      .err
  writeFileSync(join(home, 'token'), secret)
  chmodSync(join(home, 'token'), 0o644)
  assert.match(await errorOf('token'), /unreachable/)
  plant('link')
  plant('device', '/dev/null')
  linkSync(secretFile, join(home, 'hard'))
  // Its mode allows reading, but its directory does not.
  writeFileSync(join(ofRoot, 'open'), secret, { mode: 0o644 })
  plant('folder', ofRoot)
  for (const name of ['link', 'device', 'hard', 'folder/open'])
    assert.match(await errorOf(name), /permission denied/, name)
})

test('root edits and restores an accounts file in /etc/diseq', { skip }, async (t) => {
  const { folder, home } = aHome(t)
  const path = `/etc/diseq/${basename(folder)}.yaml`
  const made = mkdirSync('/etc/diseq', { recursive: true })
  t.after(() => rmSync(made ?? path, { recursive: true, force: true }))
  await succeeds('accounts', 'add', 'one', '--accounts-file', path)
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
  await succeeds('accounts', 'add', 'two', '--home', home)
  await succeeds('backup', join(folder, 'copy'), '--home', home)
  rmSync(path)
  await succeeds('restore', join(folder, 'copy'), '--home', home)
  assert.match(readFileSync(path, 'utf8'), /one:.*two:/s)
  const { uid: owner, gid, mode } = statSync(path)
  assert.deepEqual(
    [owner, gid, mode & 0o777, existsSync(join(home, 'accounts.yaml'))],
    [0, uid, 0o640, false],
  )
  assertAllBelongTo(uid, home)
})

test("a restore creates no file in /etc/diseq that root's jobs could load", { skip }, async (t) => {
  const { folder, home } = aHome(t)
  await succeeds('accounts', 'add', 'app', '--home', home)
  const copy = await aBackup(folder, home)
  const path = `/etc/diseq/${basename(folder)}.env`
  t.after(() => rmSync(path, { force: true }))
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
  const { out } = await diseq(['restore', copy, '--home', home, '--json'])
  assert.deepEqual([existsSync(path), JSON.parse(out).missingAccountsFile], [false, path])
})

test('a restore keeps an accounts file that the owner cannot reach', { skip }, async (t) => {
  const { folder, home, ofRoot } = aHome(t)
  const path = join(ofRoot, 'accounts.yaml')
  writeFileSync(join(home, 'accounts.yaml'), 'accounts: {}\n')
  const copy = await aBackup(folder, home)
  writeFileSync(path, 'accounts: {} # Newer\n')
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
  const { out } = await diseq(['restore', copy, '--home', home, '--json'])
  assert(JSON.parse(out).kept.includes(path))
})

test("a database with root's files is refused with advice", { skip }, async (t) => {
  const { home } = aHome(t)
  await addChain(home)
  execFileSync('find', [join(home, 'database'), '-name', 'LOCK', '-exec', 'chown', '0:0', '{}', '+'])
  await refuses(/as the home's owner, so give the database's files to that user/, 'check', '--home', home)
})

test("a restore removes a killed one's download, unless it restores from there", { skip }, async (t) => {
  const { folder, home } = aHome(t)
  const [copy, download] = [await aBackup(folder, home), join(home, 'database.download')]
  mkdirSync(download, { mode: 0o700 })
  execFileSync('cp', ['-a', copy, download])
  execFileSync('chown', ['-R', `${uid}:${uid}`, download])
  await succeeds('restore', join(download, 'copy'), '--home', home)
  assert(existsSync(join(download, 'copy/backup.json')))
  rmSync(join(home, 'database'), { recursive: true })
  await succeeds('restore', copy, '--home', home)
  assert.equal(existsSync(download), false)
})

test("bench, which uses no home, keeps root's rights whatever DISEQ_HOME is", { skip }, async (t) => {
  const { home } = aHome(t)
  const data = join(home, 'data')
  writeFileSync(data, '', { mode: 0o600 })
  const { err } = await diseq(['bench', '--network', 'local', '--data', data], { env: { DISEQ_HOME: home } })
  assert.match(err, /expected one hex-encoded message/)
})

test("a directory of root's in the place of the keys does not lift the rule", { skip }, async (t) => {
  const { home, secretFile, plant } = aHome(t)
  renameSync(join(home, 'keys'), join(home, 'own'))
  mkdirSync(join(home, 'keys'), { mode: 0o700 })
  plant('config.yaml', secretFile)
  await refuses(/permission denied/, 'access', '--home', home)
})

test('a mistyped DISEQ_HOME is named when the node cannot be reached', async (t) => {
  const env = {
    DISEQ_HOME: join(tempDir(t), 'mistyped'),
    DISEQ_NODE: `http://127.0.0.1:${await freePorts(1)}`,
  }
  assert.match(
    (await diseq(['status'], { env })).err,
    /DISEQ_HOME names \S+mistyped, which is not a node's home/,
  )
})

test("the owner cannot pass a home off as root's by hiding its keys", { skip }, async (t) => {
  const { home, secretFile, plant } = aHome(t)
  lchownSync(home, 0, uid)
  chmodSync(home, 0o2770)
  await succeeds('accounts', 'add', 'app', '--home', home)
  renameSync(join(home, 'keys'), join(home, 'hidden'))
  const text = readFileSync(join(home, 'accounts.yaml'), 'utf8')
  writeFileSync(secretFile, text)
  plant('accounts.yaml')
  const isRefused = async () => {
    const { err } = await diseq(['accounts', 'add', 'other', '--home', home])
    assert.equal(readFileSync(secretFile, 'utf8'), text)
    assert.match(err, /other users can write to it/)
  }
  await isRefused()
  // As in a mounted secret, which the node reads through its group.
  mkdirSync(join(home, 'keys'))
  writeFileSync(join(home, 'keys/node.seed'), readFileSync(join(home, 'hidden/node.seed')), { mode: 0o640 })
  await isRefused()
  chmodSync(join(home, 'keys/node.seed'), 0o600)
  await isRefused()
  chmodSync(home, 0o750)
  await succeeds('keys', '--home', home)
})

test("a restore that stays root's creates no file that the former owner has named", { skip }, async (t) => {
  const { home, ofRoot } = aHome(t)
  writeFileSync(join(home, '../.profile'), 'accounts: {}\n')
  writeFileSync(join(home, 'config.yaml'), 'accountsFile: ../.profile\n')
  await succeeds('backup', join(ofRoot, 'copy'), '--home', home)
  const output = await succeeds('restore', join(ofRoot, 'copy'), '--home', join(ofRoot, 'trial'))
  assert.deepEqual(readdirSync(ofRoot).sort(), ['copy', 'secret', 'trial'])
  assert.match(output, /move the home's accounts.yaml there/)
})

test("root does not finish another user's backup, whoever its manifest names", { skip }, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t)
  const [copy, draft] = [join(home, 'copy'), join(home, 'copy/.unfinished/new')]
  await succeeds('backup', copy, '--no-keys', '--home', home)
  mkdirSync(draft, { recursive: true })
  renameSync(join(copy, 'backup.json'), join(draft, 'backup.json'))
  execFileSync('chown', ['-R', `${uid}:${uid}`, copy])
  plant('copy/.unfinished/new.lock', ofRoot)
  const { code, err } = await diseq(['restore', copy, '--home', join(folder, 'new')])
  assert.deepEqual(readdirSync(ofRoot), ['secret'])
  assert.notEqual(code, 0)
  assert.match(err, /run the command as that user/)
})

test("root creates no home of its own in another user's directory", { skip }, async (t) => {
  const { home } = aHome(t)
  // The owner could put its home back, with symlinks, once root has found the path empty.
  lchownSync(dirname(home), uid, uid)
  renameSync(home, `${home}.hidden`)
  await succeeds('keys', '--home', home)
  assertAllBelongTo(uid, home)
})

test("root reads another user's backup with that user's rights, whoever its manifest names", {
  skip,
}, async (t) => {
  for (const named of [0, uid + 1]) {
    const { folder, home, ofRoot, plant } = aHome(t)
    const [copy, hidden] = [join(folder, 'copy'), join(ofRoot, 'keys')]
    execFileSync('chown', ['-R', `${named}:${named}`, home])
    await succeeds('backup', copy, '--home', home)
    execFileSync('chown', ['-R', `${uid}:${uid}`, copy])
    await succeeds('restore', copy, '--home', join(folder, 'intact'))
    assertAllBelongTo(named, join(folder, 'intact'))
    renameSync(join(copy, 'keys'), hidden)
    execFileSync('chown', ['-R', `${named}:${named}`, hidden])
    plant('../../copy/keys', hidden)
    await refuses(/permission denied/, 'restore', copy, '--home', join(folder, 'new'))
  }
})

test('no user can create a missing home in a directory such as /tmp while root uses it', {
  skip,
}, async (t) => {
  const { folder } = aHome(t)
  const home = join(folder, 'new')
  chmodSync(folder, 0o1777)
  const isCreatedByUser = () => spawnSync('mkdir', [home], { uid, gid: uid, cwd: '/' }).status === 0
  const release = reserveHome(home)
  assert.equal(isCreatedByUser(), false)
  release()
  await refuses(/new/, 'check', '--home', home)
  assert.equal(isCreatedByUser(), true)
  assert.throws(() => reserveHome(home), /choose another home/)
})

test("root refuses its own home or backup in another user's directory", { skip }, async (t) => {
  const { folder, home, ofRoot } = aHome(t)
  const other = join(folder, 'other')
  const [own, copy] = [join(other, 'home'), join(other, 'copy')]
  mkdirSync(other)
  renameSync(join(folder, 'net/node1'), own)
  await succeeds('backup', copy, '--home', own)
  symlinkSync(own, join(ofRoot, 'link'))
  symlinkSync(join(other, 'checkpoint'), join(ofRoot, 'checkpoint'))
  writeFileSync(join(other, 'rows.txt'), 'row\n')
  const client = ['--genesis', join(own, 'genesis.json'), '--node', `http://127.0.0.1:${baseHttpPort}`]
  const commands = [
    ['keys', '--home', own],
    ['keys', '--home', join(ofRoot, 'link')],
    ['restore', copy, '--home', join(folder, 'new')],
    ['backup', copy, '--home', home],
    ['debug', 'dump', '--output', join(other, 'dump'), '--home', home],
    ['follow', '--light', '--items', '--namespace', 'log', '--cursor', join(other, 'cursor'), ...client],
    ['follow', '--light', '--checkpoint', join(ofRoot, 'checkpoint'), '--allow-dropped-lines', ...client],
    ['import', join(other, 'rows.txt'), ...client],
  ]
  lchownSync(other, uid + 1, uid + 1)
  for (const args of commands) await refuses(/the user 901 owns \S+other, and could redirect root/, ...args)
  // That user could also borrow the rights of the backup's owner.
  execFileSync('chown', ['-R', `${uid}:${uid}`, copy])
  await refuses(/the user 901 owns/, 'restore', copy, '--home', join(folder, 'new'))
  execFileSync('chown', ['-R', '0:0', other])
  chmodSync(other, 0o775)
  for (const args of commands) await refuses(/other users can write to \S+other;/, ...args)
  assert.equal(existsSync(join(folder, 'new')), false)

  chmodSync(other, 0o1777)
  for (const args of commands.slice(0, 3)) await succeeds(...args)
  // Its owner cannot reach this directory.
  lchownSync(other, uid + 1, uid + 1)
  chmodSync(folder, 0o700)
  await succeeds('keys', '--home', own)
})

test("a test network that root creates in another user's directory is that user's", { skip }, async (t) => {
  const { home } = aHome(t)
  await succeeds('testnet', '--output', join(home, 'net'), '--validators', '1')
  assertAllBelongTo(uid, home)
  await succeeds('keys', '--home', join(home, 'net/node0'))
})
