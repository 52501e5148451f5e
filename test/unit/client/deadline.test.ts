// Deadlines measure silence, and downloads share a line. Time is simulated.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Client } from '../../../src/client/index.ts'

const status = JSON.stringify({ finalHeight: 7 })
const headers = { 'content-type': 'application/json' }
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

/** Runs until the call settles. Returns its result or error, and the time that it took. */
async function simulate(t: TestContext, call: () => Promise<unknown>, stepMs = 100) {
  let nowMs = 0
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(performance, 'now', () => nowMs)
  let outcome: { result: unknown; tookMs: number } | undefined
  const settle = (result: unknown) => {
    outcome = { result, tookMs: nowMs }
  }
  call().then(settle, settle)
  for (await setImmediate(); outcome === undefined; await setImmediate()) {
    assert.ok(nowMs < 1_000_000, 'the call does not end')
    nowMs += stepMs
    t.mock.timers.tick(stepMs)
  }
  t.mock.timers.reset()
  t.mock.restoreAll()
  return outcome
}

/** A status that follows `padding` bytes of whitespace, which come `size` at a time. */
function paced({ signal }: RequestInit, { padding, size, gapMs }, onSent = (_: number) => {}): Response {
  let left = padding
  const body = new ReadableStream({
    start: (controller) => signal.addEventListener('abort', () => controller.error(signal.reason)),
    pull: async (controller) => {
      await sleep(gapMs())
      if (signal.aborted) return
      onSent(size)
      controller.enqueue(Buffer.from(left > 0 ? ' '.repeat(size) : status))
      if (left <= 0) controller.close()
      left -= size
    },
  })
  return new Response(body, { headers })
}

function statusAt(pace: { padding: number; size: number; gapMs: number }) {
  const fetch = async (_, init) => paced(init, { ...pace, gapMs: () => pace.gapMs })
  return () => new Client({ nodes: ['http://a'], fetch, timeoutMs: 1_000 }).status()
}

test('a response may take any time while bytes arrive, and fails after a silence', async (t) => {
  const steady = await simulate(t, statusAt({ padding: 50_000, size: 1_000, gapMs: 900 }))
  assert.deepEqual(steady, { result: { finalHeight: 7 }, tookMs: 45_900 })
  const { result, tookMs } = await simulate(t, statusAt({ padding: 1, size: 1, gapMs: 1_100 }))
  assert.deepEqual(
    [result.code, result.message, tookMs],
    ['timeout', 'http://a sent nothing more of its response for 1 s', 1_000],
  )
})

test('a response that only trickles fails after ten timeouts', async (t) => {
  const { result, tookMs } = await simulate(t, statusAt({ padding: 100, size: 1, gapMs: 500 }))
  assert.deepEqual([result.message, tookMs], ['http://a sends its response at less than 1 kB/s', 10_500])
})

test('an upload gets the time that a slow line needs, and a small one no more than the timeout', async (t) => {
  const fetch = (url, { signal }) =>
    new Promise<Response>((resolve, reject) => {
      if (url.endsWith('/status')) return resolve(Response.json({ finalHeight: 0 }))
      signal.addEventListener('abort', () => reject(signal.reason))
      setTimeout(() => resolve(Response.json({ ids: ['a'] }, { status: 202 })), 3_000)
    })
  const send = (size: number) => () =>
    new Client({ nodes: ['http://a'], fetch, timeoutMs: 1_000 }).send({ data: new Uint8Array(size) })
  assert.deepEqual((await simulate(t, send(50_000))).result, [{ id: 'a', state: 'pending' }])
  const { result, tookMs } = await simulate(t, send(10))
  // The address has just worked, so the request is repeated once on a new connection.
  assert.deepEqual([result.code, tookMs], ['timeout', 2_200])
})

/** A client whose nodes share a line of 25 kB/s, and send responses of these sizes. */
function onSlowLine(sizes: Record<string, number>) {
  const counts = { open: 0, requests: 0, bytes: 0 }
  const fetch = async (url, init) => {
    counts.open += 1
    counts.requests += 1
    init.signal.addEventListener('abort', () => counts.open--)
    const pace = { padding: sizes[new URL(url).origin], size: 2_500, gapMs: () => 100 * counts.open }
    return paced(init, pace, (size) => {
      counts.bytes += size
    })
  }
  return { counts, status: () => new Client({ nodes: Object.keys(sizes), fetch }).status() }
}

test('on a slow line, each other node gets one short trial', async (t) => {
  const { counts, status } = onSlowLine({ 'http://a': 1e6, 'http://b': 1e6, 'http://c': 1e6 })
  assert.deepEqual((await simulate(t, status)).result, { finalHeight: 7 })
  assert.equal(counts.requests, 3)
  assert.ok(counts.bytes < 1.03e6, `${counts.bytes} bytes`)
})

test('a node that fills a slow line without end is overtaken', async (t) => {
  const { result, tookMs } = await simulate(
    t,
    onSlowLine({ 'http://a': Infinity, 'http://b': 100_000 }).status,
  )
  assert.deepEqual(result, { finalHeight: 7 })
  assert.ok(tookMs < 140_000, `${tookMs} ms`)
})

test('null is no signal and no timeout, as it is for fetch', async () => {
  const fetch = async () =>
    Response.json({
      ids: ['x'],
      messages: [{ id: 'x', state: 'final', height: 1, index: 0 }],
      id: 'x',
      state: 'final',
    })
  const client = new Client({ nodes: ['http://a'], fetch })
  const [sent] = await client.send({ data: Uint8Array.of(1) }, { signal: null, timeoutMs: null })
  assert.equal((await client.wait(sent.id, { signal: null })).state, 'final')
})
