// What a confined account may read, and how long requests watch their rights.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { Accounts } from '../../../../src/state/accounts/index.ts'
import { createServer } from '../../../../src/node/api/index.ts'
import { encodeMessage } from '../../../../src/core/codec/index.ts'
import { bearerOf, closed, tokensOf } from '../../../support/accounts.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { defer } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

test('pipelined requests leave nothing behind when their connection closes', async (t) => {
  const accounts = new Accounts()
  const subscribe = accounts.onChange.bind(accounts)
  let watchCount = 0
  accounts.onChange = (listener) => {
    const unsubscribe = subscribe(listener)
    watchCount += 1
    return () => {
      watchCount -= 1
      unsubscribe()
    }
  }
  const server = createServer(new FakeNode(), { accounts })
  defer(t, () => server.close())
  const { host, port } = await server.listen({ host: '127.0.0.1', port: 0 })
  const socket = connect(port, host)
  const get = (path: string) => `GET ${path} HTTP/1.1\r\nhost: node\r\n\r\n`
  socket.write(get('/v1/stream?namespace=a&namespace=b') + get('/v1/status').repeat(20))
  await once(socket, 'data')
  assert.equal(watchCount, 1)
  socket.destroy()
  await waitFor('no request is watched', () => watchCount === 0)
})

test('a route that declares nothing requires the right to read everything', async (t) => {
  const accounts = new Accounts()
  const server = createServer(new FakeNode(), { accounts })
  defer(t, () => server.close())
  server.app.get('/v1/new', async () => 'secret')
  const statusOf = async () => (await server.app.inject('/v1/new?namespace=a')).statusCode
  assert.equal(await statusOf(), 200)
  accounts.replace({ anonymousClients: { namespaces: ['*'], read: 'own' } })
  assert.equal(await statusOf(), 401)
})

/** A server whose block 1 has a message of acme's and one of bolt's. */
async function aSharedServer(t: TestContext) {
  const accounts = new Accounts()
  const acme = { ...tokensOf('acme'), namespaces: ['acme/*'], read: 'own' } as const
  accounts.replace({ ...closed, accounts: { acme, admin: { ...tokensOf('admin'), read: 'all' } } })
  const node = new FakeNode()
  const messages = ['acme/a', 'bolt/a'].map((namespace) => ({ namespace, data: Buffer.of(1), timestamp: 0 }))
  const submission = await node.submitMessages(messages, { address: '' })
  assert(submission.kind === 'accepted')
  node.finalise()
  const server = createServer(node, { accounts })
  defer(t, () => server.close())
  const get = (name: string, url: string) => server.app.inject({ url, headers: bearerOf(name) })
  return { node, get, boltsId: submission.ids[1], boltsMessage: messages[1] }
}

test('a stream of one namespace never shares cached events with a stream of several', async (t) => {
  for (const order of [
    ['admin', 'acme'],
    ['acme', 'admin'],
  ] as const) {
    const { get } = await aSharedServer(t)
    const queries = { admin: 'acme/a&namespace=bolt/a', acme: 'acme/a%00bolt/a' }
    for (const name of order) {
      const { statusCode, body } = await get(name, `/v1/stream?from=1&to=1&namespace=${queries[name]}`)
      assert.deepEqual([statusCode, body.includes('"bolt/a"')], [200, name === 'admin'], name)
    }
  }
})

test("a refusal to show another account's message does not name its namespace", async (t) => {
  const { node, get, boltsId, boltsMessage } = await aSharedServer(t)
  const message = Buffer.from(encodeMessage(boltsMessage)).toString('base64')
  node.proofTexts.set(`message ${boltsId}`, JSON.stringify({ message }))
  for (const rest of ['?data=true', '?data=true&height=1', '/proof']) {
    const { statusCode, body } = await get('acme', `/v1/messages/${boltsId}${rest}`)
    assert.equal(statusCode, 403)
    assert.doesNotMatch(body, /bolt/)
  }
})
