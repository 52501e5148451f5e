// Slower procedures on a permissioned network. test/full/permissioned.test.ts converts one and changes its validators.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { statusOf } from '../support/chains.ts'
import { waitForReady } from '../support/cluster.ts'
import { Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { SignerProcess } from '../support/signer-process.ts'
import { waitFor } from '../support/wait.ts'

const config = { permissioned: 'on' } as const
const allowing = ({ p2pAddress }: NodeProcess) => ['--allowlist', p2pAddress]

test('a node with only the genesis file joins through its host after all validators were replaced', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1], config })
  const operators = new Operators(t)
  const anna = network.node(0)
  const dora = await network.addFollower(anna)
  const emil = await network.addFollower(dora)
  await Promise.all([anna.start(...allowing(dora)), dora.start(...allowing(emil))])
  await waitForReady(dora.url)
  const record = await operators.recordOf(dora)
  const request = await operators.propose(dora, '--add', record, '--remove', anna.name)
  const approvals = await operators.sign(request, [anna])
  const { code, err } = await operators.submit(request, [record, request, ...approvals], dora)
  assert.equal(code, 0, err)
  await waitFor('Anna may stop', async () => (await statusOf(anna)).membership?.mayStop)
  await anna.stop()
  for (const text of ['one', 'two', 'three']) await network.finalize(text)

  await emil.start()
  await waitFor('Emil is told to list his host', () =>
    emil.log.some((line) => line.includes('to join through it')),
  )
  await emil.stop()
  await emil.start(...allowing(dora))
  await waitForReady(emil.url)
  await network.finalize('through the new node', emil)
})

test('a listed standby node takes over', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1, 1], config })
  const [anna, ben] = [network.node(0), network.node(1)]
  const standby = await network.addFollower(ben)
  const signer = new SignerProcess(t, anna.home)
  await signer.start()
  await Promise.all([anna.start('--signer', signer.socket), ben.start(...allowing(standby))])
  await network.finalize('before')
  await standby.start('--signer', signer.socket)
  await waitFor('it stands by', async () => (await statusOf(standby)).signing?.code === 'stands-by')
  await anna.kill()
  await network.finalize('after', ben)
})
