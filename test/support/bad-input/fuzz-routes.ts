// The HTTP routes as a fuzz target. An input is a request line, a content type and a body. Every reply has to be one
// that the OpenAPI document describes, and none may say that the node failed.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { callsTo } from '../api-calls.ts'
import type { FuzzTarget } from './fuzz.ts'

const json = 'application/json'
const id = 'ab'.repeat(32)
const bits = JSON.stringify(Array.from({ length: 256 }, (_, at) => at % 3 === 0))
const signed = JSON.stringify({
  bytes: [1, 2, 3],
  signature: Array(64).fill(7),
  validator: Array(32).fill(1),
})

/** Real requests to the original's routes and to ours, without the stream, whose reply does not end. */
export const requests: readonly (readonly [line: string, type: string, body: string])[] = [
  ['POST /schedule', json, '{"data":[1,2,3],"timestamp":0}'],
  ['POST /commit', json, signed],
  ['POST /propose', json, signed],
  ['POST /merkle_proof', json, bits],
  ['GET /get/pool', '', ''],
  ['GET /get/commitments', '', ''],
  ['GET /get/block/0', '', ''],
  ['GET /get/block/17', '', ''],
  ['GET /get/height', '', ''],
  ['GET /get/state_root_hash', '', ''],
  ['POST /v1/messages', json, '{"data":"AQID","namespace":"orders","timestamp":7,"expiresAt":99}'],
  ['POST /v1/messages', json, '[{"data":"AQID"},{"data":"","namespace":"a"}]'],
  [
    'POST /v1/messages?receipt=true',
    'application/x-ndjson',
    '{"data":"AQID"}\n{"data":"BA==","timestamp":1}\n',
  ],
  [`GET /v1/messages/${id}`, '', ''],
  [`GET /v1/messages/${id}/proof?trie=true`, '', ''],
  ['GET /v1/blocks?from=0&limit=10', '', ''],
  ['GET /v1/blocks/latest', '', ''],
  ['GET /v1/blocks/0', '', ''],
  ['GET /v1/headers?from=0&count=3', '', ''],
  ['GET /v1/attestations?namespace=a&from=1&to=2', '', ''],
  ['GET /v1/attesters?after=1', '', ''],
  ['GET /v1/namespaces/orders/blocks/1', '', ''],
  ['GET /v1/namespaces/orders/messages?from=1/2&to=3&order=desc', '', ''],
  ['GET /v1/namespace-messages?namespace=a&since=2030-01-31T12:00:00Z', '', ''],
  ['GET /v1/namespaces?prefix=a&after=ab&limit=2', '', ''],
  [
    'GET /v1/usage?namespace=a*&prefix=b&since=0&until=2030-01-31T12:00:00Z&from=1&to=2&after=a&limit=2',
    '',
    '',
  ],
  ['GET /v1/account', '', ''],
  ['GET /v1/selection-proofs?namespace=a*&namespace=b&from=1&to=2', '', ''],
  ['GET /v1/span-proofs?namespace=a&from=1&to=2', '', ''],
  ['GET /v1/namespace-proofs/1?namespace=a/b', '', ''],
  [`GET /v1/trie/${id}/proof?height=1`, '', ''],
  ['GET /v1/status', '', ''],
  ['GET /v1/validators?height=2', '', ''],
  ['GET /v1/validators/sets?after=0', '', ''],
  ['GET /v1/validators/requests', '', ''],
  ['GET /v1/peers', '', ''],
  ['GET /v1/pool', '', ''],
  ['GET /v1/commitments', '', ''],
  ['GET /v1/evidence', '', ''],
  ['GET /v1/genesis', '', ''],
  ['GET /health/ready', '', ''],
  ['GET /openapi.json', '', ''],
]

/** The server is closed when the test ends. */
export function routesTarget(test: TestContext): FuzzTarget {
  const { call } = callsTo(test)
  return {
    name: 'HTTP request',
    corpus: requests.map((parts) => Buffer.from(parts.join('\n'))),
    run: async (bytes) => {
      const [line = '', type = '', ...body] = Buffer.from(bytes).toString('latin1').split('\n')
      const [method = '', url = ''] = line.split(' ', 2)
      const payload = Buffer.from(body.join('\n'), 'latin1')
      // Skips inputs that no socket would carry as a request line or header.
      if ((method !== 'GET' && method !== 'POST') || !/^\/[!-~]*$/.test(url) || !/^[ -~]*$/.test(type)) return
      if (/^\/v1\/(stream|live)|wait=/.test(url)) return
      const headers = type === '' ? {} : { 'content-type': type }
      // `inject` resolves dot segments, and the reply must be checked against the route that it reaches.
      const { pathname, search } = new URL(`http://node${url}`)
      const reply = await call({
        method,
        url: pathname + search,
        headers,
        ...(method === 'POST' ? { payload } : {}),
      })
      assert.ok(reply.statusCode !== 500, `${method} ${url}: ${reply.body}`)
    },
  }
}
