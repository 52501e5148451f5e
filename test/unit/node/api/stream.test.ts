import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ReadBudget, type Reader } from '../../../../src/node/api/budget/read-budget.ts'
import { StreamEvents } from '../../../../src/node/api/stream/events.ts'
import { PendingReaders } from '../../../../src/node/api/stream/pending.ts'
import { type StreamBounds, StreamReaders, type StreamSink } from '../../../../src/node/api/stream/readers.ts'
import { unpaced } from '../../../../src/util/steps.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'

const bounds: StreamBounds = {
  maxReaders: 2_000,
  readerBufferBytes: 3_000,
  stallTimeoutMs: 30_000,
  heartbeatMs: 15_000,
}

/** A connection that takes bytes at once, or only when the test says so. */
class FakeSink extends EventEmitter implements StreamSink {
  readonly reads: Reader
  text = ''
  isSlow = false
  isEnded = false
  isDestroyed = false
  readonly written: Uint8Array[] = []
  readonly #unflushed: (() => void)[] = []

  constructor(budget: ReadBudget) {
    super()
    this.reads = budget.open('client', this)
  }

  write(bytes: Uint8Array, flushed: () => void): void {
    this.text += Buffer.from(bytes).toString()
    this.written.push(bytes)
    if (this.isSlow) this.#unflushed.push(flushed)
    else queueMicrotask(flushed)
  }

  end(bytes: Uint8Array): void {
    this.text += Buffer.from(bytes).toString()
    this.isEnded = true
  }

  destroy(): void {
    this.isDestroyed = true
  }

  /** Takes the oldest bytes. */
  take(): void {
    this.#unflushed.shift()?.()
  }

