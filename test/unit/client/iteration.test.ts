// No iterator of the library looks complete after an error, or loses an item without a word.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { connect } from '../../../src/client/connect/index.ts'
import { consume, LightClient } from '../../../src/client/consumer/index.ts'
import { followRounds } from '../../../src/sealed/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { logChain } from '../../support/consuming.ts'

const chain = await logChain()
const { trust } = chain
const working = { trust, nodes: ['http://a'], fetch: fetchOf({ 'http://a': new ChainNode(chain) }) }
const denying = { ...working, fetch: async () => new Response('', { status: 403 }), onFailure() {} }

function warningsOf(t: TestContext): () => string[] {
  const { mock } = t.mock.method(console, 'warn', () => undefined)
  return () => mock.calls.map((call) => call.arguments[0])
}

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

test('an abandoned next() keeps its item, and gets one warning', async (t) => {
  const warnings = warningsOf(t)
  const whole = await Array.fromAsync(consume({ ...working, namespace: 'log', to: 7 }))
  assert.deepEqual(warnings(), [])
  const items = consume({ ...working, namespace: 'log', to: 7 })
  const abandoned = [items.next(), items.next()]
  assert.deepEqual(await Array.fromAsync(items), whole.slice(2))
  assert.deepEqual((await abandoned[0])?.value, whole[0])
  assert.equal(warnings().length, 1)
  assert.match(warnings()[0] ?? '', /keep its promise/)
})

test('a timeout that ends a range gets a warning, unlike an abort or a timeout without a range', async (t) => {
  const warnings = warningsOf(t)
  const timedOut = AbortSignal.abort(new DOMException('too slow', 'TimeoutError'))
  const log = { ...working, namespace: 'log' }
  await Array.fromAsync(consume({ ...log, signal: timedOut }))
  await Array.fromAsync(consume({ ...log, to: 7, signal: AbortSignal.abort() }))
  assert.deepEqual(warnings(), [])
  for (const items of [
    consume({ ...log, to: 'latest', signal: timedOut }),
    (await connect(working)).consume({ namespace: 'log', to: 7, signal: timedOut }),
    new Client(working).read('log', { signal: timedOut }),
    new Client(working).stream({ to: 7, signal: timedOut }),
  ])
    assert.deepEqual(await Array.fromAsync<unknown>(items), [])
  assert.equal(warnings().filter((text) => /timeout ended the iteration/.test(text)).length, 4)
})
