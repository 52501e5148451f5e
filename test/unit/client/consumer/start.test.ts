// Where a consumer starts, and how it shows that it has caught up.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { type ConsumeOptions, consume } from '../../../../src/client/consumer/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { LiveNode } from '../../../support/chains/live-node.ts'
import { ann, ben, logChain, sendersText } from '../../../support/consuming.ts'
import { provenChain } from '../../../support/proven-chain.ts'

const entry = (text: string) => aMessage(text, { namespace: 'log' })
const textOf = ({ kind, number, data, height, lag }) =>
  kind === 'progress' ? `progress ${height} lag ${lag}` : `${number} ${Buffer.from(data)}`

function optionsOf(node: ChainNode, more: Partial<ConsumeOptions> = {}): ConsumeOptions {
  return {
    trust: node.chain.trust,
    nodes: ['http://a'],
    fetch: fetchOf({ 'http://a': node }),
    namespace: 'log',
    ...more,
  }
}

async function aNode(protocol: number, texts: readonly string[]): Promise<LiveNode> {
  const node = new LiveNode(await provenChain({ validatorCount: 1, rules: { protocol } }))
  for (const text of texts) await node.makeBlock([entry(text)])
  return node
}

for (const protocol of [3, 4]) {
  test(`protocol ${protocol}: a consumer starts after the latest block, unless it has a cursor`, async () => {
    const node = await aNode(protocol, ['old', 'older'])
    const items = consume(optionsOf(node, { from: 'latest' }))
    const { value: first } = await items.next()
    assert.equal(textOf(first), 'progress 2 lag 0')
    await node.makeBlock([entry('new')])
    assert.equal(textOf((await items.next()).value), '1 new')
    await items.return()
    const resumed = consume(
      optionsOf(node, { from: 'latest', since: Date.now(), cursor: first.cursor, to: 3 }),
    )
    assert.deepEqual((await Array.fromAsync(resumed)).map(textOf), ['1 new', 'progress 3 lag 0'])
  })

  test(`protocol ${protocol}: a consumer starts at the first block of a time, and numbers from there`, async () => {
    const node = await aNode(protocol, ['a', 'b', 'c', 'd', 'e'])
    const messagesOf = async (more) =>
      (await Array.fromAsync(consume(optionsOf(node, { to: 5, ...more })))).filter(
        ({ kind }) => kind === 'message',
      )
    const all = await messagesOf({})
    for (const [at, { time }] of all.entries()) {
      const expected = all.slice(at).map(({ data }, index) => `${index + 1} ${Buffer.from(data)}`)
      for (const since of [time, new Date(time), new Date(time).toISOString()])
        assert.deepEqual((await messagesOf({ since })).map(textOf), expected)
    }
    assert.deepEqual((await messagesOf({ since: all[1].time, from: 5 })).map(textOf), ['1 e'])
    assert.deepEqual(await messagesOf({ since: all[4].time + 1 }), [])
    await assert.rejects(messagesOf({ since: 'today' }), /^RangeError: since: /)
  })
}

test('a consumer whose start is still to come skips earlier blocks, and gives no cursor that would not', async () => {
  const node = await aNode(4, ['a'])
  const { fetch } = optionsOf(node)
  const makingBlocks = async (url, init) => {
    if (url.includes('span-proofs')) await node.makeBlock([entry(url)])
    return fetch(url, init)
  }
  const since = Date.now() + 86_400_000 * 365_000
  assert.deepEqual(await Array.fromAsync(consume(optionsOf(node, { since, to: 4, fetch: makingBlocks }))), [])
})

test('progress shows the lag, and a resumed consumer on an idle chain says that it has caught up', async () => {
  const node = await aNode(3, ['a', 'b', 'c'])
  const items = await Array.fromAsync(consume(optionsOf(node, { to: 3, pageBlocks: 2 })))
  assert.deepEqual(items.map(textOf), ['1 a', '2 b', 'progress 2 lag 1', '3 c', 'progress 3 lag 0'])
  for await (const item of consume(optionsOf(node, { cursor: items.at(-1).cursor }))) {
    assert.deepEqual(item, items.at(-1))
    break
  }
})

for (const to of [99, 'latest'] as const)
  test(`a node has one second to report more than a stale one, up to block ${to}`, async (t) => {
    const [stale, current] = [await aNode(4, ['a']), await aNode(4, ['a', 'b'])]
    const direct = fetchOf({ 'http://a': stale, 'http://b': current })
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const caughtUpAt = async (delayMs: number) => {
      const fetch = async (url, init) => {
        if (!url.endsWith('/v1/status')) return direct(url, init)
        if (url.startsWith('http://a')) return Response.json({ finalHeight: 1, isReady: true })
        // The client handles the other report before the time passes, and its timers afterwards.
        await setImmediate()
        t.mock.timers.tick(delayMs)
        await setImmediate()
        return Response.json({ finalHeight: 2, isReady: true })
      }
      for await (const item of consume(optionsOf(stale, { nodes: ['http://a', 'http://b'], fetch, to })))
        if (item.kind === 'progress' && item.lag === 0) return item.height
    }
    assert.deepEqual([await caughtUpAt(999), await caughtUpAt(1_000)], [2, 1])
  })

test('a consumer that has said so makes no request until it is asked for its next item', async () => {
  const node = await aNode(3, [])
  const { fetch } = optionsOf(node)
  const urls = []
  const items = consume(optionsOf(node, { fetch: (url, init) => urls.push(url) && fetch(url, init) }))
  assert.equal(textOf((await items.next()).value), 'progress 0 lag 0')
  await node.makeBlock([entry('a')])
  assert.equal(urls.length, 1)
  assert.equal(textOf((await items.next()).value), '1 a')
  await items.return()
})

