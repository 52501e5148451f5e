// A node whose operator trusts a block from elsewhere takes no other one at its height, and stops where it meets one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { Checkpoint } from '../../../src/types/index.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { aFollower } from '../../support/follower.ts'

/** Chains of one genesis. */
async function aChain(...texts: readonly string[]) {
  const chain = await ChainBuilder.create()
  for (const text of texts) await chain.addBlock({ messages: [aMessage(text)] })
  return chain
}

async function checkpointAt(chain: ChainBuilder, height: number): Promise<Checkpoint> {
  const { block } = await chain.readFinal(height)
  return { height, blockId: block.id, from: 1, set: chain.state.set }
}

/** Height at which it stays, and its first failure. */
async function endOf({ replica, failures }: Awaited<ReturnType<typeof aFollower>>, height: number) {
  while (replica.head.state.height < height && failures.length === 0) await pause(5)
  await replica.stop()
  return { height: replica.head.state.height, failure: failures[0] }
}

test('a chain with the trusted block is taken, before and after it', async () => {
  const chain = await aChain('one', 'two', 'three')
  const node = await aFollower(chain, { checkpoint: await checkpointAt(chain, 2) })
  assert.equal(node.replica.bestKnownHeight, 2, 'the block is final, whatever peers say')
  assert.deepEqual(await endOf(node, 3), { height: 3, failure: undefined })
})

test('another final block at its height ends the node, and is not stored', async () => {
  const [chain, other] = [await aChain('one', 'two', 'three'), await aChain('one', 'else', 'three')]
  const { height, failure } = await endOf(
    await aFollower(other, { checkpoint: await checkpointAt(chain, 2) }),
    3,
  )
  assert.equal(height, 1)
  assert.match(
    String(failure),
    /has block [0-9a-f]{64} at height 2, but .* finalized block [0-9a-f]{64} there/,
  )
})

test('so does the trusted block itself where the node has another one before it, and nobody is blamed', async () => {
  const [chain, other] = [await aChain('one', 'two', 'three'), await aChain('else')]
  const { store } = other
  const node = await aFollower(chain, { store, checkpoint: await checkpointAt(chain, 2) })
  const { height, failure } = await endOf(node, 3)
  assert.equal(height, 1)
  assert.match(String(failure), /that block does not follow this node's block 1/)
  assert.deepEqual(node.reports, [])
})
