import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { BlockPace } from '../../../../../src/node/replica/blocks/block-pace.ts'
import type { Batch, BatchId, Message, MessageId } from '../../../../../src/core/types/index.ts'
import { aPoolNode, signer } from '../../../../support/submissions.ts'

/** Wall time stands still: no wait depends on it. */
const wallMs = 1e12

test('a batch is announced while it is written, and acknowledged once it is on disk', async () => {
  const happened: string[] = []
  const { promise: isWritten, resolve: written } = Promise.withResolvers<void>()
  const { submissions, store } = await aPoolNode({
    transport: { publish: () => happened.push('told') },
  })
  store.saveStep = async () => {
    happened.push('write begins')
    await isWritten
    happened.push('written')
  }

  const answer = submissions.submit([{ data: Uint8Array.of(1), timestamp: 0 }]).then((submission) => {
    happened.push(submission.kind)
  })
  while (!happened.includes('told')) await turn()
  assert.deepEqual(happened, ['told', 'write begins'])
  written()
  await answer
  assert.deepEqual(happened, ['told', 'write begins', 'written', 'accepted'])
})

test('says which messages add nothing: in the chain, in the pool, being written, or twice in one call', async () => {
  const messageOf = (timestamp: number): Message => ({ data: Uint8Array.of(1), timestamp })
  const { submissions, finalize } = await aPoolNode()
  await finalize({ messages: [messageOf(0)] })
  await submissions.submit([messageOf(1)])
  const [first, second] = await Promise.all([
    submissions.submit([0, 1, 2, 3, 3].map(messageOf)),
    submissions.submit([4, 3].map(messageOf)),
  ])
  assert(first.kind === 'accepted' && second.kind === 'accepted')
  assert.deepEqual(first.duplicates, [0, 1, 4])
  assert.deepEqual(second.duplicates, [1])
  assert.equal('duplicates' in (await submissions.submit([messageOf(5)])), false)
})

test('a request that fills the pool midway says which of its new messages are stored', async () => {
  const messageOf = (timestamp: number): Message => ({ data: Buffer.alloc(1_000), timestamp })
  const { submissions, mempool } = await aPoolNode({ maxBytes: 1_500 })
  await submissions.submit([messageOf(0)])
  const add = mempool.add.bind(mempool)
  let room = 2
  mempool.add = (entry) => (room-- > 0 ? add(entry) : { kind: 'refused', reason: 'full' })
  const refusal = await submissions.submit([0, 1, 1, 2, 3].map(messageOf))
  assert(refusal.kind === 'refused')
  assert.deepEqual([refusal.code, refusal.stored, mempool.stats().messages], ['pool-full', [1, 3], 3])
  assert.match(refusal.reason, /^the pool is full \(\d+ of \d+ bytes and 3 of \d+ batches for clients\)/)
})

test('while the backlog is too long, clients are asked to retry; known messages and the node’s own are still accepted', async () => {
  const MiB = 1024 * 1024
  const { submissions, own, mempool, clock } = await aPoolNode({ backlogMaxMs: 1_000 })
  for (const name of ['pinnedBytes', 'pinnedGoneBytes'])
    Object.defineProperty(mempool, name, { value: 0, writable: true })
  let nowMs = 0
  clock.elapsedMs = () => nowMs
  let count = 0
  const messageOf = (number: number): Message => ({ data: Buffer.alloc(50_000), timestamp: number })
  const submit = (from?: 'node') => submissions.submit([messageOf(count++)], from)
  const first = await submit()
  assert.ok(first.kind === 'accepted')
  // The namespace is above its share of the backlog.
  while (count * 50_000 <= MiB) await submit()
  // Half a mebibyte a second of this node's own messages.
  const block = (waitingBytes: number) => {
    nowMs += 100
    mempool.pinnedBytes = waitingBytes
    mempool.pinnedGoneBytes += 50_000
    own.onFinal()
  }
  for (let at = 0; at < 5; at++) block(10 * MiB)
  assert.equal((await submit()).kind, 'accepted', 'not measured long enough')
  for (let at = 0; at < 5; at++) block(10 * MiB)
  const refusal = await submit()
  assert.ok(refusal.kind === 'refused' && refusal.code === 'pool-full' && refusal.retryAfterSeconds === 1)
  assert.match(refusal.reason, /\(backlog of 10485760 bytes, limit \d+\)/)
  assert.deepEqual(await submissions.submit([messageOf(0)]), { ...first, duplicates: [0] })
  assert.equal((await submit('node')).kind, 'accepted')
  block(MiB)
  assert.equal((await submit()).kind, 'accepted', 'a mebibyte always fits')
  block(MiB + 1)
  assert.equal((await submit()).kind, 'refused')
  // The measured rate is forgotten, so everything is accepted again.
  block(0)
  mempool.pinnedBytes = 20 * MiB
  assert.equal((await submit()).kind, 'accepted')
})

