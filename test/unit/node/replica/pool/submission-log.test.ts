// O6: small requests are acknowledged after one write, and published together.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { isTrailer } from '../../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { PendingKeys } from '../../../../../src/node/process/api/trie-view.ts'
import { PoolWork } from '../../../../../src/node/replica/pool/pool-work.ts'
import { keyOf } from '../../../../../src/core/trie/index.ts'
import { aLogEntry, ChainBuilder } from '../../../../support/chain-builder.ts'
import { fc } from '../../../../support/fast-check.ts'
import { aPoolNode } from '../../../../support/submissions.ts'

const slow = { blockPace: { intervalMs: 1_000 } }
const messageOf = (timestamp, namespace = 'a') => ({ namespace, timestamp, data: Uint8Array.of(timestamp) })
const numbersIn = ({ messages }) =>
  messages.filter((each) => !isTrailer(each)).map(({ timestamp }) => timestamp)

/** A node that has just published message 0, so that no batch is due. */
async function aBusyNode(options = {}) {
  const node = await aPoolNode({ ...slow, ...options })
  await node.submissions.submit([messageOf(0)])
  return node
}

test('each acknowledgement takes one write, no signature and no time, and the messages then share one batch', async (t) => {
  const { submissions, store, published, clock, mempool, keys } = await aBusyNode()
  const signatures = t.mock.method(keys, 'signBatch')
  const writes = t.mock.method(store, 'saveStep')
  for (let number = 1; number <= 20; number++) {
    const { ids } = await submissions.submit([messageOf(number)])
    assert.ok(mempool.hasMessage(ids[0]))
    assert.equal((await store.loadLog()).length, number)
  }
  assert.equal(published.length, 1)
  await clock.pass(125)
  assert.deepEqual(published.map(numbersIn), [[0], Array.from({ length: 20 }, (_, at) => at + 1)])
  assert.deepEqual(mempool.oldest(9)[1].after, [published[0].id])
  assert.deepEqual([writes.mock.callCount(), signatures.mock.callCount()], [20, 1])
})

test('the write that saves the batch empties the log', async () => {
  const { submissions, store, published, clock, batches } = await aBusyNode()
  for (const number of [1, 2]) await submissions.submit([messageOf(number)])
  await clock.pass(125)
  await batches.save()
  assert.deepEqual(await store.loadLog(), [])
  assert.deepEqual(
    (await store.loadPool()).map(({ batch }) => batch.id),
    published.map(({ id }) => id),
  )
})

test('a vote does not wait for an append, whose entry a later write deletes', async (t) => {
  const { submissions, store, batches, published } = await aBusyNode()
  const { promise: hasLanded, resolve: land } = Promise.withResolvers<void>()
  const saveStep = store.saveStep.bind(store)
  t.mock.method(store, 'saveStep', (step) =>
    step.logEntries ? hasLanded.then(() => saveStep(step)) : saveStep(step),
  )
  const acknowledged = submissions.submit([messageOf(1)])
  await turn()
  submissions.onVote()
  await batches.save()
  assert.deepEqual(published.map(numbersIn), [[0], [1]])
  land()
  await acknowledged
  await batches.collect()
  assert.deepEqual(await store.loadLog(), [])
})

test('a logged message is pending for clients, but is no work for consensus', async () => {
  const { submissions, mempool, published, finalize } = await aBusyNode({ spacingMinMs: 50 })
  const keys = new PendingKeys(mempool, sha256)
  await submissions.submit([messageOf(1)])
  await finalize({ batches: published })
  const inputs = []
  new PoolWork({ mempool, inputs: { add: (input) => inputs.push(input) } }).notify()
  assert.deepEqual([inputs, mempool.oldest(9), mempool.stats().messages], [[], [], 1])
  assert.ok(keys.has(keyOf(messageOf(1).data, sha256)))
  assert.deepEqual((await submissions.submit([messageOf(1)])).duplicates, [0])
})

test('a vote, a group and a large request each publish the log first', async () => {
  const large = Array.from({ length: 256 }, (_, at) => ({ ...messageOf(3), data: Uint8Array.of(at) }))
  for (const next of [(s) => s.onVote(), (s) => s.submitGroup([messageOf(3)]), (s) => s.submit(large)]) {
    const { submissions, published } = await aBusyNode()
    for (const number of [1, 2]) await submissions.submit([messageOf(number)])
    await next(submissions)
    assert.deepEqual(published.slice(0, 2).map(numbersIn), [[0], [1, 2]])
  }
})

