import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'

const failing = (code?: string) =>
  new Client({
    nodes: ['http://node:8080'],
    fetch: async () => {
      const cause = code === undefined ? undefined : Object.assign(new Error('m'), { code })
      throw new TypeError('Failed to fetch', { cause })
    },
  })

test('a program of Node is told why there is no answer', async () => {
  for (const [code, reason] of [
    ['ECONNREFUSED', 'connection refused'],
    ['ENOTFOUND', 'no such host'],
    ['CERT_HAS_EXPIRED', 'TLS: its certificate has expired'],
    ['UND_ERR_CONNECT_TIMEOUT', 'connection timed out'],
    ['EOTHER', 'EOTHER'],
  ] as const) {
    const message = `http://node:8080 is unreachable (${reason})`
    await assert.rejects(failing(code).status(), { code: 'unreachable', message })
    await assert.rejects(failing(code).stream().next(), { code: 'unreachable', message })
  }
})

test('a page of another origin is told that it may be the one that is not let in, and what to set', async (t) => {
  const global = globalThis as { location?: unknown }
  t.after(() => delete global.location)
  for (const [origin, cause] of [
    ['http://shop.example', /corsOrigins option lists "http:\/\/shop\.example" \(CORS\)$/],
    ['null', /corsOrigins option lists "\*" \(CORS\)$/],
    ['https://shop.example', /may only call https: addresses$/],
  ] as const) {
    global.location = { origin }
    for (const asked of [failing().status(), failing().stream().next()])
      await assert.rejects(asked, { code: 'unreachable', message: cause })
  }
  global.location = { origin: 'http://node:8080' }
  await assert.rejects(failing().status(), { message: 'http://node:8080 is unreachable (Failed to fetch)' })
})