/** A node whose backlog is 30 times its limit of 1 MiB. Returns a function that submits a message for a client. */
async function anOverloadedNode() {
  const { submissions, own, mempool, clock } = await aPoolNode({ backlogMaxMs: 1_000 })
  Object.defineProperty(mempool, 'pinnedBytes', { value: 30 * 1024 * 1024 })
  let [nowMs, timestamp] = [0, 0]
  clock.elapsedMs = () => nowMs
  for (; nowMs <= 1_000; nowMs += 100) own.onFinal()
  return async (client, bytes) =>
    (await submissions.submit([{ data: Buffer.alloc(bytes), timestamp: ++timestamp }], 'client', { client }))
      .kind
}

test('a client with almost nothing pending is accepted, however far a burst has overshot the limit', async () => {
  const submit = await anOverloadedNode()
  assert.equal(await submit('bulk', 70_000), 'refused')
  assert.equal(await submit('shop', 40_000), 'accepted')
  assert.equal(await submit('shop', 40_000), 'refused')
  assert.equal(await submit('shop', 100), 'accepted')
  assert.equal(await submit('other shop', 40_000), 'accepted')
})

test('many clients with little pending each keep to their shares of the backlog', async () => {
  const submit = await anOverloadedNode()
  const clients = Array.from({ length: 100 }, (_, at) => `device ${at}`)
  const round = async () => new Set(await Promise.all(clients.map((client) => submit(client, 16_000))))
  assert.deepEqual(await round(), new Set(['accepted']))
  assert.deepEqual(await round(), new Set(['refused']))
  assert.equal(await submit('new device', 16_000), 'accepted')
})

test('messages that reached the chain in another node’s batch count as taken', async () => {
  const sizeBytes = 100_000
  const { submissions, own, mempool, clock } = await aPoolNode()
  let nowMs = 0
  clock.elapsedMs = () => nowMs
  const batchOf = (number: number) =>
    ({
      id: `batch ${number}` as string as BatchId,
      author: signer.publicKey,
      bytes: new Uint8Array(sizeBytes),
      messages: [{ data: new Uint8Array(), timestamp: number, namespace: 'others' }],
      messageIds: [`message ${number}` as string as MessageId],
    }) as unknown as Batch
  let pooled = 0
  const pool = (count: number) => {
    for (const end = pooled + count; pooled < end; pooled++)
      mempool.add({ batch: batchOf(pooled), receivedAt: 0, from: { kind: 'local' }, isPinned: true })
  }
  pool(30)
  for (let height = 1; height <= 20; height++) {
    nowMs += 100
    const messageIds = [0, 1, 2].map((at) => `message ${(height - 1) * 3 + at}` as string as MessageId)
    mempool.settle({ batchIds: [], messageIds, nextHeight: height + 1 })
    pool(3)
    own.onFinal()
  }
  // Three mebibytes wait, and blocks take as much in a second.
  const message = { data: Uint8Array.of(1), timestamp: 0 }
  assert.equal((await submissions.submit([message])).kind, 'accepted')
})

