// With eras the chain takes a message again. The index then has all of its places.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkDatabase } from '../../../../src/node/check/check.ts'
import { ChainStore } from '../../../../src/state/storage/index.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { powerChange } from '../../../support/power-change.ts'

const eraBlocks = 4
/** Some places are in runs, and the last in the log. */
const partMessages = 3

test('a message that came again is found at each of its places', async () => {
  const disk = new MemoryStore()
  const chain = await ChainBuilder.create({ validatorCount: 1, store: disk, partMessages })
  const { genesis } = chain
  await chain.addBlock()
  await chain.addBlock({ messages: [powerChange(chain, [1], { protocol: 2, eraBlocks })] })
  const heights: number[] = []
  let id: string | undefined
  for (let time = 0; time < 3; time += 1) {
    while (chain.state.height < 8 + time * eraBlocks) await chain.addBlock()
    const again = aMessage('again', { lastHeight: chain.state.height + eraBlocks })
    const { height, messageIds } = await chain.addBlock({
      messages: [aMessage(`${time}`, { lastHeight: again.lastHeight }), again],
    })
    heights.push(height)
    id ??= messageIds[1]
    assert.equal(messageIds[1], id)
  }
  assert(id !== undefined)
  const ids = [id as MessageId]
  const [first = 0, second = 0, third = 0] = heights
  const places = async (store: ChainStore) =>
    Promise.all(
      [undefined, third, third - 1, second, first, first - 1].map(
        async (upTo) => (await store.messagePositions(ids, upTo))[0]?.height,
      ),
    )
  const due = [third, third, second, second, first, undefined]
  assert.deepEqual(await places(chain.store), due)
  assert.deepEqual(await places(await ChainStore.open({ store: disk, genesis, partMessages })), due)

  const problems = async () => {
    const found = await checkDatabase({
      genesis,
      stored: disk,
      rebuild: async () => new MemoryStore(),
      partMessages,
      fewestEraBlocks: eraBlocks,
    })
    return found.problems.length
  }
  assert.equal(await problems(), 0)
})
