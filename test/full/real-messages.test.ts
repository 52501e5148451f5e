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
