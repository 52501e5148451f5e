// Validators that move, and that lose their signing record, by the commands of the manual.
import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { homePaths } from '../../src/state/home/home.ts'
import { heightOf, statusOf } from '../support/chains.ts'
import { diseq } from '../support/operators.ts'
import { NodeProcess, TestNetwork } from '../support/processes.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

async function run(...args: readonly string[]): Promise<string> {
  const { code, out, err } = await diseq(args)
  assert.equal(code, 0, err)
  return out
}

/** Stops a node, moves its home, and starts it there at its old addresses. */
async function move(node: NodeProcess, network: TestNetwork): Promise<NodeProcess> {
  await node.stop()
  const home = `${node.home}-moved`
  await run('move', node.home, home)
  const { name, url, p2pAddress } = node
  const moved = new NodeProcess({ name, home, httpPort: Number(new URL(url).port), p2pAddress })
  // The network stops its nodes before it removes their homes.
  network.nodes.push(moved)
  await moved.start()
  return moved
}

function post(node: NodeProcess, text: string) {
  return node.post('/v1/messages', { data: Buffer.from(text).toString('base64') })
}

test('one of three validators moves while clients send, and signs at the next heights', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1, 1, 1] })
  const [first, second] = [network.node(0), network.node(1)]
  await network.finalize('before', second)
  let isLoaded = true
  defer(t, () => {
    isLoaded = false
  })
  const clients = Array.from({ length: 4 }, async (_, client) => {
    for (let at = 0; isLoaded; at += 1) {
      await post(second, `client ${client} ${at}`).catch(() => {})
      await pause(5)
    }
  })
  await waitFor('blocks come', async () => (await heightOf(second)) > 5)
  const moved = await move(first, network)
  const before = await heightOf(second)
  await waitFor('blocks come again', async () => (await heightOf(second)) > before + 2)
  isLoaded = false
  await Promise.all(clients)
  await network.finalize('after', moved)
  assert.equal((await statusOf(moved)).signing.code, 'signing')
  const refused = await diseq(['start', '--home', first.home])
  assert.match(refused.err, /not a node's home; this home was moved to .*-moved/)
})

test('the only validator moves, and back', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const only = network.node(0)
  await network.finalize('before', only)
  const moved = await move(only, network)
  await network.finalize('after', moved)
  await moved.stop()
  await run('move', moved.home, only.home)
  await only.start()
  await network.finalize('back', only)
})

test('a validator of four that lost its home is back on an idle chain without anybody’s message', async (t) => {
  const network = await TestNetwork.running(t)
  const [lost, other] = [network.node(0), network.node(1)]
  await network.finalize('before', other)
  await lost.stop()
  const { database, signingRecord } = homePaths(lost.home)
  for (const path of [database, signingRecord]) rmSync(path, { recursive: true })
  assert.match(
    await run('signing', 'resume', '--home', lost.home),
    /signing will resume once peers have reported its previous signatures/,
  )
  assert.ok(existsSync(signingRecord))
  await lost.start()
  await waitFor('it signs', async () => (await statusOf(lost)).signing.code === 'signing')
  const height = await heightOf(lost)
  assert.ok(height >= 3, `${height}`)
  await network.node(3).stop()
  await network.finalize('it is needed now', other)
})
