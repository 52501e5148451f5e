// Root runs commands on the home of another user, who may have planted symlinks there.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  lchownSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { defaultTestnetOptions, makeTestnet } from '../../../src/home/testnet.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { freePorts } from '../../support/free-ports.ts'
import { diseq } from '../../support/operators.ts'
import { tempDir } from '../../support/scope.ts'

const skip = process.geteuid?.() !== 0 && 'needs root'
const uid = 900
const secret = 'hush-hush\n'

function aHome(t: TestContext, isReachable: boolean) {
  const folder = tempDir(t)
  makeTestnet(join(folder, 'net'), { ...defaultTestnetOptions, validators: 2 }, Date.now())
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

for (const isReachable of [true, false]) {
  const where = isReachable ? 'that its owner can reach' : "below a directory of root's"

  test(`in a home ${where}, no symlink leads root to its own files`, { skip }, async (t) => {
    const cases = [
      ['signing-record', ['signing', 'resume']],
      ['genesis.json', ['check']],
      ['config.yaml', ['access']],
      ['accounts.yaml', ['accounts', 'add', 'app']],
      ['peers.json', ['backup']],
    ] as const
    for (const [name, command] of cases) {
      const { home, ofRoot, secretFile, plant } = aHome(t, isReachable)
      plant(name)
      const copy = command[0] === 'backup' ? [join(ofRoot, 'copy')] : []
      const { code, out, err } = await diseq([...command, ...copy, '--home', home])
      assert.notEqual(code, 0, name)
      assert.match(err, /permission denied|owns this symlink/, name)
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
