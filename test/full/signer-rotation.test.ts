// A validator with a dedicated signer, through the key commands and the rotation of docs/run/signer.md.
import assert from 'node:assert/strict'
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { NodeStatus } from '../../src/client/index.ts'
import { publicNodeKeyOf } from '../../src/state/home/keys.ts'
import { commandFile } from '../support/command.ts'
import { freePorts } from '../support/free-ports.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { tempDir } from '../support/scope.ts'
import { SignerProcess } from '../support/signer-process.ts'
import { exceptSlowness } from '../support/slowness.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const passphrase = { DISEQ_PASSPHRASE: 'a passphrase for this test' }
const statusOf = (node: NodeProcess) => node.json<NodeStatus>('/v1/status')
const signs = (node: NodeProcess) =>
  waitFor(`${node.name} signs`, async () => (await statusOf(node)).signing?.code === 'signing')

async function must(...args: string[]): Promise<string> {
  const { code, out, err } = await diseq(args)
  assert.equal(code, 0, err)
  return out
}

/** Moves a stopped node's keys to a signer's home of their own. */
function dedicate(t: TestContext, node: NodeProcess): SignerProcess {
  const home = join(tempDir(t), 'signer')
  mkdirSync(join(home, 'keys'), { recursive: true, mode: 0o700 })
  copyFileSync(join(node.home, 'genesis.json'), join(home, 'genesis.json'))
  for (const name of ['keys/voting.seed', 'signing-record'])
    if (existsSync(join(node.home, name))) renameSync(join(node.home, name), join(home, name))
  return new SignerProcess(t, home)
}

async function startWith(signer: SignerProcess, node: NodeProcess): Promise<void> {
  const listen = `127.0.0.1:${await freePorts(1)}`
  const out = await signer.start(['--listen', listen, '--node', publicNodeKeyOf(node.home).nodeKey])
  await node.start('--signer', /tls:\S+/.exec(out)?.[0] ?? '')
  await signs(node)
}

test("the key commands work on a signer's home, or say where to run them", async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  const { home } = dedicate(t, node)
  const { votingKey, vrfKey } = network.genesis.validators[0] ?? assert.fail()
  assert.deepEqual(JSON.parse(await must('keys', '--home', home)), { votingKey, vrfKey })

  const seed = () => readFileSync(join(home, 'keys/voting.seed'), 'utf8')
  const plain = seed()
  for (const flag of ['--encrypt', '--decrypt']) {
    const env = { ...childEnvironment, ...passphrase }
    const { code, err } = await runProgram(t, process.execPath, [commandFile, 'keys', flag, '--home', home], {
      env,
    })
    assert.deepEqual([code, seed() === plain], [0, flag === '--decrypt'], err)
  }
  for (const [args, advice] of [
    [['keys', '--rotate', '--name', 'node0', '--home', home], /new home/],
    [['keys', '--rotate', '--finish', '--home', home], /new home/],
    [['keys', '--rotate', '--name', 'node0', '--home', node.home], /new home/],
    [['signing', 'resume', '--home', node.home], /on the signer's home/],
    [['init', '--genesis', join(node.home, 'genesis.json'), '--home', home], /node's home/],
  ] as const) {
    const { code, err } = await diseq(args)
    assert.equal(code, 2, err)
    assert.match(err, advice)
    assert.doesNotMatch(err, /delete/)
  }
  assert.equal(existsSync(join(home, 'keys/next')), false)
})

test('a sole validator with a dedicated signer rotates its keys, and loses no message', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const [old, files] = [network.node(0), new Operators(t)]
  const oldSigner = dedicate(t, old)
  await startWith(oldSigner, old)
  const first = await network.finalize('before')

  const next = await network.addFollower(old)
  await next.start()
  const record = files.file('new.json', await must('keys', '--home', next.home, '--name', 'node0'))
  const request = await files.propose(old, '--add', record, '--remove', 'node0')
  const signed = await must(
    'validators',
    'sign',
    request,
    '--yes',
    '--home',
    oldSigner.home,
    '--node',
    old.url,
  )
  await must('validators', 'submit', request, files.file('signed.json', signed), '--home', next.home)
  await signs(next)
  await network.finalize('during', next)
  await waitFor('the old node may stop', async () =>
    /can be shut down/.test((await diseq(['status', '--node', old.url])).out),
  )
  await Promise.all([old.stop(), next.stop()])
  await oldSigner.end()

  await startWith(dedicate(t, next), next)
  assert.ok((await network.finalize('after', next)).height > first.height)
  const { validator, alarms } = await statusOf(next)
  const faults = exceptSlowness(alarms).filter(({ name }) => name !== 'DiseqDiskNearlyFull')
  assert.deepEqual([validator, faults], [1, []])
  await next.stop()
})
