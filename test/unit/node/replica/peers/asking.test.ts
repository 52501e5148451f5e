import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NetworkError } from '../../../../../src/node/network/errors.ts'
import { askPeer, WrongAnswer } from '../../../../../src/node/replica/peers/asking.ts'
import { putBlock } from '../../../../../src/state/storage/block-records.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { aFollower } from '../../../../support/follower.ts'
import { waitFor } from '../../../../support/wait.ts'

const logTo = (events) =>
  Object.fromEntries(['debug', 'info', 'warn', 'error'].map((level) => [level, () => events.push(level)]))

async function outcomeOf(ask) {
  const events = []
  const transport = { reportPeer: () => events.push('reported') }
  await askPeer({ transport, log: logTo(events) }, { peer: 'peer', what: 'block 1' }, async () =>
    ask(),
  ).catch(() => events.push('thrown'))
  return events
}

test("only a failed request counts as a peer's failure", async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('one')] })
  const final = await chain.readFinal(1)
  const rejecting = (error) => () => Promise.reject(error)
  assert.deepEqual(await outcomeOf(rejecting(new NetworkError({ code: 'broken', peer: 'peer' }))), ['debug'])
  assert.deepEqual(await outcomeOf(rejecting(new WrongAnswer('forged'))), ['reported'])
  assert.deepEqual(await outcomeOf(() => undefined.height), ['error'])
  assert.deepEqual(await outcomeOf(rejecting(new Error('a bug'))), ['error'])
  assert.deepEqual(await outcomeOf(() => putBlock({ final, skipped: [{ batch: 9, message: 9 }] })), [
    'thrown',
  ])
})

test('a bug in a download of block sync is logged as an error', async (t) => {
  const chain = await ChainBuilder.create()
  await chain.addBlock()
  const events = []
  const transport = {
    peers: () => [{ peerId: 'p', validator: 1 }],
    publish: () => {},
    ask: (_, name) => (name === 'blocks' ? undefined.height : new Promise(() => {})),
  }
  const { replica } = await aFollower(chain, { transport, log: logTo(events) })
  t.after(() => replica.stop())
  await waitFor('it is logged', () => events.includes('error'))
})
