// Every failure of a node is thrown or reported, and never both (protocol CL5).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'

for (const [name, call] of Object.entries({
  'a read': (client) => client.status(),
  'a survey': (client) => client.block('latest'),
  'a send': (client) => client.send({ data: new Uint8Array(1) }),
}))
  test(`${name} that fails at every node throws one failure, and reports the others`, async () => {
    const nodes = ['http://a', 'http://b', 'http://c']
    const told = []
    const fetch = async () => Response.json({}, { status: 403 })
    const client = new Client({ nodes, fetch, onFailure: ({ node }) => told.push(node) })
    await assert.rejects(call(client), ({ node }) => told.push(node) > 0)
    assert.deepEqual(told.sort(), nodes)
  })
