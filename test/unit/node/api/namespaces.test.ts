// A namespace read like a log: the routes, the client and `diseq follow`, on a real chain and index.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Client } from '../../../../src/client/index.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { aMessage, builderTimeMs } from '../../../support/chain-builder.ts'
import { anIndexedNode, settle } from '../../../support/chains/indexed-node.ts'
import { diseq } from '../../../support/operators.ts'

/** Block h has the time `timeOf(h)`. */
const blocks = [['a', 'b', 'a'], [], [undefined, 'b'], ['a/x', 'a', 'a'], ['b'], [], ['b']]
const timeOf = (height: number) => builderTimeMs + 1_000 * height
const positionOf = ({ height, index }: { height: number; index: number }) => `${height}/${index}`

async function aServer(t: TestContext, chain: Parameters<typeof anIndexedNode>[0] = blocks) {
  const indexed = await anIndexedNode(chain)
  const { get, server } = callsTo(t, {}, indexed.node)
  /** The positions of a page, its `next`, and whether it is the end. */
  const page = async (query: string) => {
    const reply = await get(`/v1/namespaces/a/messages?${query}`)
    assert.equal(reply.statusCode, 200, reply.body)
    const { messages, next, isEnd } = reply.json()
    return [messages.map(positionOf).join(' '), next, isEnd]
  }
  const listen = () => server.app.listen({ host: '127.0.0.1', port: 0 })
  return { ...indexed, get, page, listen }
}

test('a page has the messages with their data, the next position, and whether it is the end', async (t) => {
  const { get, page, builder, addBlock, index } = await aServer(t)
  const [first] = (await builder.store.readMessages(4)) ?? []
  const fields = { namespace: 'a/x', data: btoa('4/0'), timestamp: first?.message.timestamp }
  assert.deepEqual((await get('/v1/namespace-messages?namespace=a/x')).json(), {
    messages: [{ height: 4, index: 0, id: first?.id, time: timeOf(4), ...fields }],
    ...{ next: '8/0', isEnd: true, firstHeight: 1, height: 7 },
  })
  assert.deepEqual(await page('limit=3'), ['1/0 1/2 4/1', '4/2', false])
  assert.deepEqual(await page('from=4/2&limit=1'), ['4/2', '8/0', true])
  assert.deepEqual(await page('from=0&to=3'), ['1/0 1/2', '4/0', true])
  assert.deepEqual(await page('from=99/5'), ['', '99/5', true])
  assert.deepEqual(await page('order=desc&limit=3'), ['4/2 4/1 1/2', '1/0', false])
  assert.deepEqual(await page('order=desc&from=4/1&to=2'), ['4/1', null, true])
  await addBlock(['a'])
  await settle(index)
  assert.deepEqual(await page('from=8/0'), ['8/0', '9/0', true])
})

test('since starts at the first block of that time or later, and needs a time zone', async (t) => {
  const { get, page } = await aServer(t)
  assert.deepEqual(await page(`since=${timeOf(4)}`), ['4/1 4/2', '8/0', true])
  assert.deepEqual(await page(`since=${timeOf(4) + 1}`), ['', '8/0', true])
  assert.deepEqual(await page('since=2023-11-14T23:13:22+01:00&order=desc'), ['4/2 4/1', null, true])
  assert.deepEqual(await page('since=0&from=4/2'), ['4/2', '8/0', true])
  for (const [query, sentence] of [
    ['since=2023-11-14T23:13:22', /the time zone is missing/],
    ['from=4.2', /a position such as 12\/3/],
  ] as const) {
    const reply = await get(`/v1/namespaces/a/messages?${query}`)
    assert.equal(reply.statusCode, 400)
    assert.match(reply.json().detail, sentence)
  }
})

test('since leaves out older blocks that arrive after the search for its height', async (t) => {
  for (const [order, next] of [
    ['asc', '10/0'],
    ['desc', null],
  ] as const) {
    const { page, node, addBlock, index } = await aServer(t)
    const { heightAt } = node
    t.mock.method(node, 'heightAt', async (time) => {
      const height = await heightAt(time)
      await addBlock(['a'])
      await addBlock(['a'])
      await settle(index)
      return height
    })
    assert.deepEqual(await page(`since=${timeOf(9)}&order=${order}`), ['9/0', next, true])
  }
})

test('a page of large messages ends early', async (t) => {
  const large = (at: number) => aMessage(String(at).padEnd(60_000), { namespace: 'a' })
  const chain = Array.from({ length: 20 }, (_, block) => [0, 1, 2, 3].map((at) => large(4 * block + at)))
  const [, next, isEnd] = await (await aServer(t, chain)).page('')
  assert.deepEqual([next, isEnd], ['18/2', false])
})