  takeAll(): void {
    while (this.#unflushed.length > 0) this.take()
  }

  /** Heights of the block events, in order. */
  get heights(): number[] {
    return [...this.text.matchAll(/^id: (\d+)\nevent: block\n/gm)].map(([, id]) => Number(id))
  }
}

interface World {
  readonly node: FakeNode
  readonly readers: StreamReaders
  readonly budget: ReadBudget
  readonly reads: number[]
  readonly clock: { nowMs: number }
  readonly follow: (from: number, options?: { namespace?: string; isSlow?: boolean }) => FakeSink
  readonly makeBlocks: (count: number, namespace?: string) => Promise<void>
}

function aWorld(test: TestContext, overrides: Partial<StreamBounds> = {}, memoryBytes = 1e9): World {
  test.mock.timers.enable({ apis: ['setInterval'] })
  const node = new FakeNode()
  const reads: number[] = []
  const clock = { nowMs: 0 }
  const budget = new ReadBudget({ memoryBytes, now: () => clock.nowMs })
  const events = new StreamEvents((height) => {
    reads.push(height)
    return node.block(height)
  })
  const source = {
    events,
    tipHeight: () => node.tipHeight(),
    laneFrom: (height: number) => budget.laneFrom(height, node.tipHeight()),
    nextHeightWith: node.nextHeightWith,
    onFinalBlock: (listener: () => void) => node.onFinalBlock(listener),
    now: () => clock.nowMs,
  }
  const readers = new StreamReaders(source, { ...bounds, ...overrides })
  readers.start()
  test.after(() => readers.stop())
  return {
    node,
    readers,
    budget,
    reads,
    clock,
    follow: (from, { namespace, isSlow = false } = {}) => {
      const sink = new FakeSink(budget)
      sink.isSlow = isSlow
      readers.add(sink, { from, namespaces: namespace === undefined ? undefined : [namespace].flat() })
      return sink
    },
    makeBlocks: async (count, namespace) => {
      for (let made = 0; made < count; made++) {
        const data = Buffer.alloc(100, node.tipHeight())
        const named = namespace === undefined ? {} : { namespace }
        await node.submitMessages([{ data, timestamp: node.tipHeight(), ...named }], { address: '' })
        node.finalise()
      }
    },
  }
}

/** Waits until all pending work is done. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 400; turn++) await nextTurn()
}

const upTo = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at)

test('streams every block once, both past and future ones', async (test) => {
  const { follow, makeBlocks } = aWorld(test)
  await makeBlocks(20)
  const sink = follow(0)
  await makeBlocks(5)
  await settle()
  await makeBlocks(5)
  await settle()
  assert.deepEqual(sink.heights, upTo(0, 30))
})

test('waits for a height that is not final yet', async (test) => {
  const { follow, makeBlocks } = aWorld(test)
  const sink = follow(3)
  await makeBlocks(2)
  await settle()
  assert.deepEqual(sink.heights, [])
  await makeBlocks(2)
  await settle()
  assert.deepEqual(sink.heights, [3, 4])
})

test('encodes a block once for a thousand readers, who are given the same bytes', async (test) => {
  const { follow, makeBlocks, reads } = aWorld(test)
  const sinks = Array.from({ length: 1_000 }, () => follow(1))
  await makeBlocks(3)
  await settle()
  for (const sink of sinks) assert.deepEqual(sink.heights, [1, 2, 3])
  assert.deepEqual(reads, [1, 2, 3])
  assert.equal(sinks[0]?.written.at(-1), sinks[999]?.written.at(-1))
})

test('a slow reader holds a bounded buffer and misses nothing, and others do not wait for it', async (test) => {
  const { follow, makeBlocks, readers } = aWorld(test)
  const slow = follow(1, { isSlow: true })
  const quick = follow(1)
  await makeBlocks(50)
  await settle()
  assert.deepEqual(quick.heights, upTo(1, 50))
  assert.ok(slow.heights.length < 10)
  // At most one event beyond the bound.
  assert.ok(readers.bufferedBytes < bounds.readerBufferBytes + 4_000)
  for (let turn = 0; turn < 100; turn++) {
    slow.take()
    await nextTurn()
    await nextTurn()
  }
  await settle()
  slow.takeAll()
  await settle()
  assert.deepEqual(slow.heights, upTo(1, 50))
})

test('a reader that consumes nothing is notified and disconnected; a slow one is not', async (test) => {
  const { follow, makeBlocks, readers, clock } = aWorld(test)
  const stuck = follow(1, { isSlow: true })
  const slow = follow(1, { isSlow: true })
  await makeBlocks(30)
  await settle()
  clock.nowMs = 20_000
  slow.take()
  slow.take()
  clock.nowMs = 30_000
  test.mock.timers.tick(30_000)
  assert.ok(stuck.isEnded)
  assert.match(stuck.text, /retry: \d+\nevent: lagging\ndata: \{"height":\d,"finalHeight":30\}\n\n$/)
  assert.ok(!slow.isEnded)
  assert.equal(readers.count, 1)
  assert.equal(readers.droppedCount, 1)
})

test('all connections together hold a bounded number of bytes', async (test) => {
  const { follow, makeBlocks, readers } = aWorld(test, { readerBufferBytes: 100_000 }, 8_000)
  await makeBlocks(40)
  const first = follow(1, { isSlow: true })
  const second = follow(20, { isSlow: true })
  await settle()
  // Three quarters of the memory, and the event of each turn that began before it was full.
  assert.ok(readers.bufferedBytes < 6_000 + 2 * 4_000, String(readers.bufferedBytes))
  for (let turn = 0; turn < 200; turn++) {
    first.takeAll()
    second.takeAll()
    await nextTurn()
  }
  assert.deepEqual(first.heights, upTo(1, 40))
  assert.deepEqual(second.heights, upTo(20, 40))
  assert.equal(readers.bufferedBytes, 0)
})

test('the buffer of a closed connection is free again', async (test) => {
  const { node, readers, budget, makeBlocks } = aWorld(test)
  const sink = new FakeSink(budget)
  sink.isSlow = true
  const gone = readers.add(sink, { from: 1, namespaces: undefined })
  await makeBlocks(5)
  await settle()
  assert.ok(readers.bufferedBytes > 0)
  assert.equal(budget.figures().unsentBytes, readers.bufferedBytes)
  gone()
  sink.emit('close')
  assert.equal(budget.figures().unsentBytes, 0)
  assert.equal(readers.bufferedBytes, 0)
  assert.equal(readers.count, 0)
  sink.takeAll()
  assert.equal(readers.bufferedBytes, 0)
  assert.equal(node.listenerCount, 1)
})

test('a namespace’s stream has its messages with their positions, and no blocks without any', async (test) => {
  const { follow, makeBlocks, node } = aWorld(test)
  await makeBlocks(2, 'rollup')
  await makeBlocks(3)
  await node.submitMessages([{ data: Buffer.from('other'), timestamp: 0 }], { address: '' })
  await makeBlocks(1, 'rollup')
  const sink = follow(0, { namespace: 'rollup' })
  await settle()
  assert.deepEqual(sink.heights, [1, 2, 6])
  const last = JSON.parse(sink.text.match(/id: 6\nevent: block\ndata: (.*)\n/)?.[1] ?? '')
  assert.equal(last.messages.length, 1)
  assert.equal(last.messages[0].index, 1)
  assert.equal(last.messages[0].namespace, 'rollup')
})

test('a stream of several namespaces has the messages of each, in the order of the block', async (test) => {
  const { follow, node } = aWorld(test)
  const address = { address: '192.0.2.1' }
  for (const namespace of ['b', 'c', 'a'])
    await node.submitMessages([{ data: Uint8Array.of(1), timestamp: 0, namespace }], address)
  node.finalise()
  const sink = follow(1, { namespace: ['a', 'b'] })
  await settle()
  const { namespaces, messages } = JSON.parse(/^data: (.*)$/m.exec(sink.text)[1])
  assert.deepEqual(
    [namespaces, messages.map(({ namespace }) => namespace)],
    [
      ['a', 'b'],
      ['b', 'a'],
    ],
  )
})

test('streams messages as they enter the mempool, and reports to a slow reader how many it missed', async () => {
  const node = new FakeNode()
  const pending = new PendingReaders((listener) => node.onPending(listener))
  const told = []
  const flushed = []
  const sink = {
    reads: new ReadBudget({ now: () => 0 }).open('client', new EventEmitter()),
    write: (bytes, done) => {
      told.push(String(bytes))
      flushed.push(done)
    },
  }
  const end = pending.add(sink, ['a'])
  const enter = (namespace, byte) => {
    node.enterPool({ data: Uint8Array.of(byte), timestamp: 0, namespace })
    return settle()
  }
  for (const [namespace, byte] of [
    ['b', 1],
    ['a', 2],
    ['a', 3],
    ['a', 4],
  ])
    await enter(namespace, byte)
  flushed[0]()
  await enter('a', 5)
  end()
  await enter('a', 6)
  const events = told.map((text) => JSON.parse(/^event: pending\ndata: (.*)\n\n$/.exec(text)[1]))
  assert.deepEqual(
    events.map(({ messages, missedCount }) => [messages.map(({ data }) => data), missedCount]),
    [
      [['Ag=='], 0],
      [['BQ=='], 2],
    ],
  )
})

test('pending messages are looked at once for all readers, and each gets what fits, in order', async () => {
  let enter = (_messages) => {}
  const pending = new PendingReaders((listener) => {
    enter = listener
    return () => {}
  })
  const budget = new ReadBudget({ now: () => 0 })
  const events = [['b', 'a', 'b'], ['c'], undefined].map((namespaces) => {
    const { promise, resolve } = Promise.withResolvers()
    pending.add({ reads: budget.open('client', new EventEmitter()), write: resolve }, namespaces)
    return promise.then((bytes) => JSON.parse(/data: (.*)/.exec(String(bytes))[1]))
  })
  let looks = 0
  const pooled = (namespace, timestamp) => ({
    get message() {
      looks += 1
      return { namespace, timestamp, data: new Uint8Array(60_000) }
    },
  })
  enter(['a', 'b', undefined, 'a', 'c', 'b', 'a'].map(pooled))
  assert.equal(looks, 7)
  enter([pooled('a', 7), pooled('c', 8)])
  assert.deepEqual(
    (await Promise.all(events)).map(({ messages, missedCount }) => [
      messages.map((each) => each.timestamp),
      missedCount,
    ]),
    [
      [[0, 1, 3, 5], 2],
      [[4, 8], 0],
      [[0, 1, 2, 3], 5],
    ],
  )
})

test('the heartbeat carries the position in a quiet namespace, so that resuming is cheap', async (test) => {
  const { follow, makeBlocks } = aWorld(test)
  const sink = follow(1, { namespace: 'rollup' })
  await makeBlocks(7)
  await settle()
  test.mock.timers.tick(15_000)
  assert.match(sink.text, /\n\nid: 7\n\n$/)
  test.mock.timers.tick(15_000)
  assert.match(sink.text, /\n\nid: 7\n\n:\n\n$/)
})

test('an unreadable block ends the stream instead of being skipped', async (test) => {
  const { follow, makeBlocks, node } = aWorld(test)
  await makeBlocks(2)
  node.block = async (height) => {
    if (height === 2) throw new Error('the disk failed')
    return FakeNode.prototype.block.call(node, height)
  }
  const sink = follow(1)
  await settle()
  assert.deepEqual(sink.heights, [1])
  assert.ok(sink.isEnded)
})

for (const [way, url, headers] of [
  ['Last-Event-ID', '/v1/stream?from=0&lastEventId=1', { 'last-event-id': '2' }],
  ['the lastEventId of polyfills', '/v1/stream?from=0&lastEventId=2', { 'last-event-id': '' }],
] as const)
  test(`over HTTP it goes on after ${way}, whatever else the address says, and ends when the server closes`, async (test) => {
    const { node, server } = callsTo(test)
    for (let made = 0; made < 5; made++) node.finalise()
    const reply = await server.app.inject({ url, headers, payloadAsStream: true })
    assert.equal(reply.statusCode, 200)
    assert.equal(reply.headers['content-type'], 'text/event-stream; charset=utf-8')
    const chunks: string[] = []
    const ended = (async () => {
      for await (const chunk of reply.stream()) chunks.push(String(chunk))
    })()
    await settle()
    node.finalise()
    await settle()
    await server.close()
    await ended
    const ids = [...chunks.join('').matchAll(/^id: (\d+)\nevent/gm)].map(([, id]) => Number(id))
    assert.deepEqual(ids, [3, 4, 5, 6])
  })

test('without a height it begins with the next block', async (test) => {
  const { node, server } = callsTo(test)
  for (let made = 0; made < 3; made++) node.finalise()
  const reply = await server.app.inject({ url: '/v1/stream', payloadAsStream: true })
  node.finalise()
  await settle()
  await server.close()
  let text = ''
  for await (const chunk of reply.stream()) text += String(chunk)
  assert.deepEqual(text.match(/^id: .*$/gm), ['id: 3', 'id: 4'])
})

test('an event is one line of data for readers of any language', async (test) => {
  const { follow, makeBlocks } = aWorld(test)
  const namespace = 'a\u2028b\u2029c\u0085d\u000be\u000cf\u001cg\u001dh\u001ei'
  await makeBlocks(1, namespace)
  for (const options of [{}, { namespace }]) {
    const sink = follow(1, options)
    await settle()
    const lines = sink.text.split(/[\p{Cc}\p{Zl}\p{Zp}]/u)
    const [data = ''] = lines.filter((line) => line.startsWith('data: '))
    assert.equal(JSON.parse(data.slice('data: '.length)).messages[0].namespace, namespace)
  }
})

test('names its chain, and refuses a position of another one', async (test) => {
  const { node, get, server } = callsTo(test)
  const { genesisHash } = node.status()
  assert.equal((await get('/v1/blocks/9')).headers['diseq-genesis-hash'], genesisHash)
  const reply = await server.app.inject({
    url: `/v1/stream?genesisHash=${genesisHash}`,
    payloadAsStream: true,
  })
  assert.deepEqual([reply.statusCode, reply.headers['diseq-genesis-hash']], [200, genesisHash])
  const other = await get(`/v1/stream?genesisHash=${'ab'.repeat(32)}`, { 'last-event-id': '7' })
  assert.deepEqual([other.statusCode, other.json().code], [409, 'other-chain'])
})

test('refuses what is no height, a namespace that is too long, and more readers than it has room for', async (test) => {
  const { get } = callsTo(test, { maxStreamReaders: 0 })
  assert.equal((await get('/v1/stream', { 'last-event-id': 'x' })).json().code, 'invalid-parameter')
  assert.equal((await get('/v1/stream?from=-1')).statusCode, 400)
  assert.equal((await get(`/v1/stream?namespace=${encodeURIComponent('é'.repeat(33))}`)).statusCode, 400)
  const full = await get('/v1/stream')
  assert.equal(full.statusCode, 503)
  assert.equal(full.headers['retry-after'], '5')
})

test('a cached event keeps no memory but its own bytes', async () => {
  const node = new FakeNode()
  const events = new StreamEvents((height) => node.block(height))
  for (const namespaces of [undefined, ['absent']]) {
    const { bytes } = await events.of(0, namespaces, unpaced)
    assert.equal(bytes.buffer.byteLength, bytes.length)
  }
})
