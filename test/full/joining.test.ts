// Nodes that join late, with the genesis file and one address.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  assertOneSequence,
  blocksOf,
  heightOf,
  isSettled,
  statusOf,
  validatorsKnownTo,
} from '../support/chains.ts'
import { freePorts } from '../support/free-ports.ts'
import { startLoad } from '../support/load.ts'
import { diseq, Operators } from '../support/operators.ts'
import { NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

test('a node that is no validator joins through one address, learns the others, syncs and follows; messages sent to it become final', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1, 1] })
  const load = startLoad(() => network.running)
  // Long enough for block sync to use the second thread.
  await waitFor('there is a chain to sync', async () => (await heightOf(network.node(0))) >= 70)

  const follower = await network.addFollower(network.node(1))
  await follower.start()
  await waitFor('it knows all validators', async () => (await validatorsKnownTo(follower)).length === 2)
  const height = await heightOf(network.node(0))
  await waitFor('it has caught up', async () => (await heightOf(follower)) >= height)
  await waitFor('it follows', async () => (await heightOf(follower)) >= height + 5)
  await load.stop()

  await network.finalize('through the follower', follower)
  await waitFor('all have all', () => isSettled(network.nodes, 1))
  await assertOneSequence(network.nodes, load.accepted)
  const { validator } = await statusOf(follower)
  assert.equal(validator, null)
  assert.ok((await blocksOf(follower)).every(({ commitments }) => commitments.length === 2))

  // The node reads the last block from memory and all others from disk.
  const tip = await heightOf(follower)
  const last = await follower.json(`/v1/blocks/${tip}`)
  await network.finalize('one more', follower)
  assert.ok((await heightOf(follower)) > tip)
  assert.deepEqual(await follower.json(`/v1/blocks/${tip}`), last)
})

test('a node serves none of its blocks until a peer has tied them to a later checkpoint', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const [validator, follower] = [network.node(0), await network.addFollower(network.node(0))]
  await follower.start()
  await network.finalize('one')
  await follower.stop()
  for (const text of ['two', 'three']) await network.finalize(text)
  const { out } = await diseq(['checkpoint', '--node', validator.url])
  await validator.stop()
  writeFileSync(join(follower.home, 'checkpoint.json'), out)
  await follower.start()
  for (const path of ['/v1/blocks/1', '/get/block/1', '/v1/headers?from=1', '/v1/stream?from=1'])
    assert.equal((await follower.get(path)).status, 503, path)
  assert.match(
    (await follower.get('/health/ready')).text,
    /needs a peer that has the chain of its trusted block/,
  )
  assert.equal((await follower.get('/v1/status')).status, 200)
  await validator.start()
  await waitFor('it has the chain', async () => (await heightOf(follower)) >= JSON.parse(out).height)
  assert.equal((await follower.get('/v1/blocks/1')).status, 200)
})

test('a node joins by the checkpoint of another operator, and stops at a block that this does not name', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const operators = new Operators(t)
  const first = network.node(0)
  for (const text of ['one', 'two', 'three']) await network.finalize(text)
  const genesis = operators.file('genesis.json', (await first.get('/v1/genesis')).text)
  const { out } = await diseq(['checkpoint', '--node', first.url])
  const { height, id } = JSON.parse(out)
  const wrong = { ...JSON.parse(out), id: 'ab'.repeat(32) }

  const nodeWith = async (name: string, checkpoint: string) => {
    const file = operators.file(`${name}.json`, checkpoint)
    const home = operators.path(name)
    const httpPort = await freePorts(2)
    const p2pAddress = `/ip4/127.0.0.1/tcp/${httpPort + 1}`
    const places = ['--http', `127.0.0.1:${httpPort}`, '--p2p', p2pAddress, '--bootstrap', first.p2pAddress]
    const init = await diseq(['init', '--home', home, '--genesis', genesis, '--checkpoint', file, ...places])
    assert.equal(init.code, 0, init.err)
    assert.match(init.out, new RegExp(`only block \\w+ at height ${height}`))
    return new NodeProcess({ name, home, httpPort, p2pAddress }).ownedBy(t)
  }
  const joining = await nodeWith('joining', out)
  const stopping = await nodeWith('stopping', JSON.stringify(wrong))
  await joining.start()
  await waitFor('it has the chain', async () => (await heightOf(joining)) >= height)
  assert.equal((await joining.json<{ id: string }>(`/v1/blocks/${height}`)).id, id)
  // It syncs while its HTTP server starts, so it may stop before it serves. The log has to give the reason either way.
  await stopping.start().catch(() => undefined)
  await waitFor('it stops by itself', () => !stopping.isRunning)
  assert.match(
    stopping.log.join('\n'),
    new RegExp(
      `has block ${wrong.id} at height ${height}, but the validators known to this node finalized block ${id}`,
    ),
  )
})
