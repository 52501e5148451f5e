// Real transactions of a real chain: all become final on every node, once and in one order.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { assertOneSequence, idOf, isSettled, sequenceOf, statusOf } from '../support/chains.ts'
import { waitForReady } from '../support/cluster.ts'
import { commandFile } from '../support/command.ts'
import { Pipeline, postText } from '../support/pipeline.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const file = new URL('../data/ethereum-mainnet-transactions.hex', import.meta.url)
const lines = readFileSync(file, 'utf8')
  .split('\n')
  .filter((line) => line !== '')
const ids = lines.map((line) => idOf(Buffer.from(line, 'hex')))

test('1,582 real messages spread over four nodes at once are final on all, in one order, each once; sent again they add nothing', async (t) => {
  const network = await TestNetwork.running(t)
  const [first] = network.nodes
  assert.ok(first)

  const shareOf = (at: number) => lines.filter((_, line) => line % 4 === at)
  await Promise.all(network.nodes.map((node, at) => send(t, node, shareOf(at))))
  await waitFor('all messages are final everywhere', () => isSettled(network.nodes, 1))
  const blocks = await assertOneSequence(network.nodes, ids)
  assert.equal(sequenceOf(blocks).length, lines.length)
  t.diagnostic(`${lines.length} messages in ${blocks.length} blocks`)

  const before = await statusOf(first)
  assert.deepEqual((await send(t, first, lines)).sort(), ids.toSorted())
  await waitFor('nothing is pending', () => isSettled(network.nodes, 1))
  const after = await statusOf(first)
  assert.equal(after.finalHeight, before.finalHeight)
  assert.equal(after.finalBlockId, before.finalBlockId)
  assertNoErrors(t, network)
})

test('1,582 real messages, one per request, are final once and in order although their node is killed', async (t) => {
  const network = await TestNetwork.running(t)
  const node = network.node(0)
  const port = Number(new URL(node.url).port)
  const requests = lines.map((line) =>
    postText('/v1/messages', { data: Buffer.from(line, 'hex').toString('base64') }),
  )
  let pipeline = new Pipeline(port)
  t.after(() => pipeline.close())
  for (let at = 0; at < requests.length; at += 50) {
    const some = requests.slice(at, at + 50)
    if (at === 800) {
      // The first half is acknowledged and is never sent again. The fate of the second is unknown, so it is repeated.
      const acknowledged = pipeline.send(some.splice(0, 25))
      pipeline.send(some).catch(() => undefined)
      await acknowledged
      await node.kill()
      await node.start()
      await waitForReady(node.url)
      pipeline = new Pipeline(port)
    }
    for (const { status, body } of await pipeline.send(some)) assert.equal(status, 202, body)
  }
  await waitFor('all messages are final everywhere', () => isSettled(network.nodes, 1))
  assert.deepEqual(sequenceOf(await assertOneSequence(network.nodes, ids)), ids)
})

test('a client that floods a validator with single messages is limited, and the chain goes on', async (t) => {
  // Every block needs the flooded validator's vote. Its proxy makes the flood a remote client's.
  const network = await TestNetwork.running(t, { powers: [1, 1], config: { trustedProxies: ['127.0.0.1'] } })
  const port = Number(new URL(network.node(0).url).port)
  const startedMs = performance.now()
  const counts = { sent: 0, accepted: 0, limited: 0 }
  const remote = 'x-forwarded-for: 192.0.2.1\r\n'
  const next = () => postText('/v1/messages', { data: 'A'.repeat(268), timestamp: ++counts.sent }, remote)
  const sendSome = async (pipeline: Pipeline): Promise<void> => {
    for (const { status, body } of await pipeline.send(Array.from({ length: 250 }, next))) {
      if (status === 202) counts.accepted += 1
      else if (status === 429) counts.limited += 1
      else assert.equal(JSON.parse(body).code, 'pool-full')
    }
  }
  const [other, ...pipelines] = Array.from({ length: 17 }, () => new Pipeline(port)) as [
    Pipeline,
    ...Pipeline[],
  ]
  t.after(() => {
    for (const pipeline of [other, ...pipelines]) pipeline.close()
  })
  // This is three times the burst of other requests.
  while (counts.sent < 3_000) await sendSome(other)
  assert.equal(counts.accepted, 3_000)

  const sentMax = 2_000_000
  let isOver = false
  const flood = async (pipeline: Pipeline): Promise<void> => {
    while (!isOver && counts.sent < sentMax) await sendSome(pipeline)
  }
  const useChain = async (): Promise<void> => {
    await waitFor('the flood is limited', () => counts.limited > 0)
    for (let timestamp = 1; timestamp <= 10; timestamp++) {
      const message = { namespace: 'other', data: '', timestamp }
      const [response] = await other.send([postText('/v1/messages?wait=final', message)])
      assert.equal(response?.status, 200, response?.body)
    }
    assert.ok(counts.sent < sentMax, 'the flood has lasted')
  }
  await Promise.all([...pipelines.map(flood), useChain().finally(() => (isOver = true))])
  const seconds = (performance.now() - startedMs) / 1_000
  t.diagnostic(`${JSON.stringify(counts)} in ${seconds.toFixed(1)} s`)
  assert.ok(counts.accepted <= 10_000 + 2_000 * seconds)
})

/** Sends as a user does, with `diseq send --hex -`. Returns the printed ids. */
async function send(t: TestContext, node: NodeProcess, messages: readonly string[]): Promise<string[]> {
  const child = spawn(t, process.execPath, [
    commandFile,
    'send',
    '--hex',
    '--repeats-are-retries',
    '--node',
    node.url,
    '-',
  ])
  child.process.stdin?.end(`${messages.join('\n')}\n`)
  assert.equal(await child.ended, 0, child.err)
  return child.out.split('\n').filter((line) => line !== '')
}

/** A busy machine may cause warnings, but nothing may cause errors. */
function assertNoErrors(t: TestContext, network: TestNetwork): void {
  const troubles = network.nodes.flatMap((node) => node.troubles.filter((line) => !line.startsWith('---')))
  for (const line of troubles) t.diagnostic(line)
  assert.deepEqual(
    troubles.filter((line) => !line.includes('"level":40')),
    [],
  )
}
