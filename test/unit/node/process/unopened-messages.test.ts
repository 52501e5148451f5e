import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { UnopenedMessages } from '../../../../src/node/process/unopened-messages.ts'
import { ValidatorSets } from '../../../../src/node/replica/index.ts'
import type { Message } from '../../../../src/core/types/index.ts'
import { powerChange } from '../../../support/power-change.ts'
import { there } from '../../../support/proven-chain.ts'
import { waitFor } from '../../../support/wait.ts'
import { callFor, deadline, World } from '../../client/sealed/world.ts'

/** Validator 3 leaves after these bids, each in its own block. */
async function afterRemoval(t: TestContext, deadlines: readonly number[]) {
  const world = await World.make()
  const { builder } = world.chain
  const { genesis, store } = builder
  const bids: Message[] = []
  for (const opensAt of deadlines) {
    bids.push(await world.bid('an offer', { opensAt }))
    await world.block(there(bids.at(-1)))
  }
  await world.block(powerChange(builder, [1, 1, 1, 0]))
  await world.block(callFor(await world.bid('never sent')))
  await world.block(await world.bid('for the next set'))
  let bookmark: readonly number[] = []
  /** A node that starts now. */
  const start = async (heldBytesMax = 1e6) => {
    const unopened = new UnopenedMessages({
      ...{ genesis, store, heldBytesMax, votingKey: there(genesis.validators[3]).votingKey },
      sets: await ValidatorSets.of(genesis, store),
      bookmarkOf: () => ({
        read: async () => [...bookmark],
        save: async (numbers) => {
          bookmark = numbers
        },
      }),
      log: { warn: ({ error }: { error?: unknown }) => assert.ifError(error) },
    })
    t.after(() => unopened.stop())
    assert.deepEqual(unopened.state, { searchedPercent: 0 })
    return (expected: UnopenedMessages['state']) => {
      unopened.wake()
      return waitFor(`it reports ${JSON.stringify(expected)}`, () =>
        isDeepStrictEqual(unopened.state, expected),
      )
    }
  }
  const open = async (at: number) => {
    world.timeMs = deadline + 1_000
    await world.block(callFor(there(bids[at])))
    for (const _ of [1, 2]) await world.work()
    await world.block()
  }
  return { start, open, resumesAt: () => bookmark[0] }
}

test("a former validator counts its sets' placed messages until they are opened, across restarts", async (t) => {
  const { start, open, resumesAt } = await afterRemoval(t, [1, deadline, deadline + 5])
  const reports = await start()
  await reports({ count: 2, lastDeadline: deadline + 5, isPartial: false })
  await open(1)
  await reports({ count: 1, lastDeadline: deadline + 5, isPartial: false })
  await waitFor('it would resume at the unopened one', () => resumesAt() === 3)
  const restarted = await start()
  await restarted({ count: 1, lastDeadline: deadline + 5, isPartial: false })
  await open(2)
  await restarted(undefined)
})

test('messages that do not fit in memory are counted once the earlier ones are opened', async (t) => {
  const { start, open } = await afterRemoval(t, [deadline, deadline + 5])
  const reports = await start(1)
  await reports({ count: 1, lastDeadline: deadline, isPartial: true })
  await open(0)
  await reports({ count: 1, lastDeadline: deadline + 5, isPartial: true })
  await open(1)
  await reports(undefined)
})
