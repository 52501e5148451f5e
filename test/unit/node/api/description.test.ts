// Tests details of the description that generators of clients need.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNodeWithMetrics } from '../../../support/api-node.ts'

type Json = Readonly<Record<string, unknown>>

function* schemasIn(value: unknown, at = ''): Generator<readonly [string, Json]> {
  if (typeof value !== 'object' || value === null) return
  yield [at, value as Json]
  for (const [name, below] of Object.entries(value)) yield* schemasIn(below, `${at}/${name}`)
}

test('names the size of numbers, and leaves no choice that generated clients cannot make', async (t) => {
  const { get } = callsTo(t, {}, new FakeNodeWithMetrics())
  const document = (await get('/openapi.json')).json()
  for (const [at, { type, format, maximum = Number.POSITIVE_INFINITY, ...rest }] of schemasIn(document)) {
    const types = [type].flat()
    // Without a format, generated clients use a signed 32-bit integer.
    if (types.includes('integer') && Number(maximum) >= 2 ** 31) assert.equal(format, 'int64', at)
    if (types.includes('number')) assert.equal(format, 'double', at)
    if (types.includes('boolean')) assert.ok(!('enum' in rest) && !('const' in rest), at)
    const choice = (rest.anyOf ?? rest.oneOf) as Json[] | undefined
    assert.ok(!Array.isArray(choice) || choice.every((each) => each.type !== 'array'), at)
  }
  const { 200: now, 202: later } = document.paths['/v1/messages'].post.responses
  assert.deepEqual(now.content, later.content)
  const [first] = document.components.schemas.TrieProof.properties.proof.anyOf
  assert.ok('absent' in first.properties)
})

test('declares an optional bearer token for every route that may need one', async (t) => {
  const { components, security, paths } = (await callsTo(t).get('/openapi.json')).json()
  assert.equal(components.securitySchemes.bearerAuth.scheme, 'bearer')
  assert.deepEqual(security, [{ bearerAuth: [] }, {}])
  const exempt = Object.keys(paths).filter((path) => paths[path].get?.security?.length === 0)
  assert.deepEqual(exempt.sort(), ['/health/live', '/health/ready', '/openapi.json'])
})

test('allows further fields in the responses of /v1, and in no request', async (t) => {
  const document = (await callsTo(t, {}, new FakeNodeWithMetrics()).get('/openapi.json')).json()
  for (const [at, { type, properties, additionalProperties }] of schemasIn(document)) {
    // The original's routes never change.
    if (at.startsWith('/paths//get/')) continue
    if (properties === undefined || ![type].flat().includes('object')) continue
    const isRequest = /\/requestBody\/|\/MessageInput$/.test(at)
    assert.equal(additionalProperties === true, !isRequest, at)
  }
})

test('names every operation, and types numeric parameters as integers', async (t) => {
  const { paths } = (await callsTo(t, {}, new FakeNodeWithMetrics()).get('/openapi.json')).json()
  const operations = Object.values<Json>(paths).flatMap((path) => Object.values(path) as Json[])
  const names = operations.flatMap(({ operationId }) => operationId ?? [])
  assert.equal(new Set(names).size, operations.length)
  const numeric = operations
    .flatMap(({ parameters = [] }) => parameters as { name: string; schema: Json }[])
    .filter(({ name }) => ['limit', 'to', 'waitMs', 'maxBytes'].includes(name))
  assert.deepEqual([...new Set(numeric.map(({ schema }) => schema.type))], ['integer'])
})
