// Proofs under a forest of tries. Absence from some tries must never pass for absence from more.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { dataKey, verifyProof, verifyTrie, verifyTrieRange } from '../../../src/proofs/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { hashBranch, hashLeaf, hashRoot } from '../../support/forest-model.ts'
import { assertProven, provenChain } from '../../support/proven-chain.ts'

const keyOf = (text) => dataKey(new TextEncoder().encode(text))

/** Block h has the data `block h`, and each trie has `fullTrieLeaves` blocks. */
async function aForest(blocks, fullTrieLeaves) {
  const chain = await provenChain({ rules: { protocol: 3 }, fullTrieLeaves, validatorCount: 1 })
  await chain.builder.addBlocksUpTo(blocks)
  const client = new Client({ nodes: ['http://a'], fetch: fetchOf({ 'http://a': new ChainNode(chain) }) })
  return { ...chain, client }
}

/** The original's `verify_merkle_proof`: hashes the path upwards, putting each hash into the side of the node above. */
function originalRoot(nodes) {
  let [hash, isRight] = [null, false]
  for (const [edge, { Root, Branch, Leaf }] of nodes.toReversed()) {
    const { left, right } = { ...(Root ?? Branch), [isRight ? 'right' : 'left']: hash }
    hash = Leaf
      ? hashLeaf(Leaf.key, Leaf.data)
      : Root
        ? hashRoot(left, right)
        : hashBranch(Branch.key, left, right)
    isRight = edge
  }
  return hash.toString('hex')
}

const forest = await aForest(20, 3)

test("every message has a proof against the latest root, which the original's verifier accepts too", async () => {
  const { client, trust, builder } = forest
  for (let height = 1; height <= 20; height += 1) {
    const key = keyOf(`block ${height}`)
    const proof = await client.trieProof(key)
    const verdict = verifyTrie({ trust, proof, key, height: 20 })
    assertProven(verdict)
    assert.equal(new TextDecoder().decode(verdict.data), `block ${height}`)
    assert.equal(originalRoot(proof.proof.nodes), builder.state.stateRoot)
  }
})

test('absence holds only with a path in every trie, in order', async () => {
  const { client, trust } = forest
  for (const height of [3, 4, 7, 13, 16, 20]) {
    const whole = await client.trieProof(keyOf('never'), { height })
    const paths = [...(whole.proof.earlier ?? []), whole.proof.nodes]
    assert.equal(paths.length, Math.ceil(height / 3))
    const withPaths = (chosen, type = whole.type) => {
      const earlier = chosen.length > 1 ? { earlier: chosen.slice(0, -1) } : {}
      return {
        ...whole,
        type,
        proof: { absent: true, key: whole.proof.key, nodes: chosen.at(-1), ...earlier },
      }
    }
    for (let subset = 1; subset < 2 ** paths.length; subset += 1) {
      const indexes = [...paths.keys()].filter((at) => (subset >> at) & 1)
      const chosen = indexes.map((at) => paths[at])
      assert.equal(verifyProof({ trust, proof: withPaths(chosen) }).ok, chosen.length === paths.length)
      const range = verifyTrieRange({ trust, proof: withPaths(chosen, 'diseq/1/trie-range-proof') })
      assert.equal(range.ok, indexes.at(-1) - indexes[0] === indexes.length - 1)
      if (range.ok)
        assert.deepEqual(
          [range.from, range.to],
          [3 * indexes[0] + 1, Math.min(height, 3 * indexes.at(-1) + 3)],
        )
    }
    assert.equal(verifyProof({ trust, proof: withPaths([...paths, paths.at(-1)]) }).ok, false)
    assert.equal(verifyProof({ trust, proof: withPaths(paths.toReversed()) }).ok, paths.length === 1)
  }
})

test('absence from a range passes for nothing more', async () => {
  const { client, trust } = forest
  const key = keyOf('block 2')
  const proof = await client.trieRangeProof(key, { from: 5, to: 10 })
  const verdict = verifyTrieRange({ trust, proof, key, from: 5, to: 10 })
  assertProven(verdict)
  assert.deepEqual([verdict.kind, verdict.data, verdict.from, verdict.to], ['trieRange', undefined, 4, 12])
  assert.equal(verifyTrie({ trust, proof, key }).reason, 'other-type')
  assert.equal(
    verifyTrie({ trust, proof: { ...proof, type: 'diseq/1/trie-proof' }, key }).reason,
    'not-absent',
  )
  for (const range of [{ from: 3 }, { to: 13 }, { from: 13 }])
    assert.equal(verifyTrieRange({ trust, proof, ...range }).reason, 'other-range')
  const found = await client.trieRangeProof(key, { from: 3 })
  assert.notEqual(verifyTrieRange({ trust, proof: found, from: 3 }).data, undefined)
  assert.equal(verifyTrieRange({ trust, proof: found, from: 4 }).reason, 'other-range')
  assert.equal(await client.trieRangeProof(key, { from: 21 }), undefined)
})

test('a path cut short, or a head with other heights, proves nothing', async () => {
  const { client, trust } = forest
  const proof = await client.trieRangeProof(keyOf('block 20'), { from: 4, to: 4 })
  const { nodes } = proof.proof
  const verify = (changed) =>
    verifyProof({ trust, proof: { ...proof, proof: { ...proof.proof, nodes: changed } } })
  assertProven(verify(nodes))
  for (let length = 0; length < nodes.length; length += 1)
    assert.equal(verify(nodes.slice(0, length)).ok, false)
  const forged = structuredClone(nodes)
  forged.find(([, node]) => node.Branch?.key.length === 16)[1].Branch.key[15] = 20
  assert.equal(verify(forged).detail, 'hash-mismatch')
})

test('past 128 tries a node refuses to prove absence at once, and proves it range by range', async () => {
  const { client, trust } = await aForest(130, 1)
  const key = keyOf('never')
  assertProven(verifyTrie({ trust, proof: await client.trieProof(key, { height: 128 }) }))
  await assert.rejects(client.trieProof(key), { code: 'refused', message: /--from/ })
  assertProven(verifyTrie({ trust, proof: await client.trieProof(keyOf('block 1')) }))
  const ranges = []
  for (let from = 1; from <= 130; from = ranges.at(-1) + 1)
    ranges.push(verifyTrieRange({ trust, proof: await client.trieRangeProof(key, { from }), from }).to)
  assert.deepEqual(ranges, [128, 130])
})

test('the data of other messages in a proof of absence is bounded', async () => {
  const { builder, maker, trust } = await aForest(0, 1)
  for (let height = 1; height <= 16; height += 1)
    await builder.addBlock({ messages: [aMessage(`${height}`.padEnd(250_000))] })
  // A path ends at the only leaf of its trie if both keys start with the same bit.
  const keys = [new Uint8Array(32), new Uint8Array(32).fill(255)]
  const results = await Promise.all(keys.map((key) => maker.trie.whole(key)))
  const proof = await maker.trie.range(keys[results.indexOf('too-large')], { from: 1 })
  assert.ok(verifyTrieRange({ trust, proof }).to < 16)
})
