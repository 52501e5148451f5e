// A follower that starts before its permissioned host admits it is open to any peer until then (protocol C14).
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { closed } from '../../support/accounts.ts'
import { statusOf } from '../../support/chains.ts'
import { TestNetwork } from '../../support/processes.ts'
import { waitFor } from '../../support/wait.ts'

test("a follower that becomes permissioned drops an outsider's messages", async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const host = network.node(0)
  const follower = await network.addFollower(host)
  const outsider = await network.addFollower(follower)
  await Promise.all([follower.start(), outsider.start('--closed', 'off')])
  const message = { namespace: 'orders', data: btoa('cancel order 17') }
  const post = () => outsider.post('/v1/messages', message)
  await waitFor('the outsider accepts a message', async () => (await post()).status === 202)
  const [id] = JSON.parse((await post()).text).ids
  const isPending = async () => (await follower.get('/v1/pool')).text.includes(id)
  await waitFor('the follower has it', isPending)
  await outsider.stop()

  // The host refuses relayed batches, so no block can remove the message from the follower's pool.
  const acme = { peers: [follower.p2pAddress.split('/').at(-1)], read: 'all', namespaces: ['acme/*'] }
  writeFileSync(homePaths(host.home).accounts, JSON.stringify({ ...closed, accounts: { acme } }))
  await host.start('--permissioned', 'on')
  await waitFor('the follower is permissioned', async () => (await statusOf(follower)).allows !== undefined)
  assert.equal(await isPending(), false)
})
