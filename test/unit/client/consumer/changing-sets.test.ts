// Clients that trust no node follow a chain whose validators change.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VerifiedClient } from '../../../../src/client/index.ts'
import { LightClient } from '../../../../src/client/consumer/index.ts'
import { trustCheckpoint } from '../../../../src/proofs/index.ts'
import { fetchOf } from '../../../support/chain-node.ts'
import { HeaderChain } from '../../../support/chains/header-chain.ts'
import { HeaderNode } from '../../../support/chains/header-node.ts'
import { assertProven } from '../../../support/proven-chain.ts'
import { trustOf } from '../../../support/set-changes.ts'

/** Everybody is replaced within ten blocks. */
function aChain(): HeaderChain {
  const chain = new HeaderChain()
  for (const person of [0, 1, 2, 3]) chain.add().add({ powers: { [person]: 0, [person + 4]: 1 } })
  return chain.add().add()
}

function nodeOf(chain: HeaderChain) {
  const node = new HeaderNode(chain)
  const nodes = { 'http://a': node }
  return { node, options: { trust: trustOf(chain.genesis), nodes: ['http://a'], fetch: fetchOf(nodes) } }
}

test('a light client learns of each change when a header names it', async () => {
  const { node, options } = nodeOf(aChain())
  const light = new LightClient({ ...options, pageBlocks: 3 })
  const heights: number[] = []
  for (let page = await light.nextHeaders(); page.length > 0; page = await light.nextHeaders())
    heights.push(...page.map(({ header }) => header.height))
  assert.deepEqual(heights, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
  assert.deepEqual(node.askedAfter, [0, 9])
  assert.equal(light.trust.sets.length, 5)
  node.chain.add({ powers: { 4: 0, 8: 1 } })
  for (let block = 0; block < 3; block++) node.chain.add()
  await light.nextHeaders()
  await light.nextHeaders()
  assert.equal(light.tip.height, 14)
})

test('a light client begins at a checkpoint and asks for no change before it', async () => {
  const chain = aChain()
  const { options } = nodeOf(chain)
  const first = new LightClient({ ...options, pageBlocks: 7 })
  await first.nextHeaders()
  const stored = JSON.stringify(first.checkpoint)
  const { node, options: others } = nodeOf(chain)
  const verdict = trustCheckpoint({ trust: options.trust, checkpoint: stored })
  assertProven(verdict)
  const second = new LightClient({ ...others, trust: verdict.trust })
  const headers = await second.nextHeaders()
  assert.deepEqual(
    headers.map(({ header }) => header.height),
    [8, 9, 10],
  )
  assert.deepEqual(node.askedAfter, [7, 9])
})

test('a client keeps the proof as refused where the node proves no change', async () => {
  const { node, options } = nodeOf(aChain())
  node.tellsSets = false
  const client = new VerifiedClient(options)
  await assert.rejects(client.headers({ from: 9 }), { code: 'bad-proof', message: /other-validators/ })
  node.tellsSets = true
  assert.equal((await client.headers({ from: 9 }))?.block.header.height, 10)
})
