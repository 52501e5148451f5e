import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sha256, sha256Hex } from '../../../../src/core/crypto/native/hash.ts'
import { merkleRootOfIds } from '../../../../src/core/crypto/native/merkle-lanes.ts'
import { namespaceRoot, sequenceRoot } from '../../../../src/core/sequencing/roots.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'

describe('the root of ids, four hashes at a time', () => {
  it('is that of one hash after another, for every number of leaves', () => {
    const ids = Array.from({ length: 300 }, (_, index) => sha256Hex(Uint8Array.of(index >> 8, index)))
    for (let count = 0; count <= ids.length; count += 1) {
      const some = ids.slice(0, count) as string[] as MessageId[]
      assert.equal(merkleRootOfIds(some), sequenceRoot(some, sha256), `${count} ids`)
      const pairs = some.map((id, at) => ({ id, index: at * 14_000_001 }))
      const indexes = pairs.map(({ index }) => index)
      assert.equal(merkleRootOfIds(some, indexes), namespaceRoot(pairs, sha256), `${count} pairs`)
    }
  })

  it('refuses what is no id', () => {
    const id = '0f'.repeat(32)
    for (const text of ['', '0f', id.slice(1), `${id}0f`, `${id.slice(2)}zz`]) {
      assert.throws(() => merkleRootOfIds([id, text]), RangeError)
    }
  })
})
