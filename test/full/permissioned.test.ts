// A permissioned network of real processes, through a change of validators.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { requestsNamespace } from '../../src/state/membership/board.ts'
import { statusOf } from '../support/chains.ts'
import { waitForReady } from '../support/cluster.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

const idOf = ({ p2pAddress }: NodeProcess) => p2pAddress.split('/').at(-1) ?? ''
const warningsOf = async (node: NodeProcess) =>
  ((await statusOf(node)).warnings ?? []).map(({ code }) => code)
const closed = ['--permissioned', 'on']

test('a network becomes permissioned node by node, and replaces a validator through one host', async (t) => {
  // An incoming validator that reaches less than a quorum has to wait a minute (protocol D6), so the host is one.
  const network = await TestNetwork.make(t, { powers: [1, 3] })
  const operators = new Operators(t)
  const [anna, ben] = [network.node(0), network.node(1)]
  const dora = await network.addFollower(ben)
  await Promise.all([anna.start(), ben.start(...closed, '--allowlist', idOf(dora))])
  await waitFor('Ben warns of Anna', async () =>
    (await statusOf(ben)).alarms?.some(
      ({ name, problem }) => name === 'DiseqPeerOpen' && problem.endsWith('node0'),
    ),
  )
  await network.finalize('half closed')
  await anna.stop()
  await Promise.all([anna.start(...closed, '--allowlist', idOf(ben)), dora.start(...closed)])
  await waitForReady(dora.url)
  await network.finalize('through the host', dora)
  assert.deepEqual(await warningsOf(ben), [])
  await waitFor('Anna has refused Dora', async () =>
    (await anna.get('/v1/operator')).text.includes(`"refused":[{"peerId":"${idOf(dora)}"`),
  )

  const record = await operators.recordOf(dora)
  const request = await operators.propose(dora, '--add', record, '--remove', ben.name)
  const approvals = await operators.sign(request, [anna, ben])
  const { code, err } = await operators.submit(request, [record, request, ...approvals], dora)
  assert.equal(code, 0, err)
  // Dora does not list Ben, so she allows him only as an outgoing validator.
  await waitFor('Ben may stop', async () => (await statusOf(ben)).membership?.mayStop)
  const write = (fields = {}, headers = {}) =>
    ben.post('/v1/messages', { data: btoa('late'), ...fields }, headers)
  const signature = { namespace: requestsNamespace }
  const late = [await ben.get('/v1/blocks/1'), await write(), await write(signature)]
  for (const { status, text } of late)
    assert.deepEqual([status, /validator has been removed/.test(text)], [503, true], text)
  const authorization = `Bearer ${readFileSync(homePaths(ben.home).token, 'utf8').trim()}`
  assert.equal((await write(signature, { authorization })).status, 202)
  assert.match((await diseq(['access', '--home', ben.home])).out, /^\(no token\) +none +none/m)
  assert.equal((await diseq(['validators', 'requests', '--home', ben.home])).code, 0)
  await network.finalize('after the removal', dora)
  assert.ok(!dora.log.some((line) => line.includes('disconnected a former validator')))
  assert.deepEqual(await warningsOf(anna), ['former-validator-allowed'])
  await ben.stop()
  await network.finalize('without the host', dora)
  assert.deepEqual((await statusOf(dora)).allows, { validators: 2, listedPeers: 0 })
})
