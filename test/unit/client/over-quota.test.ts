// An import slows down to its quota, whereas a single call gives up after `busyTimeoutMs`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client, type ClientOptions } from '../../../src/index.ts'

const hourMs = 3_600_000
const groups = [0, 1, 2].map((at) => [{ data: new Uint8Array(600_000).fill(at) }])

/** The host `full` accepts one request per hour, `down` is down, and `limited` limits the rate of all requests. */
function aClient(options: ClientOptions) {
  const clock = { ms: 0, dueMs: 0 }
  const accepted: number[] = []
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const { hostname, pathname } = new URL(String(input))
    if (hostname === 'down') throw new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })
    if (pathname === '/v1/status') return Response.json({ finalHeight: 0 })
    const { ids } = JSON.parse(String(init?.body))
    if (ids !== undefined) return Response.json({ messages: ids.map((id) => ({ id, state: 'pending' })) })
    const type = `urn:diseq:problem:${hostname === 'limited' ? 'rate-limited' : 'over-quota'}`
    const headers = { 'retry-after': String(Math.ceil((clock.dueMs - clock.ms) / 1_000)) }
    if (clock.ms < clock.dueMs) return Response.json({ type, detail: 'Used up.' }, { status: 429, headers })
    const [{ data }] = JSON.parse(String(init?.body))
    const index = Buffer.from(data, 'base64')[0] ?? 0
    if (!accepted.includes(index)) {
      accepted.push(index)
      clock.dueMs = clock.ms + hourMs
    }
    return Response.json({ ids: [`id${index}`] }, { status: 202 })
  }
  const sleep = async (ms: number) => {
    clock.ms += ms
  }
  return { accepted, clock, client: new Client({ ...options, fetch, sleep, now: () => clock.ms }) }
}

test('sendMany waits for a quota that refills later than busyTimeoutMs, and keeps its order', async () => {
  const { client, accepted, clock } = aClient({ nodes: ['http://full'] })
  await assert.doesNotReject(Array.fromAsync(client.sendMany(groups)))
  assert.deepEqual([accepted, clock.ms], [[0, 1, 2], 2 * hourMs])
  await assert.rejects(client.send({ data: Uint8Array.of(3) }), { code: 'busy', status: 429 })
})

test('sendMany waits for a node that lacks quota while the others are down', async () => {
  const { client, accepted, clock } = aClient({ nodes: ['http://full', 'http://down'] })
  clock.dueMs = 200_000
  await Array.fromAsync(client.sendMany(groups.slice(0, 1)))
  assert.deepEqual(accepted, [0])
})

test('sendMany gives up at a busyTimeoutMs that was set, at a rate limit, and if onOverQuota throws', async () => {
  const all = (options: ClientOptions, more = {}) =>
    Array.fromAsync(aClient(options).client.sendMany(groups, more))
  await assert.rejects(all({ nodes: ['http://full'], busyTimeoutMs: 60_000 }), { status: 429 })
  await assert.rejects(all({ nodes: ['http://limited'] }), { status: 429 })
  await assert.rejects(
    all({ nodes: ['http://full'] }, { onOverQuota: () => assert.fail('enough') }),
    /enough/,
  )
})
