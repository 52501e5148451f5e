// A write's `since` is the block after the anchor at its first attempt (protocol CL8).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { abandonSends, Client } from '../../../src/client/client.ts'

/** A client of one node, which loses its pending messages whenever `instance` changes. */
function setUp(options = {}) {
  const node = { instance: 1, finalHeight: 399, sinces: [] as number[] }
  const fetch = async (address, { body, headers: sent }) => {
    const { pathname, searchParams } = new URL(address)
    const { instance, finalHeight, sinces } = node
    const headers = { 'diseq-node': 'a', 'diseq-instance': `${instance}` }
    if (pathname === '/v1/status') return Response.json({ finalHeight, isReady: true }, { headers })
    if ((sent['diseq-node'] ?? `a/${instance}`) !== `a/${instance}`)
      return Response.json({ type: 'urn:diseq:problem:other-node' }, { status: 412, headers })
    const input = JSON.parse(body)
    if (pathname !== '/v1/messages')
      return Response.json({ messages: input.ids.map((id) => ({ id, state: 'unknown' })) }, { headers })
    sinces.push(Number(searchParams.get('since')))
    return Response.json(
      { ids: input.map(({ data }) => data) },
      { status: 202, headers: { ...headers, 'diseq-min-height': `${finalHeight + 1}` } },
    )
  }
  return { node, client: new Client({ nodes: ['http://a'], fetch, ...options }) }
}

test('a first request has a since, and a resend keeps it', async () => {
  const { node, client } = setUp()
  await client.send({ data: Uint8Array.of(1) }, { isGroup: true })
  Object.assign(node, { instance: 2, finalHeight: 499 })
  await client.send({ data: Uint8Array.of(2) }, { isGroup: true })
  // The second message has met the old link, whose 412 need not have been the only attempt behind a proxy.
  assert.deepEqual(node.sinces, [400, 400, 400])
  await client.send({ data: Uint8Array.of(3) })
  assert.equal(node.sinces.at(-1), 500)
})

test('a node that is behind the anchor gets no write', async () => {
  const { node, client } = setUp({ busyTimeoutMs: 0 })
  await client.send({ data: Uint8Array.of(1) })
  Object.assign(node, { instance: 2, finalHeight: 398 })
  await assert.rejects(client.send({ data: Uint8Array.of(2) }), {
    code: 'busy',
    message: /lacks final block 399/,
  })
  abandonSends(client)
  assert.deepEqual(node.sinces, [400])
})
