// The delay of genesis is broken: a validator runs in two networks that cannot reach each other, and both make blocks.
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { test } from 'node:test'
import { runCli } from '../../src/cli/program.ts'
import { homePaths } from '../../src/home/home.ts'
import { heightOf, statusOf } from '../support/chains.ts'
import { TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

async function diseq(...args: string[]): Promise<string> {
  const lines: string[] = []
  const terminal = { env: {}, print: (line) => lines.push(line), note: () => {}, progress: () => {} }
  assert.equal(await runCli(args, terminal), 0)
  return lines.join('\n')
}

test('nodes with two final blocks of one height stop, and go on with the block that their operators name', async (t) => {
  const network = await TestNetwork.make(t, {
    powers: [1, 1, 1],
    faultModel: 'synchronous',
    deltaMs: 2_000,
    bootstrap: (index) => (index === 0 ? [1] : []),
  })
  // Validator 1 votes beside validator 0 in one network, and beside validator 2 in the other.
  const [one, byzantine, other] = network.nodes
  const twin = await network.addFollower(one)
  cpSync(homePaths(byzantine.home).keys, homePaths(twin.home).keys, { recursive: true })
  const twinAddress = twin.p2pAddress.replace(/\/p2p\/.*/, `/p2p/${network.genesis.validators[1].peerId}`)
  await Promise.all([
    one.start(),
    byzantine.start(),
    other.start('--bootstrap', twinAddress),
    twin.start('--bootstrap', other.p2pAddress),
  ])
  const honest = [one, other]
  for (const [at, node] of honest.entries())
    await node.post('/v1/messages', { data: Buffer.from(`side ${at}`).toString('base64') })
  await waitFor('both sides make a block', async () =>
    (await Promise.all(honest.map(heightOf))).every((height) => height >= 1),
  )
  await Promise.all([byzantine.stop(), twin.stop()])
  await other.stop()

  await other.start('--bootstrap', one.p2pAddress)
  const isForked = async (node) => (await node.json('/v1/status')).reasonCode === 'forked'
  for (const node of honest) await waitFor(`${node.name} learns of the fork`, () => isForked(node))
  assert.match((await one.get('/metrics')).text, /^diseq_chain_forked 1$/m)
  const { evidence } = await one.json('/v1/evidence')
  assert.deepEqual(
    evidence.map(({ validator }) => validator),
    [1],
  )

  const chosen = (await statusOf(one)).finalBlockId
  await Promise.all(honest.map((node) => node.stop()))
  await one.start()
  assert.ok(await isForked(one), 'a restart decides nothing')
  const before = await heightOf(one)
  const reply = await one.post('/v1/messages', { data: Buffer.from('late').toString('base64') })
  assert.equal(reply.status, 202)
  await one.stop()

  const first = JSON.parse(await diseq('fork', '--home', one.home, '--json'))
  const { id } = first.fork.blocks.find((block) => block.id === first.fork.own)
  for (const { home } of honest) await diseq('fork', '--home', home, '--follow', id)
  await Promise.all([one.start(), other.start('--bootstrap', one.p2pAddress)])
  await waitFor('they go on together', async () => {
    const [a, b] = await Promise.all(honest.map(statusOf))
    return a.finalHeight > before && a.finalBlockId === b.finalBlockId
  })
  const { blocks } = await other.json('/v1/blocks?from=1&limit=100')
  assert.ok(blocks.some((block) => block.id === chosen))
})
