// Proofs that need a block which the node has pruned.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chainOf, idsOf, there } from '../../../support/proven-chain.ts'

test('a pruned block has no proofs, and is not taken for a damaged one', async () => {
  const chain = await chainOf([['a'], ['a'], ['a']])
  const { maker, builder } = chain
  const id = there((await idsOf(chain, 1))[0])
  for await (const _ of builder.store.prune({ whole: 2, ids: 1 }));
  assert.equal(await maker.finality(id), undefined)
  assert.equal(await maker.headers({ from: 1, count: 2 }), undefined)
  assert.equal(await maker.namespace('a', { from: 1, count: 2 }), undefined)
  assert.equal(await maker.trie.whole(new Uint8Array(32), 1), 'too-old')
  assert.notEqual(await maker.headers({ from: 2, count: 2 }), undefined)
})