test('an index that is behind serves what it has, never claims the end, and otherwise answers 503', async (t) => {
  const { get, page, addBlock } = await aServer(t)
  await addBlock(['a'])
  assert.deepEqual(await page('from=4'), ['4/1 4/2', '8/0', false])
  assert.deepEqual(await page('from=5&to=7'), ['', '8/0', true])
  for (const path of ['/a/messages?from=5', '/a/messages?order=desc', '']) {
    const reply = await get(`/v1/namespaces${path}`)
    assert.deepEqual([reply.statusCode, reply.headers['retry-after']], [503, '1'])
    assert.match(reply.json().detail, /still building its namespace index \(block 7 of 8\)/)
  }
})

test('a pruned node starts at its oldest block, counts what it retains, and refuses an earlier start', async (t) => {
  const { get, page, builder } = await aServer(t)
  await Array.fromAsync(builder.store.prune({ whole: 4, ids: 2 }))
  assert.deepEqual(await page(''), ['4/1 4/2', '8/0', true])
  assert.deepEqual(await page(`since=${timeOf(3) + 1}&order=desc`), ['4/2 4/1', null, true])
  for (const query of ['from=0', 'from=3/9', `since=${timeOf(3)}`, 'order=desc&from=3', 'order=desc&to=1'])
    assert.equal((await get(`/v1/namespaces/a/messages?${query}`)).json().code, 'pruned', query)
  assert.deepEqual((await get('/v1/namespaces?after=a/x')).json(), {
    namespaces: [{ namespace: 'b', messageCount: 2, firstHeight: 5, lastHeight: 7 }],
    ...{ next: null, firstHeight: 4, height: 7 },
  })
})

test('the client reads page after page and lists namespaces', async (t) => {
  const client = new Client({ nodes: [await (await aServer(t)).listen()] })
  const texts = async (options: object) =>
    (await Array.fromAsync(client.read('b', options))).map(({ data }) => Buffer.from(data).toString())
  assert.deepEqual(await texts({ limit: 1 }), ['1/1', '3/1', '5/0', '7/0'])
  assert.deepEqual(await texts({ limit: 1, order: 'desc', since: new Date(timeOf(3)) }), [
    '7/0',
    '5/0',
    '3/1',
  ])
  await assert.rejects(texts({ signal: AbortSignal.abort() }), { code: 'aborted' })
  const { namespaces, next } = await client.namespaces({ prefix: 'a', limit: 1 })
  assert.deepEqual(
    [namespaces, next],
    [[{ namespace: 'a', messageCount: 4, firstHeight: 1, lastHeight: 4 }], 'a'],
  )
  assert.equal((await client.namespaces({ prefix: 'a', after: 'a' })).next, null)
})

test('a read that fails over to a node that is behind waits for it, in either order', async (t) => {
  for (const [order, wanted] of [
    ['asc', '1/1 3/1 5/0 7/0'],
    ['desc', '7/0 5/0 3/1 1/1'],
  ] as const) {
    const [current, behind] = [await aServer(t), await aServer(t, blocks.slice(0, 2))]
    const [first, second] = [await current.listen(), await behind.listen()]
    const read = async (busyTimeoutMs: number) => {
      let requests = 0
      const client = new Client({
        ...{ nodes: [first], busyTimeoutMs },
        fetch: (url, init) => fetch(requests++ === 0 ? url : String(url).replace(first, second), init),
        sleep: async () => {
          for (const messages of blocks.slice(behind.node.tipHeight())) await behind.addBlock(messages)
          await settle(behind.index)
        },
      })
      return (await Array.fromAsync(client.read('b', { order, limit: 1 }))).map(positionOf).join(' ')
    }
    await assert.rejects(read(0), { code: 'busy', message: /is behind/ })
    assert.equal(await read(60_000), wanted)
  }
})

test('a stream of a namespace skips the blocks without it, and ends after its last height', async (t) => {
  const chain = Array.from({ length: 40 }, (_, at) => (at % 15 === 4 ? ['a'] : ['b']))
  const { listen, blockReads } = await aServer(t, chain)
  const client = new Client({ nodes: [await listen()] })
  const heights = async (options: object) =>
    (await Array.fromAsync(client.stream({ namespace: 'a', ...options }))).map(({ height }) => height)
  assert.deepEqual(await heights({ from: 1, to: 39 }), [5, 20, 35])
  assert.deepEqual(blockReads, [1, 5, 6, 20, 21, 35, 36, 39])
  assert.deepEqual(await heights({ since: timeOf(6), to: 20 }), [20])
  assert.deepEqual(await heights({ since: timeOf(30), to: 20 }), [])
})

