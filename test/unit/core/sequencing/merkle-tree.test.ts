import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { MerkleTree, merkleRangePath, merkleRoot } from '../../../../src/core/sequencing/index.ts'
import { atOnce } from '../../../../src/util/steps.ts'

test('a tree that is built in steps has the same root and paths', () => {
  for (let size = 0; size <= 34; size++) {
    const leaves = Array.from({ length: size }, (_, at) => new Uint8Array(at % 3).fill(at))
    const tree = atOnce(MerkleTree.of(leaves, (leaf) => leaf, sha256))
    assert.deepEqual(tree.root, merkleRoot(leaves, sha256))
    for (const count of [1, 2])
      for (let index = 0; index + count <= size; index++)
        assert.deepEqual(tree.path(index, count), merkleRangePath(leaves, { index, count }, sha256))
  }
})
