// The only validator of a chain loses its database ("No other node has the blocks" in docs/run/backup.md).
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { homePaths } from '../../../src/home/home.ts'
import { heightOf, statusOf } from '../../support/chains.ts'
import { diseq } from '../../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../../support/processes.ts'

async function demandFinal(node: NodeProcess, text: string): Promise<void> {
  const answer = await node.post('/v1/messages?wait=final', { data: Buffer.from(text).toString('base64') })
  assert.equal(answer.status, 200, answer.text)
}

/** A validator that runs without the blocks that it made, and a stopped follower that has them. */
async function afterLoss(t: TestContext, blocks: number) {
  const network = await TestNetwork.running(t, { powers: [1] })
  const only = network.node(0)
  const follower = await network.addFollower(only)
  await follower.start()
  for (let at = 0; at < blocks; at += 1) await demandFinal(only, `before ${at}`)
  await network.until('the follower has all', async () => (await heightOf(follower)) === blocks)
  await Promise.all([only.stop(), follower.stop()])
  rmSync(homePaths(only.home).database, { recursive: true })
  await only.start()
  const { code, reason } = (await statusOf(only)).signing
  assert.equal(code, 'blocks-missing')
  assert.match(reason, new RegExp(`signed up to block ${blocks}, and its database ends at block 0`))
  return { network, only, follower }
}

for (const blocks of [1, 6])
  test(`it says what it lacks, gets ${blocks} blocks from a follower, and signs on`, async (t) => {
    const { network, only, follower } = await afterLoss(t, blocks)
    await follower.start()
    await network.until('it signs', async () => (await statusOf(only)).signing.code === 'signing')
    await demandFinal(follower, 'after')
    assert.equal(await heightOf(follower), blocks + 1)
  })

test('its operator gives the blocks up, and the chain goes on without them', async (t) => {
  const { only } = await afterLoss(t, 6)
  await only.stop()
  rmSync(homePaths(only.home).signingRecord)
  const { code, err } = await diseq(['signing', 'resume', '--now', '--yes', '--home', only.home])
  assert.equal(code, 0, err)
  await only.start()
  await demandFinal(only, 'after')
  assert.equal(await heightOf(only), 1)
})

test('a script of an earlier release starts it over with a height that is too high, then with the next one', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const only = network.node(0)
  await demandFinal(only, 'before')
  await only.stop()
  rmSync(homePaths(only.home).signingRecord)
  for (const from of ['20', '2'])
    assert.equal((await diseq(['signing', 'start-over', '--from', from, '--home', only.home])).code, 0)
  await only.start()
  await network.until('it signs', async () => (await statusOf(only)).signing.code === 'signing')
  await demandFinal(only, 'after')
})