test("a logged message that another node's batch makes final is not published", async () => {
  const { submissions, published, clock, finalize } = await aBusyNode()
  await submissions.submit([messageOf(1), messageOf(2)])
  await finalize({ messages: [messageOf(1)] })
  await clock.pass(125)
  assert.deepEqual(published.map(numbersIn), [[0], [2]])
})

test('a logged message that expires is reported, and is not published', async () => {
  const { submissions, mempool, published, clock, finalize } = await aBusyNode()
  const { ids } = await submissions.submit([{ ...messageOf(1), expiresAt: 1 }, messageOf(2)])
  assert.deepEqual((await finalize()).expired, [ids[0]])
  assert.deepEqual(
    ids.map((id) => mempool.hasMessage(id)),
    [false, true],
  )
  await clock.pass(125)
  assert.deepEqual(published.map(numbersIn), [[0], [2]])
})

test('a start replaces the log with one batch, which follows the saved ones', async () => {
  const { submissions, chain, store, published } = await aBusyNode()
  for (const number of [1, 2]) await submissions.submit([messageOf(number)])
  for (let starts = 0; starts < 2; starts++) {
    const pool = (await aPoolNode({ chain })).mempool.oldest(9)
    assert.deepEqual(
      pool.map(({ batch }) => numbersIn(batch)),
      [[0], [1, 2]],
    )
    assert.deepEqual([pool[1].after, pool[1].isPinned, pool[1].isWithheld], [[published[0].id], true, true])
    assert.deepEqual(await store.loadLog(), [])
  }
})

test('a restored log has the time of its newest entry, so that no message seems older than a block that lacks it', async () => {
  const { submissions, submissionLog, store, clock } = await aBusyNode()
  await submissions.submit([messageOf(1)])
  await clock.pass(20)
  await submissions.submit([messageOf(2)])
  const restored = submissionLog.restore(await store.loadLog())
  assert.deepEqual(
    restored.map(({ receivedAt }) => receivedAt),
    [clock.nowMs()],
  )
})

test('one write deletes a log that has grown through a long halt', async (t) => {
  const { store, batches } = await aPoolNode()
  const writes = t.mock.method(store, 'saveStep', async () => undefined)
  batches.removeLogEntries(Array.from({ length: 1_000_000 }, (_, at) => at + 1))
  await batches.collect()
  assert.equal(writes.mock.calls[0].arguments[0].removedLogEntries.length, 1_000_000)
})

test('a logged message that became final before a crash is not restored', async () => {
  const { submissions, chain, finalize, published } = await aBusyNode()
  await submissions.submit([messageOf(1)])
  await finalize({ batches: published, messages: [messageOf(1)] })
  assert.equal((await aPoolNode({ chain })).mempool.stats().batches, 0)
})

test('a start restores a message within limits that a rebuilt chain has not reached yet', async () => {
  const chain = await ChainBuilder.create({ limits: { maxMessageBytes: 4_096 } })
  await chain.store.saveStep({ logEntries: [aLogEntry('x'.repeat(5_000))] })
  assert.equal((await aPoolNode({ chain })).mempool.stats().messages, 1)
})

test('a group that equals the log is acknowledged only once it is on disk', async () => {
  const { submissions, store } = await aBusyNode()
  const messages = [messageOf(1), messageOf(2)]
  await submissions.submit(messages)
  assert.equal((await submissions.submitGroup(messages)).kind, 'accepted')
  assert.equal((await store.loadPool()).length, 2)
})

test('small requests fill the pool of a halted chain no further than large ones', async () => {
  const maxPoolBytes = 100_000
  const { submissions, clock, mempool } = await aBusyNode({ maxPoolBytes })
  let refusals = 0
  for (let number = 1; number <= 60; number++) {
    if ((await submissions.submit([messageOf(number)])).code === 'pool-full') refusals += 1
    if (number % 2 === 0) await clock.pass(125)
  }
  assert.ok(refusals > 0)
  assert.ok(mempool.stats().bytes < maxPoolBytes / 2, `${mempool.stats().bytes} bytes`)
})

