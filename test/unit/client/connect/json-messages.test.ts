// Messages that are given as `json`. python/tests/test_json_messages.py checks the same vectors.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consumedOf, outgoingOf } from '../../../../src/client/connect/messages.ts'
import { connect, messageFromText, messageToText, readJson, senderOfSeed } from '../../../../src/index.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { provenChain } from '../../../support/proven-chain.ts'
import vectors from '../../../vectors/written-json.json' with { type: 'json' }

const textOf = (json: unknown) => Buffer.from(outgoingOf({ json }).data).toString()

test('json has the bytes of the vectors, and readers get the same value', () => {
  for (const { value, data } of vectors.values) {
    assert.equal(textOf(JSON.parse(value)), data)
    assert.equal(JSON.stringify(readJson(data)), data)
  }
  assert.equal(textOf({ at: new Date(0), note: undefined }), '{"at":"1970-01-01T00:00:00.000Z"}')
  const stored = messageFromText(messageToText({ namespace: 'a', json: [1] }))
  assert.deepEqual(readJson(stored.data), [1])
})

test('json that would not arrive unchanged is refused with its path', () => {
  for (const value of vectors.refused) assert.throws(() => textOf(JSON.parse(value)), /^RangeError: json/)
  const lossy = [NaN, 1n, new Map(), new Set(), Buffer.of(1), new Date(NaN), undefined, () => {}, Symbol()]
  for (const value of lossy) assert.throws(() => textOf({ legs: [0, value] }), /Error: json\.legs\[1\]: .*; /)
  const circular = { self: {} }
  circular.self = circular
  assert.throws(() => textOf(circular), /circular/)
})

test('a connection sends and signs json, and names the remedy for a mistaken message', async () => {
  const node = new ChainNode(await provenChain({ validatorCount: 1 }))
  const diseq = await connect({
    nodes: 'http://a',
    fetch: fetchOf({ 'http://a': node }),
    trust: node.chain.trust,
    sender: senderOfSeed(new Uint8Array(32)),
  })
  await diseq.send({ namespace: 'a', json: { id: 1 } })
  await diseq.sendMany([{ namespace: 'a', json: { id: 2 } }])
  await diseq.send(await diseq.sign({ namespace: 'a', json: { id: 3 } }))
  const entry = consumedOf({ kind: 'message', data: Buffer.from('{"id":4}') })
  await diseq.send(entry)
  assert.deepEqual(
    node.waiting.map(({ data }) => Buffer.from(data).subarray(-8).toString()),
    [1, 2, 3, 4].map((id) => `{"id":${id}}`),
  )
  await assert.rejects(diseq.send({ data: { px: 1 } }), /pass it as json instead of data/)
  await assert.rejects(diseq.send({ data: 'a', json: 1 }), /both data and json/)
  await assert.rejects(diseq.send({ namespace: 'a' }), /needs data or json/)
  const signing = diseq.sign({ data: 'a' })
  await assert.rejects(diseq.send(signing), /got a promise; await .* sign/)
  await assert.rejects(diseq.send([signing]), /got a promise; await .* sign/)
  await signing
  await assert.rejects(diseq.close({ timeoutMs: 0 }), { code: 'timeout' })
})
