import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isPruned } from '../../../../src/client/index.ts'
import {
  type ConsumeOptions,
  consume,
  LightClient,
  trustCheckpoint,
} from '../../../../src/client/consumer/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { ann, ben, freezing, logChain, sendersText } from '../../../support/consuming.ts'
import { chainOf, provenChain } from '../../../support/proven-chain.ts'

const chain = await logChain()
const { trust } = chain
const fetch = fetchOf({ 'http://a': new ChainNode(chain) })
const usual = { trust, nodes: ['http://a'], fetch, namespace: 'log', to: 7, pollMs: 0 }

const all = (options: Partial<ConsumeOptions> = {}) => Array.fromAsync(consume({ ...usual, ...options }))
const entriesOf = (items) => items.filter(({ kind }) => kind !== 'progress')
const placesOf = (items) =>
  entriesOf(items).map(({ number, height, index }) => `${number} ${height}/${index}`)
const over = (nodes) => ({ nodes: Object.keys(nodes), fetch: fetchOf(nodes) })
const places = ['1 1/0', '2 1/2', '3 3/0', '4 3/1', '5 3/2', '6 5/0']

async function trustAt(source, height: number) {
  const light = new LightClient({ trust, ...over({ 'http://a': new ChainNode(source) }), pageBlocks: height })
  await light.nextHeaders()
  return trustCheckpoint({ trust, checkpoint: light.checkpoint }).trust
}

test('a consumer numbers the messages, names valid signers, and reports progress after each page', async () => {
  const items = await all({ pageBlocks: 3 })
  assert.deepEqual(placesOf(items), places)
  const [a, b] = [ann.publicKey, ben.publicKey]
  assert.deepEqual(
    entriesOf(items).map(({ sender }) => sender),
    [a, undefined, b, undefined, a, a],
  )
  assert.deepEqual(
    items.flatMap(({ kind, height }) => (kind === 'progress' ? [height] : [])),
    [3, 6, 7],
  )
  assert.deepEqual([...new Set(items.map(({ cursor }) => cursor.checkpoint.from))], [1, 4, 6])
  assert.deepEqual(placesOf(await all({ from: 3, to: 4 })), ['1 3/0', '2 3/1', '3 3/2'])
})

test('with a list of senders, every other message is skipped with its number and reason', async () => {
  const items = entriesOf(await all({ senders: sendersText }))
  assert.deepEqual(placesOf(items), places)
  assert.deepEqual(
    items.map((item) => item.reason ?? `${item.senderName}: ${Buffer.from(item.content)}`),
    ['Ann: one', 'not-signed', 'unlisted', 'bad-signature', 'Ann: two', 'outside-validity'],
  )
})

test('a consumer that resumes from any cursor yields exactly the items after it', async () => {
  for (const pageBlocks of [2, 200]) {
    const items = await all({ pageBlocks, senders: sendersText })
    assert.deepEqual(placesOf(items), places)
    for (const [at, { cursor }] of items.entries()) {
      const rest = await all({ cursor: JSON.stringify(cursor), senders: sendersText, pageBlocks: 3 })
      assert.deepEqual(entriesOf(rest), entriesOf(items.slice(at + 1)))
    }
  }
})

test('a progress cursor survives pruning, and an older one fails instead of skipping ahead', async () => {
  const pruned = Object.assign(new ChainNode(chain), { first: 7 })
  const items = await all({ to: 6 })
  const resumed = await all({ ...over({ 'http://a': pruned }), cursor: items.at(-1).cursor })
  assert.deepEqual(
    resumed.map(({ kind, height }) => [kind, height]),
    [['progress', 7]],
  )
  const { cursor } = items[1]
  await assert.rejects(all({ ...over({ 'http://a': pruned }), cursor }), (error) => {
    assert.match(error.message, /^every node has pruned block 2; .*start later with "from"/)
    return isPruned(error)
  })
  const both = over({ 'http://a': pruned, 'http://b': new ChainNode(chain) })
  assert.deepEqual(placesOf(await all({ ...both, cursor })), places.slice(2))
})

