// Validators that come and go while the network works, by the commands that operators use.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VerifiedClient } from '../../src/client/index.ts'
import { trustGenesis } from '../../src/proofs/index.ts'
import { assertOneSequence, heightOf, isSettled } from '../support/chains.ts'
import { Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

async function trustIn(node: NodeProcess) {
  const trust = trustGenesis((await node.get('/v1/genesis')).text)
  assert(trust.ok)
  return trust.value
}

test('a dead incoming validator is refused, and so is the removal of a live validator while another is down', async (t) => {
  const network = await TestNetwork.running(t)
  const operators = new Operators(t)
  const validators = network.nodes.slice(0, 3)
  const [first] = validators as [NodeProcess]
  await network.finalize('one')

  // It never runs, so nobody can say that it is ready.
  const dead = await network.addFollower(first)
  const joining = await operators.propose(first, '--add', await operators.recordOf(dead))
  const approvals = await operators.sign(joining, validators)
  const refused = await operators.submit(joining, approvals, first)
  assert.equal(refused.code, 1)
  assert.match(
    refused.err,
    /missing the output of "diseq validators ready" from these incoming validators: node4/,
  )

  // Each of the three that would be left is needed, and one of them is down.
  await network.node(3).kill()
  const leaving = await operators.propose(first, '--remove', 'node0')
  const height = await heightOf(first)
  const unsafe = operators.submit(leaving, await operators.sign(leaving, validators), first)
  await waitFor('blocks pass without taking it', async () => (await heightOf(first)) >= height + 2)
  assert.equal((await first.json<{ number: number }>('/v1/validators')).number, 0)
  // With the other one back the same request is taken.
  await network.start([3])
  const { code, err } = await unsafe
  assert.equal(code, 0, err)
  assert.match(
    err,
    /could not be included in the latest block: the new validators lack a quorum without node3\./,
  )
  await network.finalize('two', network.node(1))
})

test('limits rise at one height, on nodes that were there and on those that come later', async (t) => {
  // The first validator alone is a quorum.
  const network = await TestNetwork.running(t, { powers: [3, 1] })
  const operators = new Operators(t)
  const [first, second] = network.nodes as [NodeProcess, NodeProcess]
  const large = { data: Buffer.alloc(300_000, 7).toString('base64') }
  assert.equal((await first.post('/v1/messages?wait=final', large)).status, 413)

  const request = await operators.propose(first, '--set', 'maxMessageBytes=310000')
  const { code, out, err } = await operators.submit(request, await operators.sign(request, [first]), first)
  assert.equal(code, 0, err)
  assert.match(out, /in effect from height \d+/)
  const config = await first.json<{ protocol: { maxMessageBytes: number } }>('/v1/config')
  assert.equal(config.protocol.maxMessageBytes, 310_000)
  const sent = await first.post('/v1/messages?wait=final', large)
  assert.equal(sent.status, 200, sent.text)

  await second.kill()
  await network.start([1])
  const follower = await network.addFollower(first)
  await follower.start()
  const running = network.running
  await waitFor('all have the message', () => isSettled(running, 1))
  await assertOneSequence(running)
  const again = { data: Buffer.alloc(300_000, 8).toString('base64') }
  assert.equal((await second.post('/v1/messages?wait=final', again)).status, 200)
})

test('messages of a chain with eras expire, and are the same ones at every node and as before', async (t) => {
  const network = await TestNetwork.running(t, { powers: [3, 1] })
  const operators = new Operators(t)
  const [first, second] = network.nodes as [NodeProcess, NodeProcess]
  await network.finalize('before')
  const request = await operators.propose(first, '--set', 'eraBlocks=8192')
  const { code, err } = await operators.submit(request, await operators.sign(request, network.nodes), first)
  assert.equal(code, 0, err)

  const send = async (node: NodeProcess, body: object) =>
    JSON.parse((await node.post('/v1/messages?wait=final', body)).text) as {
      ids: string[]
      duplicates?: number[]
    }
  const sent = await send(first, { data: 'YWZ0ZXI=' })
  // A quorum can do without the second node, which calls a message a duplicate only if it has it.
  await waitFor('both have the message', () => isSettled([first, second], 1))
  assert.deepEqual(await send(second, { data: 'YWZ0ZXI=' }), { ...sent, duplicates: [0] })
  assert.deepEqual((await send(second, { data: 'YmVmb3Jl' })).duplicates, [0])
  const late = await first.post('/v1/messages', { data: 'bGF0ZQ==', expiresAt: 100_000 })
  assert.equal(late.status, 422)
  assert.match(late.text, /too far/)

  const verified = new VerifiedClient({ trust: await trustIn(first), nodes: [first.url] })
  const data = Buffer.from('receipt')
  assert.equal((await verified.send([{ data }])).ids.length, 1)
})
