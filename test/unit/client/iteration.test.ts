// No iterator of the library looks complete after an error, or loses an item unnoticed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { connect } from '../../../src/client/connect/index.ts'
import { consume, LightClient } from '../../../src/client/consumer/index.ts'
import { followRounds } from '../../../src/client/sealed/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { LiveNode } from '../../support/chains/live-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { logChain } from '../../support/consuming.ts'

const chain = await logChain()
const { trust } = chain
const working = { trust, nodes: ['http://a'], fetch: fetchOf({ 'http://a': new ChainNode(chain) }) }
const live = { ...working, fetch: fetchOf({ 'http://a': new LiveNode(chain) }) }
const indexed = { ...working, fetch: fetchOf({ 'http://a': await ReadingNode.of(chain) }) }
const denying = { ...working, fetch: async () => new Response('', { status: 403 }), onFailure() {} }

test('after an error, an iterator throws it again instead of ending', async () => {
  const iterators: Record<string, AsyncGenerator<unknown>> = {
    consume: consume({ ...denying, namespace: 'log' }),
    connection: (await connect(denying)).consume({ namespace: 'log' }),
    read: new Client(denying).read('log'),
    stream: new Client(denying).stream(),
    sendMany: new Client(denying).sendMany([[aMessage('a')]]),
    followHeaders: new LightClient(denying).followHeaders(),
    followNamespace: new LightClient(denying).followNamespace('log'),
    followRounds: followRounds({ ...denying, namespace: 'log', everyMs: 1_000 }),
  }
  for (const [name, items] of Object.entries(iterators)) {
    const error = await items.next().then(assert.fail, (error: Error) => error)
    assert.match(error.message, /403/, name)
    await assert.rejects(Array.fromAsync(items), (again) => again === error, name)
  }
})

test('a next() while another is pending ends the iterator with an error, and the first keeps its item', async () => {
  const [first] = await Array.fromAsync(consume({ ...working, namespace: 'log', to: 7 }))
  const items = consume({ ...working, namespace: 'log', to: 7 })
  const abandoned = items.next()
  await assert.rejects(items.next(), /^TypeError: .*keep that promise/)
  assert.deepEqual((await abandoned).value, first)
  await assert.rejects(items.next(), /keep that promise/)
})

test('a signal makes a range throw unless all of it has been yielded, and ends an endless reader quietly', async () => {
  const log = { ...working, namespace: 'log' }
  const connection = await connect(working)
  const ranges: Record<string, (signal: AbortSignal) => AsyncGenerator<unknown>> = {
    latest: (signal) => consume({ ...log, to: 'latest', signal }),
    since: (signal) => consume({ ...log, since: '2001-10-01', to: 7, signal }),
    connection: (signal) => connection.consume({ namespace: 'log', to: 7, signal }),
    read: (signal) => new Client(indexed).read('log', { limit: 2, signal }),
    stream: (signal) => new Client(live).stream({ from: 1, to: 7, signal }),
  }
  for (const [name, read] of Object.entries(ranges)) {
    const { length } = await Array.fromAsync(read(new AbortController().signal))
    assert.ok(length > 1, name)
    await assert.rejects(Array.fromAsync(read(AbortSignal.abort())), { code: 'aborted' }, name)
    for (let stopAt = 1; stopAt <= length; stopAt++) {
      const stop = new AbortController()
      const reading = Array.fromAsync(read(stop.signal), (_, at) => at + 1 === stopAt && stop.abort())
      if (stopAt < length) await assert.rejects(reading, { code: 'aborted' }, `${name} ${stopAt}`)
      else assert.equal((await reading).length, length, name)
    }
  }
  const signal = AbortSignal.abort()
  for (const items of [consume({ ...log, signal }), new Client(live).stream({ signal })])
    assert.deepEqual(await Array.fromAsync<unknown>(items), [])
})
