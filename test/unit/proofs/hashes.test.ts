import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '#crypto'
import { sha256 as portableSha256 } from '../../../src/core/crypto/portable/hash.ts'
import { idOfEncoded, rootOfBlock, rootOfNamespace } from '../../../src/proofs/hashes.ts'

test("the fast hashes equal those of a user's SHA-256, which then computes every one of them", () => {
  for (const count of [1, 63, 64, 65, 127, 1_000]) {
    let calls = 0
    const counting = (bytes) => {
      calls += 1
      return portableSha256(bytes)
    }
    const [own, builtIn] = [counting, sha256].map((hash) => {
      const trust = { sha256: hash }
      const ids = Array.from({ length: count }, (_, at) => idOfEncoded(trust, Uint8Array.of(at >> 8, at)))
      const pairs = ids.map((id, at) => ({ id, index: 2 ** 32 - 3 * (count - at) }))
      return [ids, rootOfBlock(trust, ids), rootOfNamespace(trust, pairs)]
    })
    assert.deepEqual(builtIn, own)
    assert.equal(calls, count + 2 * (2 * count - 1))
  }
})