test('a consumer refuses a cursor of another namespace or chain, a damaged one, and bad options', async () => {
  const [{ cursor }] = await all()
  const elsewhere = { ...cursor, checkpoint: { ...cursor.checkpoint, genesis: '00'.repeat(32) } }
  for (const [options, message] of [
    [{ cursor, namespace: 'other' }, /cursor: it belongs to the namespace "log"/],
    [{ cursor: { ...cursor, isUnconfirmed: true } }, /cursor: a command saved it while writing to a pipe/],
    [{ cursor: elsewhere }, /cursor: it belongs to another chain/],
    ...['', '{', 7, { ...cursor, number: '2' }, { ...cursor, next: null }].map((bad) => [
      { cursor: bad },
      /cursor: expected/,
    ]),
    [{ namespace: '' }, /namespace: /],
    [{ from: -1 }, /from: /],
    [{ to: Number.NaN }, /to: /],
    [{ senders: null }, /senders: /],
    [{ senders: '' }, /senders: /],
  ])
    await assert.rejects(all(options), { name: 'RangeError', message })
})

test('a consumer leaves a node that is down or omits a message, and waits for a frozen one only once', async () => {
  const faulty = new ChainNode(chain)
  faulty.lie = (text) =>
    JSON.stringify(JSON.parse(text), (key, value) => (key === 'messages' ? value.slice(1) : value))
  const nodes = over({
    'http://frozen': undefined,
    'http://down': undefined,
    'http://faulty': faulty,
    'http://a': new ChainNode(chain),
  })
  const [held, failures] = [[], []]
  const items = await all({
    ...nodes,
    fetch: freezing(nodes.fetch, new Set(['http://frozen']), held),
    pageBlocks: 2,
    onFailure: ({ code }) => failures.push(code),
  })
  assert.deepEqual(placesOf(items), places)
  assert.deepEqual(failures.slice(0, 2), ['unreachable', 'bad-proof'])
  assert.equal(held.filter((url) => url.includes('namespace')).length, 1)
})

test('a consumer outlasts a time without any node, and ends when its signal aborts', async () => {
  let failures = 0
  const stop = new AbortController()
  const flaky = (...request) => (failures++ < 5 ? Promise.reject(new Error('down')) : fetch(...request))
  const items = []
  for await (const item of consume({ ...usual, to: undefined, fetch: flaky, signal: stop.signal }))
    if (items.push(item) === 3) stop.abort()
  assert.deepEqual(placesOf(items), places.slice(0, 3))
})

test('before a trusted checkpoint, a consumer yields only blocks that lead to it', async () => {
  const real = await chainOf([['log'], ['log'], [], ['log'], ['log']])
  const forged = await chainOf([['log', 'log'], ['log'], [], ['log'], ['log']])
  const options = { trust: await trustAt(real, 4), pageBlocks: 1, to: 5 }
  // It shows the real checkpoint when asked for it, so only the links can expose it.
  const faulty = new ChainNode(forged)
  faulty.headers = (range) => new ChainNode(real).headers(range)
  for (const node of [faulty, new ChainNode(forged)]) {
    await assert.rejects(consume({ ...usual, ...options, ...over({ 'http://a': node }) }).next(), {
      code: 'other-chain',
    })
    const items = await all({ ...options, ...over({ 'http://a': node, 'http://b': new ChainNode(real) }) })
    assert.deepEqual(placesOf(items), ['1 1/0', '2 2/0', '3 4/0', '4 5/0'])
  }
})

test('a consumer stops at a fork', async () => {
  const [one, other] = [await chainOf([['log'], ['a']]), await chainOf([['log'], ['b'], []])]
  const nodes = over({ 'http://a': new ChainNode(one), 'http://b': new ChainNode(other) })
  await assert.rejects(all({ ...nodes, to: 3 }), { code: 'fork' })
})

test("a light client's tip is the last block that it has yielded", async () => {
  const light = new LightClient({ ...usual, namespace: undefined, to: undefined })
  for await (const { header } of light.followNamespace('log')) {
    assert.deepEqual([light.tip.height, light.checkpoint.height], [header.height, header.height])
    if (header.height === 7) break
  }
})

test('a consumer asks for the page after a large one before it yields, and only for that', async () => {
  const large = await provenChain({ validatorCount: 1 })
  for (const text of 'abcd')
    await large.builder.addBlock({ messages: [aMessage(text.repeat(60_000), { namespace: 'log' })] })
  const starts = []
  const onRequest = (url) => starts.push(new URL(url).searchParams.get('from'))
  const own = fetchOf({ 'http://a': new ChainNode(large) }, { onRequest })
  const items = consume({ ...usual, trust: large.trust, fetch: own, pageBlocks: 1, to: 4 })
  await items.next()
  assert.deepEqual(starts, ['1', '2'])
  assert.deepEqual(placesOf(await Array.fromAsync(items)), ['2 2/0', '3 3/0', '4 4/0'])
  assert.deepEqual(starts, ['1', '2', '3', '4'])
})
