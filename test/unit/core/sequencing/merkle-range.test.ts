import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  MerkleTree,
  merklePath,
  merkleRangePath,
  merkleRoot,
  verifyMerkleLeaves,
  verifyMerkleRange,
} from '../../../../src/core/sequencing/index.ts'
import { atOnce } from '../../../../src/util/steps.ts'
import { fc } from '../../../support/fast-check.ts'
import { sha256 } from './builders.ts'

const leavesOf = (count: number): Uint8Array[] =>
  Array.from({ length: count }, (_, index) => new TextEncoder().encode(`leaf ${index}`))

test('every range of every tree up to 17 leaves is proven, at its place and in its tree only', () => {
  for (let size = 1; size <= 17; size += 1) {
    const leaves = leavesOf(size)
    const root = merkleRoot(leaves, sha256)
    for (let index = 0; index < size; index += 1) {
      for (let count = 1; index + count <= size; count += 1) {
        const path = merkleRangePath(leaves, { index, count }, sha256)
        const range = { root, leaves: leaves.slice(index, index + count), index, size, path, sha256 }
        assert(verifyMerkleRange(range), `${index}+${count} of ${size}`)
        assert(!verifyMerkleRange({ ...range, index: index + 1 }))
        assert(!verifyMerkleRange({ ...range, leaves: range.leaves.toReversed() }) || count === 1)
        assert(!verifyMerkleRange({ ...range, path: [...path, root] }))
        assert(path.length === 0 || !verifyMerkleRange({ ...range, path: path.slice(1) }))
        assert(count === 1 || !verifyMerkleRange({ ...range, leaves: range.leaves.slice(1) }))
      }
    }
  }
})

test('the path of one leaf is the inclusion path of RFC 9162', () => {
  const leaves = leavesOf(11)
  for (const index of leaves.keys()) {
    assert.deepEqual(merkleRangePath(leaves, { index, count: 1 }, sha256), merklePath(leaves, index, sha256))
  }
})

test('leaves that are not next to each other are no range', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 3, max: 12 }), fc.nat(), fc.nat(), (size, first, second) => {
      const leaves = leavesOf(size)
      const [a, b] = [first % size, second % size]
      fc.pre(b !== a + 1)
      const root = merkleRoot(leaves, sha256)
      const chosen = [a, b].map((at) => leaves[at] ?? new Uint8Array())
      for (let index = 0; index + 2 <= size; index += 1) {
        const path = merkleRangePath(leaves, { index, count: 2 }, sha256)
        assert(!verifyMerkleRange({ root, leaves: chosen, index, size, path, sha256 }))
      }
    }),
  )
})

test('an impossible range is a wrong call when making a path, and refused when checking one', () => {
  const leaves = leavesOf(3)
  for (const range of [
    { index: 3, count: 1 },
    { index: 2, count: 2 },
    { index: 0, count: 0 },
    { index: -1, count: 1 },
    { index: 0.5, count: 1 },
  ]) {
    assert.throws(() => merkleRangePath(leaves, range, sha256), RangeError)
  }
  const root = merkleRoot(leaves, sha256)
  const none = { root, leaves: [], index: 0, size: 3, path: [], sha256 }
  assert(!verifyMerkleRange(none))
  assert(!verifyMerkleRange({ ...none, leaves, size: 2 }))
  assert(!verifyMerkleRange({ ...none, leaves, size: 2 ** 32 }))
  assert(verifyMerkleRange({ ...none, leaves }))
})

test('every set of leaves has a multiproof, which holds for no other set', () => {
  for (let size = 1; size <= 7; size++) {
    const all = Array.from({ length: size }, (_, at) => Uint8Array.of(at))
    const tree = atOnce(MerkleTree.of(all, (leaf) => leaf, sha256))
    const indexesOf = (mask: number) => [...all.keys()].filter((at) => (mask >> at) & 1)
    for (let mask = 1; mask < 2 ** size; mask++) {
      const indexes = indexesOf(mask)
      const leaves = indexes.map((at) => Uint8Array.of(at))
      const claim = { root: merkleRoot(all, sha256), leaves, size, path: tree.multiproof(indexes), sha256 }
      for (let other = 0; other < 2 ** size; other++)
        assert.equal(verifyMerkleLeaves({ ...claim, indexes: indexesOf(other) }), other === mask)
    }
  }
})