/** Submissions with a clock that only the test moves, while blocks take 20 ms. */
async function makePaced(overrides: object = {}) {
  let nowMs = 1_000
  let timers: { atMs: number; action: () => void }[] = []
  const batches: Batch[] = []
  const { submissions } = await aPoolNode({
    spacingMinMs: 5,
    blockPace: { intervalMs: 20 },
    clock: {
      nowMs: () => wallMs,
      elapsedMs: () => nowMs,
      schedule: (delayMs: number, action: () => void) => {
        const timer = { atMs: nowMs + delayMs, action }
        // Longer timers are those of releases.
        if (delayMs === 0) queueMicrotask(action)
        else if (delayMs < 500) timers.push(timer)
        return () => {
          timers = timers.filter((other) => other !== timer)
        }
      },
    },
    transport: { publish: ({ batch }: { batch: Batch }) => batches.push(batch) },
    ...overrides,
  })
  const settle = async () => {
    for (let turns = 0; turns < 5; turns++) await turn()
  }
  const fire = async () => {
    const due = timers.pop()
    if (due === undefined) return
    nowMs = Math.max(nowMs, due.atMs)
    due.action()
    await settle()
  }
  return {
    batches,
    now: () => nowMs,
    send: async (number: number, sizeBytes = 1) => {
      void submissions.submit([{ data: Buffer.alloc(sizeBytes, number), timestamp: 0 }])
      await settle()
    },
    vote: async () => {
      submissions.onVote()
      await settle()
    },
    after: async (ms: number) => {
      nowMs += ms
      if (timers.some(({ atMs }) => atMs <= nowMs)) await fire()
    },
    fire,
  }
}

test('messages wait for each other for half of a block’s time after the last batch', async () => {
  const { send, after, batches } = await makePaced()
  await send(0)
  await after(0)
  assert.equal(batches.length, 1, 'the first after a pause goes at once')
  await send(1)
  await after(5)
  await send(2)
  await after(4)
  assert.equal(batches.length, 1)
  await after(1)
  assert.deepEqual(
    batches[1]?.messages.slice(0, -1).map(({ data }) => data[0]),
    [1, 2],
  )
})

test('waiting messages leave with this validator’s vote, or after half a block', async () => {
  const withinMs: unknown[] = []
  const publish = (_: object, within: number) => withinMs.push(within)
  const { send, after, vote } = await makePaced({ transport: { publish } })
  await vote()
  await send(0)
  await after(0)
  assert.deepEqual(withinMs, [0], 'the first after a pause goes at once')
  await send(1)
  await after(5)
  assert.equal(withinMs.length, 1)
  await vote()
  assert.deepEqual(withinMs, [0, 20], 'it may wait for the vote')
  await send(2)
  await after(9)
  assert.equal(withinMs.length, 2)
  await after(1)
  assert.deepEqual(withinMs, [0, 20, 0], 'without a vote it goes after half a block')
})

test('a client that sends one message after another does not make the next wait longer and longer', async () => {
  const pace = new BlockPace()
  const blockMs = 19
  const { send, after, fire, batches, now } = await makePaced({ blockPace: pace })
  pace.onFinal(now())
  let tookMs = 0
  for (let number = 0; number < 50; number++) {
    const sentMs = now()
    await send(number)
    await fire()
    assert.equal(batches.length, number + 1)
    await after(blockMs)
    pace.onFinal(now())
    tookMs = now() - sentMs
  }
  assert.equal(tookMs, blockMs)
})

test('a full batch goes at once, also where less of it was waiting', async () => {
  const { send, after, batches } = await makePaced({ maxBytes: 1_000 })
  await send(0)
  await after(0)
  await send(1, 10)
  await after(0)
  assert.equal(batches.length, 1)
  await send(2, 990)
  await after(0)
  assert.equal(batches.length, 3, 'each in a batch of its own: together they are too large')
})
