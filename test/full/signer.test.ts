// Validators with their keys in a signer: the only one of a chain, whose node is elsewhere and reaches it by TLS, and one
// of three that loses its record.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import { homePaths } from '../../src/state/home/home.ts'
import { publicKeysOf, readKeys, sealKeys } from '../../src/state/home/keys.ts'
import { withSigningRecord } from '../../src/state/home/signing-file.ts'
import { heightOf } from '../support/chains.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { defer } from '../support/scope.ts'
import { SignerProcess } from '../support/signer-process.ts'
import { waitFor } from '../support/wait.ts'

test('a node signs through a signer on another machine, which may freeze, die and come back', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const [owner] = network.nodes as [NodeProcess]
  const node = await network.addFollower(owner)
  const { nodeKey } = publicKeysOf(readKeys(node.home))
  const signer = new SignerProcess(t, owner.home)
  sealKeys(owner.home, 'open sesame')
  const listening = ['--listen', '127.0.0.1:0', '--node', nodeKey]
  const secret = { DISEQ_PASSPHRASE: 'open sesame' }
  const address = /tls:\S+/.exec(await signer.start(listening, secret))?.[0] ?? assert.fail()
  await node.start('--signer', address)

  let count = 0
  const send = () => node.post('/v1/messages', { data: Buffer.from(`message ${count++}`).toString('base64') })
  const codeOf = async () => (await node.json<{ signing: { code: string } }>('/v1/status')).signing.code
  const reaches = (height: number) => async () => {
    await send()
    return (await heightOf(node)) >= height
  }
  await waitFor('it makes blocks', reaches(3))

  signer.signal('SIGSTOP')
  await waitFor('it says that the signer is away', async () => (await codeOf()) === 'signer-away')
  const height = await heightOf(node)
  assert.equal((await send()).status, 202)
  signer.signal('SIGCONT')
  await waitFor('it signs again', reaches(height + 2))

  await signer.end('SIGKILL')
  const port = /:(\d+)\//.exec(address)?.[1]
  await signer.start(['--listen', `127.0.0.1:${port}`, '--node', nodeKey], secret)
  const before = await heightOf(node)
  await waitFor('it signs with the new process', reaches(before + 2))

  // Nobody else may open the record meanwhile.
  process.env.DISEQ_PASSPHRASE = secret.DISEQ_PASSPHRASE
  defer(t, () => delete process.env.DISEQ_PASSPHRASE)
  await assert.rejects(
    new SignerProcess(t, owner.home).start([], secret),
    /a signer for .* is already running/,
  )
  await assert.rejects(
    new SignerProcess(t, owner.home).start(['--socket', `${owner.home}/other`], secret),
    /is in use by another diseq process \(a signer/,
  )
})

test('a validator signs again after its signer has lost its record, although its node has run all the time', async (t) => {
  // The others can go on without it.
  const network = await TestNetwork.make(t, { powers: [1, 3, 1] })
  const [owner, ...others] = network.nodes as [NodeProcess, NodeProcess, NodeProcess]
  const node = await network.addFollower(others[0] ?? assert.fail())
  const signer = new SignerProcess(t, owner.home)
  await signer.start()
  await Promise.all([node.start('--signer', signer.socket), ...others.map((other) => other.start())])
  let count = 0
  const says = (code: string) => async () => {
    await node.post('/v1/messages', { data: Buffer.from(`message ${count++}`).toString('base64') })
    return (await node.json<{ signing: { code: string } }>('/v1/status')).signing.code === code
  }
  await waitFor('it signs', async () => (await says('signing')()) && (await heightOf(node)) >= 3)

  await signer.end()
  rmSync(homePaths(owner.home).signingRecord)
  await signer.start()
  await waitFor('it says that the record is missing', says('record-older'))
  await signer.end()
  // As "diseq signing resume" does.
  await withSigningRecord(owner.home, ({ record, databaseNumber }) => record.startRecovery(databaseNumber))
  await signer.start()
  await waitFor('it signs again', says('signing'))
})

test("a follower's database exposes a stale signer, although it has counted no signatures", async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const [owner] = network.nodes as [NodeProcess]
  const node = await network.addFollower(owner)
  await Promise.all([owner.start(), node.start()])
  await owner.post('/v1/messages', { data: Buffer.from('message').toString('base64') })
  await waitFor('the follower has a block', async () => (await heightOf(node)) >= 1)
  await Promise.all([owner.stop(), node.stop()])
  rmSync(homePaths(owner.home).signingRecord)
  const signer = new SignerProcess(t, owner.home)
  await signer.start()
  await node.start('--signer', signer.socket)
  const codeOf = async () => (await node.json<{ signing: { code: string } }>('/v1/status')).signing.code
  await waitFor('it has halted', async () => (await codeOf()) === 'used-elsewhere')
})
