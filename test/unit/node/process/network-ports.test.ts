import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { loadConfig } from '../../../../src/state/home/config.ts'
import { createNetworkHandler } from '../../../../src/node/process/network-ports.ts'
import { askBy } from '../../../support/ask-by.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { aFollower } from '../../../support/follower.ts'

test('a follower that hears only that a block is final fetches it, and those before', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('first')] })
  const { height, blockId } = chain.state
  let asked = 0
  const { replica, failures } = await aFollower(chain, {
    // It would ask by itself at that interval.
    settings: { ...loadConfig({ home: 'none', flags: {}, env: {} }), statusIntervalMs: 3_600_000 },
    transport: {
      peers: () => [{ peerId: 'p', validator: 1 }],
      publish: () => {},
      reportPeer: (_, reason) => assert.fail(reason),
      ask: askBy({
        view: async () => [],
        sets: async () => ({ firstBlock: 1, links: [] }),
        batches: async () => [],
        status: async () => {
          asked += 1
          const { height: finalHeight, blockId: finalBlockId } = chain.state
          const holding = { height: finalHeight + 1, view: 0, commitments: [], views: [] }
          return { genesisHash: chain.genesis.hash, finalHeight, finalBlockId, holding }
        },
        async *blocks(_, { from, count }) {
          for (let at = from; at < from + count; at += 1) yield await chain.readFinal(at)
        },
      }),
    },
  })
  const { onFrame } = createNetworkHandler({ replica: () => replica, sets: replica.sets })
  const reaches = async (wanted: number) => {
    while (replica.head.state.height < wanted && failures.length === 0) await pause(5)
  }
  await reaches(height)
  assert.equal(replica.head.state.blockId, blockId)
  for (const newBlocks of [1, 2, 1]) {
    for (let block = 0; block < newBlocks; block++)
      await chain.addBlock({ messages: [aMessage(`${chain.state.height}`)] })
    const { finalization } = await chain.readFinal(chain.state.height)
    onFrame({ kind: 'certificate', certificate: finalization }, 'p')
    await reaches(chain.state.height)
  }
  assert.deepEqual(failures, [])
  assert.equal(replica.head.state.blockId, chain.state.blockId)
  assert.ok(asked >= 3)
  await replica.stop()
})
