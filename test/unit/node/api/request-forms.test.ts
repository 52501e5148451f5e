// Tests requests in the forms that programs send: the API treats them like clean input, or refuses them by name.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { asUtf8, firstLine } from '../../../../src/node/api/body-text.ts'
import { requestTarget } from '../../../../src/node/api/request-target.ts'
import { callsTo } from '../../../support/api-calls.ts'

test('a path may have doubled slashes, one at its end, or a whole URL', () => {
  for (const [url, path] of [
    ['//v1/status', '/v1/status'],
    ['/v1//blocks/1/?from=//', '/v1/blocks/1?from=//'],
    ['http://node.example:8080/v1/status', '/v1/status'],
    ['HTTPS://node.example', '/'],
    ['http://node.example?x=/', '/?x=/'],
    ['/v1/namespaces/a%2F%2Fb/blocks/1', '/v1/namespaces/a%2F%2Fb/blocks/1'],
    ['//schedule', '/schedule'],
    // The original answers 404 to these.
    ['/get/height/', '/get/height/'],
    ['/schedule/', '/schedule/'],
  ]) {
    assert.equal(requestTarget(String(url)), path)
  }
})

test('a body may have a mark, or be UTF-16 or in the charset that it names', () => {
  const text = '{"a":"größer"}'
  const wide = Buffer.from(text, 'utf16le')
  const marked = Buffer.from(`\ufeff${text}`, 'utf16le')
  for (const body of [Buffer.from(text), Buffer.from(`\ufeff${text}`), marked]) {
    assert.equal(asUtf8(body).toString(), text)
  }
  assert.equal(asUtf8(Buffer.from(marked).swap16()).toString(), text)
  assert.equal(asUtf8(Buffer.from(text, 'latin1'), 'ISO-8859-1').toString(), text)
  assert.equal(asUtf8(Buffer.from(text), 'iso-8859-1').toString(), text)
  const unread = Buffer.from(text, 'latin1')
  assert.equal(asUtf8(unread, 'no-such-charset'), unread)
  assert.equal(asUtf8(wide), wide)
  assert.equal(asUtf8(Buffer.from('{}', 'utf16le'), 'utf-16le').toString(), '{}')
  assert.equal(firstLine(Buffer.from(`\ufeff${text}`)).toString(), text)
  assert.throws(() => firstLine(marked), /is encoded as UTF-16; send UTF-8/)
})

test('content types count in any letter case, with parameters, and by their other names', async (t) => {
  const { post } = callsTo(t)
  const message = '{"data":"YQ=="}'
  for (const type of [
    'Application/JSON; Charset="UTF-8"',
    'application/json;',
    'application/vnd.x+json',
    'text/json',
  ]) {
    assert.equal((await post('/v1/messages', message, { 'content-type': type })).statusCode, 202, type)
  }
  for (const type of ['application/x-ndjson', 'Application/NDJSON', 'application/jsonl']) {
    const reply = await post('/v1/messages', `\ufeff${message}\r\n${message}`, { 'content-type': type })
    assert.equal(reply.json().ids.length, 2, type)
  }
})

test('a type that a route does not take is refused with those that it takes', async (t) => {
  const { post } = callsTo(t)
  const detailOf = async (url: string, type: string) => {
    const reply = await post(url, '{"ids":[]}', { 'content-type': type })
    assert.equal(reply.statusCode, 415)
    return reply.headers['content-type']?.includes('json') ? reply.json().detail : reply.body
  }
  const json = 'The request requires the header "Content-Type: application/json"'
  const lines = ' or "Content-Type: application/x-ndjson"'
  assert.equal(await detailOf('/v1/messages', 'text/plain'), `${json}${lines}, got "text/plain".`)
  assert.equal(
    await detailOf('/v1/messages/states', 'application/x-ndjson'),
    `${json}, got "application/x-ndjson".`,
  )
  assert.equal(await detailOf('/schedule', 'text/plain'), `${json}, got "text/plain".`)
})

test('compressed bodies are refused by name, and an empty one is called empty', async (t) => {
  const { post } = callsTo(t)
  for (const url of ['/v1/messages', '/schedule']) {
    const reply = await post(url, gzipSync('{}'), { 'content-encoding': 'gzip' })
    assert.equal(reply.statusCode, 415)
    assert.match(reply.body, /compressed \(Content-Encoding .*gzip/)
  }
  assert.equal((await post('/v1/messages', '')).json().detail, 'The body is empty.')
})

test('OPTIONS lists the methods of a route; a repeated parameter is named', async (t) => {
  const { call, get } = callsTo(t)
  const options = await call({ method: 'OPTIONS', url: '//v1/status/' })
  assert.deepEqual([options.statusCode, options.headers.allow], [204, 'GET,HEAD'])
  const twice = await get('/v1/blocks?limit=1&limit=2')
  assert.match(twice.json().detail, /limit must be given only once/)
})

test('"not modified" varies as the reply does for which it stands, also for pages of other origins', async (t) => {
  const { get } = callsTo(t, { corsOrigins: ['https://example.org'] })
  const reply = await get('/v1/blocks/0', { 'if-none-match': '*' })
  assert.deepEqual([reply.statusCode, reply.headers.vary], [304, 'origin, accept-encoding'])
  assert.equal((await get('/get/pool')).headers.vary, 'origin, accept')
})

test('the greatest integer of a language is a limit without effect, and a height that is not there yet', async (t) => {
  const { get } = callsTo(t)
  for (const number of ['9007199254740991', '9223372036854775807', '18446744073709551615']) {
    for (const url of ['/v1/pool?limit=', '/v1/blocks?limit=', '/v1/blocks?from=', '/v1/heights?limit='])
      assert.equal((await get(`${url}${number}`)).statusCode, 200, `${url}${number}`)
    for (const url of ['/v1/headers?from=', '/v1/namespace-proofs?namespace=a&from=', '/v1/blocks/'])
      assert.equal((await get(`${url}${number}`)).statusCode, 404, `${url}${number}`)
  }
})
