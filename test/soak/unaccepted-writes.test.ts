// A follower stops acknowledging messages that no validator admits, but not those that merely exceed its quota. This takes
// a real minute.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import type { PeerId } from '../../src/core/types/index.ts'
import { setAccounts } from '../support/accounts.ts'
import { statusOf } from '../support/chains.ts'
import { waitForReady } from '../support/cluster.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

const post = (node: NodeProcess) => node.post('/v1/messages', { data: randomBytes(8).toString('base64') })
const isAlarmed = async (node: NodeProcess) =>
  (await statusOf(node)).alarms?.some(({ name }) => name === 'DiseqWritesNotAccepted')

test('a follower without an account refuses writes after a minute, and a slow one only warns', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const host = network.node(0)
  const [refused, slow] = [await network.addFollower(host), await network.addFollower(host)]
  const anonymousClients = { read: 'all' } as const
  const peers = [slow.p2pAddress.split('/').at(-1) as PeerId]
  const accounts = { slow: { peers, read: 'all', bytesPerDay: 500 * 86_400, burstBytes: 4_000 } } as const
  await setAccounts(host.home, { anonymousClients, anonymousPeers: { bytesPerDay: 0 }, accounts })
  await Promise.all([refused, slow].map((node) => node.start().then(() => waitForReady(node.url))))
  const { text } = await post(refused)
  // Single messages would share a few batches, which the quota covers. Each group is a batch of its own.
  const writer = new Client({ nodes: [slow.url] })
  for (let count = 0; count < 40; count++)
    await writer.send([{ data: randomBytes(8) }, { data: randomBytes(8) }], { isGroup: true })
  for (const node of [refused, slow])
    await waitFor(`${node.name} raises the alarm`, () => isAlarmed(node), { timeoutMs: 120_000 })
  assert.equal((await post(slow)).status, 202)
  assert.match((await post(refused)).text, /"status":503.*"code":"no-validator"/)
  const client = new Client({ nodes: [refused.url, host.url] })
  await client.send({ data: randomBytes(8) }, { isFinalAwaited: true })

  await setAccounts(host.home, { anonymousClients, anonymousPeers: {}, accounts })
  assert.equal((await client.wait(JSON.parse(text).ids[0])).state, 'final')
  await waitFor('it accepts writes again', async () => (await post(refused)).status === 202)
})
