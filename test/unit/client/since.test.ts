// The `since` of a resend is the lowest height of its acknowledgements, and of every status read meanwhile (protocol CL8).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { Copies, unansweredCopy } from '../../../src/client/writing/copies.ts'

/** A client of one node, which loses its pending messages whenever `instance` changes. */
function setUp() {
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
  return { node, client: new Client({ nodes: ['http://a'], fetch }) }
}

for (const [finalHeight, since] of [
  [2, 3],
  [450, 400],
])
  test(`after a status at block ${finalHeight}, a message acknowledged at 400 is resent since ${since}`, async () => {
    const { node, client } = setUp()
    await client.send({ data: Uint8Array.of(1) })
    node.finalHeight = finalHeight
    await client.status()
    Object.assign(node, { instance: 2, finalHeight: 499, sinces: [] })
    await client.send({ data: Uint8Array.of(2) })
    assert.deepEqual(node.sinces, [since, 500])
  })

test('a status leaves no trace once the only request is refused', () => {
  const [copies, request] = [new Copies(), unansweredCopy(400, 0)]
  copies.begin(request)
  copies.noteStatus(3)
  assert.equal(copies.oldest.height, 3)
  copies.end(request)
  assert.equal(copies.mayExist, false)
  copies.noteStatus(3)
  copies.begin(request)
  assert.equal(copies.oldest.height, 400)
})
