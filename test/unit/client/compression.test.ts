import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'

test('only a node on this machine is asked for responses without compression', async () => {
  for (const [node, encoding] of [
    ['http://127.0.0.1:8080', 'identity'],
    ['http://localhost:8080/', 'identity'],
    ['http://[::1]:8080', 'identity'],
    ['http://127.0.0.1:8080/proxied', null],
    ['https://localhost', null],
    ['http://localhost.example.com', null],
    ['http://10.0.0.1:8080', null],
  ]) {
    const asked = []
    const fetch = async (_, { headers }) => {
      asked.push(new Headers(headers).get('accept-encoding'))
      return new Response('', { status: 403 })
    }
    await assert.rejects(new Client({ nodes: [node], fetch }).status(), /403/)
    assert.deepEqual(asked, [encoding], node)
  }
})
