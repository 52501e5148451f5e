// A call that waits for a message may resend it after the client's log has evicted it (protocol CL8).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { idOf } from '../../../src/client/json/outgoing.ts'
import { answeredCopy, Copies } from '../../../src/client/writing/copies.ts'
import { SentLog } from '../../../src/client/writing/sent-log.ts'

const payment = { namespace: 'payments', data: Buffer.from('once') }
const filler = (byte: number) => ({ namespace: 'other', data: Buffer.alloc(13 * 2 ** 20, byte) })

/** Sends the payment at block 400 and waits for it, while later messages evict it. The node then reports `finalHeight`. By the
 *  time it answers the wait, it is at block 500, has pruned the blocks below 100, and does not know the payment.
 *  Resolves with how often the node has taken the payment. */
async function paymentsAfterStatus(finalHeight: number): Promise<number> {
  const node = { finalHeight: 399, minSince: 1, payments: 0 }
  const [isPolled, isPruned] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const json = (body: object, status = 200) =>
    Response.json(body, { status, headers: { 'diseq-node': 'a', 'diseq-instance': '1' } })
  const fetch = async (address: string, { body }: RequestInit) => {
    const { pathname, searchParams } = new URL(address)
    if (pathname === '/v1/status') return json({ finalHeight: node.finalHeight, eraBlocks: 8_192 })
    const given = JSON.parse(String(body))
    if (pathname === '/v1/messages/states') {
      isPolled.resolve()
      await isPruned.promise
      return json({
        messages: given.ids.map((id) => ({ id, state: node.payments > 1 ? 'final' : 'unknown' })),
      })
    }
    if (Number(searchParams.get('since') ?? Infinity) < node.minSince) return json(node, 410)
    if (given[0].namespace === payment.namespace) node.payments += 1
    return json({ ids: given.map((each) => idOf({ ...each, data: Buffer.from(each.data, 'base64') })) }, 202)
  }
  const genesisHash = '11'.repeat(32)
  const client = new Client({ nodes: ['http://a'], fetch, genesisHash, onFailure() {} })
  const sent = client.send(payment, { isFinalAwaited: true })
  await isPolled.promise
  for (const byte of [1, 2]) await client.send(filler(byte))
  node.finalHeight = finalHeight
  await client.status()
  Object.assign(node, { finalHeight: 499, minSince: 100 })
  isPruned.resolve()
  await sent.catch((error) => assert.equal(error.status, 410))
  return node.payments
}

test('an evicted message is resent, unless a status has shown a rollback to blocks that are now pruned', async () => {
  assert.deepEqual([await paymentsAfterStatus(399), await paymentsAfterStatus(2)], [2, 1])
})

test('a message that was evicted too long ago for statuses to reach it counts as sent at block 1', () => {
  const log = new SentLog()
  const json = ' '.repeat(2 ** 25)
  const fields = { json, isGroup: false, ids: [], namespaces: [], refusers: new Set<string>(), holders: [] }
  const entries = Array.from({ length: 10_002 }, () =>
    log.add({ ...fields, copies: new Copies().add(answeredCopy(400)) }),
  )
  assert.deepEqual(
    entries.slice(0, 2).map(({ copies }) => copies.oldest.height),
    [1, 400],
  )
})
