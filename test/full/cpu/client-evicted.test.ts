// The limit of the client's resend log: what counts toward it, and what happens to evicted messages (protocol O5 and CL8).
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

/** A client of two nodes. Once `a` is down, `b` gives `stateAtB` for every message that it has not been sent. */
function failingOver(stateAtB: string, beforeLookup = async (_ids: string[]) => {}) {
  const world = { isDown: false, atB: new Set<string>(), reported: [] as string[] }
  const fetch = async (address: string, { body }: RequestInit) => {
    const { host, pathname } = new URL(address)
    if (host === 'a' && world.isDown) throw new TypeError('fetch failed')
    const json = (body: object, status = 200) =>
      Response.json(body, { status, headers: { 'diseq-node': host, 'diseq-instance': '1' } })
    if (pathname === '/v1/status') return json({ finalHeight: 1, eraBlocks: 8_192 })
    const [id] = /[\da-f]{64}$/.exec(pathname) ?? []
    if (id !== undefined)
      return world.atB.has(id)
        ? json({ id, state: 'final' })
        : json({ type: 'urn:diseq:problem:not-found' }, 404)
    const given = JSON.parse(String(body))
    if (pathname === '/v1/messages/states') {
      await beforeLookup(given.ids)
      const stateOf = (id) => (host === 'a' ? 'pending' : world.atB.has(id) ? 'final' : stateAtB)
      return json({ messages: given.ids.map((id) => ({ id, state: stateOf(id) })) })
    }
    const ids = given.map((each) => idOf({ ...each, data: Buffer.from(each.data, 'base64') }))
    if (host === 'b') for (const id of ids) world.atB.add(id)
    return json({ ids }, 202)
  }
  const onFailure = ({ ids = [] }) => world.reported.push(...ids)
  return { world, client: new Client({ nodes: ['http://a', 'http://b'], fetch, onFailure }) }
}

test('a failover reports the last evicted message of each namespace, unless the next node knows it', async () => {
  for (const stateAtB of ['unknown', 'final']) {
    const { world, client } = failingOver(stateAtB)
    const earlier = { ...payment, data: Buffer.from('earlier') }
    for (const message of [earlier, payment, filler(1), filler(2)]) await client.send(message)
    world.isDown = true
    await client.send({ ...payment, data: Buffer.from('later') })
    assert.deepEqual(world.reported, stateAtB === 'final' ? [] : [idOf(payment), idOf(filler(1))])
  }
})

test('a wait resends a repeat whose first copy was evicted', async () => {
  const { world, client } = failingOver('unknown')
  for (const message of [payment, filler(1), payment, filler(2)]) await client.send(message)
  world.isDown = true
  assert.equal((await client.wait(idOf(payment))).state, 'final')
})

test('repeats count toward the limit, and a failover reports what they have evicted', async () => {
  const { world, client } = failingOver('unknown')
  for (const message of [payment, filler(1), filler(1)]) await client.send(message)
  world.isDown = true
  await client.send({ ...payment, data: Buffer.from('later') })
  assert.ok(world.reported.includes(idOf(payment)))
})

test('a group keeps its position if its repeat is spelled differently, or was no group at first', async () => {
  const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((text) => ({ ...payment, data: Buffer.from(text) }))
  for (const isGroup of [true, false]) {
    const { world, client } = failingOver('unknown')
    await client.send([a, b], { isGroup })
    await client.send(c)
    await client.send([{ ...a, timestamp: 0 }, b], { isGroup: true })
    world.isDown = true
    await client.send(d)
    assert.deepEqual([...world.atB], [a, b, c, d].map(idOf))
  }
})

test('a wait that fails over keeps the order, although one of its messages was a repeat that has settled', async () => {
  const [a, b, c] = ['a', 'b', 'c'].map((text) => ({ ...payment, data: Buffer.from(text) }))
  const [accepted, settled] = [Promise.withResolvers(), Promise.withResolvers()]
  const { world, client } = failingOver('unknown', async (ids) => {
    await (ids.includes(idOf(c)) ? settled : accepted).promise
  })
  const alone = Promise.withResolvers()
  const first = client.send(a, { isFinalAwaited: true, onAccepted: alone.resolve })
  await alone.promise
  await client.send(b)
  const second = client.send([a, c], { isFinalAwaited: true, onAccepted: accepted.resolve })
  await accepted.promise
  world.atB.add(idOf(a))
  await first
  world.isDown = true
  settled.resolve()
  await second
  assert.deepEqual([[...world.atB], world.reported], [[a, b, c].map(idOf), []])
})

test('a wait that resends an evicted message to another node reports it', async () => {
  const { world, client } = failingOver('unknown')
  const sent = client.send(payment, { isFinalAwaited: true })
  for (const byte of [1, 2]) await client.send(filler(byte))
  world.isDown = true
  await sent
  assert.ok(world.reported.includes(idOf(payment)))
})

test('an evicted message is reported at most once, and not if it was seen to be settled', () => {
  const log = new SentLog()
  const json = ' '.repeat(2 ** 25)
  const add = (id) =>
    log.add({
      json,
      isGroup: false,
      ids: [id],
      namespaces: [id],
      refusers: new Set(),
      holders: [],
      copies: new Copies().add(answeredCopy(1)),
    })
  add('settled before')
  log.close('settled before')
  for (const id of ['settled after', 'open', 'logged']) add(id)
  log.close('settled after')
  assert.deepEqual([log.takeUnchecked(log.evicted), log.takeUnchecked(log.evicted)], [['open'], []])
})
