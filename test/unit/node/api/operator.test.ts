import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Accounts, tokenHashOf } from '../../../../src/state/accounts/index.ts'
import { bearerOf, closed, tokenOf, tokensOf } from '../../../support/accounts.ts'
import { callsTo } from '../../../support/api-calls.ts'

const own = { host: '127.0.0.1:8080' }

function aNodeWithToken(t: TestContext, accounts = new Accounts()) {
  accounts.homeTokenHash = tokenHashOf(tokenOf('home'))
  return callsTo(t, { accounts })
}

test("anybody who may read the metrics sees the alarms, but only the home's token changes the node", async (t) => {
  const { node, get, post } = aNodeWithToken(t)
  const view = (await get('/v1/operator', { 'x-forwarded-for': '192.0.2.1' })).json()
  assert.deepEqual([view.alarms[0].name, view.logLevel], ['DiseqNoQuorum', 'info'])
  for (const headers of [own, { ...own, ...bearerOf('other') }]) {
    assert.equal((await get('/v1/operator/access', headers)).statusCode, 403)
    for (const path of ['log-level', 'incoming'])
      assert.equal((await post(`/v1/operator/${path}`, { logLevel: 'debug' }, headers)).statusCode, 403)
  }
  assert.equal(node.logLevel, 'info')
  assert.equal(
    (await post('/v1/operator/log-level', { logLevel: 'debug' }, bearerOf('home'))).statusCode,
    200,
  )
  assert.equal(node.logLevel, 'debug')
  assert.equal((await post('/v1/operator/log-level', { logLevel: 'loud' }, bearerOf('home'))).statusCode, 422)
})

test('a local node refuses a host name that an outsider can point at it', async (t) => {
  const { get } = callsTo(t, { checkHost: 'on' })
  const statusFor = async (host: string) => (await get('/v1/status', { host })).statusCode
  for (const host of [
    'page.example:8080',
    '127.0.0.1.page.example',
    'localhost.page.example',
    'example.',
    '[page.example]',
  ])
    assert.equal(await statusFor(host), 403, host)
  for (const host of [
    'LocalHost:9',
    '127.0.0.1',
    '[::1]:8080',
    '10.0.0.1',
    'node:8080',
    'host.docker.internal',
  ])
    assert.equal(await statusFor(host), 200, host)
  for (const [trustProxy, status] of [
    ['127.0.0.1', 200],
    ['10.0.0.1', 403],
  ] as const) {
    const proxied = callsTo(t, { checkHost: 'on', trustProxy })
    assert.equal((await proxied.get('/v1/status', { host: 'page.example' })).statusCode, status)
  }
})

test('a page of another origin cannot write by a request that needs no preflight', async (t) => {
  const { post } = callsTo(t, { corsOrigins: ['https://app.example'] })
  const statusFor = async (origin: string) =>
    (await post('/schedule', { data: [1], timestamp: 0 }, { ...own, origin, 'content-type': 'text/plain' }))
      .statusCode
  for (const origin of ['https://page.example', 'http://127.0.0.1:3000', 'null'])
    assert.equal(await statusFor(origin), 403, origin)
  for (const origin of ['https://app.example', 'http://127.0.0.1:8080'])
    assert.notEqual(await statusFor(origin), 403, origin)
})

test('a read-only token changes nothing, and no account lists the accounts, even over loopback', async (t) => {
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
  assert.match((await get('/v1/operator/access', headers)).json().detail, /restricted to the operator/)
  assert.equal((await get('/v1/operator', headers)).statusCode, 200)

  await post('/v1/operator/log-level', { logLevel: 'debug' }, { ...own, ...bearerOf('admin') })
  assert.equal(node.logLevel, 'info')
  assert.equal((await get('/v1/operator', own)).statusCode, 401)
})
