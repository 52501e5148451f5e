// A bounded read that returns has yielded exactly the chain's messages of its range, and a stream stays on one history.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from '../../../src/client/connect/index.ts'
import { consume } from '../../../src/client/consumer/index.ts'
import { Client, ClientError } from '../../../src/client/index.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { isLong } from '../../support/extent.ts'
import { testSeed } from '../../support/seed.ts'
import { chainOf } from '../../support/proven-chain.ts'

const blocks = [['log'], ['other'], ['log', 'log'], ['log'], ['other'], ['other'], ['log'], ['log']]

async function aNode(own: readonly string[][], { first = 1, ...fields } = {}) {
  const chain = await chainOf(own, { validatorCount: 1 })
  const node = Object.assign(await ReadingNode.of(chain), fields)
  if (first > 1) await Array.fromAsync(chain.builder.store.prune({ whole: first, ids: first }))
  return node
}
const nodes = {
  'http://whole': await aNode(blocks),
  'http://lagging': await aNode(blocks.slice(0, 3)),
  'http://pruned': await aNode(blocks, { first: 4 }),
  'http://syncing': await aNode(blocks.slice(0, 2), {
    ready: { isReady: false, code: 'catching-up', reason: 'catching up' },
  }),
  'http://restored': await aNode([...blocks.slice(0, 4), ['log'], ['log'], ['log'], ['log']]),
}
const fetch = fetchOf(nodes)
const { trust, builder } = nodes['http://whole'].chain
const times = await Array.fromAsync(
  blocks,
  async (_, at) => (await builder.store.readFinal(at + 1)).block.header.time,
)

/** Options of a client whose pauses take no real time. */
function instant() {
  let nowMs = 0
  const sleep = async (ms: number) => {
    nowMs += ms
  }
  return { now: () => nowMs, sleep, onFailure: () => undefined, busyTimeoutMs: 2_000 }
}

const readers: Record<string, (options, range) => AsyncIterable<{ height: number; index: number }[]>> = {
  async *read(options, range) {
    for await (const message of new Client(options).read('log', { ...range, limit: 2 })) yield [message]
  },
  async *stream(options, { from = 1, ...range }) {
    for await (const { height, messages } of new Client(options).stream({ namespace: 'log', from, ...range }))
      yield messages.map(({ index }) => ({ height, index }))
  },
  async *consume(options, range) {
    for await (const item of consume({ ...options, trust, namespace: 'log', pageBlocks: 2, ...range }))
      if (item.kind === 'message') yield [item]
  },
  async *period(options, { from = 1, to, signal }) {
    yield* readers.consume(options, { since: times[from - 1], until: times[to], signal })
  },
}

test('under any faults, a bounded read that returns has yielded exactly the messages of its range', async () => {
  const outcomes = new Set<string>()
  for (let run = 0; run < (isLong ? 2_000 : 80); run++) {
    const random = Random.stream(testSeed, `bounded read ${run}`)
    const [name, read] = Object.entries(readers)[run % 4]
    const from = random.chance(0.3) ? undefined : random.between(1, 5)
    const to = random.between(from ?? 1, 7)
    const stop = new AbortController()
    let requestsLeft = random.chance(0.3) ? random.between(1, 8) : 40
    const failing: typeof fetch = async (url, init) => {
      if (--requestsLeft === 0) stop.abort()
      // An injected stream is buffered, so one that waits for a block is cut off instead.
      const { origin, pathname, searchParams } = new URL(String(url))
      const waits = pathname === '/v1/stream' || searchParams.has('waitMs')
      if (random.chance(0.1) || (waits && (nodes[origin]?.tipHeight() ?? 0) < to))
        throw new TypeError('reset')
      if (random.chance(0.05)) return new Response('', { status: 503 })
      const response = await fetch(url, init)
      if (pathname !== '/v1/stream' || random.chance(0.5)) return response
      const text = await response.text()
      return new Response(text.slice(0, random.between(0, text.length)) || null, response)
    }
    const names = random
      .shuffle(['whole', 'lagging', 'pruned', 'syncing', 'down'])
      .slice(0, random.between(1, 3))
    const options = { ...instant(), nodes: names.map((each) => `http://${each}`), fetch: failing }
    const seen: string[] = []
    const expected = blocks.flatMap((own, at) =>
      own.flatMap((each, index) =>
        each === 'log' && at >= (from ?? 1) - 1 && at < to ? `${at + 1}/${index}` : [],
      ),
    )
    const what = `seed ${testSeed}, run ${run}: ${name} from ${from} to ${to} at ${names}`
    try {
      for await (const messages of read(options, { from, to, signal: stop.signal }))
        seen.push(...messages.map(({ height, index }) => `${height}/${index}`))
      assert.deepEqual(seen, expected, what)
      outcomes.add(`${name} returns`)
    } catch (error) {
      if (!(error instanceof ClientError || error.name === 'PrunedError')) throw error
      assert.deepEqual(seen, expected.slice(0, seen.length), what)
      outcomes.add(`${name} throws`)
    }
  }
  assert.equal(outcomes.size, 8, [...outcomes].join())
})

