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
import { genesisToJson } from '../../../src/codec/index.ts'
import { backUp } from '../../../src/home/backup/backup.ts'
import { restore } from '../../../src/home/backup/restore.ts'
import { loadSettings } from '../../../src/home/config.ts'
import { peerIdOfHome } from '../../../src/home/keys.ts'
import { canRedirect, restrictRoot } from '../../../src/home/root-access.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/home/testnet.ts'
import { withRightsFor } from '../../../src/storage/identity.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { freePorts } from '../../support/free-ports.ts'
import { diseq } from '../../support/operators.ts'
import { tempDir } from '../../support/scope.ts'

const skip = process.geteuid?.() !== 0 && 'needs root'
const uid = 900
const secret = 'hush-hush\n'
/** Commands ask for the home's node, and must not find another one on the default port. */
const baseHttpPort = await freePorts(2)

function aHome(t: TestContext, isReachable: boolean) {
  const folder = tempDir(t)
  makeTestnet(join(folder, 'net'), { ...defaultTestnetOptions, validators: 2, baseHttpPort }, Date.now())
  const [home, ofRoot] = [join(folder, 'net/node0'), join(folder, 'root')]
  execFileSync('chown', ['-R', `${uid}:${uid}`, home])
  for (const path of [folder, dirname(home)]) chmodSync(path, isReachable ? 0o755 : 0o700)
  mkdirSync(ofRoot, { mode: 0o700 })
  const secretFile = join(ofRoot, 'secret')
  writeFileSync(secretFile, secret)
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

function once(action: () => void): () => void {
  let isDone = false
  return () => {
    if (!isDone) action()
    isDone = true
  }
}

for (const isReachable of [true, false]) {
  const where = isReachable ? 'that its owner can reach' : "below a directory of root's"

  test(`in a home ${where}, no symlink leads root to its own files`, { skip }, async (t) => {
    const cases = [
      ['signing-record', ['signing', 'resume']],
      ['genesis.json', ['check']],
      ['config.yaml', ['access']],
      ['accounts.yaml', ['accounts', 'add', 'app']],
      ['peers.json', ['backup']],
      ['signing-record', ['signer']],
      ['config.yaml', ['start']],
    ] as const
    for (const [name, command] of cases) {
      const { home, ofRoot, secretFile, plant } = aHome(t, isReachable)
      plant(name)
      const copy = command[0] === 'backup' ? [join(ofRoot, 'copy')] : []
      const { code, out, err } = await diseq([...command, ...copy, '--home', home])
      assert.notEqual(code, 0, name)
      assert.match(err, /permission denied/, name)
      assert.doesNotMatch(out + err, /hush/, name)
      assert.equal(readFileSync(secretFile, 'utf8'), secret, name)
      assert.equal(process.geteuid?.(), 0)
    }
  })

  test(`in a home ${where}, config.yaml cannot name a file of root's`, { skip }, async (t) => {
    const { home, ofRoot, secretFile } = aHome(t, isReachable)
    writeFileSync(join(home, 'config.yaml'), `accountsFile: ${secretFile}\n`)
    await refuses(/permission denied/, 'backup', join(ofRoot, 'copy'), '--home', home)
    writeFileSync(join(home, 'config.yaml'), `accountsFile: ${join(ofRoot, 'new')}\n`)
    await refuses(/permission denied/, 'accounts', 'add', 'app', '--home', home)
    assert.equal(existsSync(join(ofRoot, 'new')), false)
  })

  test(`in a home ${where}, root still uses the files that it names`, { skip }, async (t) => {
    const { folder, home, ofRoot } = aHome(t, isReachable)
    await succeeds('accounts', 'add', 'app', '--home', home)
    assert.equal(statSync(join(home, 'accounts.yaml')).uid, uid)
    await succeeds(
      'accounts',
      'add',
      'other',
      '--home',
      home,
      '--accounts-file',
      join(ofRoot, 'accounts.yaml'),
    )
    await succeeds('signing', 'resume', '--home', home)
    await succeeds('debug', 'dump', '--home', home, '--output', join(ofRoot, 'dump'))
    assert(existsSync(join(ofRoot, 'dump/genesis.json')))
    // The second is in a directory of the node's user, as beside a database on another disk.
    lchownSync(join(folder, 'net/node1'), uid, uid)
    for (const copy of [join(ofRoot, 'copy'), join(folder, 'net/node1/copy')])
      for (const _ of [1, 2]) await succeeds('backup', copy, '--home', home)
    await succeeds('restore', join(ofRoot, 'copy'), '--home', join(folder, 'restored'))
    assert.equal(statSync(join(folder, 'restored/keys/node.seed')).uid, uid)
  })
}

for (const isReachable of [true, false]) {
  const where = isReachable ? 'a reachable home' : 'an unreachable home'

  test(`a symlink that appears during a restore of ${where} is not followed`, { skip }, async (t) => {
    const { folder, home, ofRoot, plant } = aHome(t, isReachable)
    const copy = await aBackup(folder, home)
    const release = restrictRoot(home, 'root', [])
    const onProgress = once(() => {
      renameSync(join(home, 'database.restoring'), join(home, 'moved'))
      plant('database.restoring', ofRoot)
      plant('checkpoint.json', join(ofRoot, 'new'))
    })
    await assert.rejects(restore({ directory: copy, home, onProgress }).finally(release), { code: 'EACCES' })
    assert.deepEqual([readdirSync(ofRoot), statSync(ofRoot).uid], [['secret'], 0])
  })

  test(`a restore into ${where} clears a killed one's files, and gives all to the owner`, {
    skip,
  }, async (t) => {
    const { folder, home } = aHome(t, isReachable)
    const copy = await aBackup(folder, home)
    mkdirSync(join(home, 'database.restoring/values'), { recursive: true, mode: 0o700 })
    assert.doesNotMatch(await succeeds('restore', copy, '--home', home), /\/proc\//)
    for (const name of readdirSync(home, { recursive: true, encoding: 'utf8' }))
      assert.equal(statSync(join(home, name)).uid, uid, name)
    assert.match(await succeeds('check', '--home', home), /OK: verified up to block 2/)
  })

  test(`a backup of ${where} stays in its directory if that is exchanged`, { skip }, async (t) => {
    const { home, ofRoot, plant } = aHome(t, isReachable)
    await addChain(home)
    const release = restrictRoot(home, 'root', [])
    const onProgress = once(() => {
      renameSync(join(home, 'database.backup'), join(home, 'moved'))
      plant('database.backup', ofRoot)
    })
    const settings = loadSettings({ home, env: {} })
    const options = { home, settings, hasKeys: true, hasDatabase: true, onProgress, onWarning: assert.fail }
    await backUp({ ...options, directory: join(home, 'database.backup') }).finally(release)
    assert(existsSync(join(home, 'moved/backup.json')))
    await refuses(/permission denied/, 'backup', join(home, 'database.backup'), '--home', home)
    assert.deepEqual(readdirSync(ofRoot), ['secret'])
  })

  test(`a backup that the owner of ${where} owns is replaced and restored as that user`, {
    skip,
  }, async (t) => {
    const { folder, home } = aHome(t, isReachable)
    const copy = join(home, 'copy')
    renameSync(await aBackup(folder, home), copy)
    execFileSync('chown', ['-R', `${uid}:${uid}`, copy])
    await succeeds('restore', copy, '--home', home)
    await succeeds('backup', copy, '--database', '--home', home)
    assert.equal(statSync(join(copy, 'backup.json')).uid, uid)
  })

  test(`root moves ${where}, and creates nothing behind its symlinks`, { skip }, async (t) => {
    const { folder, home, ofRoot, plant } = aHome(t, isReachable)
    plant('signing-record')
    await refuses(/permission denied/, 'move', home, join(folder, 'moved/home'))
    assert.deepEqual(readdirSync(ofRoot), ['secret'])
    rmSync(join(home, 'signing-record'))
    // The second move is between directories of the node's user.
    lchownSync(dirname(home), uid, uid)
    await succeeds('move', home, join(folder, 'net/next'))
    await succeeds('move', join(folder, 'net/next'), home)
    await succeeds('move', home, join(ofRoot, 'moved/home'))
    assert.equal(statSync(join(ofRoot, 'moved/home/keys')).uid, uid)
    assert.equal(statSync(join(home, 'MOVED')).uid, uid)
  })

  test(`the commands of an operator work in ${where}, and name it`, { skip }, async (t) => {
    const { home } = aHome(t, isReachable)
    await addChain(home)
    for (const args of [
      ['keys'],
      ['inspect'],
      ['access'],
      ['access', 'deny', peerIdOfHome(join(home, '../node1'))],
      ['accounts', 'add', 'app'],
      ['accounts', 'list'],
      ['keys', '--rotate', '--name', 'anna'],
    ])
      assert.doesNotMatch(await succeeds(...args, '--home', home), /\/proc\//)
    for (const name of readdirSync(home, { recursive: true, encoding: 'utf8' }))
      assert.equal(statSync(join(home, name)).uid, uid, name)
  })
}

test('root uses the paths that it names, whoever owns them and however they are written', {
  skip,
}, async (t) => {
  const { folder, home, ofRoot } = aHome(t, true)
  const copy = join(ofRoot, 'copy')
  renameSync(await aBackup(folder, home), copy)
  execFileSync('chown', ['-R', `${uid}:${uid}`, copy])
  await succeeds('restore', copy, '--home', home)
  await succeeds('backup', copy, '--database', '--home', home)

  mkdirSync(join(ofRoot, 'bin'))
  const add = (name: string, file: string) =>
    succeeds('accounts', 'add', name, '--home', home, '--accounts-file', file)
  const accounts = join(ofRoot, 'accounts.yaml')
  await add('one', `${ofRoot}/bin/../accounts.yaml`)
  lchownSync(accounts, uid, uid)
  await add('two', accounts)
  assert.match(readFileSync(accounts, 'utf8'), /one:.*two:/s)
  assert.equal(statSync(accounts).uid, uid)
  await add('three', join(copy, 'accounts.yaml'))
})

test('a path that root names is not followed through a symlink of the owner', { skip }, async (t) => {
  const { home, ofRoot, secretFile, plant } = aHome(t, true)
  mkdirSync(join(ofRoot, 'bin'))
  plant('link', join(ofRoot, 'bin'))
  mkdirSync(join(ofRoot, 'sent'))
  symlinkSync(secretFile, join(ofRoot, 'sent/secret'))
  execFileSync('chown', ['-R', `${uid}:${uid}`, join(ofRoot, 'sent')])
  for (const path of [`${home}/link/../../root/secret`, join(ofRoot, 'sent/secret')])
    await refuses(/permission denied/, 'init', '--home', home, '--genesis', path)

  // The owner could replace its file in a directory that everyone may write to.
  lchownSync(secretFile, uid, uid)
  assert.equal(canRedirect(secretFile, { uid, gid: uid, groups: [] }), false)
  chmodSync(ofRoot, 0o1777)
  assert.equal(canRedirect(secretFile, { uid, gid: uid, groups: [] }), true)
})

test("root's symlink does not hide a directory of the owner", { skip }, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t, true)
  const [link, empty] = [join(folder, 'link'), join(ofRoot, 'empty')]
  mkdirSync(empty)
  symlinkSync('net/node0/copy', link)
  plant('copy', empty)
  for (const path of [link, join(link, 'below')])
    await refuses(/permission denied/, 'backup', path, '--home', home)
  assert.deepEqual(readdirSync(empty), [])
  rmSync(join(home, 'copy'))
  mkdirSync(join(home, 'copy'))
  await succeeds('backup', link, '--home', home)
})

test("the owner cannot redirect a backup in a directory of root's that it can write in", {
  skip,
}, async (t) => {
  for (const mode of [0o2770, 0o1777]) {
    const { folder, home, ofRoot, plant } = aHome(t, true)
    await addChain(home)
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
    const modes = new Set<number>()
    const onProgress = () => void modes.add(statSync(copy).mode & 0o7777)
    const settings = loadSettings({ home, env: {} })
    const options = { home, settings, hasKeys: true, hasDatabase: true, onProgress, onWarning: assert.fail }
    const release = restrictRoot(home, 'root', [])
    await backUp({ ...options, directory: copy }).finally(release)
    assert.deepEqual([...modes, statSync(copy).mode & 0o7777], [mode & ~0o022, mode])
    assert.equal(statSync(join(copy, 'backup.json')).uid, 0)
  }
})

test("naming a directory above the home does not make the home root's", { skip }, (t) => {
  const { folder, home, secretFile, plant } = aHome(t, true)
  plant('link')
  const release = restrictRoot(home, 'root', [folder])
  try {
    const read = (path: string) => withRightsFor(path, (own) => readFileSync(own, 'utf8'))
    assert.throws(() => read(join(home, 'link')), { code: 'EACCES' })
    assert.equal(read(secretFile), secret)
  } finally {
    release()
  }
})

test('the owner can redirect a path if it can change an entry on the way', { skip }, (t) => {
  const { folder, ofRoot } = aHome(t, true)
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
  const redirects = (path: string) => canRedirect(`${folder}/${path}`, { uid, gid: uid, groups: [] })
  for (const path of ['open/own', 'group/own', 'sticky', 'sticky/new', 'root/link/../node0/a', 'root/loop'])
    assert.equal(redirects(path), true, path)
  for (const path of ['sticky/own/new', 'other/own', 'root/link/keys', 'root/new/new'])
    assert.equal(redirects(path), false, path)
})

test('the kernel says whether the owner can write in a directory, so an ACL counts', { skip }, (t) => {
  const { ofRoot } = aHome(t, true)
  // As `setfacl -m u:900:rwx`, which sets the mode to 770 while the group is root's.
  const script = `import os, struct, sys
entries = [(1, 7, -1), (2, 7, ${uid}), (4, 0, -1), (16, 7, -1), (32, 0, -1)]
os.setxattr(sys.argv[1], 'system.posix_acl_access', struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *e) for e in entries))`
  if (spawnSync('python3', ['-c', script, ofRoot]).status !== 0) return t.skip('needs ACLs')
  const redirects = (id: number) => canRedirect(ofRoot, { uid: id, gid: id, groups: [] })
  assert.deepEqual([redirects(uid), redirects(uid + 1), readdirSync(ofRoot)], [true, false, ['secret']])
})

test("an argument that is no path gives no rights to root's file of that name", { skip }, async (t) => {
  const { home, ofRoot, secretFile } = aHome(t, true)
  writeFileSync(secretFile, 'accounts: {}\n')
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${secretFile}\n`)
  const before = process.cwd()
  process.chdir(dirname(ofRoot))
  t.after(() => process.chdir(before))
  await refuses(/permission denied/, 'accounts', 'add', basename(ofRoot), '--home', home)
})

test('root checks a database below a directory that only root can enter', { skip }, async (t) => {
  for (const isReachable of [true, false]) {
    const { home, ofRoot } = aHome(t, isReachable)
    await addChain(home)
    renameSync(join(home, 'database'), join(ofRoot, 'database'))
    symlinkSync(join(ofRoot, 'database'), join(home, 'database'))
    assert.match(await succeeds('check', '--home', home), /OK: verified up to block 2/)
    assert.deepEqual(readdirSync(ofRoot), ['database', 'secret'])
  }
})

test('root checks and restores a database in a directory of its own', {
  skip,
}, async (t) => {
  const { folder, home, ofRoot, plant } = aHome(t, true)
  const copy = await aBackup(folder, home)
  chmodSync(ofRoot, 0o755)
  const linkTo = (name: string) => {
    mkdirSync(join(ofRoot, name))
    lchownSync(join(ofRoot, name), uid, uid)
    plant('database', join(ofRoot, name))
  }
  linkTo('database')
  await succeeds('restore', copy, '--home', home)
  assert.match(await succeeds('check', '--home', home), /OK: verified up to block 2/)
  assert.deepEqual(readdirSync(ofRoot), ['database', 'secret'])

  linkTo('other')
  mkdirSync(join(ofRoot, 'other.download/kept'), { recursive: true })
  await refuses(/run "chown -h root"/, 'restore', copy, '--home', home)
  assert.deepEqual(readdirSync(ofRoot), ['database', 'other', 'other.download', 'secret'])
  lchownSync(join(home, 'database'), 0, 0)
  await succeeds('restore', copy, '--home', home)
  await succeeds('check', '--home', home)
})

test("root reads a private file that it names in the owner's directory, but no link", { skip }, async (t) => {
  const { home, ofRoot, secretFile, plant } = aHome(t, true)
  const node = `http://127.0.0.1:${await freePorts(1)}`
  const errorOf = async (name: string) =>
    (await diseq(['status', '--node', node, '--token-file', join(home, name)], { env: { DISEQ_HOME: home } }))
      .err
  mkdirSync(join(home, 'private'), { mode: 0o700 })
  for (const name of ['token', 'private/token']) {
    writeFileSync(join(home, name), secret, { mode: 0o600 })
    assert.match(await errorOf(name), /unreachable/, name)
  }
  plant('link')
  plant('folder', ofRoot)
  for (const name of ['link', 'folder/secret']) assert.match(await errorOf(name), /permission denied/, name)
  chmodSync(secretFile, 0o600)
  linkSync(secretFile, join(home, 'hard'))
  assert.match(await errorOf('hard'), /permission denied/)

  // An edit would give the file to the owner.
  const add = ['--home', home, '--accounts-file', join(home, 'own.yaml')]
  await succeeds('accounts', 'add', 'one', ...add)
  lchownSync(join(home, 'own.yaml'), 0, 0)
  chmodSync(join(home, 'own.yaml'), 0o600)
  await refuses(/permission denied/, 'accounts', 'add', 'two', ...add)
})

test("root's check copies a read-only database to TMPDIR", { skip }, async (t) => {
  const { home, ofRoot } = aHome(t, true)
  await addChain(home)
  chmodSync(join(home, 'database'), 0o500)
  const { TMPDIR } = process.env
  try {
    process.env.TMPDIR = join(ofRoot, 'missing')
    await refuses(/missing\/diseq-snapshot-/, 'check', '--home', home)
    process.env.TMPDIR = ofRoot
    assert.match(await succeeds('check', '--home', home), /OK: verified up to block 2/)
    assert.deepEqual(readdirSync(ofRoot), ['secret'])
  } finally {
    if (TMPDIR === undefined) delete process.env.TMPDIR
    else process.env.TMPDIR = TMPDIR
  }
})

test("a restore creates no file in /etc/diseq that root's jobs could load", { skip }, async (t) => {
  const { folder, home } = aHome(t, true)
  await succeeds('accounts', 'add', 'app', '--home', home)
  const copy = await aBackup(folder, home)
  const path = `/etc/diseq/${basename(folder)}.env`
  t.after(() => rmSync(path, { force: true }))
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
  const { out } = await diseq(['restore', copy, '--home', home, '--json'])
  assert.deepEqual([existsSync(path), JSON.parse(out).missingAccountsFile], [false, path])
})

test('a restore keeps an accounts file that the owner cannot reach', { skip }, async (t) => {
  const { folder, home, ofRoot } = aHome(t, true)
  const path = join(ofRoot, 'accounts.yaml')
  writeFileSync(join(home, 'accounts.yaml'), 'accounts: {}\n')
  const copy = await aBackup(folder, home)
  writeFileSync(path, 'accounts: {} # Newer\n')
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
  const { out } = await diseq(['restore', copy, '--home', home, '--json'])
  assert(JSON.parse(out).kept.includes(path))
})

test("a database with root's files is refused with advice", { skip }, async (t) => {
  const { home } = aHome(t, true)
  await addChain(home)
  execFileSync('find', [join(home, 'database'), '-name', 'LOCK', '-exec', 'chown', '0:0', '{}', '+'])
  await refuses(/as the home's owner, so give the database's files to that user/, 'check', '--home', home)
})

test("a restore removes a killed one's download, unless it restores from there", { skip }, async (t) => {
  const { folder, home } = aHome(t, true)
  const [copy, download] = [await aBackup(folder, home), join(home, 'database.download')]
  mkdirSync(download, { mode: 0o700 })
  execFileSync('cp', ['-a', copy, download])
  await succeeds('restore', join(download, 'copy'), '--home', home)
  assert(existsSync(join(download, 'copy/backup.json')))
  rmSync(join(home, 'database'), { recursive: true })
  await succeeds('restore', copy, '--home', home)
  assert.equal(existsSync(download), false)
})

test("bench, which uses no home, keeps root's rights whatever DISEQ_HOME is", { skip }, async (t) => {
  const { home } = aHome(t, true)
  const data = join(home, 'data')
  writeFileSync(data, '', { mode: 0o600 })
  const { err } = await diseq(['bench', '--network', 'local', '--data', data], { env: { DISEQ_HOME: home } })
  assert.match(err, /expected one hex-encoded message/)
})

test("a directory of root's in the place of the keys does not lift the rule", { skip }, async (t) => {
  const { home, secretFile, plant } = aHome(t, true)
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