test('a stream since a future time skips the blocks that become final before it', async (t) => {
  const { listen, node } = await aServer(t)
  // As if the request had arrived before block 3.
  node.heightAt = async () => 3
  const url = await listen()
  const reply = await fetch(`${url}/v1/stream?since=${timeOf(6)}&to=7`)
  assert.deepEqual((await reply.text()).match(/\d+(?=\nevent: block)/g), ['6', '7'])
  const client = new Client({ nodes: [url] })
  const streamed = await Array.fromAsync(client.stream({ since: timeOf(6), to: 7 }), ({ height }) => height)
  assert.deepEqual(streamed, [6, 7])
})

test('diseq follow --raw prints one line per message, fails if that is not its data, and an empty result gets a note', async (t) => {
  const texts = [`a\t${'b'.repeat(80)}\t`, 'two\nlines', '\x1b[2J', '\ufeffmark']
  const node = await (await aServer(t, [texts.map((text) => aMessage(text, { namespace: 'a' }))])).listen()
  const follow = (name: string) =>
    diseq(['follow', '--node', node, '--raw', '--to', 'latest', '--namespace', name])
  const { code, out, err } = await follow('a')
  assert.deepEqual(out.trimEnd().split('\n'), [texts[0], '"two\\nlines"', '0x1b5b324a', '"\\ufeffmark"'])
  assert.deepEqual([code, err.match(/\S+(?= is not one line of text)/g)], [1, ['1/1', '1/2', '1/3']])
  assert.match(
    (await follow('a\r')).err,
    /"a\\r" starts or ends with whitespace.\n.*has no messages in this range/,
  )
})

test('diseq follow --date starts each line with the date', async (t) => {
  const args = ['follow', '--node', await (await aServer(t)).listen(), '--namespace', 'a', '--to', '1']
  const [plain, dated] = [await diseq(args), await diseq([...args, '--date'])]
  assert.match(plain.out, /^[\d:.]{12} {2}1\/0 .*\n[\d:.]{12} {2}1\/2 /)
  assert.equal(dated.out.replace(/^2023-11-1[45] (?=\d)/gm, '+'), plain.out.replace(/^(?=.)/gm, '+'))
})

test('diseq follow stops at a height or at the latest block, and starts at the oldest or at a time', async (t) => {
  const { listen, builder } = await aServer(t)
  const node = await listen()
  const follow = async (...args: string[]) => {
    const { code, out, err } = await diseq(['follow', '--node', node, '--json', ...args])
    const lines = out.split('\n').filter((line) => line !== '')
    return [code, lines.map((line) => positionOf(JSON.parse(line))).join(' '), err] as const
  }
  assert.deepEqual(await follow('--namespace', 'a', '--to', 'latest'), [0, '1/0 1/2 4/1 4/2', ''])
  assert.deepEqual(await follow('--since', '2023-11-14T22:13:22Z', '--to', '3'), [0, '3/0 3/1', ''])
  assert.deepEqual(await follow('--from', '8', '--to', 'latest'), [0, '', ''])
  assert.match((await follow('--from', '4', '--to', '3'))[2], /--to 3 is before --from 4/)
  assert.match((await follow('--since', '2023-11-14 22:13'))[2], /The time zone is missing/)
  await Array.fromAsync(builder.store.prune({ whole: 4, ids: 2 }))
  const note = 'Starting at block 4: this node has pruned earlier blocks.'
  const rest = ['--namespace', 'b', '--to', 'latest']
  assert.match((await follow(...rest)).join(), /^1,,.*"--from oldest".*only has blocks from height 4/s)
  assert.deepEqual(await follow(...rest, '--from', 'oldest'), [0, '5/0 7/0', note])
})

test("a final message's data can be had by its id", async (t) => {
  const node = new FakeNode()
  const { server, get } = callsTo(t, {}, node)
  const client = new Client({ nodes: [await server.app.listen({ host: '127.0.0.1', port: 0 })] })
  const message = { data: Uint8Array.of(1, 2), namespace: 'a', timestamp: 5 }
  const [{ id } = assert.fail()] = await client.send(message)
  assert.deepEqual(await client.message(id, { withData: true }), { id, state: 'pending' })
  node.finalise()
  const state = { id, state: 'final', height: 1, index: 0 }
  const whole = { ...state, time: await node.blockTime(1), ...message }
  assert.deepEqual(await client.message(id, { withData: true }), whole)
  assert.deepEqual(await client.message(id, { withData: true, height: 1 }), whole)
  assert.equal((await get(`/v1/messages/${id}?data=true`)).json().data, 'AQI=')
  assert.deepEqual((await get(`/v1/messages/${id}`)).json(), state)
  node.first = 2
  assert.equal((await get(`/v1/messages/${id}?data=true`)).statusCode, 410)
})
