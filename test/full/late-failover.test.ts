// Retries and failovers that come eras late, on real nodes (protocol CL7 and CL8).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { Operators } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { enableEras, importShortEras } from '../support/short-eras.ts'
import { waitFor } from '../support/wait.ts'

const payment = (text, fields) => ({ namespace: 'payments', data: Buffer.from(text), ...fields })

test('a payment is final once, although its client meets a new pruning node eras later', async (t) => {
  const network = await TestNetwork.make(t, {
    powers: [1],
    environment: () => ({ NODE_OPTIONS: importShortEras }),
  })
  await network.start()
  const validator = network.node(0)
  await network.finalize('first')
  await enableEras(network, new Operators(t))
  const follower = await network.addFollower(validator)
  const [atValidator, atFollower] = [validator, follower].map(
    ({ url }) => new Client({ nodes: [url], busyTimeoutMs: 0, repeatsAreRetries: true }),
  )
  const reported = []
  let isValidatorHidden = false
  const client = new Client({
    nodes: [validator.url, follower.url],
    onFailure: ({ ids = [] }) => reported.push(...ids),
    fetch: async (url, init) =>
      isValidatorHidden && url.startsWith(validator.url)
        ? new Response('', { status: 403 })
        : fetch(url, init),
  })
  const expiresAt = (await atValidator.status()).finalHeight + 10
  const old = [payment('plain'), payment('expiring', { expiresAt })]
  const ids = (await client.send(old)).map(({ id }) => id)
  // The client never learns that they are final.
  isValidatorHidden = true
  let height = 0
  while (height < 125)
    [{ height }] = await atValidator.send({ data: Buffer.from(`${height}`) }, { wait: true })
  for (const { state, isDuplicate } of await atValidator.send(old, { wait: true }))
    assert.deepEqual([state, isDuplicate], ['final', true])

  // If its peer had the first blocks, the follower could replay them before state sync starts, and find the payments.
  await validator.stop()
  await validator.start('--history', 'eras')
  await waitFor('pruning', async () => (await atValidator.status()).firstHeight > expiresAt)

  // The follower has no block, no peer, and no knowledge of eras.
  await validator.stop()
  await follower.start('--history', 'eras')
  const lookup = await fetch(`${follower.url}/v1/messages/states`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ids }),
  })
  assert.equal((await lookup.json()).reasonCode, 'catching-up')
  await assert.rejects(atFollower.send(payment('early')), { status: 503, mayBecomeFinal: false })
  // The payment without an expiry could still become final, so it stops its namespace (CL13).
  const stop = { code: 'outcome-unknown', ids: [ids[0]], mayBecomeFinal: false }
  await Promise.all([assert.rejects(client.send(payment('last'), { wait: true }), stop), validator.start()])
  await atFollower.send(payment('last'), { wait: true })

  assert.deepEqual(new Set(reported), new Set(ids))
  await assert.rejects(atFollower.send(old[1]), { status: 410 })
  const final = await Array.fromAsync(
    atValidator.read('payments', { from: 'oldest' }),
    ({ data }) => `${Buffer.from(data)}`,
  )
  assert.deepEqual(final, ['last'])
})
