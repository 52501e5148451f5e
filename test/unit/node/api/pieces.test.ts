import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import type { Turn } from '../../../../src/node/api/budget/read-budget.ts'
import { Compressor } from '../../../../src/node/api/compression.ts'
import { jsonBytes, jsonPieces, onDemand } from '../../../../src/node/api/pieces.ts'
import { unpaced } from '../../../../src/util/steps.ts'
import { fc } from '../../../support/fast-check.ts'
import { Random } from '../../../support/random.ts'
import { testSeed } from '../../../support/seed.ts'

test('the pieces of a value are the text of JSON.stringify', async () => {
  const isSame = (value: unknown) => assert.equal([...jsonPieces(value)].join(''), JSON.stringify(value))
  await fc.assert(fc.property(fc.jsonValue(), isSame))
  isSame({ a: undefined, b: [undefined, [], {}], c: new Date(0), d: Array(10_000).fill(7), next: null })
})

test('a long list is written in short pieces', async () => {
  const items = Array.from({ length: 20_000 }, (_, index) => ({ index, text: 'ü'.repeat(20) }))
  const pieces = [...jsonPieces({ blocks: [{ items }] })]
  assert.ok(Math.max(...pieces.map(({ length }) => length)) < 40_000)
  const bytes = await jsonBytes({ items: onDemand(items, (item) => item) }, unpaced)
  assert.equal(String(bytes), JSON.stringify({ items }))
})

test('compression is charged to its turn, and only once for the same response', async () => {
  const compressor = new Compressor()
  let spentMs = 0
  const spend = (costMs: number) => {
    spentMs += costMs
  }
  const turn: Turn = { ...unpaced, spend, end: () => undefined }
  const source = new Random(testSeed)
  const random = Buffer.from(Uint8Array.from({ length: 300_000 }, () => source.below(256))).toString('base64')
  for (const text of [random, `${random}!`, 'abc'.repeat(100_000), 'short']) {
    const before = spentMs
    const compressed = await compressor.gzip(Buffer.from(text), turn)
    assert.equal(String(gunzipSync(compressed)), text)
    const after = spentMs
    assert.ok(after > before)
    assert.equal(await compressor.gzip(Buffer.from(text), turn), compressed)
    assert.equal(spentMs, after)
  }
})
