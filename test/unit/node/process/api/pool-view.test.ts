import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolPorts } from '../../../../../src/node/process/api/pool-view.ts'
import type { ChainReplica } from '../../../../../src/node/replica/index.ts'

test('the whole pool is listed in steps, and a message that enters a batch meanwhile is not lost', async () => {
  const messageIds = Array.from({ length: 3_200 }, (_, at) => `id${at}`)
  const batch = { id: 'batch', messageIds, messages: messageIds.map(() => ({})) }
  let logged = [{ id: 'logged' }]
  const mempool = {
    oldest: () => [{ batch, receivedAt: 0 }],
    hasMessage: () => true,
    logged: { all: () => logged },
    stats: () => ({ messages: 3_201, bytes: 0 }),
  }
  const replica = { mempool, core: { commitments: new Map() }, onPooled: () => {} } as unknown as ChainReplica
  let steps = 0
  const pause = async () => {
    steps += 1
    if (steps > 1) logged = []
  }
  const ports = poolPorts({ replica, poolMaxBytes: 0 })
  const { messages } = await ports.wholePool({ pageShare: 1, isDue: () => true, pause })
  assert.deepEqual(
    messages.map(({ id }) => id),
    [...messageIds, 'logged'],
  )
  assert.ok(steps >= 100)
})
