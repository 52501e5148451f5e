import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { sha256 } from '../../../../src/core/crypto/portable/index.ts'
import {
  blockDigest,
  foldDigest,
  protocolOfSpans,
  spanLeaf,
  spanLengths,
  spanNamespace,
} from '../../../../src/core/sequencing/spans.ts'
import type { BlockId, Hash } from '../../../../src/core/types/index.ts'

const a = 'aa'.repeat(32) as Hash
const b = 'bb'.repeat(32) as Hash
const hashOf = (...hex: string[]) => hash('sha256', Buffer.from(hex.join(''), 'hex'))

test('the digests and the leaf of a span hash the specified bytes', () => {
  assert.equal(
    blockDigest({ height: 0x1_0000_0002, time: 3, count: 4, root: a }, sha256),
    hashOf('00', '0000000100000002', '0000000000000003', '00000004', a),
  )
  assert.equal(foldDigest(a, b, sha256), hashOf('01', a, b))
  assert.deepEqual(spanLeaf({ level: 2, firstId: a as string as BlockId, size: 7, root: b }, sha256), {
    namespace: 'diseq/span/2',
    count: 0,
    root: hashOf(a, '00000007', b),
  })
})

test('protocol 4 has five levels of spans, each 16 times as long as the one below', () => {
  assert.equal(protocolOfSpans, 4)
  assert.deepEqual(
    spanLengths.map((length, at) => [spanNamespace(at + 1), length]),
    [1, 2, 3, 4, 5].map((level) => [`diseq/span/${level}`, 16 ** level]),
  )
})
