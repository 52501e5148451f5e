// Root starts a node and a signer in the home of another user.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { sealKeys } from '../../../src/state/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { root } from '../../support/manual/steps.ts'
import { tempDir } from '../../support/scope.ts'
import { runProgram, spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const canIsolate = () => {
  try {
    return execFileSync('unshare', ['--net', '--mount', 'ip', 'link'], { stdio: 'pipe' }).length > 0
  } catch {
    return false
  }
}
const skip = (process.geteuid?.() !== 0 || !canIsolate()) && 'needs root'
const uid = 900

/** Checks the real, effective, saved and file system ids, and the capabilities, of every thread. */
function assertDropped(pid: number | undefined): void {
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const status = readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8')
    for (const line of [`Uid:(\\s${uid}){4}`, `Gid:(\\s${uid}){4}`, `Groups:\\s${uid} ?`, 'CapPrm:\\s0+'])
      assert.match(status, new RegExp(`^${line}$`, 'm'))
  }
}

/** Only root can reach the program, as below /root. */
function aServer(t: TestContext) {
  const folder = tempDir(t)
  makeTestnet(join(folder, 'net'), { ...defaultTestnetOptions, validators: 1 }, Date.now())
  const [home, ofRoot, program] = [join(folder, 'net/node0'), join(folder, 'root'), join(folder, 'program')]
  for (const path of [folder, join(folder, 'net')]) chmodSync(path, 0o755)
  for (const path of [ofRoot, program]) mkdirSync(path, { mode: 0o700 })
  sealKeys(home, 'a passphrase')
  execFileSync('chown', ['-R', `${uid}:${uid}`, home])
  writeFileSync(join(ofRoot, 'passphrase'), 'a passphrase', { mode: 0o600 })
  const script =
    'ip link set lo up; mount --bind "$0" "$1"; export DISEQ_PASSPHRASE_FILE="$(dirname "$1")/root/passphrase"; shift; exec "$@"'
  const main = [process.execPath, join(program, 'dist/cli/main.js')]
  const start = (...args: string[]) =>
    spawn(t, 'unshare', [
      '--net',
      '--mount',
      'sh',
      '-ec',
      script,
      root,
      program,
      ...main,
      ...args,
      '--home',
      home,
    ])
  return { home, ofRoot, start }
}

test('a node that root starts cannot become root again, and follows no later symlink', {
  skip,
}, async (t) => {
  const { home, ofRoot, start } = aServer(t)
  const node = start('start', '--http', '127.0.0.1:8080')
  await node.waitForOutput(/Running: HTTP at/)
  assertDropped(node.process.pid)
  const inside = [
    '--net',
    '--target',
    String(node.process.pid),
    process.execPath,
    join(root, 'dist/cli/main.js'),
  ]
  const send = ['send', '--node', 'http://127.0.0.1:8080', '--namespace', 'a', '--wait', 'hello']
  assert.equal((await runProgram(t, 'nsenter', [...inside, ...send])).code, 0)
  assert.doesNotMatch(node.output, /libsodium/)

  symlinkSync(join(ofRoot, 'new'), join(home, 'node.heapsnapshot.part'))
  writeFileSync(join(home, 'node.heap-wanted'), 'force\n')
  await waitFor('the node has tried', () => /could not write the heap snapshot/.test(node.output))
  assert.equal(await node.stop(), 0)
  assert.equal(existsSync(join(ofRoot, 'new')), false)
  for (const name of readdirSync(home, { recursive: true, encoding: 'utf8' }))
    assert.equal(statSync(join(home, name)).uid, uid, name)
})

test('a signer that root starts cannot become root again', { skip }, async (t) => {
  const { home, start } = aServer(t)
  // The second start replaces the first one's socket.
  for (const _ of [1, 2]) {
    const signer = start('signer', '--listen', '127.0.0.1:7000', '--node', '1'.repeat(64))
    await signer.waitForOutput(/Running: listening for nodes at \S+signer.sock and /)
    assertDropped(signer.process.pid)
    for (const name of ['signer.sock', 'signing-record.lock'])
      assert.equal(statSync(join(home, name)).uid, uid)
    assert.equal(await signer.stop(), 0)
  }
})

test('a server that root starts says how to get a privileged port', { skip }, async (t) => {
  const { start } = aServer(t)
  for (const args of [
    ['start', '--http', '127.0.0.1:80'],
    ['start', '--p2p', '/ip4/127.0.0.1/tcp/443'],
    ['signer', '--listen', '127.0.0.1:70', '--node', '1'.repeat(64)],
  ]) {
    const server = start(...args)
    assert.notEqual(await server.ended, 0)
    assert.match(server.output, /"Ports below 1024"/)
  }
})