test('with a node that does not name its height, progress has a lag only once there is nothing more', async () => {
  const node = await aNode(3, ['a'])
  const { fetch } = optionsOf(node)
  const older = async (url, init) => {
    const response = await fetch(url, init)
    response.headers.delete('diseq-final-height')
    return response
  }
  const texts = []
  for await (const item of consume(optionsOf(node, { fetch: older })))
    if (texts.push(textOf(item)) === 3) break
  assert.deepEqual(texts, ['1 a', 'progress 1 lag undefined', 'progress 1 lag 0'])
})

test('a consumer has not caught up while one node has nothing and the page of another is arriving', async (t) => {
  const node = await aNode(3, ['a'])
  const behind = new LiveNode(await provenChain({ validatorCount: 1, rules: { protocol: 3 } }))
  const fetch = fetchOf({ 'http://a': node, 'http://behind': behind })
  const paused = Promise.withResolvers<void>()
  async function* slowly(response: Response) {
    yield Buffer.alloc(10_000, ' ')
    await setImmediate()
    t.mock.timers.tick(1_000)
    await paused.promise
    yield await response.bytes()
  }
  t.mock.method(performance, 'now', () => 0)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const items = consume(
    optionsOf(node, {
      nodes: ['http://a', 'http://behind'],
      fetch: async (url, init) => {
        const response = await fetch(url, init)
        return response.ok ? new Response(ReadableStream.from(slowly(response)), response) : response
      },
      sleep: () => setImmediate(paused.resolve()),
    }),
  )
  assert.equal(textOf((await items.next()).value), '1 a')
  await items.return()
})

test('a skipped message has its id, and its sender if the signature is valid', async () => {
  const options = optionsOf(new ChainNode(await logChain()), { to: 7 })
  const ids = new Map((await Array.fromAsync(consume(options))).map(({ number, id }) => [number, id]))
  const skipped = (await Array.fromAsync(consume({ ...options, senders: sendersText }))).filter(
    ({ kind }) => kind === 'skipped',
  )
  assert.deepEqual(
    skipped.map(({ sender }) => sender),
    [undefined, ben.publicKey, undefined, ann.publicKey],
  )
  for (const { number, id } of skipped) assert.equal(id, ids.get(number))
})

test("a node of another chain does not stop the search for the start while the chain's own is down", async () => {
  const node = await aNode(4, ['a'])
  const { fetch } = optionsOf(node)
  for (const start of [{ from: 'latest' }, { since: Date.now() }] as const) {
    const reported = []
    const options = optionsOf(node, {
      ...start,
      nodes: ['http://a', 'http://foreign'],
      fetch: async (url, init) => {
        if (String(url).startsWith('http://foreign'))
          return Response.json({}, { headers: { 'diseq-genesis-hash': 'b'.repeat(64) } })
        if (!reported.includes('unreachable')) throw new TypeError('fetch failed')
        return fetch(url, init)
      },
      onFailure: ({ code }) => reported.push(code),
    })
    for await (const item of consume(options)) {
      assert.equal(textOf(item), 'progress 1 lag 0')
      break
    }
    assert.deepEqual(reported.slice(0, 2).sort(), ['other-chain', 'unreachable'])
    await assert.rejects(consume({ ...options, nodes: ['http://foreign'] }).next(), { code: 'other-chain' })
  }
})

test('a start may be a date, but no time in seconds and no duration', async () => {
  const options = optionsOf(await aNode(4, ['a']), { to: 1 })
  const first = async (since) => (await consume({ ...options, since }).next()).value
  for (const since of ['2001-01-31', 0, new Date(1), 1e12]) assert.equal(textOf(await first(since)), '1 a')
  assert.equal((await first(' 2026-01-31\n')).cursor.since, Date.UTC(2026, 0, 31))
  for (const since of [1e9, 1_800_000_000.5, new Date(1_800_000_000), '1800000000'])
    await assert.rejects(first(since), /^RangeError: since: this looks like seconds/)
  for (const since of [1, 3_600, '3600', 1e12 - 1])
    await assert.rejects(first(since), /^RangeError: since: this looks like a duration/)
})

test('a comma or an inner star needs brackets, and quotes get a warning unless they match', async () => {
  const node = await aNode(4, [])
  await node.makeBlock(['a,b', 'x*y/z', "it's'"].map((namespace) => aMessage('a', { namespace })))
  const warnings = []
  const onFailure = ({ message }) => warnings.push(message)
  const countOf = async (subject) =>
    (await Array.fromAsync(consume(optionsOf(node, { namespace: undefined, ...subject, to: 1, onFailure }))))
      .length - 1
  assert.equal(await countOf({ namespace: 'a[,]b' }), 1)
  assert.equal(await countOf({ namespaces: ['a[,]b', 'x[*]y/*', "it's'"] }), 3)
  await assert.rejects(countOf({ namespace: 'a,b' }), /a comma does not separate names; .*"\[,\]"/)
  await assert.rejects(countOf({ namespaces: ['x*y/*'] }), /only a final "\*" is a wildcard/)
  assert.equal(await countOf({ namespace: '"log"' }), 0)
  assert.deepEqual(warnings, [
    '"\\"log\\"" matches no message so far; it starts or ends with whitespace or a quote',
  ])
})