test('a node that stops publishes its log', async () => {
  const { submissions, published } = await aBusyNode()
  await submissions.submit([messageOf(1)])
  submissions.onStopping()
  assert.deepEqual(published.map(numbersIn), [[0], [1]])
})

test('logged messages do not count as a group, because they get no batch of their own', async () => {
  const { submissions } = await aBusyNode()
  const messages = [messageOf(1), messageOf(2)]
  for (const request of [messages, [messageOf(3)]]) await submissions.submit(request)
  assert.equal((await submissions.submitGroup(messages)).code, 'not-a-group')
})

test('after a power cut at any moment, every acknowledged message is restored, behind the earlier ones', async () => {
  const chain = await ChainBuilder.create()
  const step = fc.tuple(fc.constantFrom('send', 'send', 'send', 'time', 'vote', 'land', 'land'), fc.nat(2))
  const run = fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
      const disk = new Map()
      const log = new Map()
      const writes = []
      const saveStep = ({ batches = [], removedPoolBatches = [], logEntries = [], removedLogEntries = [] }) =>
        new Promise((done) => {
          writes.push(() => {
            for (const saved of batches) disk.set(saved.batch.id, saved)
            for (const id of removedPoolBatches) disk.delete(id)
            for (const entry of logEntries) log.set(entry.number, entry)
            for (const number of removedLogEntries) log.delete(number)
            done()
          })
        })
      const loadPool = async () =>
        [...disk.values()].sort((a, b) => a.receivedAt - b.receivedAt || (a.batch.id < b.batch.id ? -1 : 1))
      const loadLog = async () => [...log.values()].sort((a, b) => a.number - b.number)
      Object.assign(chain.store, { saveStep, loadPool, loadLog })
      const node = await aPoolNode({ chain, ...slow })
      const acknowledged = []
      for (const [number, [kind, choice]] of steps.entries()) {
        const message = messageOf(number, 'aab'[choice])
        if (kind === 'send') void node.submissions.submit([message]).then(() => acknowledged.push(message))
        else if (kind === 'time') await node.clock.pass(70)
        else if (kind === 'land') writes.splice(choice % (writes.length || 1), 1)[0]?.()
        else {
          node.submissions.onVote()
          void node.batches.save()
        }
        await turn()
      }
      chain.store.saveStep = async () => {}
      const restored = (await aPoolNode({ chain })).mempool.oldest(Number.POSITIVE_INFINITY)
      for (const namespace of 'ab') {
        const numbersOf = (messages) =>
          messages.filter((each) => each.namespace === namespace).map(({ timestamp }) => timestamp)
        const firstCopies = [...new Set(restored.flatMap(({ batch }) => numbersOf(batch.messages)))]
        const promised = numbersOf(acknowledged)
        assert.deepEqual(firstCopies.slice(0, promised.length), promised)
      }
    }),
    { numRuns: 300 },
  )
  await assert.doesNotReject(run)
})

test('a batch is due half a block interval after the last, within the configured minimum and the cap', async () => {
  const cases = [
    [{ blockPace: { intervalMs: 60 } }, 30],
    [{ blockPace: { intervalMs: 60 }, spacingMinMs: 70 }, 70],
    [slow, 125],
    [{ ...slow, validatorCount: () => 8 }, 250],
  ] as const
  for (const [options, dueMs] of cases) {
    const { submissions, clock, published } = await aBusyNode(options)
    await submissions.submit([messageOf(1)])
    await clock.pass(dueMs - 1)
    await submissions.submit([messageOf(2)])
    assert.equal(published.length, 1)
    await clock.pass(1)
    assert.equal(published.length, 2)
    await clock.pass(dueMs)
    await submissions.submit([messageOf(3)])
    assert.deepEqual(published.map(numbersIn), [[0], [1, 2], [3]])
  }
})

test('once the pool is empty, logged messages leave at once', async () => {
  const { submissions, clock, published, finalize } = await aBusyNode()
  await submissions.submit([messageOf(1)])
  assert.equal(published.length, 1)
  await finalize({ batches: published })
  await clock.pass(0)
  assert.equal(published.length, 2)
})
