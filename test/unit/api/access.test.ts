// Requests watch their rights only while they last.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { Accounts } from '../../../src/accounts/index.ts'
import { createServer } from '../../../src/api/index.ts'
import { FakeNode } from '../../support/api-node.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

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
