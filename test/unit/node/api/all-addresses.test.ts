import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { AllAddresses } from '../../../../src/node/api/all-addresses.ts'
import { createServer } from '../../../../src/node/api/index.ts'
import { FakeNode } from '../../../support/api-node.ts'

/** macOS has no 127.0.0.2, and some containers have no ::1. */
const second = Object.values(networkInterfaces())
  .flat()
  .some((each) => each?.address === '::1')
  ? '::1'
  : '127.0.0.2'

test('a name with two addresses has one limit of connections', async (t) => {
  const server = createServer(new FakeNode(), { maxConnections: 2 })
  t.after(() => server.close())
  const addresses = new AllAddresses(server.app.server)
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 })
  await addresses.add(second, port)
  t.after(() => addresses.close())
  const agent = new Agent({ keepAlive: true })
  t.after(() => agent.destroy())
  for (const host of ['127.0.0.1', second]) {
    const [reply] = (await once(get({ host, port, agent, path: '/health/live' }), 'response')) as [
      IncomingMessage,
    ]
    assert.equal(reply.statusCode, 200)
    await text(reply)
  }
  const third = connect(port, second)
  t.after(() => third.destroy())
  third.on('error', () => undefined)
  await once(third, 'close')
})

test('a further address sends without delay, as the first does', async (t) => {
  const server = createServer(new FakeNode())
  t.after(() => server.close())
  const addresses = new AllAddresses(server.app.server)
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 })
  await addresses.add(second, port)
  const client = connect(port, second)
  const [socket] = (await once(server.app.server, 'connection')) as [Socket]
  // Node has no getter for the option.
  const option = Object.getOwnPropertySymbols(socket).find(({ description }) => description === 'kSetNoDelay')
  const isSet = option !== undefined && Reflect.get(socket, option)
  client.destroy()
  await addresses.close()
  assert.equal(isSet, true)
})

test('the end of the server waits for replies through each of its addresses', async () => {
  const server = createServer(new FakeNode())
  const [isEnding, areThere] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const hosts = await AllAddresses.of('localhost')
  let count = 0
  server.app.get('/slow', async () => {
    count += 1
    if (count === hosts.length) areThere.resolve()
    await isEnding.promise
    return 'done'
  })
  const { host, port } = await server.listen({ host: 'localhost', port: 0 })
  assert.equal(host, hosts[0])
  const asked = hosts.map(async (each) => {
    const [reply] = (await once(get({ host: each, port, path: '/slow' }), 'response')) as [IncomingMessage]
    return text(reply)
  })
  await areThere.promise
  const end = server.close()
  isEnding.resolve()
  await end
  assert.deepEqual(
    await Promise.all(asked),
    hosts.map(() => 'done'),
  )
})

test('only localhost is more than one address', async () => {
  assert.deepEqual(await AllAddresses.of('0.0.0.0'), ['0.0.0.0'])
})