test('a bounded read across a rollback yields one of the two histories, or throws', async () => {
  const idsAt = (name: string) =>
    Array.fromAsync(
      new Client({ nodes: [`http://${name}`], fetch }).read('log'),
      ({ height, index }) => `${height}/${index}`,
    )
  const histories = [String(await idsAt('whole')), String(await idsAt('restored'))]
  const singly = async function* (options, range) {
    for await (const message of new Client(options).read('log', { ...range, limit: 1 })) yield [message]
  }
  for (const [name, read] of Object.entries({ singly, stream: readers.stream })) {
    const outcomes = new Set<string>()
    for (let rollbackAt = 1; rollbackAt <= 6; rollbackAt++) {
      const seen: string[] = []
      const restarting: typeof fetch = async (url, init) => {
        const own = seen.length < rollbackAt ? 'whole' : 'restored'
        // The first stream ends after block 7, as at a restart.
        const path = own === 'whole' && name === 'stream' ? String(url).replace('to=8', 'to=7') : String(url)
        const response = await fetch(
          path.replace('//node', `//${own}`).replace('from=8&to=7', 'from=8&to=8'),
          init,
        )
        response.headers.set('diseq-node', own)
        return response
      }
      try {
        for await (const messages of read(
          { ...instant(), nodes: ['http://node'], fetch: restarting },
          { to: 8 },
        ))
          seen.push(...messages.map(({ height, index }) => `${height}/${index}`))
        assert.ok(histories.includes(String(seen)), `${name} after ${rollbackAt}: ${seen}`)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        outcomes.add(error.code)
      }
    }
    assert.ok(outcomes.size > 0, name)
  }
})

test("the latest block is never below a connection's own final write", async () => {
  const own = await new Client({ nodes: ['http://whole'], fetch }).block(7)
  let origin = 'http://whole'
  const balancing: typeof fetch = (url, init) => fetch(String(url).replace('http://node', origin), init)
  const connection = await connect({ ...instant(), nodes: 'http://node', fetch: balancing, trust })
  await connection.wait(own.messages[0].id)
  origin = 'http://lagging'
  for (const items of [
    connection.consume({ namespace: 'log', to: 'latest' }),
    connection.consume({ namespace: 'log', from: 'latest', to: 'latest' }),
    connection.client.read('log'),
  ])
    await assert.rejects(Array.fromAsync<unknown>(items), { code: 'busy', message: /block 7/ })
})

test('a period without a later block fails, and says how far the chain is proven', async () => {
  const options = { nodes: ['http://whole'], fetch, trust, namespace: 'log' }
  await assert.rejects(consume({ ...options, until: times[7] + 1 }).next(), {
    code: 'busy',
    message: /proven up to block 8 /,
  })
  await assert.rejects(consume({ ...options, until: times[7], to: 3 }).next(), /either/)
  await assert.rejects(consume({ ...options, since: times[3], until: times[2] }).next(), /before since/)
})

test('a cursor resumes a stream with its start time, and fails after a rollback, also of quiet blocks', async () => {
  const cursors: string[] = []
  const heightsAt = (name: string, options: object) =>
    Array.fromAsync(
      new Client({ ...instant(), nodes: [`http://${name}`], fetch }).stream({
        namespace: 'log',
        to: 8,
        ...options,
      }),
      ({ height }) => height,
    )
  const onProgress = ({ cursor }) => cursors.push(cursor)
  assert.deepEqual(await heightsAt('whole', { from: 1, to: 6, onProgress }), [1, 3, 4])
  const cursor = cursors.at(-1)
  assert.deepEqual(await heightsAt('whole', { cursor, from: 1 }), [7, 8])
  await assert.rejects(heightsAt('restored', { cursor }), {
    code: 'other-chain',
    message: /its block 6 is not/,
  })
  await heightsAt('lagging', { since: times[7], to: 3, onProgress })
  assert.deepEqual(await heightsAt('whole', { cursor: cursors.at(-1) }), [8])
  await assert.rejects(heightsAt('whole', { cursor: '{}' }), /^RangeError: cursor: /)
})

test('a stream that reconnects after a rollback fails instead of skipping blocks', async () => {
  let origin = 'http://whole'
  const restarting: typeof fetch = (url, init) =>
    fetch(
      String(url)
        .replace('http://node', origin)
        .replace('to=8', origin === 'http://whole' ? 'to=5' : 'to=8'),
      init,
    )
  const heights: number[] = []
  const read = async () => {
    const client = new Client({ ...instant(), nodes: ['http://node'], fetch: restarting })
    for await (const { height } of client.stream({ from: 4, to: 8 }))
      if (heights.push(height) === 2) origin = 'http://restored'
  }
  await assert.rejects(read(), { code: 'other-chain' })
  assert.deepEqual(heights, [4, 5])
})

test('a stream without a start begins after the latest block of any node that is not catching up', async () => {
  const streamOf = (...names: string[]) =>
    new Client({ ...instant(), nodes: names.map((name) => `http://${name}`), fetch }).stream({ to: 8 })
  assert.deepEqual(await Array.fromAsync(streamOf('syncing', 'lagging', 'whole')), [])
  await assert.rejects(streamOf('syncing').next(), { code: 'busy' })
})
