// The keys that releases before 0.10.0 stored in `diseq_requests`, on a model log. consuming.test.ts has their real files.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { SignedMessage } from '../../../../src/client/connect/index.ts'
import type { ModelLog } from '../../../support/model-log.ts'
import { logOf, type Options, start } from '../../../support/replicas/model-replica.ts'

const signed = (log: ModelLog, data: string) => log.connect().sign({ namespace: 'app', data, timestamp: 1 })

/** A replica with a request of the signing key `a`, whose key is `k`. */
function holding(
  t: TestContext,
  log: ModelLog,
  request: SignedMessage,
  number: number | null,
  options?: Options,
) {
  const member = start(t, log, ':memory:', options)
  const { id, data, timestamp, expiresAt } = request
  const insert = member.db.prepare("INSERT INTO diseq_requests VALUES (?, 'k', ?, 'app', ?, ?, ?, ?)")
  insert.run('a'.repeat(64), id, data, timestamp, expiresAt, number)
  return {
    ...member,
    verdict: () =>
      member.submit('pay', 'k', 5_000).then(
        ({ count }) => count,
        ({ code }) => code,
      ),
  }
}

test('an earlier request from another database finds its outcome by id, and is never sent once that is pruned', async (t) => {
  for (const number of [null, 1, 2, 9]) {
    const log = logOf('a')
    const request = await signed(log, 'pay')
    log.add(request)
    for (const text of 'bcd') log.add(text)
    const { replica, verdict, atTip } = holding(t, log, request, number)
    assert.equal(await verdict(), 2)
    await atTip()
    await replica.prune(new Date())
    assert.deepEqual([await verdict(), log.sent], ['pruned', []])
  }
})

test('an earlier request that no block has is sent as it was signed, unless it has expired', async (t) => {
  for (const [later, expected, sentCount] of [
    ['ab', 3, 1],
    ['abc', 'expired', 0],
  ] as const) {
    const log = logOf()
    const request = await signed(log, 'pay')
    for (const text of later) log.add(text)
    assert.equal(await holding(t, log, request, null).verdict(), expected)
    assert.deepEqual(
      log.sent.map(({ data }) => Buffer.from(data)),
      Array(sentCount).fill(Buffer.from(request.data)),
    )
  }
})

test('an earlier request that nodes may have forgotten is not sent if its outcome may be pruned', async (t) => {
  const log = Object.assign(logOf(), { lifeBlocks: 1e6 })
  const request = await signed(log, 'pay')
  log.add(request)
  log.add('a')
  const { replica, verdict, atTip } = holding(t, log, request, null)
  await atTip()
  await replica.prune(new Date())
  assert.deepEqual([await verdict(), log.sent], ['pruned', []])
})

test("an earlier request holds after a rotation, and is not another member's", async (t) => {
  for (const [formerOwner, expected] of [
    ['acme', 1],
    [null, 'pruned'],
    ['bolt', 2],
  ] as const) {
    const log = logOf()
    const request = await signed(log, 'pay')
    log.add(request)
    const owner = (_: unknown, sender: string) => (sender[0] === 'a' ? formerOwner : 'acme')
    assert.equal(await holding(t, log, request, 1, { sender: 'b', owner }).verdict(), expected)
  }
})
