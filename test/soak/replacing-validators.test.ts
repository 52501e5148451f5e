// Every validator of a real network is replaced, by the commands that operators use.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LightClient } from '../../src/client/consumer/index.ts'
import { trustGenesis } from '../../src/proofs/index.ts'
import { assertOneSequence, heightOf, isSettled, statusOf } from '../support/chains.ts'
import { waitForReady } from '../support/cluster.ts'
import { startLoad } from '../support/load.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

interface LeavingStatus {
  readonly membership?: { readonly mayStop: boolean }
}

async function trustIn(node: NodeProcess) {
  const trust = trustGenesis((await node.get('/v1/genesis')).text)
  assert(trust.ok)
  return trust.value
}

test('all four validators are replaced one by one under load, and proofs from genesis follow', async (t) => {
  const network = await TestNetwork.running(t)
  const operators = new Operators(t)
  // Clients leave a validator before it does.
  let leaving: NodeProcess | undefined
  // The load pauses while an incoming validator syncs: on a busy machine the chain can grow as fast as it catches up.
  let isSyncing = false
  const load = startLoad(() => network.running.filter((node) => node !== leaving && !isSyncing), {
    perSecond: 10,
  })
  const first = network.node(0)
  const trust = await trustIn(first)
  const genesis = operators.file('genesis.json', (await first.get('/v1/genesis')).text)
  const urls = () => network.running.map(({ url }) => url)
  let light = new LightClient({ trust, nodes: urls() })

  for (const outgoing of network.nodes.slice(0, 4)) {
    // It knows genesis and one address.
    const incoming = await network.addFollower(network.node(3))
    isSyncing = true
    await incoming.start()
    await waitForReady(incoming.url)
    isSyncing = false
    const validators = network.running.filter((node) => node !== incoming)
    const record = await operators.recordOf(incoming)
    const request = await operators.propose(incoming, '--add', record, '--remove', outgoing.name)
    const approvals = await operators.sign(request, validators.slice(0, 3))
    leaving = outgoing
    const { code, out, err } = await operators.submit(request, [record, request, ...approvals], incoming)
    assert.equal(code, 0, err)
    assert.match(out, /in effect from height \d+/)
    await waitFor(`${outgoing.name} may be switched off`, async () => {
      const { membership } = await outgoing.json<LeavingStatus>('/v1/status')
      return membership?.mayStop === true
    })
    await outgoing.stop()
    await waitFor(
      'the incoming validator has joined',
      async () => (await statusOf(incoming)).validator !== null,
    )
    light = new LightClient({ trust: light.trust, checkpoint: light.tip, nodes: urls() })
    await light.nextHeaders()
  }

  await load.stop()
  const rest = network.running
  assert.equal(rest.length, 4)
  await waitFor('all have all', () => isSettled(rest, 1))
  await assertOneSequence(rest, load.accepted)

  const last = rest[0] as NodeProcess
  const follower = new LightClient({ trust, nodes: urls() })
  const tip = await heightOf(last)
  for (const client of [light, follower]) {
    while (client.tip.height < tip) await client.nextHeaders()
    assert.equal(client.trust.sets.length, 5)
  }
  const { id } = await last.json<{ id: string }>(`/v1/blocks/${tip}`)
  assert.equal(light.tip.id, id)

  const sets = operators.file('sets.json', (await diseq(['proof', '--sets', '--node', last.url])).out)
  const proof = operators.file(
    'proof.json',
    (await diseq(['proof', '--headers', '--height', String(tip), '--node', last.url])).out,
  )
  const alone = await diseq(['verify', proof, '--genesis', genesis])
  assert.equal(alone.code, 0, alone.err)
  assert.match(alone.err, /an alternative history/)
  const whole = await diseq(['verify', proof, '--genesis', genesis, '--sets', sets])
  assert.equal(whole.code, 0, whole.err)
  assert.match(whole.err, /an alternative history/)
})
