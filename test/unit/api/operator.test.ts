import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Accounts } from '../../../src/accounts/index.ts'
import { bearerOf, closed, tokensOf } from '../../support/accounts.ts'
import { callsTo } from '../../support/api-calls.ts'

const own = { host: '127.0.0.1:8080' }

test('shows alarms and changes the log level for programs and pages of this machine', async (t) => {
  const { node, get, post } = callsTo(t)
  const view = (await get('/v1/operator', own)).json()
  assert.deepEqual([view.alarms[0].name, view.logLevel], ['DiseqNoQuorum', 'info'])
  const page = { ...own, origin: 'http://127.0.0.1:8080' }
  assert.equal((await post('/v1/operator/log-level', { logLevel: 'debug' }, page)).statusCode, 200)
  assert.equal(node.logLevel, 'debug')
  assert.equal((await post('/v1/operator/log-level', { logLevel: 'loud' }, own)).statusCode, 422)
})

test('refuses everybody else', async (t) => {
  const { server, get } = callsTo(t, { corsOrigins: ['*'] })
  const others = {
    'a page of another origin': { ...own, origin: 'http://evil.example' },
    'a name that resolves to this machine': { host: 'evil.example:8080' },
    'a name that starts like a loopback address': { host: '127.0.0.1.evil.example:8080' },
    'a client behind a proxy': { ...own, 'x-forwarded-for': '192.0.2.1' },
    'a client behind a proxy that sets only X-Real-IP': { ...own, 'x-real-ip': '192.0.2.1' },
    'a client behind a proxy that sets only X-Forwarded-Proto': { ...own, 'x-forwarded-proto': 'https' },
    'a page that the proxy names as its own': { host: 'node.example.org', origin: 'http://node.example.org' },
  }
  for (const [name, headers] of Object.entries(others))
    assert.equal((await get('/v1/operator', headers)).json().code, 'forbidden', name)
  const remote = await server.app.inject({ url: '/v1/operator', headers: own, remoteAddress: '192.0.2.1' })
  assert.equal(remote.statusCode, 403)
})

test('a read-only token changes nothing and lists no accounts, even over loopback', async (t) => {
  const accounts = new Accounts()
  const auditor = { ...tokensOf('auditor'), read: 'all', bytesPerDay: 0 } as const
  accounts.replace({ ...closed, accounts: { auditor, admin: { ...tokensOf('admin'), read: 'all' } } })
  const { node, get, post } = callsTo(t, { accounts })
  const headers = { ...own, ...bearerOf('auditor') }
  const { paths } = (await get('/openapi.json', headers)).json()
  // These use POST only because their questions are too long for a URL.
  const reads = ['/merkle_proof', '/v1/messages/states', '/v1/messages/proofs']
  const writes = Object.keys(paths).filter((path) => 'post' in paths[path] && !reads.includes(path))
  assert.ok(writes.includes('/v1/operator/log-level') && writes.includes('/commit'))
  for (const path of writes)
    assert.equal((await post(path, { logLevel: 'silent' }, headers)).statusCode, 403, path)
  assert.equal(node.logLevel, 'info')
  assert.match((await get('/v1/operator/access', headers)).json().detail, /auditor .* is read-only/)
  assert.equal((await get('/v1/operator', headers)).statusCode, 200)

  await post('/v1/operator/log-level', { logLevel: 'debug' }, { ...own, ...bearerOf('admin') })
  assert.equal(node.logLevel, 'debug')
})
