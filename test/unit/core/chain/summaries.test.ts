import assert from 'node:assert/strict'
import { test } from 'node:test'
import { closeSpans, extendSpan, levelsClosedAt, type Span } from '../../../../src/core/chain/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import type { BlockId, Hash } from '../../../../src/core/types/index.ts'

test('NS1: a block closes the levels whose length divides its height, and all at the end of a period', () => {
  const period = { first: 1, last: 3_000_001 }
  const heights = [15, 16, 256, 4_096, 65_536, 2 ** 20, 2 ** 21, period.last]
  assert.deepEqual(
    heights.map((height) => levelsClosedAt(period, height)),
    [0, 1, 2, 3, 4, 5, 5, 5],
  )
})

test('NS3: 16,384 namespaces have a table, and one more leaves its span and those above without one', async () => {
  let pauses = 0
  const tools = { sha256, pause: async () => pauses++ }
  const root = 'ab'.repeat(32) as Hash
  const spanOf = (names: string[]): Span => ({
    firstId: root as BlockId,
    rows: names.sort().map((namespace) => ({ namespace, root, pairs: [] })),
  })
  const full = spanOf(Array.from({ length: 16_384 }, (_, at) => `n${at}`))
  const levelsOf = async (...open: Span[]) => (await closeSpans(open, 3, tools)).leaves.length
  assert.equal(await levelsOf(await extendSpan(full, spanOf(['n7']), tools), spanOf(['other'])), 1)
  assert.ok(pauses > 0, 'a large table is followed by a pause')
  assert.equal(await levelsOf(await extendSpan(full, spanOf(['other']), tools), spanOf([])), 0)
})
