// The delay of genesis is broken: a validator runs in two networks that cannot reach each other, and both make blocks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runCli } from '../../src/cli/program.ts'
import { heightOf, statusOf } from '../support/chains.ts'
import { aForkedNetwork } from '../support/forked-network.ts'
import { waitFor } from '../support/wait.ts'

async function diseq(...args: string[]): Promise<string> {
  const lines: string[] = []
  const terminal = { env: {}, print: (line) => lines.push(line), note: () => {}, progress: () => {} }
  assert.equal(await runCli(args, terminal), 0)
  return lines.join('\n')
}

test('nodes with two final blocks of one height stop, and go on with the block that their operators name', async (t) => {
  const honest = await aForkedNetwork(t)
  const [one, other] = honest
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
